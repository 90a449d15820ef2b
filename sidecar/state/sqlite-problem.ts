// Explains the errors of SQLite files in a state folder.

import { dirname } from 'node:path';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { FullDisk, hasNoRoom, isOutOfSpace } from '../../lib/state-file/full-disk.ts';
import { LostFile, type ManifestEntry } from '../../lib/state-file/manifest.ts';

/** How long to wait for another process's lock. */
export const LOCK_WAIT_MS = 1_000;

/** Primary result codes of SQLite (sqlite.org/rescode.html). */
const CODES = { busy: 5, io: 10, corrupt: 11, full: 13, cannotOpen: 14, notADatabase: 26 } as const;

/** Whether SQLite failed because another process has locked the file. */
export function isLocked(error: unknown): boolean {
  return codeOf(error) === CODES.busy;
}

/** Converts an error from using this file into a Problem that has the fix. */
export function toSqliteProblem(error: unknown, entry: ManifestEntry): Problem {
  if (error instanceof Problem) return error;
  const [code, file] = [codeOf(error), `the state file ${entry.path}`];
  if (code === CODES.corrupt || code === CODES.notADatabase) return new LostFile(entry, 'is corrupt', error);
  if (isFull(error, dirname(entry.path))) return new FullDisk(file, error);
  if (isLocked(error)) {
    const fix = 'resume it if it is suspended';
    return new Problem('CONFLICT', `${file} is locked by another flyball process; ${fix}`, error);
  }
  const cause = error instanceof Error ? error.message : 'unknown error';
  return new Problem(
    'UNAVAILABLE',
    `${file} cannot be used: ${cause}; check its permissions and the disk`,
    error,
  );
}

/** Returns an error's message without the paths of state files, for callers who may be other users. */
export function describeForCallers(error: unknown): string {
  const message =
    error instanceof LostFile
      ? 'a state file is lost, and an administrator must restore it or run flyball accept-loss'
      : toProblem(error).message;
  return message.replace(/(?<=the state file ).*\/(?=[\w-]+\.db\b)/, '');
}

/** SQLite returns its disk-full code only when it writes rows, and not when it fails to create its files. */
function isFull(error: unknown, folder: string): boolean {
  const code = codeOf(error);
  if (code === CODES.io || code === CODES.cannotOpen) return hasNoRoom(folder);
  return code === CODES.full || isOutOfSpace(error);
}

/** The primary result code; -1 if the error is not from SQLite. */
function codeOf(error: unknown): number {
  const code = (error as { errcode?: unknown } | undefined)?.errcode; // Set by node:sqlite.
  return typeof code === 'number' ? code & 0xff : -1;
}

// Writes and reads backup files. The backup code is loaded lazily, to save memory in other commands.

import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { createClock } from '../../lib/runtime/clock.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { readTextFile } from '../../lib/runtime/text-file.ts';
import { replaceFile } from '../../lib/state-file/replace-file.ts';
import type { Backup } from '../../operator/backup/backup.ts';
import type { BackupOutcome } from '../../operator/backup-status.ts';
import type { Store } from '../../operator/store/store.ts';

/** Matches the file names that `saveInFolder` generates, which sort chronologically. */
const SCHEDULED = /^flyball-\d{8}T\d{6}\.\d{3}Z\.backup$/;

/**
 * Saves a backup in `file`, and resolves to the text to print.
 *
 * @throws Problem on failure.
 */
export function save(store: Store, file: string): Promise<string> {
  return saveAfter(store, file, [file]);
}

/**
 * Adds a backup to `folder`, and then deletes all but the newest `keep` backups. Files with other names are left alone.
 * Resolves to the text to print. Nobody watches a scheduled backup, so a failure is also recorded for the alerts.
 *
 * @throws Problem on failure. Nothing is deleted unless the new backup was written.
 */
export async function saveInFolder(store: Store, folder: string, keep: number): Promise<string> {
  try {
    return await rotate(store, folder, keep);
  } catch (error) {
    // If etcd is the cause, the alert on a missing backup fires instead.
    await record(store, 'failed', createClock().wallMs()).catch(() => undefined);
    throw error;
  }
}

async function rotate(store: Store, folder: string, keep: number): Promise<string> {
  const names = await readdir(folder).catch((error: NodeJS.ErrnoException) => {
    throw new Problem('INVALID', `cannot read ${folder} (${error.code}): --keep requires an existing folder`);
  });
  const newestFirst = names
    .filter((name) => SCHEDULED.test(name))
    .map((name) => join(folder, name))
    .sort()
    .reverse();
  const time = new Date(createClock().wallMs()).toISOString().replace(/[-:]/g, '');
  const saved = await saveAfter(store, join(folder, `flyball-${time}.backup`), newestFirst);
  const surplus = newestFirst.slice(keep - 1);
  for (const file of surplus)
    await rm(file, { force: true }).catch((error: NodeJS.ErrnoException) => {
      throw new Problem('INVALID', `saved the backup, but failed to delete ${file} (${error.code})`);
    });
  return saved + surplus.map((file) => `deleted ${file}\n`).join('');
}

/**
 * Reads a backup file.
 *
 * @throws Problem (INVALID) if the file cannot be read, or is not a complete backup.
 */
export async function readBackup(file: string): Promise<Backup> {
  const { parseBackup } = await import('../../operator/backup/backup.ts');
  const text = await readTextFile(file).catch((error: NodeJS.ErrnoException) => {
    throw new Problem(
      'INVALID',
      `cannot read ${file} (${error.code}): expected a file written by \`backup save\``,
    );
  });
  return parseBackup(text, file);
}

/**
 * Saves a backup in `file`. Fails if the first valid backup in `earlier` has a different lineage, which means that it
 * comes from another etcd or that etcd has been emptied since.
 */
async function saveAfter(store: Store, file: string, earlier: readonly string[]): Promise<string> {
  const { formatBackup, lineageOf, takeBackup } = await import('../../operator/backup/backup.ts');
  const taken = await takeBackup(store, createClock().wallMs());
  // Scheduled backups keep running after etcd has lost its volume. Without this check, the new backups would replace
  // the only good ones.
  for (const previous of earlier) {
    const before = await readBackup(previous).catch(() => undefined);
    if (before === undefined) continue;
    if (lineageOf(before) === lineageOf(taken)) break;
    throw new Problem(
      'CONFLICT',
      `${previous} is a backup of a different etcd, or of this etcd before it was emptied: restore it, or choose another ${previous === file ? 'file' : 'folder'}`,
    );
  }
  await replaceFile(file, formatBackup(taken)).catch((error: NodeJS.ErrnoException) => {
    throw new Problem('INVALID', `cannot write ${file} (${error.code}): choose a writable path`);
  });
  const warning = await record(store, 'saved', taken.takenMs).then(
    () => '',
    (error: unknown) =>
      `warning: failed to record the backup in etcd, so the alerts count it as missing: ${toProblem(error).message}\n`,
  );
  return `saved ${taken.entries.length} keys to ${file}\n${warning}`;
}

async function record(store: Store, outcome: BackupOutcome, atMs: number): Promise<void> {
  const { toBackupRecord } = await import('../../operator/backup-status.ts');
  await store.write([], [toBackupRecord(outcome, atMs)]);
}

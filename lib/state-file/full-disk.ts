// Recognizes a full disk. It passes, unlike other faults of a state folder, and nothing may be loosened meanwhile.

import { randomUUID } from 'node:crypto';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { Problem } from '../runtime/problem.ts';

/** SQLite needs this much to open a file that several processes share. */
const LEAST_FREE_BYTES = 65_536;

/** A file cannot be written, because its disk is full. */
export class FullDisk extends Problem {
  /** `what` names the file. */
  constructor(what: string, cause: unknown) {
    super('UNAVAILABLE', `the disk of ${what} is full; make room`, cause);
  }
}

/** True if the system's error says that the disk, or the user's quota, is full. */
export function isOutOfSpace(error: unknown): boolean {
  const { code, errno } = (error ?? {}) as Partial<NodeJS.ErrnoException>; // Errors of node:fs carry them.
  // Node has no code for a quota.
  return code === 'ENOSPC' || errno === -constants.errno.EDQUOT;
}

/** True if the folder takes next to no more bytes, or no new file. It tries, because no count of free space shows a quota. */
export function hasNoRoom(folder: string): boolean {
  const probe = join(folder, `room-${randomUUID()}.tmp`);
  try {
    writeFileSync(probe, Buffer.alloc(LEAST_FREE_BYTES), { flag: 'wx', mode: 0o600 });
    return false;
  } catch (error) {
    return isOutOfSpace(error);
  } finally {
    if (existsSync(probe)) rmSync(probe, { force: true });
  }
}

// Detects a full disk. Unlike other state folder failures it is transient, and enforcement must not be relaxed while it
// lasts.

import { randomUUID } from 'node:crypto';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { Problem } from '../runtime/problem.ts';

/** The free space that SQLite needs to open a file that several processes share. */
const LEAST_FREE_BYTES = 65_536;

/** A file cannot be written, because its disk is full. */
export class FullDisk extends Problem {
  /** `what` describes the file in the error message. */
  constructor(what: string, cause: unknown) {
    super('UNAVAILABLE', `failed to write ${what}: the disk is full; free up some space`, cause);
  }
}

/** Whether the error indicates a full disk or an exceeded quota. */
export function isOutOfSpace(error: unknown): boolean {
  // The cast is safe: node:fs errors have these fields.
  const { code, errno } = (error ?? {}) as Partial<NodeJS.ErrnoException>;
  // Node has no error code string for EDQUOT.
  return code === 'ENOSPC' || errno === -constants.errno.EDQUOT;
}

/**
 * Whether the folder is nearly out of space or cannot accept a new file. Uses a test write, because free space figures
 * do not reflect quotas.
 */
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

// Recognizes a full disk. It passes, unlike other faults of a state folder, and nothing may be loosened meanwhile.

import { accessSync, constants, statfsSync } from 'node:fs';
import { Problem } from '../../runtime/problem.ts';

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
  const { code } = (error ?? {}) as { readonly code?: unknown }; // Errors of node:fs carry it.
  return code === 'ENOSPC' || code === 'EDQUOT';
}

/** True if the user may write the folder, but its disk has next to no bytes, or no inodes, left. */
export function hasNoRoom(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK);
    const { blocks, bavail, bsize, files, ffree } = statfsSync(folder);
    // Some file systems count neither.
    return (blocks > 0 && bavail * bsize < LEAST_FREE_BYTES) || (files > 0 && ffree === 0);
  } catch {
    return false;
  }
}

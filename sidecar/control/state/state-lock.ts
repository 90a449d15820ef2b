// Locks a state folder for one sidecar. Two sidecars that started from the same saved allowances would both use them.
//
// Node has no file locking API, so this uses an SQLite lock. The operating system releases it when the process exits
// for any reason, and it works across containers that share the folder.

import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { makeFolderSync } from '../../../lib/runtime/make-folder.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { isLocked, LOCK_WAIT_MS } from '../../state/sqlite-problem.ts';

/**
 * Locks the folder and returns a function that unlocks it. An unwritable folder is not locked, because nothing can be
 * saved there. The log reports that case.
 * @throws Problem (CONFLICT) if another sidecar holds the lock.
 */
export function lockState(folder: string): () => void {
  const file = join(folder, 'control.lock');
  let lock: DatabaseSync | undefined;
  try {
    makeFolderSync(folder);
    // Loaded on demand to save memory.
    const sqlite = process.getBuiltinModule('node:sqlite');
    lock = new sqlite.DatabaseSync(file, { timeout: LOCK_WAIT_MS });
    // The file stays empty, so this works on a full disk.
    lock.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE');
    return () => lock?.close();
  } catch (error) {
    lock?.close();
    if (!isLocked(error)) return () => undefined;
    const message = `the state folder ${folder} is in use by another flyball process; use a separate --state DIR for each process`;
    throw new Problem('CONFLICT', message, error);
  }
}

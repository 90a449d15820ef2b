// Locks a state folder for one sidecar. Two sidecars that started from the same saved allowances would both use them.
//
// Node has no file locks, so SQLite takes one. The system releases it however the process ends, and it works across
// containers that share the folder.

import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { makeFolderSync } from '../../../lib/runtime/make-folder.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { LOCK_WAIT_MS, toStateProblem } from '../../state/use-database.ts';

/**
 * Locks the folder and returns the function that unlocks it. Throws a Problem (CONFLICT) if another sidecar has it. A
 * folder that cannot be written is not locked: nothing is saved there, and the log shows that.
 */
export function lockState(folder: string): () => void {
  const file = join(folder, 'control.lock');
  let lock: DatabaseSync | undefined;
  try {
    makeFolderSync(folder);
    // Loaded on demand, because the module takes memory.
    const sqlite = process.getBuiltinModule('node:sqlite');
    lock = new sqlite.DatabaseSync(file, { timeout: LOCK_WAIT_MS });
    // The file stays empty, so this works on a full disk.
    lock.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE');
    return () => lock?.close();
  } catch (error) {
    lock?.close();
    if (toStateProblem(error, file).code !== 'CONFLICT') return () => undefined;
    const message = `the state directory ${folder} is in use by another flyball; give each its own --state DIR`;
    throw new Problem('CONFLICT', message, error);
  }
}

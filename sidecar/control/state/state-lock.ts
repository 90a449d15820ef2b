// Keeps a state folder to one sidecar: two that began with the same kept parts would each live on them. Node has no file locks, so SQLite
// takes one. The system releases it however the process ends, and it holds across containers that share the folder.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { Problem } from '../../../runtime/problem.ts';
import { LOCK_WAIT_MS, toStateProblem } from '../../usage-store/use-database.ts';

/**
 * Locks the folder, and returns how to unlock it. Throws a Problem (CONFLICT) while another sidecar has it. A folder that cannot be
 * written is not locked: nothing is kept there, which the log says.
 */
export function lockState(folder: string): () => void {
  const file = join(folder, 'control.lock');
  let lock: DatabaseSync | undefined;
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    // The module takes memory, so only who has a folder loads it.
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

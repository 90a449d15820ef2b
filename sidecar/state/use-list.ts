// Lists and changes the usage saved in a state folder directly, without a running process.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { BudgetAction, BudgetRecord, BudgetResult } from '../../core/budgets/budget-action.ts';
import { changeExtras } from '../../core/budgets/change-extras.ts';
import type { UseRecord } from '../../core/key/durable-use.ts';
import { GONE_MS } from './shared-use-store.ts';
import {
  DELETE,
  hasSchema,
  OF_BUCKET,
  OPEN_CALLS,
  openUseDatabase,
  toRecord,
  toRow,
  toStateProblem,
  UPSERT,
  type UseDatabase,
} from './use-database.ts';

/** Read-only options, with a short timeout because a process that opens or closes the file locks it briefly. */
const READ_ONLY = { readOnly: true, timeout: 100 };

/**
 * Returns all saved records, or none if the folder has no state file.
 * @throws Problem in the same cases as `openUseDatabase`, including CONFLICT while a process has an exclusive lock on
 * the folder.
 */
export function listUse(directory: string): UseRecord[] {
  if (!existsSync(join(directory, 'use.db'))) return [];
  return inOneStep(directory, readAll);
}

/** Like `listUse`, but it takes no write lock, so it can be polled while other processes are running. */
export function readUse(directory: string): UseRecord[] {
  const file = join(directory, 'use.db');
  if (!existsSync(file)) return [];
  let database: UseDatabase['database'] | undefined;
  try {
    database = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(file, READ_ONLY);
    return hasSchema(database, file) ? readAll({ database, file }) : [];
  } catch (error) {
    throw toStateProblem(error, file);
  } finally {
    database?.close();
  }
}

/**
 * Deletes the records that `isOver` selects, in one transaction.
 * @throws Problem in the same cases as `listUse`.
 */
export function deleteSavedUse(directory: string, isOver: (record: UseRecord) => boolean): void {
  if (!existsSync(join(directory, 'use.db'))) return;
  inOneStep(directory, (opened) => {
    for (const { ruleId, kind, key } of readAll(opened).filter(isOver))
      opened.database.prepare(DELETE).run(ruleId, kind, JSON.stringify(key));
  });
}

function readAll({ database, file }: Omit<UseDatabase, 'checkPlace'>): UseRecord[] {
  return database
    .prepare('SELECT * FROM bucket_use')
    .all()
    .map((row) => toRecord(row, file));
}

/** Whether the record belongs to a budget whose period has not ended. */
export function isRunning({ periodEndMs, idleEnd }: UseRecord, wallMs: number): boolean {
  return (idleEnd?.atMs ?? periodEndMs) > wallMs;
}

/**
 * Applies these actions to the saved budgets in one transaction.
 * @throws Problem in the same cases as `listUse`.
 */
export function changeSavedUse(
  directory: string,
  actions: readonly BudgetAction[],
  wallMs: number,
): BudgetRecord[] {
  return inOneStep(directory, (opened) => {
    opened.database.exec(OPEN_CALLS);
    return actions.map((action) => ({ act: action, result: change(opened, action, wallMs) }));
  });
}

function change({ database, file }: UseDatabase, action: BudgetAction, wallMs: number): BudgetResult {
  const bucket = [action.bucket.ruleId, action.bucket.kind, JSON.stringify(action.bucket.key)];
  const row = database.prepare(`SELECT * FROM bucket_use WHERE ${OF_BUCKET}`).get(...bucket);
  const record = row && toRecord(row, file);
  if (record === undefined || !isRunning(record, wallMs)) return { outcome: 'unknown' };
  const open = `SELECT total(held) AS held FROM open_call WHERE abs(? - seen_ms) < ${GONE_MS} AND ${OF_BUCKET}`;
  const held = Math.min(record.used, Number(database.prepare(open).get(wallMs, ...bucket)?.held));
  const state = { limit: record.mostAllowed, extras: record.extras, spent: record.used - held, held };
  const { result, extras } = changeExtras({ ...state, leased: 0, startMs: 0 }, action);
  if (extras !== undefined) database.prepare(UPSERT).run(...toRow({ ...record, extras }));
  return result;
}

/**
 * Runs `step` in one transaction.
 * @throws Problem in the same cases as `listUse`.
 */
export function inOneStep<T>(directory: string, step: (opened: UseDatabase) => T): T {
  const opened = openUseDatabase(directory, '');
  try {
    opened.database.exec('BEGIN IMMEDIATE');
    const result = step(opened);
    opened.database.exec('COMMIT');
    return result;
  } catch (error) {
    throw toStateProblem(error, opened.file);
  } finally {
    opened.database.close();
  }
}

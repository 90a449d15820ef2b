// Lists and changes the usage saved in a state folder directly, without a running process.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { BudgetAction, BudgetRecord, BudgetResult } from '../../core/budgets/budget-action.ts';
import { changeExtras } from '../../core/budgets/change-extras.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import { DEAD_AFTER_MS } from './shared-usage-store.ts';
import {
  BUCKET_CONDITION,
  DELETE,
  hasSchema,
  OPEN_CALLS,
  openUsageDatabase,
  toRecord,
  toRow,
  toStateProblem,
  UPSERT,
  type UsageDatabase,
} from './usage-database.ts';

/**
 * Options for read-only access. They include a short timeout, because another process locks the file briefly while
 * opening or closing it.
 */
const READ_ONLY = { readOnly: true, timeout: 100 };

/**
 * Returns all saved records, or none if the folder has no state file.
 * @throws Problem in the same cases as `openUsageDatabase`, including CONFLICT while a process has an exclusive lock on
 * the folder.
 */
export function listUsage(directory: string): UsageRecord[] {
  if (!existsSync(join(directory, 'use.db'))) return [];
  return inTransaction(directory, readAll);
}

/** Like `listUsage`, but it takes no write lock, so it can be polled while other processes are running. */
export function readSavedUsage(directory: string): UsageRecord[] {
  const file = join(directory, 'use.db');
  if (!existsSync(file)) return [];
  let database: UsageDatabase['database'] | undefined;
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
 * @throws Problem in the same cases as `listUsage`.
 */
export function deleteSavedUsage(directory: string, isOver: (record: UsageRecord) => boolean): void {
  if (!existsSync(join(directory, 'use.db'))) return;
  inTransaction(directory, (opened) => {
    for (const { ruleId, kind, key } of readAll(opened).filter(isOver))
      opened.database.prepare(DELETE).run(ruleId, kind, JSON.stringify(key));
  });
}

function readAll({ database, file }: Omit<UsageDatabase, 'checkPlace'>): UsageRecord[] {
  return database
    .prepare('SELECT * FROM bucket_use')
    .all()
    .map((row) => toRecord(row, file));
}

/** Whether the record belongs to a budget whose period has not ended. */
export function isRunning({ periodEndMs, idleEnd }: UsageRecord, wallMs: number): boolean {
  return (idleEnd?.atMs ?? periodEndMs) > wallMs;
}

/**
 * Applies these actions to the saved budgets in one transaction.
 * @throws Problem in the same cases as `listUsage`.
 */
export function changeSavedUsage(
  directory: string,
  actions: readonly BudgetAction[],
  wallMs: number,
): BudgetRecord[] {
  return inTransaction(directory, (opened) => {
    opened.database.exec(OPEN_CALLS);
    return actions.map((action) => ({ act: action, result: change(opened, action, wallMs) }));
  });
}

function change({ database, file }: UsageDatabase, action: BudgetAction, wallMs: number): BudgetResult {
  const bucket = [action.bucket.ruleId, action.bucket.kind, JSON.stringify(action.bucket.key)];
  const row = database.prepare(`SELECT * FROM bucket_use WHERE ${BUCKET_CONDITION}`).get(...bucket);
  const record = row && toRecord(row, file);
  if (record === undefined || !isRunning(record, wallMs)) return { outcome: 'unknown' };
  const open = `SELECT total(held) AS held FROM open_call WHERE abs(? - seen_ms) < ${DEAD_AFTER_MS} AND ${BUCKET_CONDITION}`;
  const reserved = Math.min(record.used, Number(database.prepare(open).get(wallMs, ...bucket)?.held));
  const state = {
    limit: record.mostAllowed,
    extras: record.extras,
    spent: record.used - reserved,
    held: reserved,
  };
  const { result, extras } = changeExtras({ ...state, leased: 0, startMs: 0 }, action);
  if (extras !== undefined) database.prepare(UPSERT).run(...toRow({ ...record, extras }));
  return result;
}

/**
 * Runs `step` in one transaction.
 * @throws Problem in the same cases as `listUsage`.
 */
export function inTransaction<T>(directory: string, step: (opened: UsageDatabase) => T): T {
  const opened = openUsageDatabase(directory, '');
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

// Lists and changes the usage saved in a state folder directly, without a running process.

import type { BudgetAction, BudgetRecord, BudgetResult } from '../../../core/budgets/budget-action.ts';
import { changeExtras } from '../../../core/budgets/change-extras.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import type { Access } from '../sqlite-connection.ts';
import { SqliteFile } from '../sqlite-file.ts';
import { USAGE_LAYOUT } from './usage-layout.ts';
import { BUCKET_CONDITION, findRecord, toBucketValues, toRecord, toRow, UPSERT } from './usage-rows.ts';
import { DEAD_AFTER_MS } from './usage-store.ts';

/**
 * Passes the folder's usage file to `use`, and closes it again. Reading takes no lock.
 * @throws Problem if the file cannot be used.
 */
export function withUsageFile<Result>(
  folder: string,
  access: Access,
  use: (file: SqliteFile) => Result,
): Result {
  const file = new SqliteFile(folder, USAGE_LAYOUT, access);
  try {
    return use(file);
  } finally {
    file.close();
  }
}

/**
 * Returns the saved records of all rules, or of one. There are none if the folder has never had any.
 * @throws Problem if the file cannot be used.
 */
export function listUsage(folder: string, ruleId?: string): UsageRecord[] {
  return withUsageFile(folder, 'read', (file) => {
    const rows =
      ruleId === undefined
        ? file.run('SELECT * FROM bucket_use')
        : file.run('SELECT * FROM bucket_use WHERE rule_id = ?', ruleId);
    return rows.map((row) => toRecord(row, file));
  });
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
  return withUsageFile(directory, 'write', (file) =>
    file.inTransaction(() =>
      actions.map((action) => ({ act: action, result: change(file, action, wallMs) })),
    ),
  );
}

function change(file: SqliteFile, action: BudgetAction, wallMs: number): BudgetResult {
  const record = findRecord(file, action.bucket);
  if (record === undefined || !isRunning(record, wallMs)) return { outcome: 'unknown' };
  const open = `SELECT total(held) AS held FROM open_call WHERE abs(? - seen_ms) < ${DEAD_AFTER_MS} AND ${BUCKET_CONDITION}`;
  const reserved = Math.min(record.used, Number(file.run(open, wallMs, ...toBucketValues(record))[0]?.held));
  const state = {
    limit: record.mostAllowed,
    extras: record.extras,
    spent: record.used - reserved,
    held: reserved,
  };
  const { result, extras } = changeExtras({ ...state, leased: 0, startMs: 0 }, action);
  if (extras !== undefined) file.run(UPSERT, ...toRow({ ...record, extras }));
  return result;
}

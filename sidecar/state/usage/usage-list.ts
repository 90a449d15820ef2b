// Lists and changes the usage saved in a state folder directly, without a running process.

import type { BudgetAction, BudgetRecord, BudgetResult } from '../../../core/budgets/budget-action.ts';
import { type BudgetSearch, isForOverflow } from '../../../core/budgets/budget-search.ts';
import { changeExtras } from '../../../core/budgets/change-extras.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import { MAX_KEYS } from '../../../core/view/limit-view.ts';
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
 * Returns the saved records of all rules. There are none if the folder has never had any.
 * @throws Problem if the file cannot be used.
 */
export function listUsage(folder: string): UsageRecord[] {
  return withUsageFile(folder, 'read', (file) =>
    file.run('SELECT * FROM bucket_use').map((row) => toRecord(row, file)),
  );
}

/**
 * Returns the ids of the budgets that have saved usage.
 * @throws Problem if the file cannot be used.
 */
export function listBudgetIds(file: SqliteFile): string[] {
  return file
    .run('SELECT DISTINCT rule_id FROM bucket_use WHERE period_end_ms > 0')
    .map((row) => String(row.rule_id));
}

/**
 * Returns the most used records of each budget. That of an ended period counts with its debt.
 * @throws Problem if the file cannot be used.
 */
export function listMostUsed(file: SqliteFile, wallMs: number): UsageRecord[] {
  const query = `SELECT * FROM bucket_use WHERE rule_id = ?
    ORDER BY 1.0 * used / max(1, most_allowed) - (period_end_ms <= ?) DESC LIMIT ${MAX_KEYS + 1}`;
  return listBudgetIds(file).flatMap((id) => file.run(query, id, wallMs).map((row) => toRecord(row, file)));
}

/**
 * Returns the saved records of a rule that may match the search. A full table takes seconds to parse, during which a
 * sidecar would serve nobody, so SQLite drops the others.
 * @throws Problem if the file cannot be used.
 */
export function listCandidates(folder: string, ruleId: string, search: BudgetSearch): UsageRecord[] {
  // The names of tools match in any case.
  const { tool: _, ...exact } = search.key;
  const values = isForOverflow(search) ? [] : Object.values(exact).map((value) => JSON.stringify(value));
  const conditions = [
    `kind ${isForOverflow(search) ? '!=' : '='} 'key'`,
    ...values.map(() => 'instr(key, ?)'),
  ];
  const query = `SELECT * FROM bucket_use WHERE rule_id = ? AND ${conditions.join(' AND ')}`;
  return withUsageFile(folder, 'read', (file) =>
    file.run(query, ruleId, ...values).map((row) => toRecord(row, file)),
  );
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

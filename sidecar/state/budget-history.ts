// The history of one user's extra amounts and resets on one machine, one line each. No process watches this file.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type BudgetRecord, parseBudgetRecord } from '../../core/budgets/budget-action.ts';
import { appendLinesSync, parseJsonLines } from '../../lib/state-file/json-lines.ts';

const FILE = 'budgets.jsonl';

/** `folder`: the user's state folder. Throws the system's error. */
export function appendBudgetHistory(folder: string, records: readonly BudgetRecord[]): void {
  // A crash may have left a line open.
  const lines = records.map((record) => `\n${JSON.stringify(record)}`).join('');
  appendLinesSync(join(folder, FILE), lines, { flush: true });
}

/** All records, oldest first. Damaged lines are skipped. Throws the system's error. */
export function readBudgetHistory(folder: string): BudgetRecord[] {
  const path = join(folder, FILE);
  const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
  return parseJsonLines(text).flatMap((value) => parseBudgetRecord(value) ?? []);
}

// The history of the top-ups and resets in a state folder, with one line per change. No process watches this file.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type BudgetRecord, parseBudgetRecord } from '../../../core/budgets/budget-action.ts';
import { appendLinesSync, parseJsonLines } from '../../../lib/state-file/json-lines.ts';

const FILE = 'budgets.jsonl';

/**
 * Appends to the history in `folder`.
 * @throws Error from the file system if the write fails.
 */
export function appendBudgetHistory(folder: string, records: readonly BudgetRecord[]): void {
  // A crash may have left an unterminated line.
  const lines = records.map((record) => `\n${JSON.stringify(record)}`).join('');
  appendLinesSync(join(folder, FILE), lines, { flush: true });
}

/**
 * Returns all records, oldest first, skipping corrupt lines.
 * @throws Error from the file system if the history cannot be read.
 */
export function readBudgetHistory(folder: string): BudgetRecord[] {
  const path = join(folder, FILE);
  const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
  return parseJsonLines(text).flatMap((value) => parseBudgetRecord(value) ?? []);
}

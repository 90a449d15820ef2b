// The history of one user's extra amounts and resets on one machine, one line each. No process watches this file.

import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type BudgetRecord, parseBudgetRecord } from '../../core/extra/budget-act.ts';
import { parseJson } from '../protocol/json/json.ts';

const FILE = 'budgets.jsonl';

/** `folder`: the user's state folder. Throws the system's error. */
export function appendBudgetHistory(folder: string, records: readonly BudgetRecord[]): void {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  // A crash may have left a line open.
  const lines = records.map((record) => `\n${JSON.stringify(record)}`).join('');
  appendFileSync(join(folder, FILE), lines, { mode: 0o600, flush: true });
}

/** All records, oldest first. Damaged lines are skipped. Throws the system's error. */
export function readBudgetHistory(folder: string): BudgetRecord[] {
  const path = join(folder, FILE);
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n') : [];
  return lines.flatMap((line) => parseBudgetRecord(parseJson(Buffer.from(line))) ?? []);
}

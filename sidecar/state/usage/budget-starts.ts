// Starts a new or edited budget from the usage history of its period, so that an edit does not refill it.
//
// The table `budget_start` has the definition with which each budget was last loaded. When that changes, the history
// is summed into `past_use`. A key's usage is then at least that sum, which makes repeating this harmless.

import { sep } from 'node:path';
import { type PastUsage, toPastQuery, toPastUsage } from '../../../core/budgets/past-usage.ts';
import { splitByUser } from '../../../core/budgets/seed.ts';
import { periodAt } from '../../../core/common/calendar.ts';
import { parseJsonText } from '../../../core/common/json-text.ts';
import { listOf } from '../../../core/common/plain-value.ts';
import type { HistoryReader, HistoryRow } from '../../../core/history/usage-history.ts';
import type { BucketName } from '../../../core/key/key-name.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { SqliteFile } from '../sqlite-file.ts';
import { parseRecord } from './usage-rows.ts';

const ADD_PAST = `INSERT INTO past_use VALUES (?, 'key', ?, ?, ?) ON CONFLICT DO UPDATE SET used = used + excluded.used`;
const RAISE_PAST = ADD_PAST.replace('used + excluded.used', 'max(used, excluded.used)');

type PastRecord = BucketName & { readonly used: number; readonly periodEndMs: number };

/** A budget, and the file that defines it. */
export type FileBudget = {
  readonly rule: LimitRule;
  /** '' for the budget of a flag. */
  readonly path: string;
  /** Selects the history of the calls that the budget would have governed. */
  governs(row: HistoryRow): boolean;
};

/** `formerIds` are the budgets that this one replaces under a new name. They also know what the history lacks. */
export type NewBudget = FileBudget & { readonly formerIds: readonly string[] };

/** Whether `file` is one of these paths, or is inside one of them. */
export function isWithin(file: string, paths: readonly unknown[]): boolean {
  return paths.some((path) => file === path || file.startsWith(`${path}${sep}`));
}

/**
 * Selects the calls of processes that loaded one of these files. Calls that had no policy files count if they are of
 * `ownProject`, the folder in which this run started.
 */
export function toFileFilter(
  files: readonly string[],
  ownProject: string | undefined,
): FileBudget['governs'] {
  const loadsFile = new Map<string, boolean>();
  return ({ policies = '', project }) => {
    if (policies === '') return project === ownProject;
    return loadsFile.getOrInsertComputed(policies, () =>
      files.some((file) => isWithin(file, listOf(parseJsonText(policies)))),
    );
  };
}

/**
 * Returns the budgets that are new or edited. `paths` are the policy files and folders that this process loads. A budget
 * that is no longer in them counts as new when it returns.
 *
 * @throws Problem if the file cannot be used.
 */
export function findUnstarted(
  usage: SqliteFile,
  budgets: readonly FileBudget[],
  paths: readonly string[],
): NewBudget[] {
  const known = new Map(usage.run('SELECT * FROM budget_start').map((row) => [String(row.rule_id), row]));
  const ids = new Set(budgets.map(({ rule }) => rule.id));
  const removed = [...known].filter(
    ([id, { path, definition }]) => definition !== '' && !ids.has(id) && isWithin(String(path), paths),
  );
  // Usage without a definition was saved by an earlier version, which had the budget already.
  const hasUsage = (id: string): boolean =>
    usage.run('SELECT 1 FROM bucket_use WHERE rule_id = ? LIMIT 1', id).length > 0;
  const inherited = new Set(budgets.filter(({ rule }) => !known.has(rule.id) && hasUsage(rule.id)));
  if (removed.length + inherited.size > 0)
    usage.inTransaction(() => {
      for (const [id] of removed) usage.run(`UPDATE budget_start SET definition = '' WHERE rule_id = ?`, id);
      for (const budget of inherited) recordStart(usage, budget);
    });
  const formerIdsOf = ({ rule }: FileBudget): string[] =>
    removed
      .filter(([id, { definition }]) => shapeOf(id) === shapeOf(rule.id) && definition === definitionOf(rule))
      .map(([id]) => id);
  return budgets
    .filter(
      (budget) =>
        !inherited.has(budget) && known.get(budget.rule.id)?.definition !== definitionOf(budget.rule),
    )
    .map((budget) => ({ ...budget, formerIds: formerIdsOf(budget) }));
}

/** Whether a budget's keys begin from the history of its period, because it is new or was started that way. */
export function beginsFromHistory(usage: SqliteFile, rule: LimitRule): boolean {
  const [started] = usage.run('SELECT definition FROM budget_start WHERE rule_id = ?', rule.id);
  const hasPast = usage.run('SELECT 1 FROM past_use WHERE rule_id = ? LIMIT 1', rule.id).length > 0;
  return hasPast || started?.definition !== definitionOf(rule);
}

/**
 * Makes every budget count as new, so that it catches up with the history. Call it in a transaction.
 * @throws Problem if the file cannot be used.
 */
export function forgetStarts(usage: SqliteFile): void {
  usage.run(`UPDATE budget_start SET definition = ''`);
}

/**
 * Saves what these budgets would have counted in their current periods.
 * @throws Problem (as a rejection) if the history or the file cannot be used.
 */
export async function startBudgets(
  usage: SqliteFile,
  budgets: readonly NewBudget[],
  history: Pick<HistoryReader, 'query'>,
  wallMs: number,
): Promise<void> {
  const results = new Map<string, Promise<HistoryRow[]>>();
  const pasts = await Promise.all(
    budgets.map(async ({ rule, governs }) => {
      const query = toPastQuery(splitByUser(rule), wallMs);
      if (query === undefined) return [];
      const rows = await results.getOrInsertComputed(JSON.stringify(query), () =>
        history.query({ ...query, by: [...query.by, 'policies', 'project'] }),
      );
      return toPastUsage(splitByUser(rule), rows.filter(governs));
    }),
  );
  usage.inTransaction(() => {
    for (const [at, budget] of budgets.entries()) {
      recordStart(usage, budget);
      savePast(usage, budget, pasts[at] ?? [], wallMs);
    }
  });
}

function savePast(
  usage: SqliteFile,
  { rule, formerIds }: NewBudget,
  past: readonly PastUsage[],
  wallMs: number,
): void {
  const endMs = rule.shape.calendar === undefined ? 0 : periodAt(rule.shape.calendar, wallMs).endMs;
  usage.run('DELETE FROM past_use WHERE rule_id = ?', rule.id);
  const userAt = splitByUser(rule).per.indexOf('user');
  for (const { values, used } of past)
    for (const key of toKeys(values.slice(0, rule.per.length), values[userAt]))
      usage.run(ADD_PAST, rule.id, JSON.stringify(key), used, endMs);
  for (const id of formerIds)
    for (const row of usage.run(`SELECT * FROM bucket_use WHERE rule_id = ? AND kind = 'key'`, id)) {
      const former = parseRecord(row);
      if (former?.periodEndMs === endMs) raisePast(usage, { ...former, ruleId: rule.id });
    }
}

/** Makes a key's usage in this period at least `used`. Call it in a transaction. */
export function raisePast(usage: SqliteFile, { ruleId, key, used, periodEndMs }: PastRecord): void {
  usage.run(RAISE_PAST, ruleId, JSON.stringify(key.slice(1)), used, periodEndMs);
}

/** Returns all past usage. Its keys have no trust, so any is filled in. */
export function listPast(usage: SqliteFile): PastRecord[] {
  return usage.run('SELECT * FROM past_use').map((row) => ({
    ruleId: String(row.rule_id),
    kind: 'key',
    key: ['claimed', ...listOf(parseJsonText(String(row.key))).map(String)],
    payer: '',
    used: Number(row.used),
    periodEndMs: Number(row.period_end_ms),
  }));
}

/** The unit, the `per` and the period in a rule's id. */
function shapeOf(ruleId: string): string {
  return ruleId.split('/').slice(-3).join('/');
}

/**
 * The keys that may have these `per` values, without their trust. The history does not record whether a user was
 * verified, so there is one for each case.
 */
function toKeys(own: readonly string[], user: string | undefined): string[][] {
  return [['', ...own], ...(user === undefined ? [] : [[user, ...own]])];
}

function recordStart(usage: SqliteFile, { rule, path }: FileBudget): void {
  usage.run('REPLACE INTO budget_start VALUES (?, ?, ?)', rule.id, path, definitionOf(rule));
}

/** What decides which calls a budget counts, apart from its id. */
function definitionOf({ match, agentTools, unitIndex, shadow }: LimitRule): string {
  return JSON.stringify([match, agentTools, unitIndex, shadow]);
}

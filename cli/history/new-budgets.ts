// Predicts the usage with which a new budget will begin. A process does the same in sidecar/state/usage/budget-starts.ts.

import { toPastQuery, toPastUsage } from '../../core/budgets/past-usage.ts';
import { attempt } from '../../core/common/attempt.ts';
import { periodAt } from '../../core/common/calendar.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import { ruleFor } from '../../core/key/overrides.ts';
import { beginsFromHistory, type FileBudget } from '../../sidecar/state/usage/budget-starts.ts';
import { withUsageFile } from '../../sidecar/state/usage/usage-list.ts';
import type { HistorySource } from './history-source.ts';

/**
 * Returns a record for each key of a budget that has no saved usage. Returns none for any other rule.
 * @throws Problem (as a rejection) if the history cannot be read.
 */
export async function predictUsage(
  { rule, governs }: Pick<FileBudget, 'rule' | 'governs'>,
  folder: string,
  history: Pick<HistorySource, 'query'>,
  wallMs: number,
): Promise<UsageRecord[]> {
  const [query, { calendar }] = [toPastQuery(rule, wallMs), rule.shape];
  if (query === undefined || calendar === undefined) return [];
  // A file of an earlier version has no table of started budgets until a process opens it.
  if (!attempt(() => withUsageFile(folder, 'read', (file) => beginsFromHistory(file, rule)))) return [];
  const rows = await history.query({ ...query, by: [...query.by, 'policies'] });
  return toPastUsage(rule, rows.filter(governs)).map(({ values, used }) => {
    const { quota } = ruleFor(rule, values);
    const name = { ruleId: rule.id, kind: 'key', key: ['trusted', '', ...values], payer: '' } as const;
    const periodEndMs = periodAt(calendar, wallMs).endMs;
    return { ...name, used: Math.min(used, quota), mostAllowed: quota, wallMs, periodEndMs };
  });
}

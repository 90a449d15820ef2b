// A seed is what a budget's keys had used, according to the usage history, when the budget became active.
//
// It is a lower bound on each key's usage until the period ends, not a charge. So applying it again changes nothing, and
// it can wait for a key's first call, which shows whether the key is verified.

import { periodAt } from '../common/calendar.ts';
import { isNonNegativeInteger, mapOf } from '../common/plain-value.ts';
import type { HistoryQuery, HistoryRow } from '../history/usage-history.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Policy } from '../policy/policy.ts';
import { type PastUsage, toPastQuery, toPastUsage } from './past-usage.ts';
import { type ClusterLabels, readsLabels, selectRows } from './selected-rows.ts';

export type Seed = {
  readonly ruleId: string;
  /** The end of the period that the usage belongs to. Infinity if the budget never resets. */
  readonly periodEndMs: number;
  /** If `per` has the session but not the user, each entry has the user as an additional, last value. */
  readonly usage: readonly PastUsage[];
};

/** A budget of a control plane, and the policy that selects its agents. */
export type PolicyBudget = {
  readonly policy: Policy;
  readonly rule: LimitRule;
  /** Returns the present labels, and throws while they are unknown. Undefined outside a cluster. */
  readonly cluster?: (() => ClusterLabels) | undefined;
};

/** The seed of a budget that starts from its saved usage alone. */
export function toEmptySeed(ruleId: string): Seed {
  return { ruleId, periodEndMs: 0, usage: [] };
}

/**
 * Returns the query for a budget's seed, or undefined if the history cannot tell what the budget would have counted. In
 * addition to the cases of `toPastQuery`, the history lacks the calls of other clusters. Outside a cluster, the labels
 * that selectors read are unknown too, because only each sidecar has its own.
 */
export function toSeedQuery(
  { policy, rule, cluster }: PolicyBudget,
  wallMs: number,
): HistoryQuery | undefined {
  if (rule.spansClusters || (cluster === undefined && readsLabels(policy))) return undefined;
  const query = toPastQuery(splitByUser(rule), wallMs);
  if (query === undefined) return undefined;
  const { namespace, selector, namespaceSelector } = policy;
  const by = new Set(query.by);
  if (selector.length + namespaceSelector.length > 0) by.add('namespace');
  if (selector.length > 0) by.add('agent');
  return { ...query, by: [...by], ...(namespace !== undefined && { where: { namespace: [namespace] } }) };
}

/**
 * Builds the seed from the rows that `toSeedQuery` selected at `wallMs`.
 * @throws The errors of `budget.cluster`.
 */
export function toSeed(
  { policy, rule, cluster }: PolicyBudget,
  rows: readonly HistoryRow[],
  wallMs: number,
): Seed {
  const { id, shape } = rule;
  if (shape.calendar === undefined) return toEmptySeed(id);
  const selected = selectRows(policy, rows, readsLabels(policy) ? cluster?.() : undefined);
  const usage = toPastUsage(splitByUser(rule), selected);
  return { ruleId: id, periodEndMs: periodAt(shape.calendar, wallMs).endMs, usage };
}

/** Appends the user to `per` if it has only the session, because verified users with one session id have separate keys. */
export function splitByUser(rule: LimitRule): LimitRule {
  const isSplit = rule.per.includes('session') && !rule.per.includes('user');
  return isSplit ? { ...rule, per: [...rule.per, 'user'] } : rule;
}

/** Parses a seed from JSON data, in which Infinity is null. Returns undefined if the data is invalid. */
export function parseSeed(data: unknown): Seed | undefined {
  const { ruleId, periodEndMs, usage } = mapOf(data);
  if (typeof ruleId !== 'string' || !Array.isArray(usage) || !usage.every(isPastUsage)) return undefined;
  if (periodEndMs === null) return { ruleId, periodEndMs: Number.POSITIVE_INFINITY, usage };
  return isNonNegativeInteger(periodEndMs) ? { ruleId, periodEndMs, usage } : undefined;
}

function isPastUsage(data: unknown): data is PastUsage {
  const { values, used } = mapOf(data);
  return (
    isNonNegativeInteger(used) && Array.isArray(values) && values.every((each) => typeof each === 'string')
  );
}

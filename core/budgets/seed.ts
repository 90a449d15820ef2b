// A seed is what a budget's keys had used, according to the usage history, when the budget became active.
//
// It is a lower bound on each key's usage until the period ends, not a charge. So applying it again changes nothing, and
// it can wait for a key's first call, which shows whether the key is verified.

import { periodAt } from '../common/calendar.ts';
import { isNonNegativeInteger, mapOf } from '../common/plain-value.ts';
import type { HistoryQuery, HistoryRow } from '../history/usage-history.ts';
import { type LimitRule, selects } from '../policy/plan.ts';
import type { Policy } from '../policy/policy.ts';
import { NAMESPACE_NAME_LABEL } from '../policy/value/selector.ts';
import { type PastUsage, toPastQuery, toPastUsage } from './past-usage.ts';

export type Seed = {
  readonly ruleId: string;
  /** The end of the period that the usage belongs to. Infinity if the budget never resets. */
  readonly periodEndMs: number;
  /** If `per` has the session but not the user, each entry has the user as an additional, last value. */
  readonly usage: readonly PastUsage[];
};

/** A budget of a control plane, and the policy that selects its agents. */
export type PolicyBudget = { readonly policy: Policy; readonly rule: LimitRule };

/** The seed of a budget that starts from its saved usage alone. */
export function toEmptySeed(ruleId: string): Seed {
  return { ruleId, periodEndMs: 0, usage: [] };
}

/**
 * Returns the query for a budget's seed, or undefined if the history cannot tell what the budget would have counted. In
 * addition to the cases of `toPastQuery`, the history has neither the labels that selectors read, apart from the name of
 * the namespace, nor the calls of other clusters.
 */
export function toSeedQuery(budget: PolicyBudget, wallMs: number): HistoryQuery | undefined {
  const { namespace, selector, namespaceSelector } = budget.policy;
  const readsLabels =
    selector.length > 0 || namespaceSelector.some(({ key }) => key !== NAMESPACE_NAME_LABEL);
  if (readsLabels || budget.rule.spansClusters) return undefined;
  const query = toPastQuery(toHistoryRule(budget), wallMs);
  return query && (namespace === undefined ? query : { ...query, where: { namespace: [namespace] } });
}

/** Builds the seed from the rows that `toSeedQuery` selected at `wallMs`. */
export function toSeed(budget: PolicyBudget, rows: readonly HistoryRow[], wallMs: number): Seed {
  const { id, shape } = budget.rule;
  if (shape.calendar === undefined) return toEmptySeed(id);
  const usage = toPastUsage(toHistoryRule(budget), rows);
  return { ruleId: id, periodEndMs: periodAt(shape.calendar, wallMs).endMs, usage };
}

/** Appends the user to `per` if it has only the session, because verified users with one session id have separate keys. */
export function splitByUser(rule: LimitRule): LimitRule {
  const isSplit = rule.per.includes('session') && !rule.per.includes('user');
  return isSplit ? { ...rule, per: [...rule.per, 'user'] } : rule;
}

function toHistoryRule({ policy, rule }: PolicyBudget): LimitRule {
  const split = splitByUser(rule);
  if (policy.namespace === undefined && policy.namespaceSelector.length === 0) return split;
  const appliesToTenant = (tenant: string): boolean =>
    selects(policy, { labels: {}, namespaceLabels: { [NAMESPACE_NAME_LABEL]: tenant } }, 'cluster');
  return { ...split, appliesToTenant };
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

// Resolves a key's limit under a rule with overrides. Invariant: the result depends only on the rule, the key's values
// and the wall clock, so every process derives the same limit and it never needs to be transmitted.

import { UNKNOWN } from '../call/call.ts';
import type { LimitRule, RuleOverride } from '../policy/plan.ts';
import { matchesValue } from '../policy/value/glob.ts';
import type { BucketAddress } from './key-name.ts';

/** A rule that lists users may have thousands of overrides, so what is derived from them is cached. */
const userIndexes = new WeakMap<readonly RuleOverride[], ReadonlyMap<string | undefined, number>>();
const largest = new WeakMap<LimitRule, LimitRule>();

/** Returns the index of the first override that matches these `per` values, or -1 if none does. Ignores `untilMs`. */
export function overrideOf(
  { per, overrides = [], listsUsers }: LimitRule,
  values: readonly string[],
): number {
  if (listsUsers) return userIndexes.getOrInsertComputed(overrides, indexUsers).get(values[0]) ?? -1;
  return overrides.findIndex(({ key }) =>
    per.every((part, at) => {
      // Keys have tool names in lower case.
      const glob = part === 'tool' ? key[part]?.toLowerCase() : key[part];
      return glob === undefined || matchesValue(glob, values[at] ?? UNKNOWN);
    }),
  );
}

function indexUsers(overrides: readonly RuleOverride[]): ReadonlyMap<string | undefined, number> {
  return new Map(overrides.map(({ key }, at) => [key.user, at]));
}

/** False if the rule applies only to the users that it lists, and this is not one of them. */
export function coversUser(rule: LimitRule, user: string): boolean {
  return rule.listsUsers === undefined || overrideOf(rule, [user]) >= 0;
}

/**
 * Returns the index of the override that overflow buckets use, or -1 if they use the base amount. Overflow buckets use
 * the lowest nonzero amount.
 */
function overflowOverrideOf(rule: LimitRule): number {
  const quotas = variantsOf(rule).map(({ quota }) => quota || Number.POSITIVE_INFINITY);
  return quotas.indexOf(Math.min(...quotas)) - 1;
}

/** The position of the override that applies to a bucket; -1 for none. */
export function overrideAt(rule: LimitRule, address: BucketAddress): number {
  if (rule.overrides === undefined) return -1;
  return address.kind === 'key' ? overrideOf(rule, address.key.values) : overflowOverrideOf(rule);
}

/** Returns the rule variant whose limit applies to this bucket. Ignores `untilMs`: see `unexpiredAt`. */
export function ruleAtAddress(rule: LimitRule, address: BucketAddress): LimitRule {
  return rule.overrides?.[overrideAt(rule, address)]?.rule ?? rule;
}

/**
 * Returns the rule variant whose limit applies to the key with these `per` values. Ignores `untilMs`: see
 * `unexpiredAt`.
 */
export function ruleFor(rule: LimitRule, values: readonly string[]): LimitRule {
  return rule.overrides?.[overrideOf(rule, values)]?.rule ?? rule;
}

/** Returns the rule itself, followed by one variant for each override. */
export function variantsOf(rule: LimitRule): readonly LimitRule[] {
  return [rule, ...(rule.overrides ?? []).map((override) => override.rule)];
}

/** The variant with the highest amount. */
export function largestOf(rule: LimitRule): LimitRule {
  const { overrides } = rule;
  if (overrides === undefined) return rule;
  return largest.getOrInsertComputed(rule, () =>
    overrides.reduce((most, each) => (each.rule.quota > most.quota ? each.rule : most), rule),
  );
}

/** The variant with the lowest amount above 0. */
export function smallestOf(rule: LimitRule): LimitRule {
  return rule.overrides?.[overflowOverrideOf(rule)]?.rule ?? rule;
}

/** The rule without the overrides that have expired by `wallMs`. */
export function unexpiredAt(rule: LimitRule, wallMs: number): LimitRule {
  if (rule.overrides === undefined) return rule;
  const { overrides, ...written } = rule;
  // Planned rules may be copied with modified fields, for example for a payer. Their variants need the same fields.
  const unexpired = overrides
    .filter(({ untilMs }) => untilMs > wallMs)
    .map((each) => ({ ...each, rule: { ...written, shape: each.rule.shape, quota: each.rule.quota } }));
  return unexpired.length === 0 ? written : { ...written, overrides: unexpired };
}

/** The wall-clock times at which overrides of these rules expire, ascending. */
export function expiriesOf(rules: readonly LimitRule[]): number[] {
  const times = rules.flatMap(({ overrides = [] }) => overrides.map(({ untilMs }) => untilMs));
  return times.filter(Number.isFinite).sort((a, b) => a - b);
}

// Limits as people read them: in the words and units of policies.

import { windowSecondsOf } from '../bucket/bucket-shape.ts';
import type { Call } from '../call/call.ts';
import { policyLabel } from '../denial/denial.ts';
import { type LimitRule, policyOf } from '../policy/plan.ts';
import { toAmountOf } from '../policy/value/amount.ts';
import { type KeyStanding, type Standing, toKeyByPart } from './standing.ts';

/** One limit for one key. Amounts in the unit, as in a policy; dollars as decimal strings. */
export type LimitView = {
  readonly policy: string;
  readonly limit: string;
  readonly unit: string;
  readonly mode: 'Enforce' | 'Shadow';
  /** Which calls it counts, as written in the policy. */
  readonly match: LimitRule['match'];
  /** The key parts and the values shown here. */
  readonly key: Readonly<Record<string, string>>;
  readonly quota: number | string;
  /** 0 for concurrency and for a budget in total; of other budgets the usual length of their period. */
  readonly windowSeconds: number;
  /** Of budgets: the calendar period, and in which time zone. */
  readonly period?: string;
  readonly timeZone?: string;
  /** Of a rate whose units come back when they leave its window, and not evenly. */
  readonly strict?: true;
  readonly burst: number | string;
  readonly remaining: number | string;
  /** Of a budget that people have given more or have reset: how much that is, and what was really used. */
  readonly extra?: number | string;
  readonly used?: number | string;
  readonly usedPercent: number;
  /** Until it is full again if nothing is used; 0 for concurrency, null for a budget that never is. */
  readonly resetSeconds: number | null;
};

/** One limit for one key, and the proven user whose key it is: the same values that are only claimed are another key. */
export type KeyView = LimitView & {
  readonly verifiedUser?: string;
  /** What calls used of it per second of late. Only owners of shared limits count that. */
  readonly usedPerSecond?: number | string;
};

/** Keys with what is left of their limits. */
export type MostUsed = {
  /** The most used first. A limit that nobody has used yet stands there once, without a key. */
  readonly limits: readonly KeyView[];
  /** Keys that were left out. */
  readonly omittedKeys: number;
};

/** What views read. Nothing is charged, and no bucket is made. */
export interface LimitsSource {
  readonly revision: number;
  readonly rules: readonly LimitRule[];
  /** The buckets of a rule, or those that this call could use, with the values of `rule.per`. A key that was never used has none. */
  standingsByKey(rule: LimitRule, call?: Call): Iterable<KeyStanding>;
}

/** Keys shown. */
const MAX_KEYS = 500;

/** The limits of every key. */
export function toAllLimits(source: LimitsSource): MostUsed {
  const entries: { readonly rule: LimitRule; readonly entry: KeyStanding | undefined }[] = [];
  const used = (entry: KeyStanding | undefined): number => entry?.standing.usedPercent ?? -1;
  let omittedKeys = 0;
  const keepMostUsed = (): void => {
    omittedKeys += entries.sort((a, b) => used(b.entry) - used(a.entry)).splice(MAX_KEYS).length;
  };
  for (const rule of source.rules) {
    const before = entries.length + omittedKeys;
    // There may be hundreds of thousands.
    for (const entry of source.standingsByKey(rule))
      if (entries.push({ rule, entry }) > 4 * MAX_KEYS) keepMostUsed();
    if (entries.length + omittedKeys === before) entries.push({ rule, entry: undefined });
  }
  keepMostUsed();
  const limits = entries.map(({ rule, entry }): KeyView => {
    const { verifiedUser, usedPerS = 0 } = entry ?? {};
    return {
      ...toView(rule, entry?.key, entry?.standing),
      ...(verifiedUser !== undefined && { verifiedUser }),
      ...(usedPerS > 0 && { usedPerSecond: toRate(rule, usedPerS) }),
    };
  });
  return { limits, omittedKeys };
}

/** One limit for one key. Without a standing it is full, without a key nobody's. */
export function toView(
  rule: LimitRule,
  key: readonly string[] | undefined,
  standing: Standing | undefined,
): LimitView {
  const { capacity, calendar } = rule.shape;
  const amount = (steps: number): number | string => toAmountOf(rule.unit, steps);
  return {
    policy: policyLabel(policyOf(rule)),
    limit: rule.limit,
    unit: rule.unit,
    mode: rule.shadow ? 'Shadow' : 'Enforce',
    match: rule.match,
    key: key === undefined ? {} : toKeyByPart(rule, key),
    quota: amount(rule.quota),
    windowSeconds: windowSecondsOf(rule.shape),
    ...(calendar === undefined ? {} : { period: calendar.period, timeZone: calendar.timeZone }),
    ...(rule.shape.side !== undefined && { strict: true }),
    burst: amount(capacity),
    remaining: amount(standing?.remaining ?? capacity),
    ...(standing?.extra !== undefined && {
      extra: amount(standing.extra),
      used: amount(capacity + standing.extra - standing.remaining),
    }),
    usedPercent: standing?.usedPercent ?? 0,
    resetSeconds: toSeconds(standing?.resetMs ?? 0),
  };
}

/** Dollars and sums to the micro, anything else to a hundredth. */
function toRate({ unit }: LimitRule, stepsPerS: number): number | string {
  return toAmountOf(
    unit,
    unit === 'USD' || unit === 'ArgumentSum' ? Math.round(stepsPerS) : Math.round(100 * stepsPerS) / 100,
  );
}

/** Whole seconds, rounded up; null for a time that never comes. */
function toSeconds(ms: number): number | null {
  return Number.isFinite(ms) ? Math.ceil(ms / 1_000) : null;
}

// The answer to `GET /v1/shares`: how the limits stand that this replica owns, and who holds what of them.

import type { Holder } from '../core/lease/owner/shard-owner.ts';
import type { LeasedPart } from '../core/lease/owner/shard-shares.ts';
import type { LimitRule } from '../core/policy/plan.ts';
import {
  type LimitsSource,
  type LimitView,
  type MostUsed,
  toAllLimits,
  toView,
} from '../core/view/limit-view.ts';
import { toKeyByPart } from '../core/view/standing.ts';

/** What is counted, and in which time: the rates of one limit differ in that. */
export type Bound = Pick<LimitView, 'unit' | 'windowSeconds' | 'period'>;

/** What one sidecar has under one limit. */
export type ShareView = {
  /** NAMESPACE/NAME, or its instance where that is all that is known. */
  readonly sidecar: string;
  readonly policy: string;
  readonly limit: string;
  /** Earlier versions do not tell it. */
  readonly bound?: Bound;
  /** Calls that go on with what they were granted. */
  readonly running: number;
  /** Calls that wait for an answer. */
  readonly waiting: number;
  /** Since the last report. */
  readonly silentMs: number;
};

/** What one sidecar is lent of one limit for one key: it decides about so many calls without asking. */
export type LeaseView = {
  readonly sidecar: string;
  readonly policy: string;
  readonly limit: string;
  /** Earlier versions do not tell it. */
  readonly bound?: Bound;
  readonly key: Readonly<Record<string, string>>;
  /** What the lease earns, and the most that it holds; all 0 for a sidecar that asks for each call. */
  readonly perSecond: number;
  readonly burst: number;
  /** What its agents used lately. */
  readonly wantedPerSecond: number;
  /** Since the last report. It reports every 10 s at least, so one that is silent for longer is cut off, frozen or dead. */
  readonly silentMs: number;
};

export type SharesView = MostUsed & {
  /** Those with the most calls first. */
  readonly shares: readonly ShareView[];
  readonly omittedShares: number;
  /** The largest first. */
  readonly leases: readonly LeaseView[];
  readonly omittedLeases: number;
};

/** What the view reads. */
export type SharesSource = LimitsSource & {
  readonly holders: readonly Holder[];
  readonly leasedParts: readonly LeasedPart[];
  /** What people call a sidecar. */
  nameOf(instance: string): string;
};

/** Shares shown, and leases. */
const MAX_SHARES = 1_000;

/** Of rules that are gone nothing is shown. */
export function toSharesView(source: SharesSource): SharesView {
  const rules = new Map(source.rules.map((rule) => [rule.id, rule]));
  const shares = source.holders.flatMap((holder) => toShares(holder, rules, source.nameOf(holder.sidecar)));
  shares.sort((a, b) => b.running + b.waiting - a.running - a.waiting);
  const leasedParts = source.leasedParts.filter(({ rule }) => rules.has(rule.id));
  const leases = leasedParts.map((part) => toLease(part, source.nameOf(part.sidecar)));
  leases.sort((a, b) => b.perSecond - a.perSecond || b.wantedPerSecond - a.wantedPerSecond);
  return {
    ...toAllLimits(source),
    shares: shares.slice(0, MAX_SHARES),
    omittedShares: Math.max(0, shares.length - MAX_SHARES),
    leases: leases.slice(0, MAX_SHARES),
    omittedLeases: Math.max(0, leases.length - MAX_SHARES),
  };
}

/** Of leasable limits a unit is a call. */
function toLease({ rule, key, part, demandMilliPerS, silentMs }: LeasedPart, sidecar: string): LeaseView {
  return {
    sidecar,
    ...namesOf(rule),
    key: toKeyByPart(rule, key),
    perSecond: part.milliPerS / 1_000,
    burst: part.burst,
    wantedPerSecond: demandMilliPerS / 1_000,
    silentMs,
  };
}

function toShares(
  { counts, silentMs }: Holder,
  rules: ReadonlyMap<string, LimitRule>,
  sidecar: string,
): ShareView[] {
  return [...counts].flatMap(([id, count]) => {
    const rule = rules.get(id);
    if (rule === undefined) return [];
    return [{ sidecar, ...namesOf(rule), ...count, silentMs }];
  });
}

function namesOf(rule: LimitRule): Pick<ShareView, 'policy' | 'limit' | 'bound'> {
  const { policy, limit, unit, windowSeconds, period } = toView(rule, undefined, undefined);
  return { policy, limit, bound: { unit, windowSeconds, ...(period !== undefined && { period }) } };
}

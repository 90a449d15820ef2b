// Suggests initial limits from observed usage. For each kind of key and each unit, the suggestion is the 99th
// percentile of usage per window, plus headroom. Only windows in which a key was active count. These limits deny calls
// in about 1 % of the busiest agent's windows.

import type { CallKind } from '../call/call.ts';
import { METERED_UNITS, UNITS, type Unit } from '../call/unit.ts';
import { KEY_KINDS, type KeyKind } from './observed-call.ts';
import { roundUp } from './readable-amount.ts';
import {
  SESSION_WINDOW_MS,
  type UsageDistribution,
  type UsageProfile,
  type WindowMs,
} from './usage-profile.ts';

/** One rate, in the smallest steps of its unit. */
export type SuggestedRate = {
  readonly windowMs: WindowMs;
  readonly limit: number;
  /** The burst. If undefined, it equals the limit. */
  readonly burst: number | undefined;
  readonly seen: UsageDistribution;
};

export type SuggestedLimit = {
  readonly name: string;
  readonly kind: KeyKind;
  /** The kinds of call that the limit counts. An empty list means all kinds. */
  readonly kinds: readonly CallKind[];
  /** The agents that the limit applies to. If there are none, it applies to all. */
  readonly agents?: readonly string[];
  readonly unit: Unit;
  readonly bound: /** A budget for each day. */
    | { readonly kind: 'budget'; readonly limit: number; readonly seen: UsageDistribution }
    | { readonly kind: 'rates'; readonly rates: readonly SuggestedRate[] }
    | { readonly kind: 'max'; readonly max: number; readonly seen: UsageDistribution };
};

/** Options for suggesting limits. */
export type SuggestOptions = {
  readonly units: readonly Unit[];
  /** The multiplier applied to the observed usage; at least 1. */
  readonly headroom: number;
  /** The time that the log covers, in milliseconds. It must span two windows to support a prediction. */
  readonly spanMs: number;
};

const RATE_WINDOWS_MS: readonly WindowMs[] = [60_000, 3_600_000, 86_400_000];
const BURST_WINDOW_MS: WindowMs = 10_000;

/** A minute has six burst windows. At this quantile, none of the six is exceeded in 99 % of minutes. */
const BURST_SHARE = 1 - 0.01 / 6;

/** The minimum burst is the amount that the rate refills in this time. `check` warns about a smaller burst. */
const LEAST_BURST_MS = 500;

/** Tools are limited by calls, because tool calls cost no tokens or dollars. */
const TOOL_UNITS: ReadonlySet<Unit> = new Set(['Requests', 'Concurrency']);

/** A unit is omitted if it would always deny more than this fraction of the observed calls. */
const DENIED_SHARE = 0.01;

/**
 * Returns the units to omit because any limit in them would deny more than 1 % of calls. This applies to dollars if
 * models have no price, and to all metered units if calls cannot be parsed.
 */
export function unitsLeftOut({ counts }: UsageProfile): ReadonlySet<Unit> {
  const most = counts.calls * DENIED_SHARE;
  if (counts.unreadable > most) return METERED_UNITS;
  const denied = (unit: Unit): number => (unit === 'USD' ? counts.unpriced : counts.freeUnreadable);
  return new Set([...METERED_UNITS].filter((unit) => denied(unit) > most));
}

/** Suggests limits from one tenant's usage profile. Per-agent limits come first. */
export function suggestLimits(profile: UsageProfile, options: SuggestOptions): SuggestedLimit[] {
  const leftOut = unitsLeftOut(profile);
  const units = UNITS.filter((unit) => options.units.includes(unit) && !leftOut.has(unit));
  const limits = KEY_KINDS.filter((kind) => kind === 'agent' || profile.divides(kind)).flatMap((kind) =>
    units
      .filter((unit) => kind !== 'tool' || TOOL_UNITS.has(unit))
      .flatMap((unit) => suggestLimit(profile, { kind, unit }, options) ?? []),
  );
  return [...limits, ...suggestSessionBudget(profile, units, options)];
}

/** A session gets one budget, in the first of these units that was observed. */
const SESSION_UNITS: readonly Unit[] = ['USD', 'TotalTokens', 'Requests'];

/** An agent name that a policy can list, and that matches only itself. */
const PLAIN_AGENT = /^[\w.-]{1,128}$/;

/** Suggests a cap for each conversation. It is daily, because a log does not show when a session ends. */
function suggestSessionBudget(
  profile: UsageProfile,
  units: readonly Unit[],
  { headroom, spanMs }: SuggestOptions,
): SuggestedLimit[] {
  // A log shows too little of sessions that outlast it.
  if (spanMs < 2 * profile.sessionMs) return [];
  const all = profile.agentSessions;
  // The calls of a pod that name no session would share one budget, and soon be denied.
  const naming = all.filter(({ unnamedShare }) => unnamedShare <= DENIED_SHARE);
  const isForAll = naming.length === all.length;
  const agents = isForAll ? [] : naming.flatMap(({ agent = '' }) => (PLAIN_AGENT.test(agent) ? agent : []));
  if (!isForAll && agents.length === 0) return [];
  for (const unit of SESSION_UNITS.filter((each) => units.includes(each))) {
    const seen = profile.mostOf('session', unit, SESSION_WINDOW_MS);
    // A single session says nothing about the next.
    if (seen === undefined || seen.keys < 2) continue;
    const bound = { kind: 'budget', limit: roundUp(seen.p99 * headroom), seen } as const;
    return [{ name: `${kebab(unit)}-per-session`, kind: 'session', kinds: [], agents, unit, bound }];
  }
  return [];
}

type Counted = { readonly kind: KeyKind; readonly unit: Unit };

function suggestLimit(
  profile: UsageProfile,
  { kind, unit }: Counted,
  options: SuggestOptions,
): SuggestedLimit | undefined {
  const name = `${kebab(unit)}-per-${kind}`;
  const kinds = kind === 'tool' || kind === 'model' ? profile.kindsOf(kind) : [];
  if (unit === 'Concurrency') {
    const seen = profile.mostOf(kind, unit, 60_000);
    if (seen === undefined) return undefined;
    return {
      name,
      kind,
      kinds,
      unit,
      bound: { kind: 'max', max: roundUp(seen.p99 * options.headroom), seen },
    };
  }
  const rates = suggestRates(profile, { kind, unit }, options);
  return rates.length === 0 ? undefined : { name, kind, kinds, unit, bound: { kind: 'rates', rates } };
}

function suggestRates(
  profile: UsageProfile,
  { kind, unit }: Counted,
  { headroom, spanMs }: SuggestOptions,
): SuggestedRate[] {
  // A call that is larger than the bucket would always be denied.
  const largestCall = roundUp(profile.largestCall(unit));
  const rates: SuggestedRate[] = [];
  let least = 0;
  for (const windowMs of RATE_WINDOWS_MS) {
    const seen = profile.mostOf(kind, unit, windowMs);
    if (seen === undefined || (windowMs > 60_000 && spanMs < 2 * windowMs)) continue;
    // A longer window that allows less would make the shorter one pointless.
    const limit = Math.max(least, roundUp(seen.p99 * headroom));
    least = limit;
    const burst =
      windowMs === 60_000
        ? Math.max(burstOf(profile, { kind, unit }, headroom), largestCall, halfSecondOf(limit))
        : Math.max(limit, largestCall);
    rates.push({ windowMs, limit, burst: burst === limit ? undefined : burst, seen });
  }
  return rates;
}

function burstOf(profile: UsageProfile, { kind, unit }: Counted, headroom: number): number {
  return roundUp(profile.quantileOf(kind, unit, BURST_WINDOW_MS, BURST_SHARE) * headroom);
}

function halfSecondOf(limit: number): number {
  return Math.ceil((limit * LEAST_BURST_MS) / 60_000);
}

function kebab(unit: Unit): string {
  return unit === 'USD'
    ? 'usd'
    : unit.replace(/[A-Z]/g, (letter, at) => (at > 0 ? '-' : '') + letter.toLowerCase());
}

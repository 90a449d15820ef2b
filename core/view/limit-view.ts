// A human-readable view of limit status, using the terms and units of policies.

import { windowSecondsOf } from '../bucket/bucket-shape.ts';
import type { Call } from '../call/call.ts';
import { policyLabel } from '../denial/denial.ts';
import { type LimitRule, policyOf } from '../policy/plan.ts';
import { toAmountOf } from '../policy/value/amount.ts';
import { hasWildcard } from '../policy/value/glob.ts';
import { type KeyStatus, type LimitStatus, toKeyByPart } from './limit-status.ts';
import { FORBIDS_ALL, type LimitShortage } from './shortage.ts';

/** The view of one limit for one key. Amounts are in the limit's unit, as in a policy. Dollars are decimal strings. */
export type LimitView = {
  readonly policy: string;
  readonly limit: string;
  readonly unit: string;
  readonly mode: 'Enforce' | 'Shadow';
  /** Which calls the limit counts, as written in the policy. */
  readonly match: LimitRule['match'];
  /** The key parts and the values shown here. */
  readonly key: Readonly<Record<string, string>>;
  readonly quota: number | string;
  /** 0 for concurrency and for a `Total` budget. For other budgets, the nominal length of their period. */
  readonly windowSeconds: number;
  /** For budgets: the calendar period and its time zone. */
  readonly period?: string;
  readonly timeZone?: string;
  /**
   * Set for a strict rate. Its units become available again when they leave the window, instead of refilling evenly.
   */
  readonly strict?: true;
  /** Set for a rate or concurrency limit that all processes with the same state folder share. */
  readonly machineWide?: true;
  /** Tells this limit from an equally named one in another policy file. */
  readonly project?: string;
  readonly burst: number | string;
  readonly remaining: number | string;
  /** The top-up amount, if a user has raised or reset the budget. */
  readonly extra?: number | string;
  /** The actual usage, if a user has raised or reset the budget. */
  readonly used?: number | string;
  readonly usedPercent: number;
  /** See `LimitStatus.resetMs`. Null for a budget that never resets. */
  readonly resetSeconds: number | null;
};

/**
 * One limit for one key, with the key's verified user. The same values from an unverified caller form a different key.
 */
export type KeyView = LimitView & {
  readonly verifiedUser?: string;
  /** The recent usage per second. Only owners of shared limits measure it. */
  readonly usedPerSecond?: number | string;
  /** The limit's key parts. Unlike `key`, they are also set for an unused limit. */
  readonly per?: readonly string[];
  /** If the key is that of a run, the run's agent. */
  readonly runOf?: string;
  /** Set if equally named limits of several policy files are shown together. */
  readonly file?: string;
  /** Set if the key denies the next call. */
  readonly shortage?: LimitShortage;
};

/** The most used keys and their remaining amounts. */
export type MostUsed = {
  /** Most used first. A limit that has not been used yet appears once, without a key. */
  readonly limits: readonly KeyView[];
  /** The number of keys that were omitted. */
  readonly omittedKeys: number;
};

/** The data source for views. Reading charges nothing and creates no bucket. */
export interface LimitsSource {
  readonly revision: number;
  readonly rules: readonly LimitRule[];
  /** The status of every bucket of a rule, or only of those that `call` could use. An unused key has no bucket. */
  statusesByKey(rule: LimitRule, call?: Call): Iterable<KeyStatus>;
}

/** Maximum number of keys that a view shows. */
export const MAX_KEYS = 500;

/** One key of a rule. `entry` is undefined for a rule that has no key yet. */
export type LimitEntry = { readonly rule: LimitRule; readonly entry: KeyStatus | undefined };

/** The limits of every key. */
export function toAllLimits(source: LimitsSource): MostUsed {
  const { entries, omittedKeys } = selectMostUsed(source);
  return { limits: entries.map(toKeyView), omittedKeys };
}

/** The keys that a view shows, most used first, and the number of the others. */
export type KeySelection = { readonly entries: readonly LimitEntry[]; readonly omittedKeys: number };

/** Whether a limit has at most one key for each agent or pod. Other limits can have any number. */
export function isBroad(per: readonly string[] = []): boolean {
  return per.every((part) => part === 'tenant' || part === 'agent' || part === 'pod');
}

/** The order in which keys get into a view. Many blocked users must not displace a key that blocks a whole agent. */
export function rankOfKey(key: { per?: readonly string[]; shortage?: unknown; usedPercent: number }): number {
  const tier = key.shortage === undefined ? 0 : 1 + Number(isBroad(key.per));
  return tier * 2 ** 32 + Math.min(key.usedPercent, 2 ** 31);
}

/** Selects the most used of any number of keys, in bounded memory. */
export class MostUsedKeys {
  readonly #entries: LimitEntry[] = [];
  #omittedKeys = 0;

  add(entry: LimitEntry): void {
    if (this.#entries.push(entry) > 4 * MAX_KEYS) this.select();
  }

  select(): KeySelection {
    const used = ({ rule, entry }: LimitEntry): number =>
      rankOfKey({ per: rule.per, shortage: entry?.shortage, usedPercent: entry?.status.usedPercent ?? -1 });
    this.#omittedKeys += this.#entries.sort((a, b) => used(b) - used(a)).splice(MAX_KEYS).length;
    return { entries: this.#entries, omittedKeys: this.#omittedKeys };
  }
}

/** Whether views list the rule. A fallback rule would repeat its limit. */
export function isShown({ isFallback }: LimitRule): boolean {
  return isFallback !== true;
}

/** The most used keys of all rules. */
export function selectMostUsed(source: LimitsSource): KeySelection {
  const keys = new MostUsedKeys();
  for (const rule of source.rules.filter(isShown))
    for (const entry of entriesOf(source, rule)) keys.add({ rule, entry });
  return keys.select();
}

function* entriesOf(source: LimitsSource, rule: LimitRule): Iterable<LimitEntry['entry']> {
  const forbidden = new Map(forbiddenAgentsOf(rule).map((entry) => [entry.key[0], entry]));
  let hasKeys = false;
  for (const entry of source.statusesByKey(rule)) {
    forbidden.delete(entry.key[0]);
    hasKeys = true;
    yield entry;
  }
  if (!hasKeys) yield undefined;
  yield* forbidden.values();
}

/** An agent whose override is 0 is blocked even while it has no bucket. */
function forbiddenAgentsOf({ per, shadow, overrides = [] }: LimitRule): KeyStatus[] {
  return (per.join() === 'agent' && !shadow ? overrides : [])
    .filter(({ key: { agent = '*' }, rule }) => rule.quota === 0 && !hasWildcard(agent))
    .map(({ key: { agent = '' }, rule }) => ({
      key: [agent],
      trust: 'trusted',
      verifiedUser: undefined,
      isOverflow: false,
      usedPerS: 0,
      status: { rule, remaining: 0, usedPercent: 100, resetMs: 0 },
      shortage: FORBIDS_ALL,
    }));
}

export function toKeyView({ rule, entry }: LimitEntry): KeyView {
  const { verifiedUser, usedPerS = 0 } = entry ?? {};
  const forbidsAll = rule.quota === 0 && !rule.shadow && rule.overrides === undefined;
  const shortage = forbidsAll ? FORBIDS_ALL : entry?.shortage;
  return {
    ...toView(rule, entry?.key, entry?.status),
    per: rule.per,
    ...(shortage && { shortage }),
    ...(verifiedUser !== undefined && { verifiedUser }),
    ...(usedPerS > 0 && { usedPerSecond: toRate(rule, usedPerS) }),
  };
}

/**
 * Returns each policy's most used limit and key, regardless of how many keys other policies have. Key values are
 * omitted.
 */
export function toFullestLimits(source: LimitsSource): MostUsed {
  const fullest = new Map<string, LimitView>();
  for (const rule of source.rules.filter(isShown)) {
    let most: LimitStatus | undefined;
    for (const { status } of source.statusesByKey(rule))
      if (status.usedPercent > (most?.usedPercent ?? -1)) most = status;
    const view = toView(rule, undefined, most);
    if (view.usedPercent > (fullest.get(view.policy)?.usedPercent ?? -1)) fullest.set(view.policy, view);
  }
  return { limits: [...fullest.values()], omittedKeys: 0 };
}

/**
 * Builds the view of one limit for one key. If there is no status, the limit is shown as unused. If there is no key,
 * `key` is empty.
 */
export function toView(
  written: LimitRule,
  key: readonly string[] | undefined,
  status: LimitStatus | undefined,
): LimitView {
  const rule = status?.rule ?? written;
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
    ...(written.isMachineWide && calendar === undefined && { machineWide: true }),
    ...(rule.project !== undefined && { project: rule.project }),
    burst: amount(capacity),
    remaining: amount(status?.remaining ?? capacity),
    ...(status?.extra !== undefined && {
      extra: amount(status.extra),
      used: amount(capacity + status.extra - status.remaining),
    }),
    usedPercent: status?.usedPercent ?? 0,
    resetSeconds: toSeconds(status?.resetMs ?? 0),
  };
}

type KeyName = Pick<KeyView, 'policy' | 'limit' | 'unit' | 'key'> & {
  readonly [Field in 'project' | 'windowSeconds' | 'period' | 'verifiedUser']?: KeyView[Field] | undefined;
};

/** Identifies one key of one limit across sidecars. */
export function toKeyId(view: KeyName): string {
  const { policy, project, limit, unit, windowSeconds, period, verifiedUser, key } = view;
  const user = Object.keys(key).length > 0 && verifiedUser;
  return JSON.stringify([policy, project, limit, unit, period ?? windowSeconds, key, user]);
}

/** Rounds a rate: dollars and sums to a millionth, other units to a hundredth of a step. */
function toRate({ unit }: LimitRule, stepsPerS: number): number | string {
  return toAmountOf(
    unit,
    unit === 'USD' || unit === 'ArgumentSum' ? Math.round(stepsPerS) : Math.round(100 * stepsPerS) / 100,
  );
}

/** Whole seconds, rounded up; null for "never". */
export function toSeconds(ms: number): number | null {
  return Number.isFinite(ms) ? Math.ceil(ms / 1_000) : null;
}

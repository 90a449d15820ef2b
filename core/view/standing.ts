// Reads the status of limits from their buckets, for headers, views and warnings. Charges nothing.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { isSpending } from '../bucket/bucket-usage.ts';
import { periodLeftMs, waitMsFor } from '../bucket/bucket-waits.ts';
import type { Chain } from '../chain/chain.ts';
import type { WaitCauses } from '../denial/denial.ts';
import { ESTIMATED_UNITS } from '../denial/violation.ts';
import type { KeyEntry } from '../key/key-pool.ts';
import type { LimitRule } from '../policy/plan.ts';

/** A standing is the status of one limit for one key. The gRPC API calls it LimitStanding. */
export type Standing = {
  readonly rule: LimitRule;
  /** Whole units left; below 0 is debt. */
  readonly remaining: number;
  /**
   * The used percentage of the limit, as an integer. Units that open calls may refund can raise it only to just below
   * the first `warnAt` threshold, so they never cause a warning.
   */
  readonly usedPercent: number;
  /** The time until the bucket is full again; 0 for concurrency, Infinity for a budget that never resets. */
  readonly resetMs: number;
  /** The top-ups of a budget managed by this process. They are included in `remaining`. */
  readonly extra?: number;
};

/** The status of one limit for one key, or for the keys that share an overflow bucket. */
export type KeyStanding = Omit<KeyEntry, 'slot'> & {
  readonly standing: Standing;
  /** The recent usage in units per second. Only owners measure it. */
  readonly usedPerS: number;
  /** Set for a budget managed by this process. */
  readonly budget?: BudgetDetails | undefined;
};

type BudgetDetails = {
  /** The end of the current period in wall-clock time; Infinity for `Total`. */
  readonly endMs: number;
  /** True if at least half of the budget is spent, and the last call that it denied would still not fit. */
  readonly isUsedUp: boolean;
  /** The units that open calls may refund. They count as used. */
  readonly reserved: number;
  /** True if the key was restored from saved usage. */
  readonly isResumed: boolean;
};

/** Bucket data that is not stored in the bucket table. */
type BucketFacts = {
  /** The units that open calls may refund. */
  readonly returnableOf: (slot: Slot) => number;
  /** True if the bucket was restored from saved usage. */
  readonly isResumed: (slot: Slot) => boolean;
};

/** The size of a budget, and its remaining units assuming maximum refunds from open calls. */
export type Balance = { readonly capacity: number; readonly left: number };

/** A limit that has just reached one of its `warnAt` thresholds. `band` is that threshold, in percent. */
export type Warning = { readonly band: number; readonly standing: Standing };

/** The values of a key, named by the parts of its rule's `per`. */
export function toKeyByPart({ per }: LimitRule, key: readonly string[]): Record<string, string> {
  return Object.fromEntries(per.map((part, at) => [part, key[at] ?? '']));
}

/** Reads the status of the buckets in one table. */
export class Standings {
  readonly #buckets: BucketTable;
  readonly #returnableOf: BucketFacts['returnableOf'];
  readonly #isResumed: BucketFacts['isResumed'];
  readonly #bands = new WarningBands();
  /** For shared buckets: the units that other processes hold. */
  readonly #elsewhere = new Map<Slot, number | 'unknown'>();
  /** For drawn budgets: the units that the hub and other clusters have left. */
  readonly #outside = new Map<Slot, number>();
  /** For budgets at their owner: the units that are charged until sidecars have reported. */
  readonly #unconfirmed = new Map<Slot, number>();
  readonly #use = new UseRateMeter();
  /** For each budget, the last call that it denied as used up: the call's amount, and the end of that period. */
  readonly #denied = new Map<Slot, { readonly amount: number; readonly endMs: number }>();

  constructor(buckets: BucketTable, { returnableOf, isResumed }: BucketFacts) {
    this.#buckets = buckets;
    this.#returnableOf = returnableOf;
    this.#isResumed = isResumed;
  }

  /** Sets how many units of this bucket other processes hold. Undefined: this process holds all of them. */
  setElsewhere(slot: Slot, units: number | 'unknown' | undefined): void {
    if (units === undefined) this.#elsewhere.delete(slot);
    else this.#elsewhere.set(slot, units);
  }

  /** Records that this process has returned unused units to other processes. */
  addElsewhere(slot: Slot, units: number): void {
    const before = this.#elsewhere.get(slot);
    if (typeof before === 'number') this.#elsewhere.set(slot, before + units);
  }

  /** The units that other processes hold; 0 if unknown. */
  elsewhereOf(slot: Slot): number {
    const units = this.#elsewhere.get(slot);
    return typeof units === 'number' ? units : 0;
  }

  /**
   * Sets how many units of a drawn budget remain outside this cluster. Undefined means that the hub has not reported
   * it.
   */
  setOutside(slot: Slot, units: number | undefined): void {
    if (units === undefined) this.#outside.delete(slot);
    else this.#outside.set(slot, units);
  }

  /**
   * The units left outside this cluster; 0 unless the budget is drawn. Until the hub reports them, this is the undrawn
   * amount.
   */
  outsideOf(slot: Slot): number {
    if (!this.#buckets.drawn.has(slot)) return 0;
    return this.#outside.get(slot) ?? Math.max(0, this.#buckets.undrawnOf(slot));
  }

  /** Sets how many units of a budget are unconfirmed: see core/lease/owner/reconciliation.ts. They count as left. */
  setUnconfirmed(slot: Slot, units: number): void {
    if (units === 0) this.#unconfirmed.delete(slot);
    else this.#unconfirmed.set(slot, units);
  }

  unconfirmedOf(slot: Slot): number {
    return this.#unconfirmed.get(slot) ?? 0;
  }

  /** Counts units that calls have used towards `usedPerS`. */
  countUse(slot: Slot, units: number, nowMs: number): void {
    this.#use.add(slot, units, nowMs);
  }

  /** The recent usage in units per second, from `countUse`. */
  usedPerS(slot: Slot, nowMs: number): number {
    return this.#use.perS(slot, nowMs);
  }

  /** The status of the rule in this bucket, including the units that other processes hold. */
  of(rule: LimitRule, slot: Slot, nowMs: number): Standing {
    this.#buckets.refill(slot, nowMs);
    const remaining = this.#leftOf(rule, slot);
    const extra = this.#extraOf(slot);
    return {
      rule,
      remaining,
      usedPercent: this.#usedPercent(rule, slot),
      resetMs: this.#resetMs(rule, slot, nowMs),
      ...(extra > 0 && { extra }),
    };
  }

  /** The status of each limit of the chain. */
  ofChain({ rules, slots }: Chain, nowMs: number): Standing[] {
    return rules.map((rule, at) => this.of(rule, slots[at] as Slot, nowMs));
  }

  /** The status of the rule for one key, with its rate of usage and its budget details. */
  ofKey(
    rule: LimitRule,
    { slot, key, trust, verifiedUser, isOverflow }: KeyEntry,
    nowMs: number,
  ): KeyStanding {
    const standing = this.of(rule, slot, nowMs);
    const usedPerS = this.usedPerS(slot, nowMs);
    return {
      key,
      trust,
      verifiedUser,
      isOverflow,
      standing,
      usedPerS,
      budget: this.budgetOf(slot, standing),
    };
  }

  /** Records that this budget has denied a call of this amount as used up. */
  denied(slot: Slot, amount: number): void {
    this.#denied.set(slot, { amount, endMs: this.#buckets.periodEndMs(slot) });
  }

  /**
   * The debt and reservations that explain a low level. Empty for concurrency, sessions and sums, whose arguments are
   * private.
   */
  debtAndReserved({ unit }: LimitRule, slot: Slot): WaitCauses {
    if (unit === 'Concurrency' || unit === 'Sessions' || unit === 'ArgumentSum') return {};
    const reserved = ESTIMATED_UNITS.has(unit) ? this.#returnableOf(slot) : 0;
    // Usage allowed by an expired override or an earlier, higher limit is not deducted from the next period.
    const lowered = this.#buckets.isBudget(slot) ? this.#buckets.budgetOf(slot).lowered : 0;
    const left = this.#buckets.levelOf(slot) + this.elsewhereOf(slot) + this.unconfirmedOf(slot);
    return { reserved, debt: -(left + reserved + lowered) };
  }

  /** The budget details of a bucket with this status; undefined unless it is a budget managed by this process. */
  budgetOf(slot: Slot, { remaining, usedPercent }: Standing): BudgetDetails | undefined {
    if (!this.#buckets.isBudget(slot)) return undefined;
    const endMs = this.#buckets.periodEndMs(slot);
    const denied = this.#denied.get(slot);
    return {
      endMs: endMs === Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : endMs,
      isUsedUp: denied?.endMs === endMs && remaining < denied.amount && usedPercent >= 50,
      reserved: isSpending(this.#buckets, slot) ? this.#returnableOf(slot) : 0,
      isResumed: this.#isResumed(slot),
    };
  }

  /** The limit of the chain with the highest usage in percent, and its position; undefined if no limit applies. */
  tightest(chain: Chain, nowMs: number): { readonly at: number; readonly standing: Standing } | undefined {
    let at = -1;
    let least = Number.POSITIVE_INFINITY;
    for (let i = 0; i < chain.slots.length; i++) {
      const slot = chain.slots[i] as number;
      this.#buckets.refill(slot, nowMs);
      const rule = chain.rules[i] as LimitRule;
      const share = this.#leftOf(rule, slot) / this.#capacityOf(rule, slot);
      if (share < least) [at, least] = [i, share];
    }
    const rule = chain.rules[at];
    return rule === undefined ? undefined : { at, standing: this.of(rule, chain.slots[at] as number, nowMs) };
  }

  /** The limits of the chain that have just reached a `warnAt` threshold. Each threshold is reported once. */
  warnings(chain: Chain, nowMs: number): Warning[] {
    const warnings: Warning[] = [];
    for (let at = 0; at < chain.slots.length; at++) {
      const rule = chain.rules[at];
      if (rule === undefined || rule.warnAt.length === 0) continue;
      const slot = chain.slots[at] as number;
      // This runs for every allowed call and rarely finds a threshold, so the full status is built only when it does.
      this.#buckets.refill(slot, nowMs);
      const band = this.#bands.reach(slot, rule.warnAt, this.#usedPercent(rule, slot));
      if (band !== undefined) warnings.push({ band, standing: this.of(rule, slot, nowMs) });
    }
    return warnings;
  }

  /** The whole percentage of a budget that is spent, by its {@link balance}. */
  spentPercent(chain: Chain, at: number, granted?: number): number | undefined {
    const balance = this.balance(chain, at, granted);
    if (balance === undefined) return undefined;
    const { capacity, left } = balance;
    return capacity === 0 ? 100 : Math.max(0, Math.floor((100 * (capacity - left)) / capacity));
  }

  /**
   * The remaining budget, including possible refunds from open calls on this machine. Undefined if only the owner knows
   * it. `granted` is the amount that the owner reserved for this call, which the level that it just reported already
   * excludes.
   */
  balance({ rules, slots }: Chain, at: number, granted?: number): Balance | undefined {
    const [rule, slot] = [rules[at] as LimitRule, slots[at] as Slot];
    const isLeased = this.#buckets.shares.has(slot);
    // The owner's level is not mirrored into a bucket with open calls, so the balance is unknown in that case.
    const isKnown = isLeased
      ? this.#elsewhere.get(slot) !== 'unknown'
      : granted !== undefined && !this.#buckets.isOpen(slot);
    if (rule.shared && !isKnown) return undefined;
    const left = this.#leftOf(rule, slot) + this.#returnableOf(slot) + (granted ?? 0);
    return { capacity: this.#capacityOf(rule, slot), left };
  }

  /** Call when the bucket is evicted, so that the next key in this row gets its own warnings. */
  forget(slot: Slot): void {
    this.#bands.forget(slot);
    this.#elsewhere.delete(slot);
    this.#outside.delete(slot);
    this.#unconfirmed.delete(slot);
    this.#use.forget(slot);
    this.#denied.delete(slot);
  }

  #leftOf({ shape, spansClusters }: LimitRule, slot: Slot): number {
    const level =
      this.#buckets.levelOf(slot) + this.unconfirmedOf(slot) + (spansClusters ? this.outsideOf(slot) : 0);
    const elsewhere = this.#elsewhere.get(slot);
    return typeof elsewhere !== 'number'
      ? level
      : Math.min(shape.capacity + this.#extraOf(slot), level + elsewhere);
  }

  #extraOf(slot: Slot): number {
    return this.#buckets.capacityOf(slot) - this.#buckets.limitOf(slot);
  }

  /** A share has its own capacity, but the status is relative to the whole limit. */
  #capacityOf({ shape }: LimitRule, slot: Slot): number {
    return this.#elsewhere.has(slot) ? shape.capacity : this.#buckets.limitOf(slot);
  }

  #usedPercent(rule: LimitRule, slot: Slot): number {
    const capacity = this.#capacityOf(rule, slot);
    if (capacity === 0) return 100;
    const taken = Math.max(0, capacity - this.#leftOf(rule, slot));
    const percentOf = (units: number): number => Math.floor((100 * units) / capacity);
    const percent = percentOf(taken);
    const first = rule.warnAt[0] ?? Number.POSITIVE_INFINITY;
    // Summing up the open calls is expensive, so do it only near a warning.
    if (percent < first || this.#buckets.isGauge(slot)) return percent;
    // If only the local share is known, do not warn: a small share does not mean that the whole limit is nearly
    // exhausted.
    if (this.#elsewhere.get(slot) === 'unknown') return first - 1;
    return Math.max(percentOf(taken - this.#returnableOf(slot)), first - 1);
  }

  #resetMs(rule: LimitRule, slot: Slot, nowMs: number): number {
    if (this.#buckets.isGauge(slot)) return 0;
    if (!this.#elsewhere.has(slot)) return waitMsFor(this.#buckets, slot, this.#buckets.limitOf(slot), nowMs);
    const { capacity, limit, windowMs, calendar } = rule.shape;
    const used = capacity - this.#leftOf(rule, slot);
    if (used <= 0) return 0;
    return calendar === undefined
      ? Math.ceil((used * windowMs) / limit)
      : periodLeftMs(this.#buckets, slot, nowMs);
  }
}

/** The time constant of the exponential decay. */
const MEMORY_MS = 10_000;

type Flow = { readonly perS: number; readonly atMs: number };

/** Exponentially weighted units per second, by bucket. */
class UseRateMeter {
  readonly #flows = new Map<Slot, Flow>();

  /** Records units that were used just now. */
  add(slot: Slot, units: number, nowMs: number): void {
    this.#flows.set(slot, { perS: this.perS(slot, nowMs) + (1_000 * units) / MEMORY_MS, atMs: nowMs });
  }

  /** The current rate; 0 for a bucket without recorded usage. */
  perS(slot: Slot, nowMs: number): number {
    const flow = this.#flows.get(slot);
    return flow === undefined ? 0 : flow.perS * Math.exp((flow.atMs - nowMs) / MEMORY_MS);
  }

  /** Call when the bucket is evicted. */
  forget(slot: Slot): void {
    this.#flows.delete(slot);
  }
}

// Early warnings: each `warnAt` threshold ("band") of a limit is reported once when it is reached, and again only after
// usage has dropped below it.

/** The bands reached so far, by bucket. */
export class WarningBands {
  readonly #reached = new Map<Slot, number>();

  /**
   * The highest band that this usage newly reaches; undefined when there is none. `bands` are ascending percentages. A
   * bucket below its first band is not remembered.
   */
  reach(slot: Slot, bands: readonly number[], usedPercent: number): number | undefined {
    let band = 0;
    for (const each of bands) if (usedPercent >= each) band = each;
    const reached = this.#reached.get(slot) ?? 0;
    if (band === reached) return undefined;
    if (band === 0) this.#reached.delete(slot);
    else this.#reached.set(slot, band);
    return band > reached ? band : undefined;
  }

  /** Call when the bucket is evicted. */
  forget(slot: Slot): void {
    this.#reached.delete(slot);
  }
}

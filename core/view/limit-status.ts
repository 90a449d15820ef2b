// Reads the status of limits from their buckets, for headers, views and warnings. Charges nothing.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { isSpending } from '../bucket/bucket-usage.ts';
import { periodLeftMs, waitMsFor } from '../bucket/bucket-waits.ts';
import { extrasOf } from '../bucket/budget-rows.ts';
import { topUpsOf } from '../bucket/extras.ts';
import { needOf } from '../bucket/needs.ts';
import { ESTIMATED_UNITS, UNIT_TABLE } from '../call/unit.ts';
import type { Chain } from '../chain/chain.ts';
import type { WaitCauses } from '../denial/denial.ts';
import type { KeyEntry } from '../key/key-pool.ts';
import type { LimitRule } from '../policy/plan.ts';
import { findShortage, type LimitShortage } from './shortage.ts';

/** The status of one limit for one key. The gRPC API calls it LimitStanding. */
export type LimitStatus = {
  readonly rule: LimitRule;
  /** Whole units left; below 0 is debt. */
  readonly remaining: number;
  /**
   * The used percentage of the limit and its top-ups, as an integer. A reset starts it again. Reserved units that open
   * calls may still refund never trigger a warning: they can raise this value only to just below the first `warnAt`
   * threshold.
   */
  readonly usedPercent: number;
  /**
   * The time until a rate is full again, or until the period of a used budget ends. It is 0 for concurrency, and
   * Infinity for a budget that never resets.
   */
  readonly resetMs: number;
  /** The top-ups of a budget. They are included in `remaining`. */
  readonly extra?: number;
};

/** The status of one limit for one key, or for the keys that share an overflow bucket. */
export type KeyStatus = Omit<KeyEntry, 'row'> & {
  readonly status: LimitStatus;
  /** The recent usage in units per second. Only owners measure it. */
  readonly usedPerS: number;
  /** Set for a budget managed by this process. */
  readonly budget?: BudgetDetails | undefined;
  /** Set if the key denies the next call. */
  readonly shortage?: LimitShortage | undefined;
};

type BudgetDetails = {
  /** The end of the current period in wall-clock time; Infinity for `Total`. */
  readonly endMs: number;
  /** True if at least half of the budget is spent, and the next call needs more than remains. */
  readonly isUsedUp: boolean;
  /** The units that open calls may refund. They count as used. */
  readonly reserved: number;
  /** True if the key was restored from saved usage. */
  readonly isResumed: boolean;
};

/** Bucket data that is not stored in the bucket table. */
type BucketFacts = {
  /** The units that open calls may refund. */
  readonly returnableOf: (row: BucketIndex) => number;
  /** True if the bucket was restored from saved usage. */
  readonly isResumed: (row: BucketIndex) => boolean;
};

/** The size of a budget, and the units that would remain if open calls refunded as much as possible. */
export type Balance = { readonly capacity: number; readonly left: number };

/** A limit that has just reached one of its `warnAt` thresholds. `band` is that threshold, in percent. */
export type Warning = { readonly band: number; readonly status: LimitStatus };

/** The values of a key, named by the parts of its rule's `per`. */
export function toKeyByPart({ per }: LimitRule, key: readonly string[]): Record<string, string> {
  return Object.fromEntries(per.map((part, at) => [part, key[at] ?? '']));
}

/** Reads the status of the buckets in one table. */
export class LimitStatusReader {
  readonly #buckets: BucketTable;
  readonly #returnableOf: BucketFacts['returnableOf'];
  readonly #isResumed: BucketFacts['isResumed'];
  readonly #bands = new WarningBands();
  /** For shared buckets: the units that other processes hold. */
  readonly #elsewhere = new Map<BucketIndex, number | 'unknown'>();
  /** For shares of budgets: the top-ups that the owner has reported. */
  readonly #ownerTopUps = new Map<BucketIndex, number>();
  /** For multi-cluster budgets, the units that remain at the hub and in other clusters. */
  readonly #outside = new Map<BucketIndex, number>();
  /** For budgets at their owner, the units that are provisionally charged until sidecars have reported. */
  readonly #unconfirmed = new Map<BucketIndex, number>();
  readonly #usage = new UsageRateMeter();

  constructor(buckets: BucketTable, { returnableOf, isResumed }: BucketFacts) {
    this.#buckets = buckets;
    this.#returnableOf = returnableOf;
    this.#isResumed = isResumed;
  }

  /** Sets how many units of this bucket other processes hold. Undefined: this process holds all of them. */
  setElsewhere(row: BucketIndex, units: number | 'unknown' | undefined): void {
    if (units === undefined) this.#elsewhere.delete(row);
    else this.#elsewhere.set(row, units);
  }

  /** Sets the top-ups of a budget of which this process has a share. See `topUpsOf`. */
  setOwnerTopUps(row: BucketIndex, units: number): void {
    if (units === 0) this.#ownerTopUps.delete(row);
    else this.#ownerTopUps.set(row, units);
  }

  /** The units that were added to a budget since its last reset; 0 for other limits. */
  topUpsOf(row: BucketIndex): number {
    return this.#ownerTopUps.get(row) ?? topUpsOf(extrasOf(this.#buckets, row));
  }

  /** Records that this process has returned unused units to other processes. */
  addElsewhere(row: BucketIndex, units: number): void {
    const before = this.#elsewhere.get(row);
    if (typeof before === 'number') this.#elsewhere.set(row, before + units);
  }

  /** The units that other processes hold; 0 if unknown. */
  elsewhereOf(row: BucketIndex): number {
    const units = this.#elsewhere.get(row);
    return typeof units === 'number' ? units : 0;
  }

  /**
   * Sets how many units of a multi-cluster budget remain outside this cluster. Undefined means that the hub has not
   * reported the number yet.
   */
  setOutside(row: BucketIndex, units: number | undefined): void {
    if (units === undefined) this.#outside.delete(row);
    else this.#outside.set(row, units);
  }

  /**
   * The units of a multi-cluster budget that remain outside this cluster, or 0 for other limits. Until the hub reports
   * the number, this is the part of the budget that the cluster has not leased.
   */
  outsideOf(row: BucketIndex): number {
    if (!this.#buckets.drawn.has(row)) return 0;
    return this.#outside.get(row) ?? Math.max(0, this.#buckets.undrawnOf(row));
  }

  /**
   * Sets how many units of a budget are unconfirmed (see core/lease/owner/reconciliation.ts). They are shown as
   * remaining.
   */
  setUnconfirmed(row: BucketIndex, units: number): void {
    if (units === 0) this.#unconfirmed.delete(row);
    else this.#unconfirmed.set(row, units);
  }

  unconfirmedOf(row: BucketIndex): number {
    return this.#unconfirmed.get(row) ?? 0;
  }

  /** Counts units that calls have used towards `usedPerS`. */
  countUsage(row: BucketIndex, units: number, nowMs: number): void {
    this.#usage.add(row, units, nowMs);
  }

  /** The recent usage in units per second, from `countUsage`. */
  usedPerS(row: BucketIndex, nowMs: number): number {
    return this.#usage.perS(row, nowMs);
  }

  /** The status of the rule in this bucket, including the units that other processes hold. */
  of(rule: LimitRule, row: BucketIndex, nowMs: number): LimitStatus {
    this.#buckets.refill(row, nowMs);
    const remaining = this.#leftOf(rule, row);
    const extra = this.#extraOf(row);
    return {
      rule,
      remaining,
      usedPercent: this.#usedPercent(rule, row),
      resetMs: this.#resetMs(rule, row, nowMs),
      ...(extra > 0 && { extra }),
    };
  }

  /** The status of each limit of the chain. */
  ofChain({ rules, rows }: Chain, nowMs: number): LimitStatus[] {
    return rules.map((rule, at) => this.of(rule, rows[at] as BucketIndex, nowMs));
  }

  /** The status of the rule for one key, with its rate of usage and its budget details. */
  ofKey(rule: LimitRule, { row, key, trust, verifiedUser, isOverflow }: KeyEntry, nowMs: number): KeyStatus {
    const status = this.of(rule, row, nowMs);
    const usedPerS = this.usedPerS(row, nowMs);
    const budget = this.budgetOf(row, status, nowMs);
    const left = status.remaining + (budget?.reserved ?? 0);
    return {
      key,
      trust,
      verifiedUser,
      isOverflow,
      status,
      usedPerS,
      budget,
      shortage: findShortage(this.#buckets, { rule, row, left }, nowMs),
    };
  }

  /**
   * Returns the debt, reservations and top-ups that explain a bucket's level. Concurrency and session limits have none.
   * Argument sums show only top-ups, because arguments are private. `margin` is reported as reserved.
   */
  waitCauses({ unit }: LimitRule, row: BucketIndex, margin = 0): WaitCauses {
    const { measure } = UNIT_TABLE[unit];
    const extra = this.#extraOf(row);
    if (measure === 'occupancy' || measure === 'argument') return { extra };
    const reserved = ESTIMATED_UNITS.has(unit) ? this.#returnableOf(row) : 0;
    // Usage allowed by an expired override or an earlier, higher limit is not deducted from the next period.
    const lowered = this.#buckets.isBudget(row) ? this.#buckets.budgetOf(row).lowered : 0;
    const left = this.#buckets.levelOf(row) + this.elsewhereOf(row) + this.unconfirmedOf(row);
    return { reserved: reserved + margin, debt: -(left + reserved + lowered), extra };
  }

  /** The budget details of a bucket with this status; undefined unless it is a budget managed by this process. */
  budgetOf(
    row: BucketIndex,
    { remaining, usedPercent }: LimitStatus,
    nowMs: number,
  ): BudgetDetails | undefined {
    if (!this.#buckets.isBudget(row)) return undefined;
    const endMs = this.#buckets.periodEndMs(row);
    const need = needOf(this.#buckets, row, nowMs);
    return {
      endMs: endMs === Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : endMs,
      isUsedUp: need !== undefined && remaining < need && usedPercent >= 50,
      reserved: isSpending(this.#buckets, row) ? this.#returnableOf(row) : 0,
      isResumed: this.#isResumed(row),
    };
  }

  /**
   * Returns the limit in the chain with the highest used percentage, and its index. Returns undefined if no limit
   * applies.
   */
  tightest(chain: Chain, nowMs: number): { readonly at: number; readonly status: LimitStatus } | undefined {
    let at = -1;
    let least = Number.POSITIVE_INFINITY;
    for (let i = 0; i < chain.rows.length; i++) {
      const row = chain.rows[i] as number;
      this.#buckets.refill(row, nowMs);
      const rule = chain.rules[i] as LimitRule;
      const share = this.#leftOf(rule, row) / (this.#capacityOf(rule, row) + this.topUpsOf(row));
      if (share < least) [at, least] = [i, share];
    }
    const rule = chain.rules[at];
    return rule === undefined ? undefined : { at, status: this.of(rule, chain.rows[at] as number, nowMs) };
  }

  /** The limits of the chain that have just reached a `warnAt` threshold. Each threshold is reported once. */
  warnings(chain: Chain, nowMs: number): Warning[] {
    const warnings: Warning[] = [];
    for (let at = 0; at < chain.rows.length; at++) {
      const rule = chain.rules[at];
      if (rule === undefined || rule.warnAt.length === 0) continue;
      const row = chain.rows[at] as number;
      // This runs for every allowed call and rarely finds a threshold, so the full status is built only when it does.
      this.#buckets.refill(row, nowMs);
      const band = this.#bands.reach(row, rule.warnAt, this.#usedPercent(rule, row));
      if (band !== undefined) warnings.push({ band, status: this.of(rule, row, nowMs) });
    }
    return warnings;
  }

  /** The spent percentage of a budget as an integer, computed from its {@link balance}. */
  spentPercent(chain: Chain, at: number, granted?: number): number | undefined {
    const balance = this.balance(chain, at, granted);
    if (balance === undefined) return undefined;
    const { capacity, left } = balance;
    return capacity === 0 ? 100 : Math.max(0, Math.floor((100 * (capacity - left)) / capacity));
  }

  /**
   * Returns the remaining budget, including possible refunds from open calls on this machine. Returns undefined if only
   * the owner knows it. `granted` is the amount that the owner reserved for this call. The level that the owner just
   * reported already excludes that amount.
   */
  balance({ rules, rows }: Chain, at: number, granted?: number): Balance | undefined {
    const [rule, row] = [rules[at] as LimitRule, rows[at] as BucketIndex];
    const isLeased = this.#buckets.shares.has(row);
    // The owner's level is not mirrored into a bucket with open calls, so the balance is unknown in that case.
    const isKnown = isLeased
      ? this.#elsewhere.get(row) !== 'unknown'
      : granted !== undefined && !this.#buckets.isOpen(row);
    if (rule.shared && !isKnown) return undefined;
    const left = this.#leftOf(rule, row) + this.#returnableOf(row) + (granted ?? 0);
    return { capacity: this.#capacityOf(rule, row), left };
  }

  /**
   * The units of a budget that this process holds, and that no call is known to have used. For a shared budget, they are
   * those of this process's share.
   */
  unspentOf(row: BucketIndex): number {
    return this.#buckets.levelOf(row) + this.#returnableOf(row);
  }

  /** Call when the bucket is evicted, so that the next key in this row gets its own warnings. */
  forget(row: BucketIndex): void {
    this.#bands.forget(row);
    this.#elsewhere.delete(row);
    this.#ownerTopUps.delete(row);
    this.#outside.delete(row);
    this.#unconfirmed.delete(row);
    this.#usage.forget(row);
    this.#buckets.needs.delete(row);
  }

  #leftOf({ shape, spansClusters }: LimitRule, row: BucketIndex): number {
    const level =
      this.#buckets.levelOf(row) + this.unconfirmedOf(row) + (spansClusters ? this.outsideOf(row) : 0);
    const elsewhere = this.#elsewhere.get(row);
    return typeof elsewhere !== 'number'
      ? level
      : Math.min(shape.capacity + this.#extraOf(row), level + elsewhere);
  }

  #extraOf(row: BucketIndex): number {
    return this.#ownerTopUps.get(row) ?? this.#buckets.capacityOf(row) - this.#buckets.limitOf(row);
  }

  /** A share has its own capacity, but the status is relative to the whole limit. */
  #capacityOf({ shape }: LimitRule, row: BucketIndex): number {
    return this.#elsewhere.has(row) ? shape.capacity : this.#buckets.limitOf(row);
  }

  #usedPercent(rule: LimitRule, row: BucketIndex): number {
    const limit = this.#capacityOf(rule, row);
    if (limit === 0) return 100;
    const capacity = limit + this.topUpsOf(row);
    const taken = Math.max(0, capacity - this.#leftOf(rule, row));
    const percentOf = (units: number): number => Math.floor((100 * units) / capacity);
    const percent = percentOf(taken);
    const first = rule.warnAt[0] ?? Number.POSITIVE_INFINITY;
    // Summing up the open calls is expensive, so do it only near a warning.
    if (percent < first || this.#buckets.isGauge(row)) return percent;
    // If only the local share is known, do not warn: a small share does not mean that the whole limit is nearly
    // exhausted.
    if (this.#elsewhere.get(row) === 'unknown') return first - 1;
    return Math.max(percentOf(taken - this.#returnableOf(row)), first - 1);
  }

  #resetMs(rule: LimitRule, row: BucketIndex, nowMs: number): number {
    if (this.#buckets.isGauge(row)) return 0;
    const { capacity, limit, windowMs, calendar } = rule.shape;
    const isLocal = !this.#elsewhere.has(row);
    if (calendar === undefined && isLocal)
      return waitMsFor(this.#buckets, row, this.#buckets.limitOf(row), nowMs);
    const used = capacity + this.topUpsOf(row) - this.#leftOf(rule, row);
    if (used <= 0) return 0;
    return calendar === undefined
      ? Math.ceil((used * windowMs) / limit)
      : periodLeftMs(this.#buckets, row, nowMs);
  }
}

/** The time constant of the exponential decay. */
const MEMORY_MS = 10_000;

type Flow = { readonly perS: number; readonly atMs: number };

/** Exponentially weighted units per second, by bucket. */
class UsageRateMeter {
  readonly #flows = new Map<BucketIndex, Flow>();

  /** Records units that were used just now. */
  add(row: BucketIndex, units: number, nowMs: number): void {
    this.#flows.set(row, { perS: this.perS(row, nowMs) + (1_000 * units) / MEMORY_MS, atMs: nowMs });
  }

  /** The current rate; 0 for a bucket without recorded usage. */
  perS(row: BucketIndex, nowMs: number): number {
    const flow = this.#flows.get(row);
    return flow === undefined ? 0 : flow.perS * Math.exp((flow.atMs - nowMs) / MEMORY_MS);
  }

  /** Call when the bucket is evicted. */
  forget(row: BucketIndex): void {
    this.#flows.delete(row);
  }
}

// Early warnings: each `warnAt` threshold ("band") of a limit is reported once when it is reached, and again only after
// usage has dropped below it.

/** The bands reached so far, by bucket. */
export class WarningBands {
  readonly #reached = new Map<BucketIndex, number>();

  /**
   * Returns the highest warning threshold (band) that this usage has newly reached, or undefined if there is none.
   * `bands` are ascending percentages. No state is kept for a bucket below its first threshold.
   */
  reach(row: BucketIndex, bands: readonly number[], usedPercent: number): number | undefined {
    let band = 0;
    for (const each of bands) if (usedPercent >= each) band = each;
    const reached = this.#reached.get(row) ?? 0;
    if (band === reached) return undefined;
    if (band === 0) this.#reached.delete(row);
    else this.#reached.set(row, band);
    return band > reached ? band : undefined;
  }

  /** Call when the bucket is evicted. */
  forget(row: BucketIndex): void {
    this.#reached.delete(row);
  }
}

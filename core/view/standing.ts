// How limits stand: what headers, views and warnings are made from. Reads buckets and charges nothing.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import type { Chain } from '../chain/chain.ts';
import type { KeyEntry } from '../key/key-pool.ts';
import type { LimitRule } from '../policy/plan.ts';
import { UseRate } from './use-rate.ts';
import { WarningBands } from './warning-bands.ts';

/** How one limit stands for one key. */
export type Standing = {
  readonly rule: LimitRule;
  /** Whole units left; below 0 is debt. */
  readonly remaining: number;
  /**
   * Whole percent of the limit that is not left. What open calls hold and may give back counts as long as that is less than the first
   * band of `warnAt`: nobody is warned of it.
   */
  readonly usedPercent: number;
  /** Milliseconds until the bucket is full again; 0 for concurrency, Infinity for a budget that never begins anew. */
  readonly resetMs: number;
  /** Units that people have given to a budget beyond its limit, where this process keeps it. They are in `remaining`. */
  readonly extra?: number;
};

/** How one limit stands for one key, or for the keys that share an overflow bucket. */
export type KeyStanding = Omit<KeyEntry, 'slot'> & {
  readonly standing: Standing;
  /** Units that calls used per second of late, where that is counted: at owners. */
  readonly usedPerS: number;
  /** Of a budget that this process keeps. */
  readonly budget?: BudgetState | undefined;
};

type BudgetState = {
  /** End of the running period by the wall clock; Infinity for `Total`. */
  readonly endMs: number;
  /** At least half of it is spent, and the call that it denied last would still not fit. */
  readonly isUsedUp: boolean;
};

/** A limit that has newly reached a band of its `warnAt`, in percent. */
export type Warning = { readonly band: number; readonly standing: Standing };

/** The values of a key by the parts of its rule, as they are shown. */
export function toKeyByPart({ per }: LimitRule, key: readonly string[]): Record<string, string> {
  return Object.fromEntries(per.map((part, at) => [part, key[at] ?? '']));
}

/** Reads the standings of a table of buckets. */
export class Standings {
  readonly #buckets: BucketTable;
  readonly #returnableOf: (slot: Slot) => number;
  readonly #bands = new WarningBands();
  /** Units that others have of a bucket of which this process has, or keeps, only a part. */
  readonly #elsewhere = new Map<Slot, number | 'unknown'>();
  readonly #use = new UseRate();
  /** The last call that a budget denied for being used up: what it asked for, and in which period. */
  readonly #denied = new Map<Slot, { readonly amount: number; readonly endMs: number }>();

  /** `returnableOf`: units of a bucket that open calls may give back. */
  constructor(buckets: BucketTable, returnableOf: (slot: Slot) => number) {
    this.#buckets = buckets;
    this.#returnableOf = returnableOf;
  }

  /** This process has only a part of the bucket, and others have so many units of it; undefined: it has all. */
  setElsewhere(slot: Slot, units: number | 'unknown' | undefined): void {
    if (units === undefined) this.#elsewhere.delete(slot);
    else this.#elsewhere.set(slot, units);
  }

  /** So many units have left this process unused. */
  addElsewhere(slot: Slot, units: number): void {
    const before = this.#elsewhere.get(slot);
    if (typeof before === 'number') this.#elsewhere.set(slot, before + units);
  }

  /** Units that others have of it, as far as is known. */
  elsewhereOf(slot: Slot): number {
    const units = this.#elsewhere.get(slot);
    return typeof units === 'number' ? units : 0;
  }

  /** Calls have used so much of this bucket. */
  countUse(slot: Slot, units: number, nowMs: number): void {
    this.#use.add(slot, units, nowMs);
  }

  /** Units per second of late, as far as they were counted. */
  usedPerS(slot: Slot, nowMs: number): number {
    return this.#use.perS(slot, nowMs);
  }

  /** How the rule stands in this bucket, whoever has parts of it. */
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

  /** This budget is too far spent for a call of this amount. */
  denied(slot: Slot, amount: number): void {
    this.#denied.set(slot, { amount, endMs: this.#buckets.periodEndMs(slot) });
  }

  /** Of a bucket that stands so; undefined where it is no budget of this process. */
  budgetOf(slot: Slot, { remaining, usedPercent }: Standing): BudgetState | undefined {
    if (!this.#buckets.isBudget(slot)) return undefined;
    const endMs = this.#buckets.periodEndMs(slot);
    const denied = this.#denied.get(slot);
    return {
      endMs: endMs === Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : endMs,
      isUsedUp: denied?.endMs === endMs && remaining < denied.amount && usedPercent >= 50,
    };
  }

  /** The limit of this chain of which the largest share is used, and its position; undefined where none applies. */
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

  /** The limits of this chain that have newly reached a band of their `warnAt`. Each band once. */
  warnings(chain: Chain, nowMs: number): Warning[] {
    const warnings: Warning[] = [];
    for (let at = 0; at < chain.slots.length; at++) {
      const rule = chain.rules[at];
      if (rule === undefined || rule.warnAt.length === 0) continue;
      const slot = chain.slots[at] as number;
      // Asked after every admission, and nearly always for nothing.
      this.#buckets.refill(slot, nowMs);
      const band = this.#bands.reach(slot, rule.warnAt, this.#usedPercent(rule, slot));
      if (band !== undefined) warnings.push({ band, standing: this.of(rule, slot, nowMs) });
    }
    return warnings;
  }

  /**
   * Whole percent of a budget that is spent: without what open calls of this machine may give back. Undefined where its owner must be
   * asked. `granted`: the owner has just said what is left, after it had set so many units aside for the call.
   */
  spentPercent(rule: LimitRule, slot: Slot, granted?: number): number | undefined {
    const isLeased = this.#buckets.isShare(slot);
    // What an owner says is not taken over into a bucket with open calls.
    const isKnown = isLeased
      ? this.#elsewhere.get(slot) !== 'unknown'
      : granted !== undefined && !this.#buckets.isOpen(slot);
    if (rule.shared && !isKnown) return undefined;
    const capacity = this.#capacityOf(rule, slot);
    const spent = capacity - this.#leftOf(rule, slot) - this.#returnableOf(slot) - (granted ?? 0);
    return capacity === 0 ? 100 : Math.max(0, Math.floor((100 * spent) / capacity));
  }

  /** The bucket was given back: whoever gets it next is warned anew. */
  forget(slot: Slot): void {
    this.#bands.forget(slot);
    this.#elsewhere.delete(slot);
    this.#use.forget(slot);
    this.#denied.delete(slot);
  }

  #leftOf({ shape }: LimitRule, slot: Slot): number {
    const level = this.#buckets.levelOf(slot);
    const elsewhere = this.#elsewhere.get(slot);
    return typeof elsewhere !== 'number'
      ? level
      : Math.min(shape.capacity + this.#extraOf(slot), level + elsewhere);
  }

  #extraOf(slot: Slot): number {
    return this.#buckets.capacityOf(slot) - this.#buckets.limitOf(slot);
  }

  /** A part has numbers of its own. */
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
    // Who has open calls is looked up only where it matters.
    if (percent < first || this.#buckets.isGauge(slot)) return percent;
    // That a part is small says nothing of the limit.
    if (this.#elsewhere.get(slot) === 'unknown') return first - 1;
    return Math.max(percentOf(taken - this.#returnableOf(slot)), first - 1);
  }

  #resetMs(rule: LimitRule, slot: Slot, nowMs: number): number {
    if (this.#buckets.isGauge(slot)) return 0;
    if (!this.#elsewhere.has(slot)) return this.#buckets.waitMs(slot, this.#buckets.limitOf(slot), nowMs);
    const { capacity, limit, windowMs, calendar } = rule.shape;
    const used = capacity - this.#leftOf(rule, slot);
    if (used <= 0) return 0;
    return calendar === undefined
      ? Math.ceil((used * windowMs) / limit)
      : this.#buckets.periodLeftMs(slot, nowMs);
  }
}

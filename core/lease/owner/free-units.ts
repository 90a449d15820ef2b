// The owner's own bucket of a shared limit: the units that it may still grant or lease.
//
// For a rate, the owner gives up as much capacity and refill as sidecars may be using:
//
//   level + room + leased + refilled + granted = burst
//   the bucket's own rate + rate × allowances in use = rate
//
//   level     what the owner may grant or lease; negative in debt
//   room      what the bucket can still refill
//   leased    what sidecars hold, or may hold if they are missing; less the overlap with `refilled` (overlap.ts)
//   refilled  what disconnected sidecars may have refilled: allowance × min(burst, rate × time disconnected)
//   granted   grants in transit (reserve-grants.ts)
//
// `refilled` is set aside, not spent. When a sidecar reconnects it is released, and `BucketShares` charges what the
// sidecar reports instead. A budget needs none of this: it never refills, so a lease is simply charged.
//
// Example: 600 a minute, so 10 a second, and a full bucket. A sidecar with an allowance of 0.25 disconnects.
//
//   after 20 s                          level 550   refilled 50   room   0
//   the owner grants 550                level   0   refilled 50   room 550
//   after 8 s more, at 7.5 a second     level  60   refilled 70   room 470
//   it reconnects, having spent 65      level  65   refilled  0   room 535

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import { isPeriodMoved, periodStartMs } from '../../bucket/budget-rows.ts';
import { returnLeased, roundDown, setLeased } from '../../bucket/lease-rows.ts';
import type { StalledMargin } from '../../bucket/margins.ts';
import type { DeciderTables } from '../../decide/owner-buckets.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { ROUNDING } from '../protocol/safety.ts';
import type { SharedLimit } from '../protocol/shared-limit.ts';
import type { AllowancesInUse } from './allowances-in-use.ts';
import type { LimitShares } from './limit-shares.ts';

/** The units and the refill rate that belong to sidecars rather than to the owner's bucket. */
export type ExternalUnits = {
  /** Units that sidecars have reported having, or that this owner has leased to them. */
  readonly leased: number;
  /** The allowances of disconnected and missing sidecars. */
  readonly inUse: readonly AllowancesInUse[];
  /** Units that missing sidecars may hold from an earlier owner. */
  readonly missingHeld: number;
  /**
   * The part of `missingHeld` that is not reflected in the bucket's initial level. These units are set aside until the
   * missing sidecars report.
   */
  readonly missingUncharged: number;
  /** The whole units that fit into the buckets of the missing sidecars at some time, besides their refill. */
  readonly missingRoomAt: (atMs: number) => number;
};

/** The value for a bucket with no units outside the owner. */
export const NO_EXTERNAL_UNITS: ExternalUnits = {
  leased: 0,
  inUse: [],
  missingHeld: 0,
  missingUncharged: 0,
  missingRoomAt: () => 0,
};

export class FreeUnits {
  readonly row: BucketIndex;
  /** The rule variant for this bucket, and its derived parameters. */
  rule: LimitRule;
  limit: SharedLimit;
  /**
   * For a rate, the arguments of the last `update` call and the limit at that time. Only `update` changes this field.
   */
  last: { readonly elsewhere: ExternalUnits; readonly limit: SharedLimit; readonly atMs: number };
  /** Units that are charged but may never be spent: `refilled` and `missingUncharged`. Only `update` changes it. */
  aside = 0;
  readonly #tables: DeciderTables;
  readonly #limitShares: Pick<LimitShares, 'rule' | 'limitOf'>;
  /**
   * Levels are whole units, and rates are whole units per window. The fractions that this drops are carried to the
   * next update. Otherwise "1 a minute" would never refill while any allowance is in use.
   */
  #remainder = 0;
  #remainderPerMs = 0;

  constructor(tables: DeciderTables, row: BucketIndex, limitShares: Pick<LimitShares, 'rule' | 'limitOf'>) {
    this.row = row;
    this.#tables = tables;
    this.#limitShares = limitShares;
    this.rule = tables.keys.ruleAt(limitShares.rule, row);
    this.limit = limitShares.limitOf(this.rule);
    this.last = { elsewhere: NO_EXTERNAL_UNITS, limit: this.limit, atMs: 0 };
  }

  /** Applies an edit of the rule. */
  reshape(): void {
    this.rule = this.#tables.keys.ruleAt(this.#limitShares.rule, this.row);
    this.limit = this.#limitShares.limitOf(this.rule);
  }

  /** Units available to calls, as of the last `refill`. */
  get level(): number {
    return this.#tables.buckets.levelOf(this.row);
  }

  /** See `LimitStatusReader.topUpsOf`. */
  get topUps(): number {
    return this.#tables.statuses.topUpsOf(this.row);
  }

  /** The part of `level` that running calls may still need, and that must not be leased. */
  get margin(): number {
    return this.#tables.marginOf(this.row);
  }

  /** The units of a budget that no running call may need, including those outside this cluster. Can be negative. */
  get spare(): number {
    const { buckets, statuses } = this.#tables;
    return this.level + statuses.outsideOf(this.row) - buckets.margins.of(this.row);
  }

  /** Sets aside the sum of the sidecars' margins. Held calls are retried if it has fallen. */
  setLeasedMargin(units: number, nowMs: number): void {
    const { elsewhere } = this.#tables.buckets.margins;
    if (units < (elsewhere.get(this.row) ?? 0)) this.#tables.freed(this.row, nowMs);
    elsewhere.set(this.row, units);
  }

  /** Records the part of that sum whose sidecars are silent. Held calls are retried if it has grown. */
  setStalledMargin(stalled: StalledMargin | undefined, nowMs: number): void {
    const { stalledElsewhere } = this.#tables.buckets.margins;
    if ((stalled?.margin ?? 0) > (stalledElsewhere.get(this.row)?.margin ?? 0))
      this.#tables.freed(this.row, nowMs);
    if (stalled === undefined) stalledElsewhere.delete(this.row);
    else stalledElsewhere.set(this.row, stalled);
  }

  /** Units that the bucket can still refill. */
  get room(): number {
    return this.#tables.buckets.missingOf(this.row);
  }

  /**
   * For a budget, the units outside this bucket: unconfirmed units, plus the units that remain at the hub and in other
   * clusters.
   */
  get outside(): number {
    const { statuses } = this.#tables;
    return statuses.outsideOf(this.row) + statuses.unconfirmedOf(this.row);
  }

  /**
   * The maximum total of all shares. A share can outlive its budget period, and the hub sets aside only this many units
   * to cover such shares.
   */
  get mostLeased(): number {
    const { drawn, chunks } = this.#tables.buckets;
    return drawn.has(this.row) ? (chunks.get(this.row)?.most ?? 0) : Number.POSITIVE_INFINITY;
  }

  /** The end of a budget's period in wall-clock time; 0 for other limits. */
  get periodEndMs(): number {
    return this.#tables.buckets.periodEndMs(this.row);
  }

  /** When a budget's period began, in monotonic time; -Infinity for other limits. */
  periodStartMs(nowMs: number): number {
    const { buckets } = this.#tables;
    if (!this.limit.isBudget) return Number.NEGATIVE_INFINITY;
    return nowMs - buckets.wallMs(nowMs) + periodStartMs(buckets, this.row, nowMs);
  }

  /** True if the last change of `periodEndMs` did not reset the budget. */
  get isPeriodMoved(): boolean {
    return isPeriodMoved(this.#tables.buckets, this.row);
  }

  /** True if calls are queued for this bucket. */
  get isAwaited(): boolean {
    return this.#tables.isAwaited(this.row);
  }

  refill(nowMs: number): void {
    this.#tables.buckets.refill(this.row, nowMs);
  }

  /** Charges the units, even if that puts the bucket into debt. Does nothing unless `units` is positive. */
  charge(units: number): void {
    if (units <= 0) return;
    this.#tables.buckets.chargeMore(this.row, units);
    this.#tables.touch(this.row);
  }

  /** Drops the partly refilled unit. */
  roundDown(): void {
    roundDown(this.#tables.buckets, this.row);
  }

  /**
   * Rebalances the bucket after a change in the units held outside it. Adds `returned` units back, up to the capacity.
   */
  update(elsewhere: ExternalUnits, returned: number, nowMs: number): void {
    const { buckets, statuses, touch } = this.#tables;
    const isUnchargedReleased = this.last.elsewhere.missingUncharged > 0 && elsewhere.missingUncharged === 0;
    if (!this.limit.isBudget) this.#updateRate(elsewhere, returned, nowMs);
    else if (returned > 0) returnLeased(buckets, this.row, returned);
    if (returned > 0 || isUnchargedReleased) touch(this.row);
    statuses.setElsewhere(this.row, elsewhere.leased + this.aside);
  }

  /** Releases everything that the last update set aside, and then sets aside what is needed now. */
  #updateRate(elsewhere: ExternalUnits, returned: number, nowMs: number): void {
    // Refill at the old rate for the time since the last update.
    this.refill(nowMs);
    const refilled = refilledBy(elsewhere.inUse, this.limit, nowMs);
    // Only whole units can be set aside, so deduct the fractional part of `refilled` from the released amount.
    const released = this.#releasable(nowMs) - (refilled % 1);
    const wholeReleased = Math.max(0, Math.floor(released + ROUNDING));
    const moreUncharged = elsewhere.missingUncharged - this.last.elsewhere.missingUncharged;
    const lessUncharged =
      moreUncharged < 0 ? Math.min(-moreUncharged, this.#freedOfMissing(elsewhere, nowMs)) : 0;
    this.last = { elsewhere, limit: this.limit, atMs: nowMs };
    this.#limitBucket(elsewhere.leased, 0);
    returnLeased(this.#tables.buckets, this.row, returned + wholeReleased + lessUncharged);
    this.#tables.buckets.chargeMore(this.row, Math.max(0, moreUncharged));
    this.#carryRemainder(released - wholeReleased, refilled % 1);
    this.#setAside(Math.floor(refilled));
  }

  /**
   * Returns how many units have been refilled by now from the allowances passed to the last `update`, plus the
   * fractions carried over.
   */
  #releasable(nowMs: number): number {
    const { elsewhere, limit: before, atMs } = this.last;
    // Use the lower of the old and new limits. Less is set aside under a lowered limit, but sidecars may already have
    // spent the difference, so it must not be released.
    const limit = this.limit.perMs < before.perMs ? this.limit : before;
    return (
      refilledBy(elsewhere.inUse, limit, nowMs) + (this.#remainder + this.#remainderPerMs * (nowMs - atMs))
    );
  }

  /**
   * How many of the `missingUncharged` units may return to the bucket. As missing sidecars refill, their refill takes the
   * place of their shares in their own buckets. That part must not be released twice. See test/models/missing.pml.
   */
  #freedOfMissing(elsewhere: ExternalUnits, nowMs: number): number {
    const releasableOf = ({ missingUncharged, missingRoomAt }: ExternalUnits): number =>
      Math.min(missingUncharged, missingRoomAt(nowMs));
    return Math.max(0, releasableOf(this.last.elsewhere) - releasableOf(elsewhere));
  }

  #carryRemainder(remainder: number, refilledFraction: number): void {
    const ownLimit = this.#ownLimit;
    // A full bucket cannot also carry a remainder, because the bucket and the sidecars already hold fractional units.
    const isFull = this.room <= (ownLimit >= 1 ? 1 : 0);
    this.#remainder = isFull || this.#allowance === 0 ? Math.min(-refilledFraction, remainder) : remainder;
    this.#remainderPerMs = (ownLimit % 1) / this.rule.shape.windowMs;
  }

  /**
   * Charges the units that disconnected sidecars may have refilled, and stops the bucket from refilling that capacity.
   */
  #setAside(refilled: number): void {
    const { leased, missingHeld, missingUncharged } = this.last.elsewhere;
    const uncharged = Math.max(0, Math.min(missingUncharged, this.room));
    this.aside = refilled + uncharged;
    if (this.aside + missingHeld === 0) return;
    this.#tables.buckets.chargeMore(this.row, refilled);
    // `uncharged` is saved as used, because the next owner takes any saved usage as payment for the shares of missing
    // sidecars. See test/models/inherit.pml.
    const savedAsUnused = Math.min(refilled, this.#highestSavedLevel(this.level) - this.level);
    this.#limitBucket(leased + refilled + missingHeld, savedAsUnused);
  }

  /**
   * The highest level that may be saved for the next owner. That owner refills it at the whole rate, and then sets aside
   * one full allowance at most, although the sidecar may have spent at its rate all the time. So the saved bucket must
   * not be full any sooner than this one. With the allowance a, this one is full after
   * ((1 - a) × burst - level) / ((1 - a) × rate) = (burst - level / (1 - a)) / rate. See test/models/aside.pml.
   */
  #highestSavedLevel(level: number): number {
    const allowance = this.#allowance;
    return allowance < 1 ? Math.floor(Math.max(0, level) / (1 - allowance)) : this.limit.burst;
  }

  /**
   * Lowers the bucket's capacity to the burst minus `held`, and its refill rate to the owner's part of the rate. The
   * `aside` units are persisted as unused.
   */
  #limitBucket(held: number, aside: number): void {
    const [limit, wholeLimit] = [Math.floor(this.#ownLimit), this.rule.shape.limit];
    setLeased(this.#tables.buckets, this.row, { limit, wholeLimit, held, aside });
  }

  /** The sum of the allowances in use. */
  get #allowance(): number {
    return this.last.elsewhere.inUse.reduce((sum, each) => sum + each.allowance, 0);
  }

  /**
   * The owner's part of the rate, in units per window, after subtracting what sidecars may be refilling. Not rounded.
   */
  get #ownLimit(): number {
    return Math.max(0, (1 - this.#allowance) * this.rule.shape.limit);
  }
}

function refilledBy(inUse: readonly AllowancesInUse[], limit: SharedLimit, nowMs: number): number {
  return inUse.reduce((sum, each) => sum + each.refilled(limit, nowMs), 0);
}

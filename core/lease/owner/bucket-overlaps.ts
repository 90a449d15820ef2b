// Computes the overlaps (overlap.ts) of one bucket's disconnected and missing sidecars. Underestimating the overlap of a
// disconnected sidecar is safe, because the owner's bucket then refills less.

import { ROUNDING } from '../protocol/safety.ts';
import { AllowancesInUse } from './allowances-in-use.ts';
import type { BucketStatus, ShareAccount } from './lease-granter.ts';
import { OverlapTotal } from './overlap.ts';

export class BucketOverlaps {
  readonly #bucket: BucketStatus;
  readonly #openedMs: number;
  /** The sum of all results of `chargeOfMissing`. */
  #chargedForMissing = 0;
  /** Set only while many sidecars are disconnected. */
  #cached: OverlapTotal | undefined;

  /** `openedMs` is when the owner began to keep accounts of the bucket. */
  constructor(bucket: BucketStatus, openedMs: number) {
    this.#openedMs = openedMs;
    this.#bucket = bucket;
  }

  /** Call this after any change that may reduce the sidecar's overlap. */
  invalidate(id: string): void {
    this.#cached?.invalidate(id);
  }

  /** Call this after the limit has changed. */
  invalidateAll(): void {
    this.#cached = undefined;
  }

  /**
   * The total overlap of disconnected sidecars. If many sidecars are disconnected, it may be slightly outdated, and
   * omits those whose equal allowance is not in use.
   */
  total(nowMs: number): number {
    const { allowances, limitShares } = this.#bucket;
    if (allowances.disconnectedIds.size > limitShares.owner.tuning.shares.fewSidecars)
      return Math.floor(this.#totalOfMany(nowMs));
    this.#cached = undefined;
    let units = 0;
    for (const id of allowances.disconnectedIds.keys()) units += this.#update(id, nowMs);
    return Math.floor(units);
  }

  /**
   * Returns how many units to charge for a missing sidecar that has reported. `unused` units were set aside for it, and
   * are about to be released without a charge.
   *
   * The sidecar's own bucket may have been full all the time, while the owner's bucket refilled. Then the owner has
   * regained those units already, but no more for all sidecars together than the rate has refilled. See
   * test/models/missing.pml.
   */
  chargeOfMissing(unused: number, nowMs: number): number {
    const regained = this.#bucket.free.limit.perMs * (nowMs - this.#openedMs) - this.#chargedForMissing;
    // Rounding up less than one unit would cost a slow rate a whole unit at every change of owner.
    const units = regained < 1 ? 0 : Math.max(0, Math.ceil(Math.min(regained, unused) - ROUNDING));
    this.#chargedForMissing += units;
    return units;
  }

  #totalOfMany(nowMs: number): number {
    const { allowances, free, limitShares } = this.#bucket;
    if (free.limit.isBudget) return 0;
    // An allowance that is not in use can grow without a report, which would reduce the overlap.
    const overlapOf = (id: string): number =>
      this.#bucket.isDisconnected(id) && limitShares.allowances.inUseOf(id) !== undefined
        ? this.#update(id, nowMs)
        : 0;
    this.#cached ??= new OverlapTotal(limitShares.owner.tuning.shares.overlapRefreshMs);
    return this.#cached.of(allowances.disconnectedIds.keys(), overlapOf, nowMs);
  }

  #update(id: string, nowMs: number): number {
    const { allowances, free, limitShares } = this.#bucket;
    const { limit } = free;
    // Allowances are removed with their accounts.
    const { leased, frozen, report, overlap } = this.#bucket.accounts.get(id) as ShareAccount;
    const inUse = [allowances.inUseOf(id) ?? [], limitShares.allowances.inUseOf(id) ?? []].flat();
    const refilled = new AllowancesInUse(inUse).refilled(limit, nowMs);
    // A session expires only after it has received a reply. Before that, a delayed lease would add to the sidecar's
    // full bucket, so count only the reported level.
    const sidecarUnits = report.acked > 0 ? leased : Math.max(0, report.level);
    // For a rate, a sidecar discards the frozen part of its share (see `ShareAccount.frozen`) when it starts refilling
    // from its fallback allowance.
    const dropped = limit.isBudget ? 0 : Math.min(sidecarUnits, frozen);
    const roomAtSidecar = Math.max(0, this.#bucket.allowanceOf(id) * limit.burst - (sidecarUnits - dropped));
    const units = dropped + Math.max(0, refilled - roomAtSidecar);
    overlap.update(units, refilled);
    return units;
  }
}

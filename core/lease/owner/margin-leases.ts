// Leases margins with the shares of one budget: the debt that a sidecar's running calls may run into if they reach their
// maximum cost (core/lease/sidecar/share-margin.ts). For each sidecar:
//
//   aside ≥ the margin in its last report, and in every reply that it may have applied since
//
// The owner treats the sum like the margins of its own running calls (core/bucket/margins.ts). It is never charged or
// saved, so a dead sidecar's margin is freed and not written off. See test/models/margin.pml.
//
// Example: a budget has $100 left, and a sidecar has lately needed a margin of $3.
//
//   the owner replies with a margin of $6                                   aside 6
//   a call at the owner lacks units, so the next reply has no margin        aside 6
//   the sidecar acknowledges that, and its running calls may need $1.20     aside 1.20

import { RESERVATION_DEADLINE_MS } from '../../chain/engine.ts';
import type { ShareReport } from '../protocol/share-messages.ts';
import type { FreeUnits } from './free-units.ts';
import type { LimitShares } from './limit-shares.ts';
import type { OwnerTuning } from './tuning.ts';

/** The part of `BucketStatus` that margins depend on. */
type MarginBucket = {
  readonly free: FreeUnits;
  readonly limitShares: LimitShares;
  readonly accounts: { readonly size: number };
  readonly left: number;
  isDisconnected(id: string): boolean;
};

/** The margin of one sidecar. */
type MarginLease = {
  /** The margin in the last reply. */
  leased: number;
  aside: number;
  /** The number of the last reply that lowered the margin. */
  loweredBy: number;
  reportedMs: number;
};

export class MarginLeases {
  readonly #bucket: MarginBucket;
  readonly #tuning: OwnerTuning;
  /** Only sidecars for which anything is set aside. */
  readonly #leases = new Map<string, MarginLease>();
  #aside = 0;

  constructor(bucket: MarginBucket) {
    this.#bucket = bucket;
    this.#tuning = bucket.limitShares.owner.tuning;
  }

  /** Whether anything is set aside. */
  get isAny(): boolean {
    return this.#leases.size > 0;
  }

  /** Whether a recall would make the sidecar give up a margin. */
  isRecallable(id: string): boolean {
    return (this.#leases.get(id)?.leased ?? 0) > 0;
  }

  /** Applies a sidecar's report. Returns whether that has freed anything. */
  report(id: string, { acked, margin }: ShareReport, nowMs: number): boolean {
    if (margin === undefined && !this.#leases.has(id)) return false;
    const lease = this.#leaseOf(id, nowMs);
    const { aside } = lease;
    lease.reportedMs = nowMs;
    const sent = acked >= lease.loweredBy ? lease.leased : aside;
    this.#setAside(id, lease, Math.max(sent, margin?.held ?? 0), nowMs);
    return lease.aside < aside;
  }

  /** Returns the margin for the reply with this number, and sets it aside. */
  reply(
    { id, report }: { readonly id: string; readonly report: ShareReport },
    number: number,
    isRecalled: boolean,
    nowMs: number,
  ): number {
    if (report.margin === undefined && !this.#leases.has(id)) return 0;
    const lease = this.#leaseOf(id, nowMs);
    const units = isRecalled ? 0 : this.#sizeOf(report, lease, nowMs);
    if (units < lease.leased) lease.loweredBy = number;
    lease.leased = units;
    this.#setAside(id, lease, Math.max(lease.aside, units), nowMs);
    return units;
  }

  /** Frees the margin of a sidecar whose share has ended. */
  forget(id: string, nowMs: number): void {
    const lease = this.#leases.get(id);
    if (lease !== undefined) this.#setAside(id, lease, 0, nowMs);
  }

  /**
   * Marks the margins of silent sidecars as stalled, so that calls do not wait for their end. Nobody knows when such a
   * sidecar returns or is declared dead, so a call retries after as long as a granted call can stay stalled.
   */
  updateStalled(nowMs: number): void {
    const silentSinceMs = nowMs - this.#tuning.requests.stalledAfterMs;
    let margin = 0;
    for (const [id, { aside, reportedMs }] of this.#leases)
      if (reportedMs <= silentSinceMs && this.#bucket.isDisconnected(id)) margin += aside;
    const stalled = margin > 0 ? { margin, untilMs: nowMs + RESERVATION_DEADLINE_MS } : undefined;
    this.#bucket.free.setStalledMargin(stalled, nowMs);
  }

  #sizeOf({ margin }: ShareReport, { aside }: MarginLease, nowMs: number): number {
    const { maxCallFraction, maxFraction, keptFraction, plentyFraction, headroom, idleFraction } =
      this.#tuning.margins;
    const { free, limitShares, accounts } = this.#bucket;
    const left = this.#bucket.left + free.outside;
    if (margin === undefined || margin.typical > maxCallFraction * left) return 0;
    // Sidecars that are still to report to a new owner may have margins of any size.
    const spare = nowMs < limitShares.owner.takeover.reportedByMs ? Math.min(0, free.spare) : free.spare;
    // The margin of one call is taken back only if calls need its units, because a part of it would be useless.
    const available = aside + Math.min(spare, Math.max(0, spare - keptFraction * left));
    const forOneCall = Math.min(margin.typical, available);
    const wanted = Math.max(headroom * margin.peak, (idleFraction * left) / accounts.size);
    const forAll = Math.min(wanted, maxFraction * left, aside + spare - plentyFraction * left);
    return Math.floor(Math.max(0, forOneCall, forAll));
  }

  #leaseOf(id: string, nowMs: number): MarginLease {
    return this.#leases.getOrInsertComputed(id, () => ({
      leased: 0,
      aside: 0,
      loweredBy: 0,
      reportedMs: nowMs,
    }));
  }

  #setAside(id: string, lease: MarginLease, units: number, nowMs: number): void {
    if (units === 0) this.#leases.delete(id);
    // Sums of absurd output caps exceed 2^53, and would leave a rounding error behind.
    this.#aside = this.isAny ? this.#aside + units - lease.aside : 0;
    lease.aside = units;
    this.#bucket.free.setLeasedMargin(this.#aside, nowMs);
  }
}

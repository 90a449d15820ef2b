// Sums up the open calls under one bucket. The sums are computed on demand, so that allowed calls need not maintain
// them. They are cached, because a flood of denied calls needs the same ones.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { isOfPeriod } from '../bucket/budget-rows.ts';
import type { StalledMargin } from '../bucket/margins.ts';
import { KNOWN_LEARNED, toAmount } from '../call/cost.ts';
import { NOT_CHARGED, type ReservationRow, type ReservationTable } from './reservation-table.ts';

export type OpenSums = {
  /** The most that the calls can refund: their reservations minus their confirmed usage. */
  readonly returnable: number;
  /** The part of the calls that have stalled; undefined if none has. All of them are settled by `untilMs`. */
  readonly stalled: (StalledMargin & { readonly returnable: number }) | undefined;
};

/** A call's position `at` in its chain, and when it is settled. */
type StalledCall = { readonly row: ReservationRow; readonly at: number; readonly untilMs: number };

/** Reads the open reservations of one engine. */
export class OpenCallSums {
  readonly #buckets: BucketTable;
  readonly #reservations: ReservationTable;
  /** Valid while `#reservations.changes` equals `#summedAt`. */
  readonly #sums = new Map<BucketIndex, OpenSums>();
  #summedAt = 0;

  constructor(buckets: BucketTable, reservations: ReservationTable) {
    this.#buckets = buckets;
    this.#reservations = reservations;
  }

  /** The sums over the calls of this process. */
  of(bucketRow: BucketIndex): OpenSums {
    if (this.#summedAt !== this.#reservations.changes) this.#sums.clear();
    this.#summedAt = this.#reservations.changes;
    const sums = this.#sums.get(bucketRow) ?? this.#sum(bucketRow);
    this.#sums.set(bucketRow, sums);
    return sums;
  }

  #sum(bucketRow: BucketIndex): OpenSums {
    let returnable = 0;
    const stalled: StalledCall[] = [];
    this.#reservations.forEachAt(bucketRow, (row, at) => {
      returnable += this.#returnableOf(bucketRow, row, at);
      const untilMs = this.#reservations.stalled.get(row);
      if (untilMs !== undefined) stalled.push({ row, at, untilMs });
    });
    return { returnable, stalled: stalled.length === 0 ? undefined : this.#sumStalled(bucketRow, stalled) };
  }

  #sumStalled(bucketRow: BucketIndex, calls: readonly StalledCall[]): OpenSums['stalled'] {
    const margins = calls.flatMap(({ row, at }) => this.#reservations.marginsOf(row)?.[at] ?? []);
    return {
      returnable: calls.reduce((sum, { row, at }) => sum + this.#returnableOf(bucketRow, row, at), 0),
      margin: this.#buckets.margins.ofOnly(bucketRow, margins),
      untilMs: calls.reduce((latestMs, { untilMs }) => Math.max(latestMs, untilMs), 0),
    };
  }

  #returnableOf(bucketRow: BucketIndex, row: ReservationRow, at: number): number {
    const reservations = this.#reservations;
    const charged = reservations.chargedAt(row, at);
    if (charged === NOT_CHARGED || !isOfPeriod(this.#buckets, bucketRow, reservations.markOf(row))) return 0;
    if (reservations.chainOf(row).sums.includes(at)) return 0;
    const unit = reservations.chainOf(row).unitAt[at] as number;
    const reserved = charged + (reservations.progressChargesOf(row)?.amounts[at] ?? 0);
    const used = reservations.usedSoFarOf(row)?.[unit] ?? reservations.costOf(row)[KNOWN_LEARNED + unit];
    return Math.max(0, reserved - toAmount(used as number, 0));
  }
}

// Lets a sidecar assume the maximum cost of its calls without asking the owner (core/bucket/margins.ts). With a share of
// a budget, the owner leases a margin: the debt that the share may run into. A call starts only if
//
//   the margins of the running calls + the call's reservation + its own margin ≤ level + leased margin
//
// Without an owner, the call's own margin is left out, so that a small share stays usable in an outage. Only the
// sidecar's last call can then cost more than is set aside for it. See test/models/margin.pml.
//
// Example: the level is $0.50 and the leased margin $1.00. Each call reserves $0.10 and can cost $0.70. Two calls start
// locally. The third is reserved at the owner, whose reply raises the margin.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { Margins } from '../../bucket/margins.ts';
import { toAmount } from '../../call/cost.ts';
import type { MarginReport, ShareReply } from '../protocol/share-messages.ts';
import type { CallNeed } from './call-need.ts';
import { RecentPeak } from './recent-peak.ts';
import type { ShareBucket } from './share-bucket.ts';
import type { ShareContext } from './share-context.ts';

/** The margin of one share. `level` parameters are the share's current balance. */
export class ShareMargin {
  /** The sum of margins that calls have needed. */
  readonly peak: RecentPeak;
  readonly #margins: Margins;
  readonly #bucket: ShareBucket;
  readonly #row: BucketIndex;
  #leased = 0;
  #typical = 0;
  /** What the last report held beyond the leased margin, for calls that were already running. */
  #reportedExcess = 0;

  constructor({ buckets, tuning }: ShareContext, bucket: ShareBucket, row: BucketIndex) {
    this.peak = new RecentPeak(tuning);
    this.#margins = buckets.margins;
    this.#bucket = bucket;
    this.#row = row;
  }

  /** Records the margin of a new call. */
  count(margin: number, nowMs: number): void {
    this.#typical = this.#typical === 0 ? margin : 0.9 * this.#typical + 0.1 * margin;
    this.peak.count(this.#margins.ownOf(this.#row) + margin, nowMs);
  }

  /** Whether the call may start beside the running ones. A call that costs nothing always may. */
  covers({ units, margin }: CallNeed, level: number, isOwnerless: boolean): boolean {
    if (units === 0) return true;
    // The owner sized the margin when it thought that more was left.
    const leased = this.#bucket.frozen > 0 ? 0 : this.#leased;
    const needed = this.#margins.ownOf(this.#row) + units + (isOwnerless ? 0 : margin);
    return needed <= this.#bucket.usableOf(level) + leased;
  }

  /** Whether calls have ended whose margins the owner has set aside beyond the leased one. Others may wait for them. */
  hasEnded(level: number): boolean {
    return this.#reportedExcess > 0 && this.#excess(level) < this.#reportedExcess;
  }

  /** Builds the part of the report that is sent now; undefined if the sidecar neither has nor needs a margin. */
  report(level: number): MarginReport | undefined {
    this.#reportedExcess = this.#excess(level);
    const held = this.#leased + this.#reportedExcess;
    if (held + this.peak.value === 0) return undefined;
    // Sums of absurd output caps would not be valid in a message.
    const toUnits = (amount: number): number => toAmount(amount, 0);
    return { held: toUnits(held), typical: toUnits(this.#typical), peak: toUnits(this.peak.value) };
  }

  /** Applies the owner's reply. Returns true if it recalls the margin, so that calls are waiting for the next report. */
  applyReply({ margin = 0 }: ShareReply): boolean {
    const isRecalled = margin === 0 && this.#leased > 0;
    this.#leased = margin;
    return isRecalled;
  }

  #excess(level: number): number {
    return Math.max(0, this.#margins.ownOf(this.#row) - Math.max(0, level) - this.#leased);
  }
}

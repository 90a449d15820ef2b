// Tracks slots that are withheld from a new gauge (concurrency bucket). They are withheld because calls for the gauge's
// key may still be running in an overflow bucket. Those calls are settled against the overflow bucket, so nothing else
// would release the slots.
//
// Invariant: a slot is released only when the gauge has more withheld slots than its overflow buckets have running
// calls.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';

export class WithheldSlots {
  readonly #buckets: BucketTable;
  /** Keyed by gauge. These gauges are not full, so they cannot be evicted. */
  readonly #withheld = new Map<BucketIndex, { slots: number; readonly overflows: readonly BucketIndex[] }>();

  constructor(buckets: BucketTable) {
    this.#buckets = buckets;
  }

  /** Registers a new gauge, with the overflow buckets whose level it inherited. */
  add(row: BucketIndex, overflows: readonly BucketIndex[]): void {
    const slots = this.#usedOf(row);
    if (slots > 0) this.#withheld.set(row, { slots, overflows });
  }

  /** Releases the slots of calls that have ended. Call it before evicting buckets. */
  release(): void {
    for (const [row, withheld] of this.#withheld) {
      const slots = Math.min(
        withheld.slots,
        Math.max(0, ...withheld.overflows.map((at) => this.#usedOf(at))),
      );
      this.#buckets.chargeMore(row, slots - withheld.slots);
      withheld.slots = slots;
      if (slots === 0) this.#withheld.delete(row);
    }
  }

  #usedOf(row: BucketIndex): number {
    return this.#buckets.capacityOf(row) - this.#buckets.levelOf(row);
  }
}

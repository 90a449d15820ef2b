// Tracks the slots withheld from a new gauge because calls for its key may still be running in an overflow bucket.
// Those calls are settled there, so nothing else would release the slots.
// Invariant: a slot is released only when the gauge's overflow buckets have fewer running calls than it has withheld
// slots.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';

export class WithheldSlots {
  readonly #buckets: BucketTable;
  /** Keyed by gauge. These gauges are not full, so they cannot be evicted. */
  readonly #withheld = new Map<Slot, { slots: number; readonly overflows: readonly Slot[] }>();

  constructor(buckets: BucketTable) {
    this.#buckets = buckets;
  }

  /** Registers a new gauge, with the overflow buckets whose level it inherited. */
  add(slot: Slot, overflows: readonly Slot[]): void {
    const slots = this.#usedOf(slot);
    if (slots > 0) this.#withheld.set(slot, { slots, overflows });
  }

  /** Releases the slots of calls that have ended. Call it before evicting buckets. */
  release(): void {
    for (const [slot, withheld] of this.#withheld) {
      const slots = Math.min(
        withheld.slots,
        Math.max(0, ...withheld.overflows.map((at) => this.#usedOf(at))),
      );
      this.#buckets.chargeMore(slot, slots - withheld.slots);
      withheld.slots = slots;
      if (slots === 0) this.#withheld.delete(slot);
    }
  }

  #usedOf(slot: Slot): number {
    return this.#buckets.capacityOf(slot) - this.#buckets.levelOf(slot);
  }
}

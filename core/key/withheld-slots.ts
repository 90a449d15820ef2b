// The slots that a new gauge starts without, because calls of its key may still run in an overflow bucket. Those calls
// end there, so nothing else would give the slots back.
// Invariant: a gauge gets a slot back only when fewer calls run in its overflow buckets than it lacks slots.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';

export class WithheldSlots {
  readonly #buckets: BucketTable;
  /** By gauge. It is not full, so it is not evicted. */
  readonly #withheld = new Map<Slot, { slots: number; readonly overflows: readonly Slot[] }>();

  constructor(buckets: BucketTable) {
    this.#buckets = buckets;
  }

  /** Call this for a new gauge, with the buckets whose level it has taken. */
  add(slot: Slot, overflows: readonly Slot[]): void {
    const slots = this.#usedOf(slot);
    if (slots > 0) this.#withheld.set(slot, { slots, overflows });
  }

  /** Gives back the slots of calls that have ended. Call it before evicting buckets. */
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

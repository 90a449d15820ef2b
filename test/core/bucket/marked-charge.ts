// One reservation of one bucket.

import type { Slot } from '../../../core/bucket/bucket-shape.ts';
import type { BucketTable } from '../../../core/bucket/bucket-table.ts';

/** Charges the bucket and returns the mark needed to close the charge. */
export function chargeMarked(table: BucketTable, slot: Slot, amount: number): number {
  const mark = table.nextMark();
  table.charge(slot, amount);
  return mark;
}

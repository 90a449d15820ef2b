// One reservation of one bucket.

import type { BucketIndex } from '../../../core/bucket/bucket-shape.ts';
import type { BucketTable } from '../../../core/bucket/bucket-table.ts';

/** Charges the bucket and returns the mark needed to close the charge. */
export function chargeMarked(table: BucketTable, slot: BucketIndex, amount: number): number {
  const mark = table.nextMark();
  table.charge(slot, amount);
  return mark;
}

// Multi-cluster budgets. A cluster's bucket is called "drawn" because it draws its units from the hub. It has the
// budget's full capacity, but any units that the hub has not leased to the cluster are withheld. The hub uses an
// ordinary bucket, with an account for each cluster. For a drawn bucket:
//
//   chunk    = leasedTotal - returned, or 0 if the chunk belongs to another period
//   withheld = capacity - chunk
//   level    = chunk - usage
//
// A drawn bucket's debt is therefore its usage beyond the chunk, regardless of the limit in the cluster's own policy.
//
// Example: a budget of 1,000 starts with 1,000 withheld and level 0. The hub leases 200: 800 withheld, level 200. Calls
// use 150: level 50. The cluster returns 30: 830 withheld, level 20.

import type { BucketIndex } from './bucket-shape.ts';
import type { BucketTable } from './bucket-table.ts';
import type { Chunk, ChunkAccount } from './chunk.ts';

/**
 * Replaces a budget's chunk (its lease from the hub). If the bucket draws its units from the hub, its level changes
 * accordingly. Usage is unchanged.
 */
export function setChunk(table: BucketTable, row: BucketIndex, chunk: Chunk | undefined): void {
  if (chunk === undefined) table.chunks.delete(row);
  else table.chunks.set(row, chunk);
  withholdUndrawn(table, row);
}

/** Stores the hub's per-cluster accounts for a budget. The caller must charge the leased units to the bucket. */
export function setAccounts(
  table: BucketTable,
  row: BucketIndex,
  accounts: readonly ChunkAccount[] | undefined,
): void {
  if (accounts === undefined) table.accounts.delete(row);
  else table.accounts.set(row, accounts);
}

/** Sets whether a new or reshaped budget draws its units from the hub. */
export function setDrawn(table: BucketTable, row: BucketIndex, isDrawn: boolean): void {
  if (isDrawn) table.drawn.add(row);
  else table.drawn.delete(row);
  withholdUndrawn(table, row);
}

/** Restores the equations above after the capacity, the chunk or the period has changed. Usage is unchanged. */
export function withholdUndrawn(table: BucketTable, row: BucketIndex): void {
  const chunk = table.chunks.get(row);
  const drawn = chunk?.periodEndMs === table.periodEndMs(row) ? chunk.leasedTotal - chunk.returned : 0;
  const withheld = table.drawn.has(row) ? table.capacityOf(row) - drawn : 0;
  table.chargeMore(row, withheld - table.undrawnOf(row));
  table.withheld[row] = withheld;
}

// Multi-cluster budgets. A cluster's bucket is "drawn": it keeps its whole capacity, but withholds all that the hub has
// not leased to it. The hub's bucket is an ordinary one, with an account for each cluster. For a drawn bucket:
//
//   chunk    = leasedTotal - returned, or 0 if the chunk belongs to another period
//   withheld = capacity - chunk
//   level    = chunk - usage
//
// So its debt is the usage beyond the chunk, whatever amount the cluster's own policy gives.
//
// Example: a budget of 1,000 starts with 1,000 withheld and level 0. The hub leases 200: 800 withheld, level 200. Calls
// use 150: level 50. The cluster returns 30: 830 withheld, level 20.

import type { Slot } from './bucket-shape.ts';
import type { BucketTable } from './bucket-table.ts';
import type { Chunk, ChunkAccount } from './chunk.ts';

/** Replaces a budget's chunk. The level of a drawn bucket changes accordingly, and its usage is unchanged. */
export function setChunk(table: BucketTable, slot: Slot, chunk: Chunk | undefined): void {
  if (chunk === undefined) table.chunks.delete(slot);
  else table.chunks.set(slot, chunk);
  withholdUndrawn(table, slot);
}

/** Stores the hub's per-cluster accounts for a budget. The caller must charge the leased units to the bucket. */
export function setAccounts(
  table: BucketTable,
  slot: Slot,
  accounts: readonly ChunkAccount[] | undefined,
): void {
  if (accounts === undefined) table.accounts.delete(slot);
  else table.accounts.set(slot, accounts);
}

/** Sets whether a new or reshaped budget draws its units from the hub. */
export function setDrawn(table: BucketTable, slot: Slot, isDrawn: boolean): void {
  if (isDrawn) table.drawn.add(slot);
  else table.drawn.delete(slot);
  withholdUndrawn(table, slot);
}

/** Restores the equations above after the capacity, the chunk or the period has changed. Usage is unchanged. */
export function withholdUndrawn(table: BucketTable, slot: Slot): void {
  const chunk = table.chunks.get(slot);
  const drawn = chunk?.periodEndMs === table.periodEndMs(slot) ? chunk.leasedTotal - chunk.returned : 0;
  const withheld = table.drawn.has(slot) ? table.capacityOf(slot) - drawn : 0;
  table.chargeMore(slot, withheld - table.undrawnOf(slot));
  table.withheld[slot] = withheld;
}

// The rows of budgets over all clusters. A cluster's bucket is "drawn": it keeps its whole capacity, but withholds all
// that the hub has not leased to it. The hub's bucket is an ordinary one, with an account for each cluster.
// Invariant: the level of a drawn bucket is its chunk of the running period, less its use. So its debt is what was used
// beyond the chunk, whatever amount the cluster's own policy gives.

import type { BucketShape, Slot } from './bucket-shape.ts';
import type { Chunk, ChunkAccount } from './chunk.ts';
import type { Extras } from './extras.ts';
import { LeaseRows } from './lease-rows.ts';
import type { SideBucket } from './side-bucket.ts';

/** The layer of `BucketTable` for chunks. Chunks and accounts stay after their period, until they are replaced. */
export abstract class ChunkRows extends LeaseRows {
  readonly #drawn = new Set<Slot>();
  readonly #chunks = new Map<Slot, Chunk>();
  readonly #accounts = new Map<Slot, readonly ChunkAccount[]>();

  /** A drawn bucket starts empty and unused, whatever `level` is: only the hub knows what its key has left. */
  override allocate(shape: BucketShape, level: number, nowMs: number): Slot {
    const slot = super.allocate(shape, shape.isDrawn ? shape.capacity : level, nowMs);
    if (shape.isDrawn) this.setDrawn(slot, true);
    return slot;
  }

  override release(slot: Slot): void {
    super.release(slot);
    this.#drawn.delete(slot);
  }

  override setExtras(slot: Slot, extras: Extras | undefined): void {
    super.setExtras(slot, extras);
    this.#withholdRest(slot);
  }

  isDrawn(slot: Slot): boolean {
    return this.#drawn.has(slot);
  }

  /** The buckets that have a chunk. */
  get chunkSlots(): Iterable<Slot> {
    return this.#chunks.keys();
  }

  chunkAt(slot: Slot): Chunk | undefined {
    return this.#chunks.get(slot);
  }

  /** The level of a drawn bucket follows its chunk. Its use stays. */
  setChunk(slot: Slot, chunk: Chunk | undefined): void {
    if (chunk === undefined) this.#chunks.delete(slot);
    else this.#chunks.set(slot, chunk);
    this.#withholdRest(slot);
  }

  accountsAt(slot: Slot): readonly ChunkAccount[] | undefined {
    return this.#accounts.get(slot);
  }

  /** Only stores them. The caller charges the bucket what it leases. */
  setAccounts(slot: Slot, accounts: readonly ChunkAccount[] | undefined): void {
    if (accounts === undefined) this.#accounts.delete(slot);
    else this.#accounts.set(slot, accounts);
  }

  /** Call this for a new or reshaped budget. */
  protected setDrawn(slot: Slot, isDrawn: boolean): void {
    if (isDrawn) this.#drawn.add(slot);
    else this.#drawn.delete(slot);
    this.#withholdRest(slot);
  }

  protected override advanceSide(slot: Slot, side: SideBucket, nowMs: number): void {
    super.advanceSide(slot, side, nowMs);
    if (!this.#drawn.has(slot)) return;
    // The new period has begun with the whole limit.
    this.withheld[slot] = 0;
    this.#withholdRest(slot);
  }

  #withholdRest(slot: Slot): void {
    const chunk = this.#chunks.get(slot);
    const drawn = chunk?.periodEndMs === this.periodEndMs(slot) ? chunk.leasedTotal - chunk.returned : 0;
    const withheld = this.#drawn.has(slot) ? this.capacityOf(slot) - drawn : 0;
    this.chargeMore(slot, withheld - this.undrawnOf(slot));
    this.withheld[slot] = withheld;
  }
}

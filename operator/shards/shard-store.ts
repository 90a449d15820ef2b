// What passes from one owner of a shard to the next through etcd: its usage, and the shares that sidecars hold.

import type { DueUse, UseRecord } from '../../core/key/durable-use.ts';
import type { HeldShare } from '../../core/lease/owner/held-share.ts';
import type { OwnerStart } from '../../core/lease/owner/takeover.ts';
import type { Store } from '../store/store.ts';
import { HeldSharesTable } from './held-shares-table.ts';
import { type Ownership, type SavedShard, UseTable } from './use-table.ts';

/** The exact state of an owner that grants nothing any more. */
export type FinalState = {
  readonly epoch: number;
  readonly use: DueUse | undefined;
  readonly heldShares: readonly HeldShare[];
};

/** The two tables of one ownership. Every method rejects with their Problems. */
export class ShardStore {
  readonly use: UseTable;
  readonly heldShares: HeldSharesTable;

  constructor(store: Store, ownership: Ownership) {
    this.use = new UseTable(store, ownership);
    this.heldShares = new HeldSharesTable(store, ownership);
  }

  /**
   * Loads what the new owner starts with. `unsaved` is the state with which this replica lost the shard. If no other
   * replica has served the shard since, it replaces the usage that was saved ahead.
   */
  async begin(
    unsaved: FinalState | undefined,
    wallMs: number,
  ): Promise<SavedShard & Pick<OwnerStart, 'heldShares' | 'isFinal'>> {
    let [use, { shares, epoch, isFinal }] = await Promise.all([this.use.load(wallMs), this.heldShares.load()]);
    if (unsaved?.use !== undefined && unsaved.epoch === epoch) {
      isFinal = await this.use.saveLast(unsaved.use);
      use = await this.use.load(wallMs);
      shares = unsaved.heldShares;
    }
    await this.heldShares.begin(shares);
    return { ...use, heldShares: shares, isFinal };
  }

  /** Saves the state for the next owner. `handover` is the usage of buckets that are not otherwise saved. */
  async end({ use, heldShares }: FinalState, handover: readonly UseRecord[] | undefined): Promise<void> {
    const isFinal = use !== undefined && (await this.use.saveLast(use));
    if (handover !== undefined) await this.use.handOver(handover);
    await this.heldShares.end(heldShares, isFinal);
  }
}

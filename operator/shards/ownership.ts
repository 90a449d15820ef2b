// One owner's term on a shard, and the condition that fences its writes.

import { claimKey } from '../membership/cluster-layout.ts';
import type { WriteCondition } from '../store/store.ts';

/**
 * One ownership of a shard. It begins with a claim. If that claim expires, the ownership may continue on a later claim,
 * provided that no other replica has served the shard in between.
 */
export class Ownership {
  readonly shard: number;
  /** The revision of the first claim. It is higher than the epoch of every earlier owner. */
  readonly epoch: number;
  #claimRevision: number;

  constructor(shard: number, epoch: number) {
    this.shard = shard;
    this.epoch = epoch;
    this.#claimRevision = epoch;
  }

  /** The condition of every write. It holds only while this owner has the shard's claim. */
  get fence(): WriteCondition {
    return this.fenceAt(this.#claimRevision);
  }

  /** The fence that applies after `continueOn` has been called with this revision. */
  fenceAt(claimRevision: number): WriteCondition {
    return { kind: 'unchanged', key: claimKey(this.shard), modRevision: claimRevision };
  }

  /** Moves the ownership to a later claim. See `ShardStore.resume` for the check that must precede this. */
  continueOn(claimRevision: number): void {
    this.#claimRevision = claimRevision;
  }
}

// Shards that have been without an owner for longer than a change of owners takes.

import { SHARDS } from '../../../core/lease/protocol/shard.ts';
import type { ReplicaState } from '../../replica-state.ts';

/** The fields of the replica's state that this file reads. */
export type Ownerships = Pick<ReplicaState, 'nowMs' | 'isMember' | 'cluster' | 'shards'>;

/** Longer than a handover, so that a rollout of the control plane does not change the status. */
export const OWNERLESS_AFTER_MS = 10_000;

/** Tracks shards without an owner, as one replica sees them. Without etcd, every shard counts as ownerless. */
export class OwnerlessShards {
  /** When each shard was first seen without an owner. */
  readonly #sinceMs = new Map<number, number>();

  /** The shards that had no owner at any call within the last OWNERLESS_AFTER_MS. Call it about every second. */
  find({ nowMs, isMember, cluster, shards }: Ownerships): ReadonlySet<number> {
    const found = new Set<number>();
    for (let shard = 0; shard < SHARDS; shard++) {
      const isOwned = isMember && cluster?.holders.has(shard) === true;
      if (isOwned && (shards.get(shard) ?? 'serving') === 'serving') {
        this.#sinceMs.delete(shard);
        continue;
      }
      const sinceMs = this.#sinceMs.get(shard) ?? nowMs;
      this.#sinceMs.set(shard, sinceMs);
      if (nowMs - sinceMs >= OWNERLESS_AFTER_MS) found.add(shard);
    }
    return found;
  }
}

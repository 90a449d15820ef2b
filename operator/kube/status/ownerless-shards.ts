// Shards that have been without an owner for longer than a change of owners takes.

import { SHARDS } from '../../../core/lease/protocol/shard.ts';
import type { ReplicaState } from '../../replica-state.ts';

/** What is read of a replica. */
export type Ownerships = Pick<ReplicaState, 'nowMs' | 'isMember' | 'cluster' | 'shards'>;

/** A status that changed with each rollout of the control plane would be noise. */
export const OWNERLESS_AFTER_MS = 10_000;

/** As one replica sees them. Without etcd it knows of no owner. */
export class OwnerlessShards {
  /** By shard, since when. */
  readonly #sinceMs = new Map<number, number>();

  /** Those that had no owner at any call of the last OWNERLESS_AFTER_MS. Call it every second or so. */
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

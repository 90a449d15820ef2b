// Applies the queued corrections of the shards that this replica owns.

import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { CORRECTIONS_PREFIX, shardsWithCorrections } from '../shards/correction-queue.ts';
import type { OwnedShard } from '../shards/owned-shard.ts';
import type { Store } from '../store/store.ts';
import { whilePending } from '../store/while-pending.ts';

export type CorrectionWorkerOptions = {
  readonly clock: Clock;
  readonly store: Store;
  readonly log: Log;
  /** Returns undefined if this replica does not own the shard. */
  ownedShard(shard: number): Pick<OwnedShard, 'applyCorrections'> | undefined;
};

/** Starts the worker. Returns a function that stops it. */
export function startCorrectionWorker({
  store,
  clock,
  log,
  ownedShard,
}: CorrectionWorkerOptions): () => void {
  return whilePending(store, clock, CORRECTIONS_PREFIX, async (pending) => {
    const owned = [...shardsWithCorrections(pending)].flatMap((shard) => ownedShard(shard) ?? []);
    const failed = (error: unknown): void => log.debug('failed to apply corrections', { error });
    await Promise.all(owned.map((shard) => shard.applyCorrections().catch(failed)));
  });
}

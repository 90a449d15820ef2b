// The queue of corrections for each shard's owner, in etcd below /flyball/v1/late/corrections/SHARD/. Invariant: the
// write that saves the corrected usage also deletes the entry, so each entry is applied at most once.

import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { type Correction, parseCorrection } from '../../core/budgets/correction.ts';
import { listOf } from '../../core/common/plain-value.ts';
import { JOB_FORMAT } from '../../core/jobs/job.ts';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import { formatShard } from '../membership/cluster-layout.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { KEY_PREFIX, type Reading, type Store, type StoreChange } from '../store/store.ts';

export const CORRECTIONS_PREFIX = `${KEY_PREFIX}v1/late/corrections/`;

/** The maximum batch size, which is small enough for the deletions and the usage to fit in one write. */
const MAX_BATCH_SIZE = 16;

export type QueuedCorrections = { readonly key: string; readonly corrections: readonly Correction[] };

/** The writes that queue the corrections of one job: one for each shard. `id` must be unique. */
export function toQueueWrites(id: string, corrections: readonly Correction[]): StoreChange[] {
  const byShard = Map.groupBy(corrections, ({ bucket }) => shardOf(partsOfRule(bucket.ruleId)));
  return [...byShard].map(([shard, own]) => ({
    kind: 'put',
    key: prefixOf(shard) + id,
    value: JSON.stringify({ format: JOB_FORMAT, corrections: own }),
  }));
}

/** Returns the shards that have corrections in the current format, given a read of CORRECTIONS_PREFIX. */
export function shardsWithCorrections({ entries }: Reading): ReadonlySet<number> {
  const known = entries.filter(({ value }) => value.startsWith(`{"format":${JOB_FORMAT},`));
  return new Set(known.map(({ key }) => Number.parseInt(key.slice(CORRECTIONS_PREFIX.length), 10)));
}

/**
 * Reads a batch of a shard's corrections. Entries in other formats are left for the version that wrote them.
 *
 * @throws If the store fails.
 */
export async function readCorrections(store: Store, shard: number): Promise<QueuedCorrections[]> {
  const { entries } = await store.read(prefixOf(shard));
  return entries
    .flatMap(({ key, value }) => {
      const { format, corrections } = parseJsonMap(value);
      const parsed = listOf(corrections).flatMap((each) => parseCorrection(each) ?? []);
      return format === JOB_FORMAT ? [{ key, corrections: parsed }] : [];
    })
    .slice(0, MAX_BATCH_SIZE);
}

function prefixOf(shard: number): string {
  return `${CORRECTIONS_PREFIX}${formatShard(shard)}/`;
}

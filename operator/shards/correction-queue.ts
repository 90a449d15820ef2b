// The queue of corrections for each shard's owner, in etcd below /flyball/v1/late/corrections/SHARD/. Invariant: the
// write that saves the corrected usage also deletes the entry, so each entry is applied at most once.

import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { type Correction, parseCorrection } from '../../core/budgets/correction.ts';
import { listOf } from '../../core/common/plain-value.ts';
import { JOB_FORMAT } from '../../core/jobs/job.ts';
import type { BucketName } from '../../core/key/key-name.ts';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import { formatShard } from '../membership/cluster-layout.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { KEY_PREFIX, type Reading, type Store, type StoreChange } from '../store/store.ts';

export const CORRECTIONS_PREFIX = `${KEY_PREFIX}v1/late/corrections/`;

/** The most entries and corrections in a batch, together. So the deletions and the usage fit in one write. */
const MAX_BATCH_SIZE = 96;

/** How long moved usage waits for an owner that does not have its budget yet. The budget may have been removed. */
const MOVED_WAIT_MS = 600_000;

/** The format of an entry with moved usage. An owner that knows only JOB_FORMAT would drop it or turn it into debt. */
const MOVED_FORMAT = 2;
const FORMATS: readonly unknown[] = [JOB_FORMAT, MOVED_FORMAT];

export type QueuedCorrections = { readonly key: string; readonly corrections: readonly Correction[] };

/** The writes that queue these corrections: one for each shard. `id` must be unique. */
export function toQueueWrites(id: string, corrections: readonly Correction[]): StoreChange[] {
  return [...Map.groupBy(corrections, ({ bucket }) => queueKeyOf(bucket, id))].map(([key, own]) => ({
    kind: 'put',
    key,
    value: JSON.stringify({
      format: own.some(({ movedUntilMs }) => movedUntilMs !== undefined) ? MOVED_FORMAT : JOB_FORMAT,
      corrections: own,
    }),
  }));
}

/** The key of the entry `id` in the queue that has this bucket's corrections. */
export function queueKeyOf({ ruleId }: BucketName, id: string): string {
  return prefixOf(shardOf(partsOfRule(ruleId))) + id;
}

/** Returns the shards that have corrections in a known format, given a read of CORRECTIONS_PREFIX. */
export function shardsWithCorrections({ entries }: Reading): ReadonlySet<number> {
  const known = entries.filter(({ value }) =>
    FORMATS.some((format) => value.startsWith(`{"format":${format},`)),
  );
  return new Set(known.map(({ key }) => Number.parseInt(key.slice(CORRECTIONS_PREFIX.length), 10)));
}

/**
 * Reads a shard's corrections. Entries in other formats are left for the version that wrote them.
 *
 * @throws If the store fails.
 */
export async function readCorrections(store: Store, shard: number): Promise<QueuedCorrections[]> {
  const { entries } = await store.read(prefixOf(shard));
  return entries.flatMap(({ key, value }) => {
    const { format, corrections } = parseJsonMap(value);
    const parsed = listOf(corrections).flatMap((each) => parseCorrection(each) ?? []);
    return FORMATS.includes(format) ? [{ key, corrections: parsed }] : [];
  });
}

/** Selects the entries that an owner with these rules applies next. */
export function toBatch(
  queued: readonly QueuedCorrections[],
  rules: readonly LimitRule[],
  wallMs: number,
): QueuedCorrections[] {
  const ids = new Set(rules.map(({ id }) => id));
  const mustWait = ({ bucket, atMs, movedUntilMs }: Correction): boolean =>
    movedUntilMs !== undefined && !ids.has(bucket.ruleId) && Math.abs(wallMs - atMs) < MOVED_WAIT_MS;
  let size = 0;
  return queued
    .filter(({ corrections }) => !corrections.some(mustWait))
    .filter(({ corrections }, at) => {
      size += 1 + corrections.length;
      return at === 0 || size <= MAX_BATCH_SIZE;
    });
}

function prefixOf(shard: number): string {
  return `${CORRECTIONS_PREFIX}${formatShard(shard)}/`;
}

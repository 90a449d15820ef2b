// Persists the budget and concurrency shares that one shard has leased to sidecars, in etcd at
// /flyball/v1/budgets/shares/SHARD. If a sidecar never reports to the next owner, that owner keeps the sidecar's slots
// reserved and reports its budget share as lost. Every owner writes the key before serving. So the key also records who
// the last owner was, and whether it saved its exact usage.

import { parseBucketName } from '../../core/budgets/budget-name.ts';
import { isMap, isNonNegativeInteger, listOf } from '../../core/common/plain-value.ts';
import { isSlotShare, type ShareRecord } from '../../core/lease/owner/share-record.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { formatShard } from '../membership/cluster-layout.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { KEY_PREFIX, MAX_WRITE_BYTES, type Store, type WriteCondition } from '../store/store.ts';
import type { Ownership } from './ownership.ts';

export const SHARE_RECORDS_PREFIX = `${KEY_PREFIX}v1/budgets/shares/`;

/**
 * The minimum interval between writes. It is longer after a large one, because etcd keeps earlier values for a while.
 */
const LEAST_PAUSE_MS = 5_000;
/** The minimum write interval while leases are waiting for the write. */
const URGENT_PAUSE_MS = 500;
const BYTES_PER_MS = 5;

const MAX_BYTES = MAX_WRITE_BYTES / 2;

/** The state saved by the shard's previous owner. An owner from an older version saves no `epoch`. */
export type LastOwner = {
  readonly shares: readonly ShareRecord[];
  readonly epoch: number | undefined;
  readonly isFinal: boolean;
};

/** The saved shares of a shard, for one ownership epoch. Times are monotonic milliseconds. */
export class ShareRecordTable {
  readonly #store: Store;
  readonly #ownership: Ownership;
  readonly #key: string;
  /** The value in the store; undefined while that is unknown. */
  #saved: string | undefined;
  /** The newest write that the store has confirmed. */
  #confirmed = { value: '', revision: 0 };
  #last = { atMs: Number.NEGATIVE_INFINITY, bytes: 0 };

  constructor(store: Store, ownership: Ownership) {
    this.#store = store;
    this.#ownership = ownership;
    this.#key = SHARE_RECORDS_PREFIX + formatShard(ownership.shard);
  }

  /**
   * Loads the previous owner's state, skipping invalid entries.
   *
   * @throws If the store operation fails.
   */
  async load(): Promise<LastOwner> {
    const [entry] = (await this.#store.read(this.#key)).entries;
    const { shares, epoch, isFinal } = parseJsonMap(entry?.value ?? '');
    return {
      shares: listOf(shares).flatMap((data) => parseShareRecord(data) ?? []),
      epoch: isNonNegativeInteger(epoch) ? epoch : undefined,
      isFinal: isFinal === true,
    };
  }

  /**
   * Takes over the last owner's shares. Call it before the first grant.
   *
   * @throws The same errors as `save`.
   */
  async begin(shares: readonly ShareRecord[]): Promise<void> {
    await this.#write(selectFitting(shares), false);
  }

  /**
   * Repeats the last confirmed write under these conditions, provided that nobody has written the key since. A write
   * is used because etcd may serve a transaction without changes from an outdated member.
   *
   * @throws The same errors as `save`.
   */
  async confirm(conditions: readonly WriteCondition[]): Promise<void> {
    const { value, revision } = this.#confirmed;
    await this.#put(value, [...conditions, { kind: 'unchanged', key: this.#key, modRevision: revision }]);
  }

  /**
   * Saves the shares as this owner's last write. `isFinal` means that its exact usage was saved.
   *
   * @throws The same errors as `save`.
   */
  async end(shares: readonly ShareRecord[], isFinal: boolean): Promise<void> {
    await this.#write(selectFitting(shares), isFinal);
  }

  isDue(isUrgent: boolean, nowMs: number): boolean {
    const { atMs, bytes } = this.#last;
    return nowMs >= atMs + Math.max(isUrgent ? URGENT_PAUSE_MS : LEAST_PAUSE_MS, bytes / BYTES_PER_MS);
  }

  /**
   * Saves the shares if they have changed, and resolves to the shares that the store now has.
   *
   * @throws Problem (CONFLICT) if another replica owns the shard, or the store's error.
   */
  async save(shares: readonly ShareRecord[], nowMs: number): Promise<readonly ShareRecord[]> {
    const fitting = selectFitting(shares);
    this.#last = { atMs: nowMs, bytes: JSON.stringify(fitting).length };
    await this.#write(fitting, false);
    return fitting;
  }

  async #write(shares: readonly ShareRecord[], isFinal: boolean): Promise<void> {
    const { epoch, fence } = this.#ownership;
    const value = JSON.stringify({ shares, epoch, ...(isFinal && { isFinal }) });
    if (value !== this.#saved) await this.#put(value, [fence]);
  }

  async #put(value: string, conditions: readonly WriteCondition[]): Promise<void> {
    this.#saved = undefined;
    const written = await this.#store.write(conditions, [{ kind: 'put', key: this.#key, value }]);
    if (written.kind === 'conflict') throw new Problem('CONFLICT', 'this replica no longer owns the shard');
    this.#saved = value;
    this.#confirmed = { value, revision: written.revision };
  }
}

/**
 * Selects the shares that fit in one write. Concurrency shares come first, in the given order, because enforcement
 * depends on them. The other shares follow, largest first.
 */
function selectFitting(shares: readonly ShareRecord[]): ShareRecord[] {
  const budgets = shares.filter((share) => !isSlotShare(share)).sort((a, b) => b.units - a.units);
  const fitting: ShareRecord[] = [];
  let bytes = 0;
  for (const share of [...shares.filter(isSlotShare), ...budgets]) {
    bytes += Buffer.byteLength(JSON.stringify(share));
    if (bytes > MAX_BYTES) break;
    fitting.push(share);
  }
  return fitting;
}

function parseShareRecord(data: unknown): ShareRecord | undefined {
  if (!isMap(data)) return undefined;
  const { sidecar, units, periodEndMs, persists } = data;
  const bucket = parseBucketName(data.bucket);
  if (
    bucket === undefined ||
    typeof sidecar !== 'string' ||
    !isNonNegativeInteger(units) ||
    !isNonNegativeInteger(periodEndMs)
  )
    return undefined;
  return { sidecar, bucket, units, periodEndMs, persists: persists === true };
}

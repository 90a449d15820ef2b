// Saves the usage of one shard's budgets and slow buckets in etcd, below /flyball/v1/use/SHARD/. Only the owner writes
// there: its claim fences every write.

import { createHash } from 'node:crypto';
import { isSetBack } from '../../core/bucket/budget-period.ts';
import { isChunk, isChunkAccounts } from '../../core/bucket/chunk.ts';
import { isExtras, isSkippedUsage } from '../../core/budgets/change-extras.ts';
import { addUpSpellings, findSpellings } from '../../core/budgets/tool-spellings.ts';
import { isIdleEnd } from '../../core/chain/idle-budgets.ts';
import type { BucketName, DueUsage, UsageRecord } from '../../core/key/durable-usage.ts';
import { isSavedBooks } from '../../core/key/saved-books.ts';
import type { OwnerStart } from '../../core/lease/owner/takeover.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { formatShard } from '../membership/cluster-layout.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { OrderedWriter } from '../store/ordered-writer.ts';
import {
  KEY_PREFIX,
  MAX_WRITE_BYTES,
  type Store,
  type StoreChange,
  type StoreEntry,
  type WriteCondition,
} from '../store/store.ts';
import type { Ownership } from './ownership.ts';

/** The persisted state that a new owner loads. */
export type SavedShard = Pick<OwnerStart, 'saved' | 'isFirst' | 'handedOver'>;

/**
 * The maximum number of changes that an owner saves on release: about 270 writes. The shard is not served
 * meanwhile.
 */
const MAX_LAST_CHANGES = 32_768;

/** The size limit of a record or a handover, which leaves room in the write for its keys and fencing conditions. */
const MAX_VALUE_BYTES = MAX_WRITE_BYTES - 4_096;

/**
 * Reads the saved usage of a shard without owning it.
 *
 * @throws The same errors as `UsageTable.load`.
 */
export async function readSavedUsage(store: Store, shard: number): Promise<UsageRecord[]> {
  return (await store.read(`${prefixOf(shard)}buckets/`)).entries.map(readRecord);
}

function prefixOf(shard: number): string {
  return `${KEY_PREFIX}v1/use/${formatShard(shard)}/`;
}

/** Reads and writes a shard's saved usage during one ownership epoch. */
export class UsageTable {
  readonly #store: Store;
  readonly #prefix: string;
  readonly #handoverKey: string;
  readonly #writer: OrderedWriter;

  constructor(store: Store, ownership: Ownership) {
    this.#store = store;
    this.#prefix = prefixOf(ownership.shard);
    this.#handoverKey = `${this.#prefix}handover`;
    this.#writer = new OrderedWriter(store, this.#prefix, () => [ownership.fence]);
  }

  /** The condition that the store has the usage exactly as this table last read or wrote it. */
  get unchanged(): WriteCondition {
    return this.#writer.unchanged;
  }

  /**
   * Loads the state that earlier owners saved, and reports whether this is the first owner. Call it before the first
   * grant. Handed-over usage is treated as if it occurred at `wallMs`, because clock skew between machines can exceed
   * the refill time of those buckets.
   *
   * @throws Problem (INVALID) for an entry that no owner wrote.
   */
  async load(wallMs: number): Promise<SavedShard> {
    const entries = this.#writer.resume(await this.#store.read(this.#prefix));
    const handover = entries.find(({ key }) => key === this.#handoverKey);
    const stored = entries.filter((entry) => entry !== handover).map(readRecord);
    const { all: saved, sums, replaced } = mergeSpellings(stored);
    // Delete last, so that a partial write never understates usage.
    const obsolete = new Set(replaced.map((name) => this.#keyOf(name))).difference(
      new Set(sums.map((name) => this.#keyOf(name))),
    );
    await this.save({ forgotten: [], records: sums }, [], [...obsolete]);
    if (handover === undefined) return { saved, isFirst: await this.#writer.begin() };
    const lines = handover.value === '' ? [] : handover.value.split('\n');
    const handedOver = mergeSpellings(
      lines.map((value) => ({ ...readRecord({ ...handover, value }), wallMs })),
    ).all;
    // Delete the handover before using it, so that no later owner can use it again.
    await this.#writer.write([{ kind: 'delete', key: this.#handoverKey }]);
    return { saved, isFirst: false, handedOver };
  }

  /**
   * Saves the exact usage when ownership ends, starting with the limits that have the fewest keys. Resolves to false if
   * there are too many keys. The remaining keys then keep the usage that was saved in advance.
   *
   * @throws The same errors as `save`.
   */
  async saveLast(
    { forgotten, records }: Pick<DueUsage, 'forgotten' | 'records'>,
    others: readonly StoreChange[] = [],
  ): Promise<boolean> {
    const keys = new Map<string, number>();
    for (const { ruleId } of [...records, ...forgotten]) keys.set(ruleId, (keys.get(ruleId) ?? 0) + 1);
    const keysOf = ({ ruleId }: BucketName): number => keys.get(ruleId) ?? 0;
    // Put records first: a bucket that was forgotten and then used again must be saved, not just deleted.
    const all = [...records, ...forgotten].sort((a, b) => keysOf(a) - keysOf(b));
    const first = new Set(all.slice(0, MAX_LAST_CHANGES));
    const isFirst = (name: BucketName): boolean => first.has(name);
    await this.save({ forgotten: forgotten.filter(isFirst), records: records.filter(isFirst) }, others);
    return all.length <= MAX_LAST_CHANGES;
  }

  /**
   * Hands usage over to the next owner, for buckets that are not otherwise persisted. If the usage does not fit in one
   * write, nothing is handed over and those buckets start empty. This is an owner's last write.
   *
   * @throws The same errors as `save`.
   */
  async handOver(records: readonly UsageRecord[]): Promise<void> {
    const value = records.map(writeRecord).join('\n');
    if (Buffer.byteLength(value) > MAX_VALUE_BYTES) return;
    await this.#writer.write([{ kind: 'put', key: this.#handoverKey, value }]);
  }

  /**
   * Saves pending usage. Must not be called concurrently. A partial save never understates usage. `others` are written
   * first, in the same transaction if they fit. The keys `deletedLast` are deleted only with or after the usage.
   *
   * @throws Problem (CONFLICT) if another replica owns the shard, or the store's error.
   */
  save(
    { forgotten, records }: Pick<DueUsage, 'forgotten' | 'records'>,
    others: readonly StoreChange[] = [],
    deletedLast: readonly string[] = [],
  ): Promise<void> {
    const changes = new Map(others.map((change) => [change.key, change]));
    for (const record of records) {
      const key = this.#keyOf(record);
      changes.set(key, { kind: 'put', key, value: writeRecord(record) });
    }
    for (const name of forgotten) {
      const key = this.#keyOf(name);
      changes.getOrInsert(key, { kind: 'delete', key });
    }
    for (const key of deletedLast) changes.set(key, { kind: 'delete', key });
    return this.#writer.write(changes.values());
  }

  #keyOf({ ruleId, kind, key, payer }: BucketName): string {
    const name = createHash('sha256').update(JSON.stringify([ruleId, kind, key, payer]));
    return `${this.#prefix}buckets/${name.digest('base64url')}`;
  }
}

/** `all` is the records, with `sums` in place of those that are `replaced`. */
function mergeSpellings(records: readonly UsageRecord[]): Record<'all' | 'sums' | 'replaced', UsageRecord[]> {
  const spellings = findSpellings(records);
  const [sums, replaced] = [spellings.map(addUpSpellings), spellings.flatMap(({ saved }) => saved)];
  return { all: [...new Set(records).difference(new Set(replaced)), ...sums], sums, replaced };
}

/** Serializes a record, without its marks if they do not fit into a write. */
function writeRecord(whole: UsageRecord): string {
  const { periodEndMs, ...record } = whole;
  // A budget that never resets ends at Infinity, which JSON cannot represent.
  const value = JSON.stringify(Number.isFinite(periodEndMs) ? { ...record, periodEndMs } : record);
  if (record.books?.marks === undefined || Buffer.byteLength(value) <= MAX_VALUE_BYTES) return value;
  return writeRecord({ ...whole, books: { ...record.books, marks: undefined, isComplete: undefined } });
}

const KINDS: readonly unknown[] = ['key', 'overflow', 'last-resort'] satisfies BucketName['kind'][];

const OPTIONAL = {
  extras: isExtras,
  idleEnd: isIdleEnd,
  setBack: isSetBack,
  skipped: isSkippedUsage,
  needed: Number.isFinite,
  chunk: isChunk,
  accounts: isChunkAccounts,
};

function readRecord({ key, value }: StoreEntry): UsageRecord {
  const data = parseJsonMap(value);
  const { ruleId, kind, payer, used, wallMs, mostAllowed, periodEndMs = Number.POSITIVE_INFINITY } = data;
  const isRecord =
    [ruleId, payer].every((text) => typeof text === 'string') &&
    KINDS.includes(kind) &&
    Object.entries(OPTIONAL).every(([field, isValid]) => data[field] === undefined || isValid(data[field])) &&
    Array.isArray(data.key) &&
    data.key.every((part) => typeof part === 'string') &&
    [used, wallMs, mostAllowed, periodEndMs].every((number) => typeof number === 'number' && number >= 0);
  // `books` contains values reported by sidecars, so it may be invalid. The usage is still correct without it.
  const books = isSavedBooks(data.books) ? data.books : undefined;
  if (isRecord) return { ...data, periodEndMs, books } as UsageRecord; // The cast is safe: each field was checked above.
  throw new Problem(
    'INVALID',
    `${key} in etcd has a value that flyball did not write: restore the value, or delete the key to discard its usage`,
  );
}

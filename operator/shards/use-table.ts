// The use of budgets and slow buckets of one shard in etcd, below /flyball/v1/use/SHARD/, written by its owner alone: every write
// is fenced by the claim.

import { createHash } from 'node:crypto';
import { isIdleEnd } from '../../core/chain/idle-budgets.ts';
import { isExtras } from '../../core/extra/change-extras.ts';
import type { BucketName, DueUse, UseRecord } from '../../core/key/durable-use.ts';
import type { OwnerStart } from '../../core/lease/owner/takeover.ts';
import { Problem } from '../../runtime/problem.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { OrderedWriter } from '../store/ordered-writer.ts';
import { type Change, type Entry, KEY_PREFIX, MAX_WRITE_BYTES, type Store } from '../store/store.ts';
import { claimKey } from '../membership/cluster-layout.ts';

/** One ownership of a shard. */
export type Ownership = { readonly shard: number; readonly epoch: number };

/** What a new owner finds. */
export type SavedShard = Pick<OwnerStart, 'saved' | 'isFirst' | 'handedOver'>;

/** Changes that an owner writes at its end, while nobody serves the shard: some seventy writes. */
const MAX_LAST_CHANGES = 8_192;

/** The rest of a write is for its keys and its fence. */
const MAX_HANDOVER_BYTES = MAX_WRITE_BYTES - 4_096;

/** What the owners of a shard have saved, for whoever only looks. Rejects as `UseTable.load`. */
export async function readSavedUse(store: Store, shard: number): Promise<UseRecord[]> {
  return (await store.read(`${prefixOf(shard)}buckets/`)).entries.map(readRecord);
}

function prefixOf(shard: number): string {
  return `${KEY_PREFIX}v1/use/${String(shard).padStart(2, '0')}/`;
}

/** What one owner reads and writes. */
export class UseTable {
  readonly #store: Store;
  readonly #prefix: string;
  readonly #handoverKey: string;
  readonly #writer: OrderedWriter;

  constructor(store: Store, { shard, epoch }: Ownership) {
    this.#store = store;
    this.#prefix = prefixOf(shard);
    this.#handoverKey = `${this.#prefix}handover`;
    const claim = { kind: 'unchanged', key: claimKey(shard), modRevision: epoch } as const;
    this.#writer = new OrderedWriter(store, this.#prefix, [claim]);
  }

  /**
   * All that earlier owners saved, and whether there was none. To be read before anything is granted. What was handed over counts
   * as used at `wallMs`, now: clocks of two machines differ by more than such buckets take to fill. Rejects with a Problem (INVALID)
   * when an entry is none that they wrote.
   */
  async load(wallMs: number): Promise<SavedShard> {
    const entries = this.#writer.resume(await this.#store.read(this.#prefix));
    const handover = entries.find(({ key }) => key === this.#handoverKey);
    const saved = entries.filter((entry) => entry !== handover).map(readRecord);
    if (handover === undefined) return { saved, isFirst: await this.#writer.begin() };
    const lines = handover.value === '' ? [] : handover.value.split('\n');
    const handedOver = lines.map((value) => ({ ...readRecord({ ...handover, value }), wallMs }));
    // Before it is believed: an owner after this one must never find it.
    await this.#writer.write([{ kind: 'delete', key: this.#handoverKey }]);
    return { saved, isFirst: false, handedOver };
  }

  /**
   * Saves exact use at the end of an ownership, that of limits with few keys first. Of very many keys the rest stays as it was saved
   * ahead. Rejects as `save`.
   */
  saveLast({ forgotten, records }: Pick<DueUse, 'forgotten' | 'records'>): Promise<void> {
    const keys = new Map<string, number>();
    for (const { ruleId } of [...records, ...forgotten]) keys.set(ruleId, (keys.get(ruleId) ?? 0) + 1);
    const keysOf = ({ ruleId }: BucketName): number => keys.get(ruleId) ?? 0;
    // Records first: a bucket that was forgotten and used again must not only be deleted.
    const all = [...records, ...forgotten].sort((a, b) => keysOf(a) - keysOf(b));
    const first = new Set(all.slice(0, MAX_LAST_CHANGES));
    const isFirst = (name: BucketName): boolean => first.has(name);
    return this.save({ forgotten: forgotten.filter(isFirst), records: records.filter(isFirst) });
  }

  /**
   * Leaves to the next owner what is used of buckets that are not saved else; nothing where one write cannot take it, so that they
   * begin empty. The last write of an owner. Rejects as `save`.
   */
  async handOver(records: readonly UseRecord[]): Promise<void> {
    const value = records.map(writeRecord).join('\n');
    if (Buffer.byteLength(value) > MAX_HANDOVER_BYTES) return;
    await this.#writer.write([{ kind: 'put', key: this.#handoverKey, value }]);
  }

  /**
   * Saves what is due. Rejects with a Problem: CONFLICT when the shard is somebody else's, else those of the store. Some of it may
   * be saved then, which is never less than the truth. One save at a time.
   */
  save({ forgotten, records }: Pick<DueUse, 'forgotten' | 'records'>): Promise<void> {
    const changes = new Map<string, Change>();
    for (const name of forgotten) {
      const key = this.#keyOf(name);
      changes.set(key, { kind: 'delete', key });
    }
    for (const record of records) {
      const key = this.#keyOf(record);
      changes.set(key, { kind: 'put', key, value: writeRecord(record) });
    }
    return this.#writer.write(changes.values());
  }

  #keyOf({ ruleId, kind, key, payer }: BucketName): string {
    const name = createHash('sha256').update(JSON.stringify([ruleId, kind, key, payer]));
    return `${this.#prefix}buckets/${name.digest('base64url')}`;
  }
}

/** A budget that never begins anew ends at Infinity, which JSON does not know. */
function writeRecord({ periodEndMs, ...record }: UseRecord): string {
  return JSON.stringify(Number.isFinite(periodEndMs) ? { ...record, periodEndMs } : record);
}

const KINDS: readonly unknown[] = ['key', 'overflow', 'last-resort'] satisfies BucketName['kind'][];

function readRecord({ key, value }: Entry): UseRecord {
  const data = parseJsonMap(value);
  const { ruleId, kind, payer, used, wallMs, mostAllowed, periodEndMs = Number.POSITIVE_INFINITY } = data;
  const isRecord =
    [ruleId, payer].every((text) => typeof text === 'string') &&
    KINDS.includes(kind) &&
    (data.extras === undefined || isExtras(data.extras)) &&
    (data.idleEnd === undefined || isIdleEnd(data.idleEnd)) &&
    Array.isArray(data.key) &&
    data.key.every((part) => typeof part === 'string') &&
    [used, wallMs, mostAllowed, periodEndMs].every((number) => typeof number === 'number' && number >= 0);
  if (isRecord) return { ...data, periodEndMs } as UseRecord; // Checked above, field by field.
  throw new Problem(
    'INVALID',
    `${key} in etcd is not what flyball wrote: put it back, or delete it, and what was used is forgotten`,
  );
}

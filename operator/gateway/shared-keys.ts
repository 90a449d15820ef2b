// The key records of all namespaces in etcd, as /flyball/v1/gateway/keys/NAMESPACE/NAME. NAME is a digest of the record's
// name. Each value is JSON with a `format`, the `namespace` and the `record`. Every replica keeps a copy in memory.

import { KeyIndex } from '../../core/gateway/key-index.ts';
import {
  describeFull,
  KEYS_FORMAT,
  type KeyRecord,
  nameOf,
  obsoleteAtMs,
  parseKeyRecord,
  supersedes,
  tableOf,
  toRecordName,
} from '../../core/gateway/key-record.ts';
import type { Policy } from '../../core/policy/policy.ts';
import { type KeyQuery, MAX_RECORDS_PER_WRITE } from '../../lib/admin/key-requests.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { reportFull, type TableMetrics } from '../../lib/runtime/full-tables.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import { parseJsonMap } from '../store/json-map.ts';
import {
  deleteUnchanged,
  isAsRead,
  KEY_PREFIX,
  type Store,
  type StoreEntry,
  type StoreUpdate,
} from '../store/store.ts';
import { throwAsOutage } from './full-store.ts';

const PREFIX = `${KEY_PREFIX}v1/gateway/keys/`;

/** At this number of records in all namespaces, only namespaces that have few may add more. */
export const MAX_KEY_RECORDS = 200_000;
const GUARANTEED_RECORDS = 1_000;

const MAX_ATTEMPTS = 8;

/** Called with the records of a namespace that have changed. Without arguments, any record may have changed. */
export type KeyListener = (change?: {
  readonly namespace: string;
  readonly records: readonly KeyRecord[];
}) => void;

/** @throws Problem (as a rejection) from the asynchronous methods, if the store operation fails. */
export class SharedKeys {
  readonly #store: Store;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #metrics: TableMetrics | undefined;
  readonly #listeners: KeyListener[] = [];
  /** Undefined until the records have been read. */
  #indexes: Map<string, KeyIndex> | undefined;

  constructor(store: Store, clock: Pick<Clock, 'wallMs'>, metrics?: TableMetrics) {
    this.#metrics = metrics;
    this.#store = store;
    this.#clock = clock;
  }

  /** The policies that enforce the caps of all namespaces; undefined until the records have been read. */
  get capPolicies(): readonly Policy[] | undefined {
    return this.#indexes && [...this.#indexes.values()].flatMap(({ capPolicies }) => capPolicies);
  }

  /** This replica's copy of a namespace's records. */
  knownIn(namespace: string): readonly KeyRecord[] {
    return this.#indexes?.get(namespace)?.records ?? [];
  }

  onChange(listener: KeyListener): void {
    this.#listeners.push(listener);
  }

  /** Keeps the copy up to date. Returns a function that stops watching. */
  watch(): () => void {
    return this.#store.watchUpdates(PREFIX, (update) => this.#apply(update));
  }

  /** Reads records from the store, and so sees every finished write. */
  async read({ namespace, id }: KeyQuery): Promise<KeyRecord[]> {
    const key = id === undefined ? prefixOf(namespace) : keyOf(namespace, toRecordName('token', id));
    return (await this.#store.read(key)).entries.flatMap((entry) => parseEntry(entry)?.record ?? []);
  }

  /** Merges records into the store, atomically. Rejects with EXHAUSTED if there is no room for one of them. */
  async record(namespace: string, given: readonly KeyRecord[]): Promise<void> {
    if (given.length > MAX_RECORDS_PER_WRITE)
      throw new Problem('TOO_LARGE', `at most ${MAX_RECORDS_PER_WRITE} key records can be written at once`);
    const { records } = new KeyIndex(namespace, given);
    this.#checkRoom(namespace, records);
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      if (!(await this.#tryToWrite(namespace, records).catch(throwAsOutage))) continue;
      // The watch may lag, and a gateway relies on this replica to enforce a cap once it has replied.
      this.#merge(namespace, records);
      return;
    }
    throw new Problem('CONFLICT', 'the key records keep changing: try again');
  }

  /** Removes obsolete records from the copy. */
  forgetObsolete(): void {
    for (const index of this.#indexes?.values() ?? []) index.prune(this.#clock.wallMs());
  }

  /** Deletes obsolete records from the store. One replica should call it every few minutes. */
  async prune(): Promise<void> {
    const obsolete = (await this.#store.read(PREFIX)).entries.filter((entry) => {
      const record = parseEntry(entry)?.record;
      return record !== undefined && obsoleteAtMs(record) <= this.#clock.wallMs();
    });
    await deleteUnchanged(this.#store, obsolete);
  }

  async #tryToWrite(namespace: string, records: readonly KeyRecord[]): Promise<boolean> {
    const found = await Promise.all(
      records.map(async (record) => {
        const key = keyOf(namespace, nameOf(record));
        return { key, record, entry: (await this.#store.read(key)).entries[0] };
      }),
    );
    const newer = found.filter(({ record, entry }) => supersedes(record, entry && parseEntry(entry)?.record));
    if (newer.length === 0) return true;
    const written = await this.#store.write(
      newer.map(({ key, entry }) => isAsRead(key, entry)),
      newer.map(({ key, record }) => ({
        kind: 'put',
        key,
        value: JSON.stringify({ format: KEYS_FORMAT, namespace, record }),
      })),
    );
    return written.kind === 'written';
  }

  #checkRoom(namespace: string, records: readonly KeyRecord[]): void {
    const own = this.#indexes?.get(namespace);
    if (own === undefined) return;
    const unfit = records.find((record) => !own.hasRoomFor(record));
    if (unfit !== undefined) throw this.#toFull(unfit, describeFull(unfit.kind));
    const total = [...(this.#indexes?.values() ?? [])].reduce((sum, { size }) => sum + size, 0);
    // Other namespaces must not be able to prevent a revocation, or a change of a cap.
    const added = records.find((record) => !('by' in record) && own.isAddition(record));
    if (total >= MAX_KEY_RECORDS && own.size >= GUARANTEED_RECORDS && added !== undefined)
      throw this.#toFull(
        added,
        `the control plane has the maximum of ${MAX_KEY_RECORDS} key records: issue tokens with fewer --days`,
      );
  }

  #toFull({ kind }: KeyRecord, message: string): Problem {
    if (this.#metrics !== undefined) reportFull(this.#metrics, tableOf(kind));
    return new Problem('EXHAUSTED', message);
  }

  /** Deleted keys are ignored, because only obsolete records are deleted. */
  #apply({ isComplete, entries }: StoreUpdate): void {
    const indexes = toIndexes(entries);
    if (!isComplete) {
      for (const [namespace, { records }] of indexes) this.#merge(namespace, records);
      return;
    }
    this.#indexes = indexes;
    for (const listener of this.#listeners) listener();
  }

  #merge(namespace: string, given: readonly KeyRecord[]): void {
    const index = this.#indexes?.getOrInsertComputed(namespace, () => new KeyIndex(namespace));
    const records = index?.merge(given) ?? [];
    if (records.length > 0) for (const listener of this.#listeners) listener({ namespace, records });
  }
}

/** Reads the policies that enforce the caps of all namespaces. Rejects if the store operation fails. */
export async function readCapPolicies(store: Pick<Store, 'read'>): Promise<Policy[]> {
  return [...toIndexes((await store.read(PREFIX)).entries).values()].flatMap(
    ({ capPolicies }) => capPolicies,
  );
}

function toIndexes(entries: readonly StoreEntry[]): Map<string, KeyIndex> {
  const indexes = new Map<string, KeyIndex>();
  for (const { namespace, record } of entries.flatMap((entry) => parseEntry(entry) ?? []))
    indexes.getOrInsertComputed(namespace, () => new KeyIndex(namespace)).merge([record]);
  return indexes;
}

function prefixOf(namespace: string): string {
  return `${PREFIX}${encodeURIComponent(namespace)}/`;
}

function keyOf(namespace: string, name: string): string {
  return prefixOf(namespace) + digestOf([name]).slice(0, 32);
}

function parseEntry({
  value,
}: StoreEntry): { readonly namespace: string; readonly record: KeyRecord } | undefined {
  const { format, namespace, record: data } = parseJsonMap(value);
  const record = format === KEYS_FORMAT ? parseKeyRecord(data) : undefined;
  return record && typeof namespace === 'string' ? { namespace, record } : undefined;
}

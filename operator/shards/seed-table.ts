// Saves the seeds of one shard's budgets in etcd, below /flyball/v1/budgets/seeds/SHARD/:
//
//   rules/HASH   the seed of one budget, which may be empty. A budget that has no such key is new.
//   started      written last, by the first owner that knows seeds. Until then, no budget is new.
//
// Only the owner writes there: its claim fences every write.

import { hash } from 'node:crypto';
import { parseSeed, type Seed } from '../../core/budgets/seed.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import { formatShard } from '../membership/cluster-layout.ts';
import { OrderedWriter } from '../store/ordered-writer.ts';
import { KEY_PREFIX, type Store, type StoreChange } from '../store/store.ts';
import type { Ownership } from './ownership.ts';

export const SEEDS_PREFIX = `${KEY_PREFIX}v1/budgets/seeds/`;

/** The size limit of a seed's usage, so that the seed fits in one write. It is enough for about 20,000 keys. */
const MAX_USAGE_BYTES = 2 ** 20;

/** Returns the seed with as many keys as can be stored. The keys that have used the least are dropped. */
export function fitSeed(seed: Seed): Seed {
  let bytes = 0;
  const usage = seed.usage
    .toSorted((a, b) => b.used - a.used)
    .filter((each) => {
      bytes += Buffer.byteLength(JSON.stringify(each)) + 1;
      return bytes <= MAX_USAGE_BYTES;
    });
  return { ...seed, usage };
}

/** Reads and writes a shard's seeds during one ownership epoch. Methods propagate the store's errors. */
export class SeedTable {
  readonly #store: Store;
  readonly #prefix: string;
  readonly #startedKey: string;
  readonly #writer: OrderedWriter;

  constructor(store: Store, ownership: Ownership) {
    this.#store = store;
    this.#prefix = `${SEEDS_PREFIX}${formatShard(ownership.shard)}/`;
    this.#startedKey = `${this.#prefix}started`;
    this.#writer = new OrderedWriter(store, this.#prefix, () => [ownership.fence]);
  }

  /** Resolves to undefined if no owner has completed a `save`. An invalid seed is skipped, so its budget is new. */
  async load(): Promise<Seed[] | undefined> {
    const entries = this.#writer.resume(await this.#store.read(this.#prefix));
    if (!entries.some(({ key }) => key === this.#startedKey)) return undefined;
    return entries.flatMap(({ value }) => parseSeed(parseJsonText(value)) ?? []);
  }

  /** Saves seeds by rule id, and deletes those that are undefined. Must not be called concurrently. */
  save(seeds: ReadonlyMap<string, Seed | undefined>): Promise<void> {
    const changes = [...seeds].map(([ruleId, seed]): StoreChange => {
      const key = `${this.#prefix}rules/${hash('sha256', ruleId, 'base64url')}`;
      return seed === undefined ? { kind: 'delete', key } : { kind: 'put', key, value: JSON.stringify(seed) };
    });
    return this.#writer.write([...changes, { kind: 'put', key: this.#startedKey, value: '' }]);
  }
}

// A cache of asynchronous results, each valid as long as its inputs stay the same.

import { BoundedMap } from '../../core/common/bounded-map.ts';

type CacheEntry<T> = {
  readonly version: string;
  readonly madeMs: number;
  readonly result: Promise<T>;
  readonly weight: number;
};

/**
 * The conditions for reusing a cached result. The result must have this `version`, and its computation must have
 * started at or after `notBeforeMs`.
 */
export type Freshness = { readonly version?: string; readonly nowMs?: number; readonly notBeforeMs?: number };

/** A cache in which concurrent requests for a key share one computation. Failures are not cached. */
export class AsyncCache<T> {
  readonly #entries: BoundedMap<CacheEntry<T>>;
  readonly #weigh: (result: T) => number;

  /**
   * When the total weight exceeds `maxWeight`, the least recently used entries are evicted. The newest entry is always
   * kept, regardless of its weight.
   */
  constructor(maxWeight: number, weigh: (result: T) => number = () => 1) {
    this.#entries = new BoundedMap(maxWeight, ({ weight }) => Math.min(weight, maxWeight));
    this.#weigh = weigh;
  }

  get(
    key: string,
    { version = '', nowMs = 0, notBeforeMs = 0 }: Freshness,
    make: () => Promise<T>,
  ): Promise<T> {
    const known = this.#entries.get(key);
    this.#entries.delete(key);
    const isFresh = known?.version === version && known.madeMs >= notBeforeMs;
    const entry = isFresh ? known : { version, madeMs: nowMs, result: make(), weight: 1 };
    this.#entries.set(key, entry);
    if (!isFresh) void this.#settle(key, entry);
    return entry.result;
  }

  clear(): void {
    this.#entries.clear();
  }

  async #settle(key: string, entry: CacheEntry<T>): Promise<void> {
    const weight = await entry.result.then(this.#weigh, () => undefined);
    if (this.#entries.get(key) !== entry) return;
    if (weight === undefined) this.#entries.delete(key);
    else this.#entries.set(key, { ...entry, weight });
  }
}

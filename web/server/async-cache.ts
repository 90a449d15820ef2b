// A cache of asynchronous results, each valid as long as its inputs stay the same.

type CacheEntry<T> = {
  readonly version: string;
  readonly madeMs: number;
  readonly result: Promise<T>;
  weight: number;
};

/** A cached result is reused if it has this `version`, and was started at `notBeforeMs` or later. */
export type Freshness = { readonly version?: string; readonly nowMs?: number; readonly notBeforeMs?: number };

/** Concurrent requests for a key share one computation. Failures are not cached. */
export class AsyncCache<T> {
  readonly #entries = new Map<string, CacheEntry<T>>();
  readonly #maxWeight: number;
  readonly #weigh: (result: T) => number;
  #weight = 0;

  /** Beyond `maxWeight`, the least recently used entries are evicted. The newest stays regardless of its weight. */
  constructor(maxWeight: number, weigh: (result: T) => number = () => 1) {
    this.#maxWeight = maxWeight;
    this.#weigh = weigh;
  }

  get(
    key: string,
    { version = '', nowMs = 0, notBeforeMs = 0 }: Freshness,
    make: () => Promise<T>,
  ): Promise<T> {
    const known = this.#entries.get(key);
    this.#drop(key);
    const isFresh = known?.version === version && known.madeMs >= notBeforeMs;
    const entry = isFresh ? known : { version, madeMs: nowMs, result: make(), weight: 1 };
    this.#entries.set(key, entry);
    this.#weight += entry.weight;
    this.#makeRoomFor(key);
    if (!isFresh) void this.#settle(key, entry);
    return entry.result;
  }

  clear(): void {
    this.#entries.clear();
    this.#weight = 0;
  }

  async #settle(key: string, entry: CacheEntry<T>): Promise<void> {
    const weight = await entry.result.then(this.#weigh, () => undefined);
    if (this.#entries.get(key) !== entry) return;
    if (weight === undefined) return this.#drop(key);
    this.#weight += weight - entry.weight;
    entry.weight = weight;
    this.#makeRoomFor(key);
  }

  #makeRoomFor(key: string): void {
    for (const oldest of this.#entries.keys()) {
      if (this.#weight <= this.#maxWeight) return;
      if (oldest !== key) this.#drop(oldest);
    }
  }

  #drop(key: string): void {
    this.#weight -= this.#entries.get(key)?.weight ?? 0;
    this.#entries.delete(key);
  }
}

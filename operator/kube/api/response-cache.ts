// A cache with a time to live, for responses of the API server.

type CachedResponse<T> = { readonly untilMs: number; readonly value: Promise<T> };

/** Concurrent requests for one key share one response. Failures are not cached. */
export class ResponseCache<T> {
  readonly #ttlMs: number;
  readonly #maxEntries: number;
  readonly #entries = new Map<string, CachedResponse<T>>();

  constructor(ttlMs: number, maxEntries: number) {
    this.#ttlMs = ttlMs;
    this.#maxEntries = maxEntries;
  }

  /** True if the key has an entry, even a pending or expired one. */
  has(key: string): boolean {
    return this.#entries.has(key);
  }

  clear(): void {
    this.#entries.clear();
  }

  get(key: string, nowMs: number, request: () => Promise<T>): Promise<T> {
    const known = this.#entries.get(key);
    if (known !== undefined && nowMs < known.untilMs) return known.value;
    if (this.#entries.size >= this.#maxEntries) this.#entries.clear();
    const entry = { untilMs: nowMs + this.#ttlMs, value: request() };
    this.#entries.set(key, entry);
    entry.value.catch(() => {
      if (this.#entries.get(key) === entry) this.#entries.delete(key);
    });
    return entry.value;
  }
}

// A cache with a time to live, for responses of the API server.

type CachedResponse<T> = { readonly untilMs: number; readonly value: Promise<T> };

/** Concurrent requests for one key share one response. Failures are not cached. */
export class ResponseCache<T> {
  readonly #keptMs: number;
  readonly #maxAnswers: number;
  readonly #answers = new Map<string, CachedResponse<T>>();

  constructor(keptMs: number, maxAnswers: number) {
    this.#keptMs = keptMs;
    this.#maxAnswers = maxAnswers;
  }

  /** True if the key has an entry, even a pending or expired one. */
  has(key: string): boolean {
    return this.#answers.has(key);
  }

  clear(): void {
    this.#answers.clear();
  }

  get(key: string, nowMs: number, request: () => Promise<T>): Promise<T> {
    const known = this.#answers.get(key);
    if (known !== undefined && nowMs < known.untilMs) return known.value;
    if (this.#answers.size >= this.#maxAnswers) this.#answers.clear();
    const answer = { untilMs: nowMs + this.#keptMs, value: request() };
    this.#answers.set(key, answer);
    answer.value.catch(() => {
      if (this.#answers.get(key) === answer) this.#answers.delete(key);
    });
    return answer.value;
  }
}

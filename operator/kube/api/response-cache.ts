// A cache with a time to live, for responses of the API server.

type Answer<T> = { readonly untilMs: number; readonly value: Promise<T> };

/** Concurrent requests for one key share one response. Failures are not cached. */
export class ResponseCache<T> {
  readonly #keptMs: number;
  readonly #maxAnswers: number;
  readonly #answers = new Map<string, Answer<T>>();

  constructor(keptMs: number, maxAnswers: number) {
    this.#keptMs = keptMs;
    this.#maxAnswers = maxAnswers;
  }

  /** True if the key has an entry, even a pending or expired one. */
  has(question: string): boolean {
    return this.#answers.has(question);
  }

  clear(): void {
    this.#answers.clear();
  }

  get(question: string, nowMs: number, ask: () => Promise<T>): Promise<T> {
    const known = this.#answers.get(question);
    if (known !== undefined && nowMs < known.untilMs) return known.value;
    if (this.#answers.size >= this.#maxAnswers) this.#answers.clear();
    const answer = { untilMs: nowMs + this.#keptMs, value: ask() };
    this.#answers.set(question, answer);
    answer.value.catch(() => {
      if (this.#answers.get(question) === answer) this.#answers.delete(question);
    });
    return answer.value;
  }
}

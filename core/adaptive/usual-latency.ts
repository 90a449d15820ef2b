// How fast one model or tool usually answers, and from when on it is slow.

/** Of all calls so many percent are usually faster. */
export const USUAL_PERCENTILE = 95;

/** Slow is so many times the usual, and at least so much later. */
const TOLERANCE = 1.5;
const LEAST_DELAY_MS = 50;

/** The percentile is taken of so many answers. */
const BATCH = 50;
/** Nothing is slow before so many batches are known. */
const FIRST_BATCHES = 2;
/** The first answers are the fast ones: a batch counts once calls have been made for so many times its percentile. */
const FIRST_LATENCIES = 4;
/** What is usual follows what is seen within about this time, and never faster than by so much of one batch. */
const MEMORY_MS = 300_000;
const MOST_WEIGHT = 0.1;

/** Times are milliseconds. */
export class UsualLatency {
  /** The newest answers, as a ring. */
  readonly #recent: number[] = [];
  #answers = 0;
  #batches = 0;
  #firstAtMs = Number.POSITIVE_INFINITY;
  #learnedAtMs = 0;
  #usualMs = 0;
  #meanMs = 0;

  /** An answer that takes longer is slow; Infinity while too few are known. */
  get slowMs(): number {
    if (this.#batches < FIRST_BATCHES) return Number.POSITIVE_INFINITY;
    return Math.max(TOLERANCE * this.#usualMs, this.#usualMs + LEAST_DELAY_MS);
  }

  /** Of usual answers; Infinity while too few are known. */
  get meanMs(): number {
    return this.#batches < FIRST_BATCHES ? Number.POSITIVE_INFINITY : this.#meanMs;
  }

  /** How much longer than the mean the percentile is. */
  get spreadMs(): number {
    return Math.max(0, this.#usualMs - this.#meanMs);
  }

  /** One answer. `isUsual`: the target is not known to be in trouble. */
  add(latencyMs: number, isUsual: boolean, nowMs: number): void {
    this.#firstAtMs = Math.min(this.#firstAtMs, nowMs - latencyMs);
    this.#recent[this.#answers++ % BATCH] = latencyMs;
    if (this.#answers % BATCH !== 0) return;
    const percentileMs = percentileOf(this.#recent);
    if (isUsual && nowMs - this.#firstAtMs >= FIRST_LATENCIES * percentileMs) {
      const byAge = Math.min(MOST_WEIGHT, (nowMs - this.#learnedAtMs) / MEMORY_MS);
      this.#batches += 1;
      const weight = this.#batches * MOST_WEIGHT <= 1 ? 1 / this.#batches : byAge;
      this.#usualMs += weight * (percentileMs - this.#usualMs);
      this.#meanMs += weight * (meanOf(this.#recent) - this.#meanMs);
    }
    this.#learnedAtMs = nowMs;
  }

  /** Fewer calls have not made it faster: the newest answers are the usual ones. */
  accept(): void {
    this.#usualMs = Math.max(this.#usualMs, percentileOf(this.#recent));
    this.#meanMs = Math.max(this.#meanMs, meanOf(this.#recent));
    this.#batches = Math.min(this.#batches, FIRST_BATCHES);
  }
}

function meanOf(latencies: readonly number[]): number {
  return latencies.reduce((sum, ms) => sum + ms, 0) / Math.max(1, latencies.length);
}

function percentileOf(latencies: readonly number[]): number {
  const at = Math.ceil((latencies.length * USUAL_PERCENTILE) / 100) - 1;
  return latencies.toSorted((a, b) => a - b)[at] ?? 0;
}

// Learns the usual latency of one model or tool, and the threshold above which a response is slow.

/** The percentile that defines the usual latency. */
export const USUAL_PERCENTILE = 95;

/** A slow response takes this many times the usual latency, and at least this much longer. */
const TOLERANCE = 1.5;
const LEAST_DELAY_MS = 50;

/** The percentile is computed over batches of this many responses. */
const BATCH = 50;
/** No response is slow before this many batches are known. */
const FIRST_BATCHES = 2;
/**
 * The first responses are the fast ones. So a batch counts only after calls have run for this many times its
 * percentile.
 */
const FIRST_LATENCIES = 4;
/** The usual latency adapts within about this time, and one batch never has more than this weight. */
const MEMORY_MS = 300_000;
const MOST_WEIGHT = 0.1;

/** Times are milliseconds. */
export class UsualLatency {
  /** The latest latencies, as a ring buffer. */
  readonly #recent: number[] = [];
  #answers = 0;
  #batches = 0;
  #firstAtMs = Number.POSITIVE_INFINITY;
  #learnedAtMs = 0;
  #usualMs = 0;
  #meanMs = 0;

  /** A response that takes longer is slow; Infinity while too few are known. */
  get slowMs(): number {
    if (this.#batches < FIRST_BATCHES) return Number.POSITIVE_INFINITY;
    return Math.max(TOLERANCE * this.#usualMs, this.#usualMs + LEAST_DELAY_MS);
  }

  /** The mean of usual latencies; Infinity while too few are known. */
  get meanMs(): number {
    return this.#batches < FIRST_BATCHES ? Number.POSITIVE_INFINITY : this.#meanMs;
  }

  /** How much longer than the mean the percentile is. */
  get spreadMs(): number {
    return Math.max(0, this.#usualMs - this.#meanMs);
  }

  /** Records one response. `isUsual`: the target is not known to be in trouble. */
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

  /** Accepts the latest latencies as usual, because fewer calls have not made the target faster. */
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

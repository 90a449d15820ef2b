// A sum that decays exponentially, to measure a recent rate without storing events. Invariant: it is never below 0.

/** An exponentially decaying sum. An amount decays to 1/e after `memoryMs`. */
export class FadingSum {
  #value = 0;
  #atMs = 0;

  /** The sum as of the last call of `valueAt` or `increase`. */
  get lastValue(): number {
    return this.#value;
  }

  valueAt(memoryMs: number, nowMs: number): number {
    if (nowMs > this.#atMs) this.#value *= Math.exp((this.#atMs - nowMs) / memoryMs);
    this.#atMs = nowMs;
    return this.#value;
  }

  /** `amount` may be negative. The sum never falls below 0. */
  increase(amount: number, memoryMs: number, nowMs: number): void {
    this.#value = Math.max(0, this.valueAt(memoryMs, nowMs) + amount);
  }
}

// Bounds the refunds of calls that sidecars allowed from their shares.
//
//   refund ≤ the least room that the bucket has had since the call was allowed
//
// Had the call reserved only what it used, anything more would have overflowed the bucket.
//
// Example: a call reserves 50 and uses 10. While it runs, the bucket refills until it has room for only 15, and is then
// drained by other calls. The refund is 15, not 40.

export class Headroom {
  readonly #intervalMs: number;
  /** The minimum headroom in each of the latest intervals, as a ring buffer. */
  readonly #least: Float64Array;
  #latest: number;

  /** Calls that were allowed more than `memoryMs` ago get no refund. */
  constructor(memoryMs: number, intervals: number, nowMs: number) {
    this.#intervalMs = memoryMs / (intervals - 1);
    this.#least = new Float64Array(intervals);
    this.#latest = this.#intervalOf(nowMs);
  }

  /**
   * Records the current headroom. The caller must ensure that the headroom has not been below `room` since the previous
   * call.
   */
  record(room: number, nowMs: number): void {
    const [least, latest] = [this.#least, this.#intervalOf(nowMs)];
    for (let at = Math.max(this.#latest + 1, latest - least.length + 1); at <= latest; at++)
      least[at % least.length] = room;
    this.#latest = latest;
    least[latest % least.length] = Math.min(this.#leastIn(latest), room);
  }

  /**
   * Returns how much of `amount` can be refunded to a call that was allowed at `sinceMs`. The refund reduces the
   * headroom by the same amount.
   */
  refund(amount: number, sinceMs: number): number {
    const first = this.#intervalOf(sinceMs);
    if (first <= this.#latest - this.#least.length) return 0;
    let least = amount;
    for (let at = first; at <= this.#latest; at++) least = Math.min(least, this.#leastIn(at));
    const refunded = Math.max(0, least);
    for (let at = first; at <= this.#latest; at++)
      this.#least[at % this.#least.length] = this.#leastIn(at) - refunded;
    return refunded;
  }

  #leastIn(interval: number): number {
    return this.#least[interval % this.#least.length] as number;
  }

  #intervalOf(atMs: number): number {
    return Math.floor(atMs / this.#intervalMs);
  }
}

// Tracks the least room that a bucket has had since a given time.
// Invariant: no refund exceeds that room. Had the call reserved less, anything more would have overflowed the bucket.

const SLOTS = 64;

export class Headroom {
  readonly #slotMs: number;
  readonly #least = new Float64Array(SLOTS);
  #slot = 0;

  /** Calls that were allowed more than `memoryMs` ago get no refund. */
  constructor(memoryMs: number, nowMs: number) {
    this.#slotMs = memoryMs / (SLOTS - 1);
    this.#slot = this.#slotOf(nowMs);
  }

  /** Records the current room. Callers ensure that the room was no smaller at any time since the last call. */
  note(room: number, nowMs: number): void {
    const slot = this.#slotOf(nowMs);
    for (let at = Math.max(this.#slot + 1, slot - SLOTS + 1); at <= slot; at++)
      this.#least[at % SLOTS] = room;
    this.#slot = slot;
    this.#least[slot % SLOTS] = Math.min(this.#least[slot % SLOTS] as number, room);
  }

  /** Returns how much of `amount` is refunded to a call that was allowed at `sinceMs`. The refund uses up that room. */
  refund(amount: number, sinceMs: number): number {
    const first = this.#slotOf(sinceMs);
    if (first <= this.#slot - SLOTS) return 0;
    let least = amount;
    for (let at = first; at <= this.#slot; at++) least = Math.min(least, this.#least[at % SLOTS] as number);
    const refunded = Math.max(0, least);
    for (let at = first; at <= this.#slot; at++)
      this.#least[at % SLOTS] = (this.#least[at % SLOTS] as number) - refunded;
    return refunded;
  }

  #slotOf(atMs: number): number {
    return Math.floor(atMs / this.#slotMs);
  }
}

// The least room that a bucket has had since some time. A call that is over gives back no more than that: had it cost less from the
// beginning, the rest would have overflowed.

const SLOTS = 64;

export class Headroom {
  readonly #slotMs: number;
  readonly #least = new Float64Array(SLOTS);
  #slot = 0;

  /** `memoryMs`: calls that were admitted before give back nothing. */
  constructor(memoryMs: number, nowMs: number) {
    this.#slotMs = memoryMs / (SLOTS - 1);
    this.#slot = this.#slotOf(nowMs);
  }

  /** The room now. It has only become less since the last time. */
  note(room: number, nowMs: number): void {
    const slot = this.#slotOf(nowMs);
    for (let at = Math.max(this.#slot + 1, slot - SLOTS + 1); at <= slot; at++)
      this.#least[at % SLOTS] = room;
    this.#slot = slot;
    this.#least[slot % SLOTS] = Math.min(this.#least[slot % SLOTS] as number, room);
  }

  /** What a call that was admitted then gives back of an amount. It takes that room. */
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

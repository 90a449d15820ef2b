// Tests whether more calls are bad than chance explains. It uses a cumulative sum, so it needs no window. Five bad
// calls in a row are enough at any call rate, and a small excess is found if it lasts.

/** The excess that chance explains: this many calls plus this many standard deviations. */
const SPARE_CALLS = 3;
const DEVIATIONS = 3;

export class Evidence {
  /** Bad calls beyond the acceptable share, and all calls, since the excess was last 0. */
  #excess = 0;
  #calls = 0;
  #isCertain = false;

  /** Whether the excess was more than chance explains at any time since `clear`. */
  get isCertain(): boolean {
    return this.#isCertain;
  }

  /**
   * Adds one call. `share`: the acceptable fraction of bad calls, from 0 to 1. `pending`: open calls that may still
   * succeed.
   */
  add(isBad: boolean, share: number, pending = 0): void {
    this.#excess = Math.max(0, this.#excess + Number(isBad) - share);
    this.#calls = this.#excess === 0 ? 0 : this.#calls + 1;
    const byChance = SPARE_CALLS + DEVIATIONS * Math.sqrt(share * (1 - share) * (this.#calls + pending));
    if (this.#excess - share * pending > byChance) this.#isCertain = true;
  }

  clear(): void {
    this.#excess = 0;
    this.#calls = 0;
    this.#isCertain = false;
  }
}

// Are more calls bad than is acceptable, or is it chance? A cumulative sum, so that it needs no window: five bad calls in a row
// are enough at any rate of calls, and a small excess is found once it has lasted.

/** The excess that chance explains: so many calls, and so many standard deviations. */
const SPARE_CALLS = 3;
const DEVIATIONS = 3;

export class Evidence {
  /** Bad calls beyond the acceptable share, and all calls, since there was no excess. */
  #excess = 0;
  #calls = 0;
  #isCertain = false;

  /** Has chance failed to explain the excess at some time since `clear`? */
  get isCertain(): boolean {
    return this.#isCertain;
  }

  /** One call. `share`: of all calls so many may be bad, from 0 to 1. `pending`: calls that may yet turn out well. */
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

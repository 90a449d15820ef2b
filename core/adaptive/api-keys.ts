// Distinguishes an overloaded target from one exhausted API key. A caller with an exhausted key must not slow down
// callers with other keys.

/**
 * How long a key that had quota left is assumed to have it, and how long a key that was short is assumed to stay so.
 */
const ROOMY_MS = 300_000;
const SHORT_MS = 10_000;

/** The two keys that were noted last. */
class LastKeys {
  #key: number | undefined;
  #atMs = Number.NEGATIVE_INFINITY;
  #otherAtMs = Number.NEGATIVE_INFINITY;

  note(key: number, nowMs: number): void {
    if (key !== this.#key) this.#otherAtMs = this.#atMs;
    this.#key = key;
    this.#atMs = nowMs;
  }

  /** When any other key was last noted. */
  otherAtMs(key: number): number {
    return key === this.#key ? this.#otherAtMs : this.#atMs;
  }
}

/** The API keys with which one target is called, each identified by a hash. Times are whole monotonic milliseconds. */
export class ApiKeys {
  readonly #roomy = new LastKeys();
  readonly #short = new LastKeys();

  /** Records that a call with this key was served, with plenty of quota left. */
  hasRoom(key: number, nowMs: number): void {
    this.#roomy.note(key, nowMs);
  }

  /**
   * Records a 429 or low quota for this key. True if only this key is affected: another has quota, and no other is
   * short.
   */
  isShortAlone(key: number, nowMs: number): boolean {
    this.#short.note(key, nowMs);
    const roomyAtMs = this.#roomy.otherAtMs(key);
    // Another key that was short stays so until a later call was served.
    return nowMs - roomyAtMs < ROOMY_MS && this.#short.otherAtMs(key) < Math.min(roomyAtMs, nowMs - SHORT_MS);
  }
}

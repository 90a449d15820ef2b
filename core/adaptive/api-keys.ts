// Is it the target that is short, or only one API key? A caller whose key is used up must not hold back those whose keys are not.

/** A key that had room is taken to have it for so long, and one that was short to be so. */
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

  /** When any other key was noted last. */
  otherAtMs(key: number): number {
    return key === this.#key ? this.#otherAtMs : this.#atMs;
  }
}

/** The keys with which one target is called, each known by a hash. Time is an argument: whole monotonic milliseconds. */
export class ApiKeys {
  readonly #roomy = new LastKeys();
  readonly #short = new LastKeys();

  /** A call with this key was served, and plenty is left. */
  hasRoom(key: number, nowMs: number): void {
    this.#roomy.note(key, nowMs);
  }

  /** This key got a 429, or little is left. True if that is its own matter: another key has room, and no other is short. */
  isShortAlone(key: number, nowMs: number): boolean {
    this.#short.note(key, nowMs);
    const roomyAtMs = this.#roomy.otherAtMs(key);
    // Without a call that was served since, another key is still short.
    return nowMs - roomyAtMs < ROOMY_MS && this.#short.otherAtMs(key) < Math.min(roomyAtMs, nowMs - SHORT_MS);
  }
}

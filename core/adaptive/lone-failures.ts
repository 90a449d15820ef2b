// Distinguishes an overloaded target from one source of calls that fails on its own, such as an exhausted API key or a
// caller with an oversized prompt. That source must not slow down the others.

/** How long a source is assumed to stay in its last observed state: served or failing. */
const SERVED_MS = 300_000;
const FAILING_MS = 10_000;

/** The hash of an API key, or the identity of a caller. */
type Source = number | string;

/** The two most recently recorded sources. */
class LastSources {
  #source: Source | undefined;
  #atMs = Number.NEGATIVE_INFINITY;
  #otherAtMs = Number.NEGATIVE_INFINITY;

  note(source: Source, nowMs: number): void {
    if (source !== this.#source) this.#otherAtMs = this.#atMs;
    this.#source = source;
    this.#atMs = nowMs;
  }

  /** Returns the last time that a source other than this one was recorded. */
  otherAtMs(source: Source): number {
    return source === this.#source ? this.#otherAtMs : this.#atMs;
  }
}

/** Tracks the sources of one target's calls, in constant memory. Times are integer monotonic milliseconds. */
export class LoneFailures {
  readonly #served = new LastSources();
  readonly #failed = new LastSources();

  /** Records that a call from this source was served. */
  served(source: Source, nowMs: number): void {
    this.#served.note(source, nowMs);
  }

  /**
   * Records a failure of this source. Returns true if only this source is affected, meaning that some other source is
   * being served and no other source is failing.
   */
  failsAlone(source: Source, nowMs: number): boolean {
    this.#failed.note(source, nowMs);
    const servedAtMs = this.#served.otherAtMs(source);
    // Another source is assumed to keep failing until a subsequent call is served.
    const isOtherFailing = this.#failed.otherAtMs(source) >= Math.min(servedAtMs, nowMs - FAILING_MS);
    return nowMs - servedAtMs < SERVED_MS && !isOtherFailing;
  }
}

// Counts the calls and tokens of the last minute, second by second.

const SECONDS = 60;

/** An agent's activity in the last minute. Denied calls are included. Tokens are counted when their call ends. */
export type MinuteUsage = { readonly callsLastMinute: number; readonly tokensLastMinute: number };

type Second = { readonly second: number; calls: number; tokens: number };

/** Per-second counters for the last 60 seconds that had activity. */
export class LastMinute {
  readonly #seconds: Second[] = [];

  add(wallMs: number, calls: number, tokens: number): void {
    const second = Math.floor(wallMs / 1_000);
    const newest = this.#seconds.at(-1);
    if (newest?.second === second) {
      newest.calls += calls;
      newest.tokens += tokens;
    } else if (this.#seconds.push({ second, calls, tokens }) > SECONDS) this.#seconds.shift();
  }

  /** The sums of the current second and the 59 before it. */
  at(wallMs: number): MinuteUsage {
    const now = Math.floor(wallMs / 1_000);
    const recent = this.#seconds.filter(({ second }) => second > now - SECONDS && second <= now);
    return {
      callsLastMinute: recent.reduce((sum, { calls }) => sum + calls, 0),
      tokensLastMinute: recent.reduce((sum, { tokens }) => sum + tokens, 0),
    };
  }
}

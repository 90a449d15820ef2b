// What a provider says is left of its own limits, as a ceiling. How fast that falls tells what all its callers use together, so each
// of them can slow down by the same factor without knowing of the others, and whatever the unit is.

/** One limit of a provider, as an answer tells it. */
export type ProviderLimit = {
  /** Tells it from the other limits in the same answer. */
  readonly name: string;
  readonly perMinute: number;
  readonly remaining: number;
};

/** Above this share nothing is concluded: answers come out of order, and a burst is what a limit is for. */
const LOW_SHARE = 0.5;
/** This share is left for calls that are on their way. */
const SPARE_SHARE = 0.1;
/** What is left beyond that may be used up in this time. */
const HORIZON_MS = 10_000;
/** Readings that are closer say nothing of a rate. */
const LEAST_GAP_MS = 300;
/** Each model has some limits of its own. Callers make the names up. */
const MAX_LIMITS = 256;

/** Is so little left that it may become a ceiling? */
export function isLow({ perMinute, remaining }: ProviderLimit): boolean {
  return remaining <= LOW_SHARE * perMinute;
}

type Reading = { readonly remaining: number; readonly atMs: number };
type Readings = { readonly perMinute: number; before: Reading; newest: Reading };

export class ProviderRoom {
  readonly #limits = new Map<string, Readings>();

  /** `model`: of the call that was answered so; empty for a tool. */
  tell(model: string, { name, perMinute, remaining }: ProviderLimit, nowMs: number): void {
    const key = `${name} ${perMinute} ${model}`;
    const newest = { remaining, atMs: nowMs };
    const known = this.#limits.get(key);
    if (known !== undefined) {
      known.newest = newest;
      return;
    }
    if (this.#limits.size >= MAX_LIMITS) this.#limits.clear();
    this.#limits.set(key, { perMinute, before: newest, newest });
  }

  /** How many times the use since the last time the provider has room for; Infinity where it has plenty, or has not said. */
  take(): number {
    let room = Number.POSITIVE_INFINITY;
    for (const readings of this.#limits.values()) {
      const { perMinute, before, newest } = readings;
      if (newest.atMs - before.atMs < LEAST_GAP_MS) continue;
      readings.before = newest;
      // Some gateways always say the same: fewer calls would never change that.
      if (newest.remaining === before.remaining) continue;
      const refill = perMinute / 60_000;
      const use = refill + (before.remaining - newest.remaining) / (newest.atMs - before.atMs);
      if (newest.remaining > LOW_SHARE * perMinute || use <= 0) continue;
      room = Math.min(room, (refill + (newest.remaining - SPARE_SHARE * perMinute) / HORIZON_MS) / use);
    }
    return room;
  }
}

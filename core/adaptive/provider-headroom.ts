// Derives a rate ceiling from the remaining quota that a provider reports. How fast that quota falls reveals the
// combined usage of all callers, so each caller can slow down by the same factor, in any unit, without coordination.

/** One limit of a provider, as reported in a response. */
export type ProviderLimit = {
  /** Identifies this limit among those in the same response. */
  readonly name: string;
  readonly perMinute: number;
  readonly remaining: number;
};

/**
 * Reports are ignored while more than this fraction of the quota remains: responses arrive out of order, and bursts are
 * legitimate.
 */
const LOW_SHARE = 0.5;
/** The fraction of the provider's quota that is kept free for calls in flight. */
const SPARE_SHARE = 0.1;
/** The period over which the remaining quota, excluding the spare fraction, may be consumed. */
const HORIZON_MS = 10_000;
/** Two readings must be at least this far apart to yield a usable rate. */
const LEAST_GAP_MS = 300;
/**
 * Maximum number of provider limits to track. The cap is needed because each model has separate limits, and clients
 * supply the model names.
 */
const MAX_LIMITS = 256;

/** Whether the remaining quota is low enough that this limit may constrain the pace. */
export function isLow({ perMinute, remaining }: ProviderLimit): boolean {
  return remaining <= LOW_SHARE * perMinute;
}

type Reading = { readonly remaining: number; readonly atMs: number };
type Readings = { readonly perMinute: number; before: Reading; newest: Reading };

export class ProviderHeadroom {
  readonly #limits = new Map<string, Readings>();

  /** Records a reported limit. `model` is the model of the call; empty for a tool. */
  record(model: string, { name, perMinute, remaining }: ProviderLimit, nowMs: number): void {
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

  /**
   * Returns the factor by which usage could grow without exceeding the provider's quota. Usage is measured since the
   * last call to this method. Returns Infinity if ample quota remains or the provider reported none.
   */
  consumeHeadroom(): number {
    let room = Number.POSITIVE_INFINITY;
    for (const readings of this.#limits.values()) {
      const { perMinute, before, newest } = readings;
      if (newest.atMs - before.atMs < LEAST_GAP_MS) continue;
      readings.before = newest;
      // Ignore unchanged readings: some gateways report a constant value, so slowing down would have no effect on it.
      if (newest.remaining === before.remaining) continue;
      // A daily limit is taken for a limit per minute too, so it slows calls earlier than necessary.
      const refill = perMinute / 60_000;
      const usage = refill + (before.remaining - newest.remaining) / (newest.atMs - before.atMs);
      if (newest.remaining > LOW_SHARE * perMinute || usage <= 0) continue;
      room = Math.min(room, (refill + (newest.remaining - SPARE_SHARE * perMinute) / HORIZON_MS) / usage);
    }
    return room;
  }
}

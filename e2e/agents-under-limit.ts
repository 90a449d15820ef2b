// Agents whose demand exceeds a limit. The provider's meter shows how many calls got through.

import { setTimeout as pause } from 'node:timers/promises';
import { type Arrived, excessOf, toArrived } from '../examples/provider/excess.ts';
import type { Installation } from './installation.ts';

/** The limit in `manifests/policy.yaml`. */
const ALLOWED = { burst: 10, perSecond: 10 };

/** What the provider's meter shows for an interval. */
export type Seen = {
  /** Calls that were certainly over the limit, in the worst interval. Must be 0. */
  readonly over: number;
  /** Usage during the interval, as a percentage of the limit's refill. */
  readonly usedPercent: number;
};

export class AgentsUnderLimit {
  readonly #flyball: Installation;

  constructor(flyball: Installation) {
    this.#flyball = flyball;
  }

  /** Measures the calls made while `happening` runs. Rejects if there were none. */
  async during(happening: () => Promise<unknown>): Promise<Seen> {
    const fromMs = await this.#newestMs();
    await happening();
    return this.#seenSince(fromMs);
  }

  /**
   * Measures without any fault for 15 s. Extends the measurement if the limit was underused, because the machine may
   * have stalled for seconds. A persistent underuse still shows in the longer measurement.
   */
  async undisturbed(): Promise<Seen> {
    const fromMs = await this.#newestMs();
    for (let look = 1; ; look++) {
      await pause(15_000);
      const seen = await this.#seenSince(fromMs);
      if (seen.usedPercent > 90 || look === 4) return seen;
    }
  }

  async #newestMs(): Promise<number> {
    return (await this.#arrived()).at(-1)?.arrivedMs ?? 0;
  }

  async #seenSince(fromMs: number): Promise<Seen> {
    const calls = await this.#arrivedSince(fromMs);
    const last = calls.at(-1);
    if (last === undefined) throw new Error('no call reached the provider, so nothing was measured');
    const givenBack = ((last.arrivedMs - fromMs) * ALLOWED.perSecond) / 1_000;
    return {
      over: excessOf(calls, ALLOWED),
      usedPercent: Math.round((100 * calls.length) / Math.max(1, givenBack)),
    };
  }

  /** Resolves when the agents have used their limit for three seconds in a row. Rejects after `withinMs`. */
  async recover(withinMs: number): Promise<void> {
    const endMs = performance.now() + withinMs;
    while (performance.now() < endMs) {
      const beforeMs = performance.now();
      const fromMs = await this.#newestMs();
      await pause(3_000);
      const more = (await this.#arrivedSince(fromMs)).length;
      const seconds = (performance.now() - beforeMs) / 1_000;
      if (more >= 0.7 * ALLOWED.perSecond * seconds) return;
    }
    throw new Error(`after ${withinMs} ms the limit is still not used`);
  }

  /** Selects by time, because the meter drops its oldest arrivals. */
  async #arrivedSince(fromMs: number): Promise<readonly Arrived[]> {
    return (await this.#arrived()).filter(({ arrivedMs }) => arrivedMs > fromMs);
  }

  async #arrived(): Promise<readonly Arrived[]> {
    const { arrivals } = await this.#flyball.meter();
    // Exclude the agents from spenders.ts, which have other limits.
    return arrivals.filter(({ account }) => !account.startsWith('spender-')).map(toArrived);
  }
}

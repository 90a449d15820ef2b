// Callers that make the calls of call-kinds.ts, mixed evenly and always in the same order.

import { CALL_KINDS, type KindName, type Scene, SLOT_TAKERS } from './call-kinds.ts';
import { Caller } from './caller.ts';
import type { MeteredUpstream } from './metered-upstream.ts';

const CALLERS = 32;

/** The timeout for a hung call. No call is expected to wait for more than a few milliseconds. */
const HUNG_MS = 60_000;

/** Each kind of call, repeated by its weight and evenly spaced. */
const DECK: readonly KindName[] = Object.entries(CALL_KINDS)
  .flatMap(([name, { weight }]) =>
    Array.from({ length: weight }, (_, at) => ({ name, place: (at + 0.5) / weight })),
  )
  .sort((a, b) => a.place - b.place)
  // `Object.entries` widens the key type.
  .map(({ name }) => name as KindName);

/** The number of calls needed to cover every kind. */
export const DECK_CALLS = DECK.length;

export class Traffic {
  /** The number of calls that ended with the expected outcome, by kind. */
  readonly played: Partial<Record<KindName, number>> = {};
  readonly #sidecar: URL;
  readonly #upstream: MeteredUpstream;
  #calls = 0;

  /** `sidecar` is FLYBALL_URL. */
  constructor(sidecar: URL, upstream: MeteredUpstream) {
    this.#sidecar = sidecar;
    this.#upstream = upstream;
  }

  /**
   * Runs until `calls` calls have been made in total, then closes its connections.
   *
   * @throws On the first unexpected outcome.
   */
  async playUntil(calls: number): Promise<void> {
    const port = Number(this.#sidecar.port);
    const takers = SLOT_TAKERS.map((take) => ({ take, caller: new Caller(port, 0) }));
    const callers = Array.from({ length: CALLERS }, () => new Caller(port, HUNG_MS));
    try {
      for (const { take, caller } of takers) await take(this.#toScene(caller, this.#calls));
      await Promise.all(callers.map((caller) => this.#repeat(caller, calls)));
    } finally {
      for (const caller of [...callers, ...takers.map((taker) => taker.caller)]) caller.leave();
    }
  }

  async #repeat(caller: Caller, calls: number): Promise<void> {
    while (this.#calls < calls) {
      const number = this.#calls++;
      const name = DECK[number % DECK.length] ?? 'plain';
      const { play, expected } = CALL_KINDS[name];
      const seen = await play(this.#toScene(caller, number));
      if (seen !== expected) throw new Error(`call ${number} (${name}) got ${seen} instead of ${expected}`);
      this.played[name] = (this.played[name] ?? 0) + 1;
    }
  }

  #toScene(caller: Caller, number: number): Scene {
    return { caller, number, upstream: this.#upstream, basePath: this.#sidecar.pathname };
  }
}

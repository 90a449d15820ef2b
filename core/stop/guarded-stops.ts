// The stops of a process that does not trust their file, since its agent can write there: a line can make a stop, but neither lift nor shorten one.

import type { StopTarget } from '../policy/stop-rule.ts';
import { applyAct, isSameTarget, type StopAct } from './stop-act.ts';

export class GuardedStops {
  #stops: readonly StopAct[];
  #lines: readonly string[];

  /** `acts`: what the file has before the agent starts. All of them count. */
  constructor(acts: readonly StopAct[]) {
    this.#stops = acts.reduce(applyAct, []);
    this.#lines = acts.map(toLine);
  }

  /** Some may have ended. */
  get stops(): readonly StopAct[] {
    return this.#stops;
  }

  /** Takes the stops that are new in the file, which has these acts now. */
  follow(acts: readonly StopAct[]): void {
    const lines = acts.map(toLine);
    const firstNew = lines.findIndex((line, at) => line !== this.#lines[at]);
    if (firstNew < 0) return;
    this.#lines = lines;
    for (const act of acts.slice(firstNew)) {
      const held = this.#stops.find(({ target }) => isSameTarget(target, act.target));
      // Not by `applyAct`: a line with a time in the future would end the others.
      if (act.kind === 'stop' && act.untilMs >= (held?.untilMs ?? 0))
        this.#stops = [...this.#stops.filter((stop) => stop !== held), act];
    }
  }

  /** For a person who has confirmed it. */
  lift(target: StopTarget): void {
    this.#stops = this.#stops.filter((stop) => !isSameTarget(stop.target, target));
  }
}

function toLine(act: StopAct): string {
  return JSON.stringify(act);
}

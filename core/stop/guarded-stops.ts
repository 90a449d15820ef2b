// The stops of a process whose agent can write to the stops file. A new line can add a stop, but cannot lift or shorten
// one.

import type { StopTarget } from '../policy/stop-rule.ts';
import { applyAct, isSameTarget, type StopAct } from './stop-act.ts';

export class GuardedStops {
  #stops: readonly StopAct[];
  #lines: readonly string[];

  /** `acts` is the file's content before the agent starts. All of these acts count. */
  constructor(acts: readonly StopAct[]) {
    this.#stops = acts.reduce(applyAct, []);
    this.#lines = acts.map(toLine);
  }

  /** The stops, including any that have expired. */
  get stops(): readonly StopAct[] {
    return this.#stops;
  }

  /** Adds the stops that are new in the file. `acts` is its current content. */
  follow(acts: readonly StopAct[]): void {
    const lines = acts.map(toLine);
    const firstNew = lines.findIndex((line, at) => line !== this.#lines[at]);
    if (firstNew < 0) return;
    this.#lines = lines;
    for (const act of acts.slice(firstNew)) {
      const held = this.#stops.find(({ target }) => isSameTarget(target, act.target));
      // Do not use `applyAct`: a line with a time in the future would end the other stops.
      if (act.kind === 'stop' && act.untilMs >= (held?.untilMs ?? 0))
        this.#stops = [...this.#stops.filter((stop) => stop !== held), act];
    }
  }

  /** Lifts a stop, after a person has confirmed that. */
  lift(target: StopTarget): void {
    this.#stops = this.#stops.filter((stop) => !isSameTarget(stop.target, target));
  }
}

function toLine(act: StopAct): string {
  return JSON.stringify(act);
}

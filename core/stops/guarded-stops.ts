// Protects stops in a process whose agent can write to the stops file. A new line in the file can add a stop, but
// cannot lift or shorten one.

import type { StopTarget } from '../policy/stop-rule.ts';
import { applyAction, isSameTarget, type StopAction } from './stop-action.ts';

export class GuardedStops {
  #stops: readonly StopAction[];
  #lines: readonly string[];

  /** `actions` is the file's content before the agent starts, so all of these actions are trusted. */
  constructor(actions: readonly StopAction[]) {
    this.#stops = actions.reduce(applyAction, []);
    this.#lines = actions.map(toLine);
  }

  /** The stops, including any that have expired. */
  get stops(): readonly StopAction[] {
    return this.#stops;
  }

  /** Adds the stops that are new in the file. `actions` is its current content. */
  follow(actions: readonly StopAction[]): void {
    const lines = actions.map(toLine);
    const firstNew = lines.findIndex((line, at) => line !== this.#lines[at]);
    if (firstNew < 0) return;
    this.#lines = lines;
    for (const action of actions.slice(firstNew)) {
      const existing = this.#stops.find(({ target }) => isSameTarget(target, action.target));
      // Do not use `applyAction`: a line with a future timestamp would expire the other stops.
      if (action.kind === 'stop' && action.untilMs >= (existing?.untilMs ?? 0))
        this.#stops = [...this.#stops.filter((stop) => stop !== existing), action];
    }
  }

  /** Lifts a stop. Call it only after a user has confirmed the action. */
  lift(target: StopTarget): void {
    this.#stops = this.#stops.filter((stop) => !isSameTarget(stop.target, target));
  }
}

function toLine(action: StopAction): string {
  return JSON.stringify(action);
}

// Identifies the caller of one call, so that its retry after a denial keeps its queue position.

import type { Clock } from '../../runtime/clock.ts';
import type { DeniedCallers, RepeatableCall } from './denied-callers.ts';

/** What is needed to recognize a retry. */
export type CallerMemory = { readonly deniedCallers: DeniedCallers; readonly clock: Clock };

/** Lazy, because most callers are never denied: nothing is looked up until `number` is called. */
export class ReturningCaller {
  readonly #memory: CallerMemory;
  readonly #describe: () => RepeatableCall;
  #known: { readonly repeatable: RepeatableCall; readonly number: number } | undefined;

  /** `describe` is called at most once. */
  constructor(memory: CallerMemory, describe: () => RepeatableCall) {
    this.#memory = memory;
    this.#describe = describe;
  }

  /** A 32-bit number that is the same for a call and its retries. */
  number(): number {
    if (this.#known !== undefined) return this.#known.number;
    const { deniedCallers, clock } = this.#memory;
    const repeatable = this.#describe();
    const number = deniedCallers.numberOf(repeatable, clock.nowMs());
    this.#known = { repeatable, number };
    return number;
  }

  /**
   * Records that the call was denied and may retry after `waitMs`, 0 for never. Does nothing unless `number` was
   * called.
   */
  denied(waitMs: number): void {
    if (this.#known === undefined || waitMs === 0) return;
    const { deniedCallers, clock } = this.#memory;
    const nowMs = clock.nowMs();
    deniedCallers.expect(this.#known.repeatable, this.#known.number, { nowMs, dueMs: nowMs + waitMs });
  }
}

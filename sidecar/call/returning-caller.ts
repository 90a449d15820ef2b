// The caller of one call, who may be refused with a place in line and must be known again when it comes for it.

import type { Clock } from '../../runtime/clock.ts';
import type { DeniedCallers, RepeatableCall } from './denied-callers.ts';

/** What callers are known again by. */
export type CallerMemory = { readonly deniedCallers: DeniedCallers; readonly clock: Clock };

/** Most callers are never refused: nothing is looked up before the number is asked for. */
export class ReturningCaller {
  readonly #memory: CallerMemory;
  readonly #describe: () => RepeatableCall;
  #known: { readonly repeatable: RepeatableCall; readonly number: number } | undefined;

  /** `describe` is called at most once. */
  constructor(memory: CallerMemory, describe: () => RepeatableCall) {
    this.#memory = memory;
    this.#describe = describe;
  }

  /** Names the caller, in 32 bits: the same caller, the same number. */
  number(): number {
    if (this.#known !== undefined) return this.#known.number;
    const { deniedCallers, clock } = this.#memory;
    const repeatable = this.#describe();
    const number = deniedCallers.numberOf(repeatable, clock.nowMs());
    this.#known = { repeatable, number };
    return number;
  }

  /** The call was refused: the caller may come back after `waitMs`, 0 for never. Does nothing where nobody asked who it is. */
  refused(waitMs: number): void {
    if (this.#known === undefined || waitMs === 0) return;
    const { deniedCallers, clock } = this.#memory;
    const nowMs = clock.nowMs();
    deniedCallers.expect(this.#known.repeatable, this.#known.number, { nowMs, dueMs: nowMs + waitMs });
  }
}

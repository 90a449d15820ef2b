// Holds requests until a new sidecar knows how to govern them. This comes before a request is read, because its
// identity and the parts that are parsed depend on the policies and on the agent's name.

import type { Clock } from '../../lib/runtime/clock.ts';

/** Open unless `closeUntil` has closed it. */
export class CallGate {
  readonly #clock: Clock;
  /** One entry for each reason why the gate is closed. */
  readonly #closures = new Set<{ readonly maxWaitMs: number }>();
  readonly #held = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isClosed(): boolean {
    return this.#closures.size > 0;
  }

  /** Closes the gate until `opened` resolves. Meanwhile, a request passes after it has waited for `maxWaitMs`. */
  closeUntil(opened: Promise<void>, maxWaitMs: number): void {
    const closure = { maxWaitMs };
    this.#closures.add(closure);
    void opened.then(() => {
      this.#closures.delete(closure);
      if (!this.isClosed) for (const release of this.#held) release();
    });
  }

  /** Calls `proceed` once: when the gate opens, or after the longest wait. Call it only while the gate is closed. */
  hold(proceed: () => void): void {
    const release = (): void => {
      timer.cancel();
      this.#held.delete(release);
      proceed();
    };
    const timer = this.#clock.after(
      Math.max(...[...this.#closures].map(({ maxWaitMs }) => maxWaitMs)),
      release,
    );
    this.#held.add(release);
  }
}

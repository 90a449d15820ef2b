// Runs long tasks sequentially, each in steps, so that the event loop serves calls in between.

import { inSteps } from './in-steps.ts';

/** A FIFO queue of stepwise tasks. */
export class StepQueue {
  /** Settles when the last queued task finishes; undefined while the queue is idle. */
  #last: Promise<unknown> | undefined;
  #isClosed = false;

  /**
   * Queues a task. If no other work is in progress, its first step runs immediately. Resolves when the task is done, or
   * has been dropped by `close`.
   *
   * @throws Any error that a step throws. Later tasks still run.
   */
  run(steps: Generator<undefined, void>): Promise<void> {
    let isDone = false;
    const begin = (): Promise<void> =>
      inSteps(
        this.#whileOpen(steps, () => {
          isDone = true;
        }),
      );
    const done = this.#last === undefined ? begin() : this.#last.then(begin);
    if (isDone) return done;
    const last = done
      .catch(() => undefined)
      .then(() => {
        if (this.#last === last) this.#last = undefined;
      });
    this.#last = last;
    return done.then();
  }

  /** Stops the queue, dropping all remaining steps. */
  close(): void {
    this.#isClosed = true;
  }

  *#whileOpen(steps: Generator<undefined, void>, ended: () => void): Generator<undefined, void> {
    while (!this.#isClosed && steps.next().done !== true) yield;
    ended();
  }
}

// Runs long work in steps, so that the event loop can serve calls in between.

import { setImmediate as nextTurn } from 'node:timers/promises';

/** Runs the first step synchronously, and each further step in a separate turn of the event loop. */
export async function inSteps<Result>(steps: Generator<undefined, Result>): Promise<Result> {
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
    await nextTurn();
  }
}

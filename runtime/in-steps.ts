// Long work on the event loop, between whose steps calls go on.

import { setImmediate as nextTurn } from 'node:timers/promises';

/** Does the first step at once, and each further one in a turn of its own. */
export async function inSteps<Result>(steps: Generator<undefined, Result>): Promise<Result> {
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
    await nextTurn();
  }
}

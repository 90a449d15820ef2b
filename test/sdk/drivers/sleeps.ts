// Records how long an SDK asks to sleep. Unlike the time that passes, that does not depend on the machine's speed.

import { AsyncLocalStorage } from 'node:async_hooks';

const sleepsOfCall = new AsyncLocalStorage<number[]>();

globalThis.setTimeout = new Proxy(setTimeout, {
  apply(setTimer, _, [callback, delayMs, ...args]) {
    const timer = setTimer(() => {
      // The HTTP layer's timers for idle connections are unreferenced.
      if (timer.hasRef() && delayMs > 0) sleepsOfCall.getStore()?.push(delayMs);
      callback.apply(timer, args);
    }, delayMs);
    return timer;
  },
});

/** Runs `call`, and appends to `sleepsMs` the delay of each of its timers that expires. */
export function recordSleeps<T>(sleepsMs: number[], call: () => T): T {
  return sleepsOfCall.run(sleepsMs, call);
}

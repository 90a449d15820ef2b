// Polls for a condition that has no event, such as the state of another process. Within one process, use the functions
// of test/time/virtual-time.ts instead.

import { sleep } from '../../lib/runtime/wait.ts';
import { testClock } from '../time/test-clock.ts';

const POLL_MS = 5;
/** Shorter than the test timeout, so that the failure shows the last value read. */
const DEADLINE_MS = 50_000;

/** Polls until `accept` passes and resolves to that value. On timeout, rejects with the last value. */
export async function until<T>(read: () => T | Promise<T>, accept: (reading: T) => boolean): Promise<T> {
  const endMs = performance.now() + DEADLINE_MS;
  for (;;) {
    const reading = await read();
    if (accept(reading)) return reading;
    if (performance.now() > endMs) {
      throw new Error(
        `not reached within ${DEADLINE_MS} ms; the last reading was ${JSON.stringify(reading)}`,
      );
    }
    await sleep(testClock(), POLL_MS);
  }
}

// Processes a queue in the store.

import type { Clock } from '../../lib/runtime/clock.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import type { Reading, Store } from './store.ts';

/**
 * The polling interval while entries are pending. Polling continues because this replica may become the one that can
 * process them.
 */
const POLL_MS = 100;

/**
 * Calls `work` repeatedly, one call at a time, while there are keys below `prefix`. `work` may receive outdated
 * entries, and must not reject. Returns a function that stops the loop.
 */
export function whilePending(
  store: Pick<Store, 'watch'>,
  clock: Clock,
  prefix: string,
  work: (pending: Reading) => Promise<void>,
): () => void {
  let pending: Reading | undefined;
  let isWorking = false;
  const run = async (): Promise<void> => {
    isWorking = true;
    while (pending !== undefined) {
      await work(pending);
      await sleep(clock, POLL_MS, { ref: false });
    }
    isWorking = false;
  };
  const stopWatching = store.watch(prefix, (reading) => {
    pending = reading.entries.length > 0 ? reading : undefined;
    if (!isWorking) void run();
  });
  return () => {
    stopWatching();
    pending = undefined;
  };
}

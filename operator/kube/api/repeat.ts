// Runs a task periodically.

import type { Clock } from '../../../lib/runtime/clock.ts';
import { sleep } from '../../../lib/runtime/wait.ts';

/**
 * Runs `task` after each pause, never concurrently, without keeping the process alive. Returns a function that stops
 * it.
 */
export function repeat(
  clock: Clock,
  pauseMs: number,
  task: () => Promise<void>,
  failed: (error: unknown) => void,
): () => void {
  const stopped = new AbortController();
  const { signal } = stopped;
  const run = async (): Promise<void> => {
    for (;;) {
      await sleep(clock, pauseMs, { signal, ref: false });
      if (signal.aborted) return;
      await task().catch((error: unknown) => {
        if (!signal.aborted) failed(error);
      });
    }
  };
  void run();
  return () => stopped.abort();
}

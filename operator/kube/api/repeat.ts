// Runs a task periodically.

import { setTimeout as pause } from 'node:timers/promises';

/**
 * Runs `task` after each pause, never concurrently, without keeping the process alive. Returns a function that stops
 * it.
 */
export function repeat(
  pauseMs: number,
  task: () => Promise<void>,
  failed: (error: unknown) => void,
): () => void {
  const stopped = new AbortController();
  const { signal } = stopped;
  const run = async (): Promise<void> => {
    for (;;) {
      await pause(pauseMs, undefined, { signal, ref: false });
      await task().catch((error: unknown) => {
        if (!signal.aborted) failed(error);
      });
    }
  };
  run().catch(() => undefined); // The pause was aborted because the task was stopped.
  return () => stopped.abort();
}

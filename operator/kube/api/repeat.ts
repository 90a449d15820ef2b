// Something that is looked at again and again.

import { setTimeout as pause } from 'node:timers/promises';

/** Does it after each pause, never twice at a time. Keeps no process from ending. Returns how to stop. */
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
  run().catch(() => undefined); // Stopped.
  return () => stopped.abort();
}

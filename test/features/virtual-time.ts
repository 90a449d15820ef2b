// Virtual time with Node's own timers faked. The injected clock of test/time/ is not enough here, because scenarios also
// depend on the deadlines of the gRPC library and on the timeouts of sockets.

import { syncBuiltinESMExports } from 'node:module';
import { performance as realPerformance } from 'node:perf_hooks';
import { vi } from 'vitest';
import { IdleDetector } from '../time/idle-detector.ts';

let detector: IdleDetector;

async function quiet(): Promise<void> {
  while (!(await detector.check()));
}

/** The options of `vi.useFakeTimers` that leave I/O running. */
export const FAKE_TIMERS: Parameters<typeof vi.useFakeTimers>[0] = {
  toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date', 'performance'],
  fakeNodeBuiltins: true,
};

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Advances the clock until `work` settles. Resolves to undefined if that takes longer than `mostMs`. */
export async function drive<T>(work: Promise<T>, mostMs = 60_000): Promise<T | undefined> {
  let hasEnded = false;
  const limited = Promise.race([work, sleep(mostMs).then(() => undefined)]);
  const end = (): void => {
    hasEnded = true;
  };
  limited.then(end, end);
  for (await quiet(); !hasEnded; await quiet()) vi.advanceTimersToNextTimer();
  return limited;
}

/**
 * Makes the clocks and timers imported from Node's modules use the fake timers too. Returns a function that restores
 * them.
 */
export function followFakeTimers(): () => void {
  const [{ now }, { uptime }] = [realPerformance, process];
  realPerformance.now = () => performance.now();
  process.uptime = () => performance.now() / 1_000;
  syncBuiltinESMExports();
  detector = new IdleDetector();
  return () => {
    detector.close();
    [realPerformance.now, process.uptime] = [now, uptime];
    vi.useRealTimers();
    syncBuiltinESMExports();
  };
}

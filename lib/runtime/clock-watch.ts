// Logs wall clock jumps, because they shift budget periods.

import { type Clock, readClock } from './clock.ts';
import type { Log } from './log.ts';

/** The smallest jump that is logged. Smaller jumps are routine clock corrections. */
const NOTABLE_MS = 60_000;
const POLL_MS = 1_000;

const EFFECT = 'budgets keep their usage, and will reset according to the current clock';

/** Logs each jump of the wall clock. Returns a function that ends the watch. */
export function watchClock(clock: Clock, log: Pick<Log, 'info' | 'warn'>): () => void {
  let last = readClock(clock);
  const timer = clock.every(POLL_MS, () => {
    const now = readClock(clock);
    const jumpMs = now.wallMs - last.wallMs - (now.nowMs - last.nowMs);
    last = now;
    if (jumpMs < -NOTABLE_MS) log.warn(`the clock was set back: ${EFFECT}`, { durationMs: -jumpMs });
    else if (jumpMs > NOTABLE_MS)
      log.info('the clock jumped forward, or the machine was suspended', { durationMs: jumpMs });
  });
  return () => timer.cancel();
}

/**
 * Warns if the saved usage has a timestamp later than `wallMs`. That means that the clock was set back since the
 * previous process ran. Returns whether it has warned.
 */
export function warnOfFutureUsage(
  saved: readonly { readonly wallMs: number }[],
  wallMs: number,
  log: Pick<Log, 'warn'>,
): boolean {
  const durationMs = saved.reduce((most, usage) => Math.max(most, usage.wallMs - wallMs), 0);
  if (durationMs > NOTABLE_MS)
    log.warn(`the clock is earlier than the timestamp of the saved usage: ${EFFECT}`, { durationMs });
  return durationMs > NOTABLE_MS;
}

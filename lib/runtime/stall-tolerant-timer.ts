// A timeout for a peer's response that does not count the time in which this process was frozen or short of CPU. Node
// runs overdue timers before it reads sockets, so a plain timer would blame the peer for a response that has arrived.

import type { Clock, Timer } from './clock.ts';

/** A stall of any length counts as at most this much time. */
const STEP_MS = 100;

/** Like `Clock.after`, but time in which the event loop was stalled does not count towards `delayMs`. */
export function afterRunningFor(clock: Clock, delayMs: number, action: () => void): Pick<Timer, 'cancel'> {
  let timer: Timer;
  const wait = (leftMs: number): void => {
    const stepMs = Math.min(STEP_MS, leftMs);
    timer = clock.after(stepMs, () => (leftMs > stepMs ? wait(leftMs - stepMs) : action()));
  };
  wait(delayMs);
  return { cancel: () => timer.cancel() };
}

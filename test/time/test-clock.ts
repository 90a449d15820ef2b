// The clock of the fixtures. It does not import vitest, because benchmarks and long suites use the fixtures too.

import { type Clock, createClock } from '../../lib/runtime/clock.ts';

let virtual: Clock | undefined;

/** The clock of `useVirtualTime` while its tests and hooks run, and otherwise the real one. */
export function testClock(): Clock {
  return virtual ?? createClock();
}

/** Only for `useVirtualTime`. */
export function setTestClock(clock: Clock | undefined): void {
  virtual = clock;
}

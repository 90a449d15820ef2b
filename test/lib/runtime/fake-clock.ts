// A clock that only advances when a test moves it.

import { type Clock, createClock } from '../../../lib/runtime/clock.ts';

export interface FakeClock extends Clock {
  /** Advances both the monotonic and the wall clock. */
  advance(ms: number): void;
  /** Simulates a system suspend: advances only the wall clock. */
  suspend(ms: number): void;
  /** Sets the wall clock. */
  setWall(wallMs: number): void;
}

/** Starts at monotonic time 0 and a fixed wall-clock time. */
export function createFakeClock(): FakeClock {
  let nowMs = 0;
  let wallMs = 1_764_000_000_000;
  return {
    ...createClock(),
    nowMs: () => nowMs,
    wallMs: () => wallMs,
    advance(ms) {
      nowMs += ms;
      wallMs += ms;
    },
    suspend(ms) {
      wallMs += ms;
    },
    setWall(newWallMs) {
      wallMs = newWallMs;
    },
  };
}

// The source of time and timers, which simulations and tests replace. Decisions use only monotonic time. The wall clock
// is used for display, calendars and detecting a suspend: on Linux, monotonic time stops during a suspend and the wall
// clock does not.

/// <reference lib="esnext.temporal" />

import { performance } from 'node:perf_hooks';

export interface Clock {
  /**
   * Monotonic time in integer milliseconds since an arbitrary origin.
   *
   * @example
   * const deadlineMs = clock.nowMs() + timeoutMs;
   */
  nowMs(): number;
  /** Wall-clock time in integer milliseconds since the Unix epoch. It may jump in either direction. */
  wallMs(): number;
  /** The time zone in which people read the wall clock. It is only for display: a policy names its own. */
  timeZone(): string;
  /**
   * Calls `action` once, after `delayMs`.
   *
   * @example
   * const timer = clock.after(1_000, retry);
   * timer.cancel();
   */
  after(delayMs: number, action: () => void): Timer;
  /** Calls `action` every `intervalMs`. It does not keep the process alive, and may skip calls that are overdue. */
  every(intervalMs: number, action: () => void): Timer;
}

export interface Timer {
  /** Does nothing if the timer has already fired or been cancelled. */
  cancel(): void;
  /** Lets the process exit while the timer is pending. Returns the timer. */
  unref(): Timer;
}

/** Both clocks, read at the same moment. */
export type ClockReading = { readonly nowMs: number; readonly wallMs: number };

/** If the two clocks drift apart by more than this, the system is assumed to have been suspended. */
export const SUSPEND_GAP_MS = 1_000;

/** The clock of this process. */
export function createClock(): Clock {
  return {
    nowMs: () => Math.floor(performance.now()),
    wallMs: () => Date.now(),
    timeZone: localTimeZone,
    after: (delayMs, action) => new ProcessTimer(setTimeout(action, delayMs)),
    every: (intervalMs, action) => new ProcessTimer(setInterval(action, intervalMs)).unref(),
  };
}

/** The time zone of this machine, which `TZ` sets, or UTC if it is unknown. */
export function localTimeZone(): string {
  try {
    return Temporal.Now.zonedDateTimeISO().timeZoneId;
  } catch {
    return 'UTC';
  }
}

class ProcessTimer implements Timer {
  readonly #timeout: NodeJS.Timeout;

  constructor(timeout: NodeJS.Timeout) {
    this.#timeout = timeout;
  }

  cancel(): void {
    clearTimeout(this.#timeout);
  }

  unref(): Timer {
    this.#timeout.unref();
    return this;
  }
}

/** Reads both clocks. */
export function readClock(clock: Clock): ClockReading {
  return { nowMs: clock.nowMs(), wallMs: clock.wallMs() };
}

/**
 * Whether the machine was suspended between two readings. This is assumed if the wall clock advanced over a second more
 * than the monotonic clock. Setting the wall clock forward looks the same, which is safe because it only makes things
 * expire early. Setting it back does not count as a suspend.
 */
export function wasSuspended(earlier: ClockReading, later: ClockReading): boolean {
  const wallGapMs = later.wallMs - earlier.wallMs;
  const monotonicGapMs = later.nowMs - earlier.nowMs;
  return wallGapMs - monotonicGapMs > SUSPEND_GAP_MS;
}

// A timer interface, so that a simulation can run the same code in virtual time.

export type Timer = { cancel(): void };

export interface Timers {
  /**
   * Calls `action` once, after `delayMs`.
   *
   * @example
   * const timer = timers.after(1_000, retry);
   * timer.cancel();
   */
  after(delayMs: number, action: () => void): Timer;
  /** Calls `action` every `intervalMs`. It does not keep the process alive, and may skip calls that are overdue. */
  every(intervalMs: number, action: () => void): Timer;
}

/** The timers of this process. */
export const PROCESS_TIMERS: Timers = {
  after: (delayMs, action) => {
    const timeout = setTimeout(action, delayMs);
    return { cancel: () => clearTimeout(timeout) };
  },
  every: (intervalMs, action) => {
    const interval = setInterval(action, intervalMs).unref();
    return { cancel: () => clearInterval(interval) };
  },
};

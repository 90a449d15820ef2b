// Graceful shutdown. Components stop in the reverse order of their start, each within its own grace period and all
// within an overall one. `main.ts` handles signals; this file does not.

import type { Clock } from './clock.ts';
import { within } from './wait.ts';

/** A component that failed or timed out while stopping. */
type StopFailure = { readonly name: string; readonly error: unknown };

export interface Lifecycle {
  /** Whether `stop` has been called. `/readyz` then fails, and new work is rejected. */
  readonly stopping: boolean;
  /** The time since `stop` was first called; 0 until then. */
  readonly stoppingMs: number;
  /**
   * Registers the shutdown hook of a component that has just started. Shutdown waits up to `graceMs` for it.
   *
   * @throws If shutdown has already begun, so that a late component is not left running.
   * @example
   * lifecycle.onStop('log', () => writer.close(1_000), 2_000);
   */
  onStop(name: string, stop: () => void | Promise<void>, graceMs: number): void;
  /**
   * Stops every component in the reverse order of registration and returns the failures; never rejects. A component
   * that hangs is abandoned. After `graceMs`, the remaining components are still stopped but not awaited. Further calls
   * return the same promise.
   */
  stop(graceMs: number): Promise<readonly StopFailure[]>;
}

/** The clock and lifecycle that all components share. Components stop in the reverse order of their start. */
export type ProcessContext = { readonly clock: Clock; readonly lifecycle: Lifecycle };

/** The shutdown time for components that only have to flush their data. */
export const CLOSE_GRACE_MS = 2_000;

type Part = { readonly name: string; readonly stop: () => void | Promise<void>; readonly graceMs: number };

export function createLifecycle(clock: Clock): Lifecycle {
  const parts: Part[] = [];
  let stopped: Promise<readonly StopFailure[]> | undefined;
  let sinceMs: number | undefined;
  return {
    get stopping() {
      return stopped !== undefined;
    },
    get stoppingMs() {
      return sinceMs === undefined ? 0 : clock.nowMs() - sinceMs;
    },
    onStop(name, stop, graceMs) {
      if (stopped !== undefined) throw new Error(`${name} was started during shutdown`);
      parts.push({ name, stop, graceMs });
    },
    stop(graceMs) {
      sinceMs ??= clock.nowMs();
      // Starts in a later microtask, so that every part's stop function already sees `stopping`.
      stopped ??= Promise.resolve().then(() => stopAll(parts, clock, clock.nowMs() + graceMs));
      return stopped;
    },
  };
}

async function stopAll(
  parts: readonly Part[],
  clock: Clock,
  deadlineMs: number,
): Promise<readonly StopFailure[]> {
  const failures: StopFailure[] = [];
  for (const part of parts.toReversed()) {
    const graceMs = Math.max(0, Math.min(part.graceMs, deadlineMs - clock.nowMs()));
    try {
      const stopping = Promise.resolve(part.stop()).then(() => true);
      if (!(await within(clock, graceMs, stopping)))
        throw new Error(`${part.name} did not stop within ${graceMs} ms`);
    } catch (error) {
      failures.push({ name: part.name, error });
    }
  }
  return failures;
}

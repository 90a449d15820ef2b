// The "ignored wait" rule. A caller that retries a denied call too early is held briefly, then longer, and is finally
// denied for a while.

import { RecentTable } from './recent-table.ts';
import { MAX_SUBJECTS, type RunawayVerdict } from './runaway-rules.ts';

/**
 * The maximum hold for each successive early retry within the window. Once the list is exhausted, the next early retry
 * is denied.
 */
const HOLDS_MS = [5_000, 5_000, 30_000, 30_000];
const WINDOW_MS = 600_000;
const DENIED_MS = 120_000;

/** A client's timer may fire this much too early. */
const SLACK_MS = 100;
/** A pending wait is discarded if the caller has not retried this long after the wait ended. */
const EXPIRY_MS = 5_000;
const MAX_WAITS = 16;

/**
 * Concurrent callers making identical calls look like one retrying caller, so the rule is suspended for them for this
 * long.
 */
const CROWD_MS = 60_000;

export type LadderVerdict = Extract<RunawayVerdict, { rule: 'ignored_wait' }>;

type Steps = {
  /** The retry times that were reported for this call, earliest first. */
  duesMs: number[];
  ignoredMs: number[];
  heldUntilMs: number;
  crowdUntilMs: number;
  deniedUntilMs: number;
};

/** Escalates the penalty for early retries. Calls are identified by a hash of their caller and full content. */
export class Ladder {
  readonly #steps = new RecentTable<Steps>(MAX_SUBJECTS);
  #busyUntilMs = 0;

  /** True if the rule cannot match any call now, so no call needs to be hashed. */
  isIdle(nowMs: number): boolean {
    return nowMs >= this.#busyUntilMs;
  }

  /** Records that a limit has denied the call and given its caller a wait. */
  denied(call: number, waitMs: number, nowMs: number): void {
    const steps =
      this.#steps.get(call) ??
      this.#steps.set(call, { duesMs: [], ignoredMs: [], heldUntilMs: 0, crowdUntilMs: 0, deniedUntilMs: 0 });
    const dueMs = nowMs + waitMs;
    steps.duesMs = [...steps.duesMs.slice(1 - MAX_WAITS), dueMs].sort((a, b) => a - b);
    if (nowMs < steps.crowdUntilMs) steps.crowdUntilMs = nowMs + CROWD_MS;
    this.#busyUntilMs = Math.max(this.#busyUntilMs, dueMs + EXPIRY_MS);
  }

  /**
   * Evaluates a call for an early retry. `longestMs` is the longest time for which its client can be held. `isEnforced`
   * is false if calls are not actually held.
   */
  judge(subject: number, nowMs: number, longestMs: number, isEnforced: boolean): LadderVerdict | undefined {
    const steps = this.#steps.get(subject);
    if (steps === undefined) return undefined;
    const met = { rule: 'ignored_wait', subject, calls: HOLDS_MS.length + 1 } as const;
    if (nowMs < steps.deniedUntilMs)
      return { ...met, act: 'deny', isFirst: false, forMs: steps.deniedUntilMs - nowMs };
    if (nowMs < steps.heldUntilMs && isEnforced) {
      steps.crowdUntilMs = nowMs + CROWD_MS;
      steps.ignoredMs = [];
    }
    if (nowMs < Math.max(steps.heldUntilMs, steps.crowdUntilMs)) return undefined;
    const earlyMs = consumeWait(steps, nowMs);
    if (earlyMs === undefined) return undefined;
    steps.ignoredMs = steps.ignoredMs.filter((atMs) => nowMs - atMs <= WINDOW_MS).concat(nowMs);
    const calls = steps.ignoredMs.length;
    const holdMs = HOLDS_MS[calls - 1];
    if (holdMs !== undefined) {
      const forMs = Math.min(holdMs, earlyMs, longestMs);
      steps.heldUntilMs = nowMs + forMs;
      return { ...met, act: 'hold', isFirst: false, forMs, calls };
    }
    steps.ignoredMs = [];
    steps.deniedUntilMs = nowMs + DENIED_MS;
    this.#busyUntilMs = Math.max(this.#busyUntilMs, steps.deniedUntilMs);
    return { ...met, act: 'deny', isFirst: true, forMs: DENIED_MS };
  }

  /** Records that the call is no longer held, so the next equal call does not count as concurrent. */
  released(call: number): void {
    const steps = this.#steps.get(call);
    if (steps !== undefined) steps.heldUntilMs = 0;
  }
}

/**
 * Returns how many milliseconds early a retry is. Returns undefined if there is no pending wait, or if the earliest one
 * has elapsed, in which case that wait is removed.
 */
function consumeWait(steps: Steps, nowMs: number): number | undefined {
  steps.duesMs = steps.duesMs.filter((dueMs) => nowMs <= dueMs + EXPIRY_MS);
  const earlyMs = (steps.duesMs[0] ?? nowMs) - nowMs;
  if (earlyMs > SLACK_MS) return earlyMs;
  steps.duesMs.shift();
  return undefined;
}

// The ladder for ignored waits: who repeats a denied call too early is held briefly, then for long, and at last denied for a while.

import { RecentTable } from './recent-table.ts';
import { MAX_SUBJECTS, type Verdict } from './runaway-rules.ts';

/** The longest hold of each early repeat within the window. The one after them is denied. */
const HOLDS_MS = [5_000, 5_000, 30_000, 30_000];
const WINDOW_MS = 600_000;
const DENIED_MS = 120_000;

/** A client's timer may be early by so much. */
const SLACK_MS = 100;
/** Who has not come within this time after its wait does not come back. */
const EXPIRY_MS = 5_000;
const MAX_WAITS = 16;

/** Callers that make the same call side by side cannot be told from one that repeats it: they are left alone for so long. */
const CROWD_MS = 60_000;

export type LadderVerdict = Extract<Verdict, { rule: 'ignored_wait' }>;

type Steps = {
  /** When the waits end that were announced for this call, the earliest first. */
  duesMs: number[];
  ignoredMs: number[];
  heldUntilMs: number;
  crowdUntilMs: number;
  deniedUntilMs: number;
};

/** Calls are known by a hash of who makes them and of all that they say. */
export class Ladder {
  readonly #steps = new RecentTable<Steps>(MAX_SUBJECTS);
  #busyUntilMs = 0;

  /** No call can be met now, so none needs its hash. */
  isIdle(nowMs: number): boolean {
    return nowMs >= this.#busyUntilMs;
  }

  /** A limit has denied the call, and told its caller to wait. */
  denied(call: number, waitMs: number, nowMs: number): void {
    const steps =
      this.#steps.get(call) ??
      this.#steps.set(call, { duesMs: [], ignoredMs: [], heldUntilMs: 0, crowdUntilMs: 0, deniedUntilMs: 0 });
    const dueMs = nowMs + waitMs;
    steps.duesMs = [...steps.duesMs.slice(1 - MAX_WAITS), dueMs].sort((a, b) => a - b);
    if (nowMs < steps.crowdUntilMs) steps.crowdUntilMs = nowMs + CROWD_MS;
    this.#busyUntilMs = Math.max(this.#busyUntilMs, dueMs + EXPIRY_MS);
  }

  /** Counts a call whose client may be held for `longestMs`. `isEnforced`: false where nobody is held in fact. */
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
    const earlyMs = takeWait(steps, nowMs);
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

  /** The call is not held any more: the next one is not beside it. */
  released(call: number): void {
    const steps = this.#steps.get(call);
    if (steps !== undefined) steps.heldUntilMs = 0;
  }
}

/** By how much a call is early. Undefined where no wait is open, or one is over, which is then used up. */
function takeWait(steps: Steps, nowMs: number): number | undefined {
  steps.duesMs = steps.duesMs.filter((dueMs) => nowMs <= dueMs + EXPIRY_MS);
  const earlyMs = (steps.duesMs[0] ?? nowMs) - nowMs;
  if (earlyMs > SLACK_MS) return earlyMs;
  steps.duesMs.shift();
  return undefined;
}

// A sidecar's fallback allowance: the fraction of a rate that it may use while the owner is unavailable. This file
// tracks the owner's last answer, when it expires and when to renew it. `Share` spends the allowance.
// Invariant: only a newer answer of the current session is applied. An answer that expires ends its session.

import type { AllowanceAnswer } from '../protocol/share-messages.ts';

/** An answer is renewed this many times during its validity. */
const BEATS = 3;
/** An unanswered report is retried after this time, or after the longer one once the last answer has expired. */
const REPEAT_MS = 250;
const EXPIRED_REPEAT_MS = 1_000;

/** A limit is idle after this long without a call. */
export const IDLE_MS = 60_000;

/** The state of an allowance that persists across restarts. `part` is the allowance. */
export type SavedAllowance = {
  readonly part: number;
  /** For this long after a start, the owner may not have set the allowance aside yet. */
  readonly goodMs: number;
  readonly isCalm: boolean;
};

export class FallbackAllowance {
  session: number;
  /** The number of the last answer applied in this session; 0 for none. */
  acked = 0;
  allowance = 0;
  isCalm = false;
  /** The validity of the last answer; 0 once it has expired. */
  goodMs = 0;
  /** By this time the owner has set the allowance aside. */
  goodUntilMs = Number.NEGATIVE_INFINITY;
  reportedMs = Number.NEGATIVE_INFINITY;
  readonly #nextSession: () => number;
  #isAnswered = false;
  #isUrgent = true;

  /**
   * `nextSession` ascends over all allowances: the owner may remember a session of a limit that was removed and added
   * again.
   */
  constructor(nextSession: () => number) {
    this.#nextSession = nextSession;
    this.session = nextSession();
  }

  /** Restores the state that an earlier process saved. */
  resume({ part, goodMs, isCalm }: SavedAllowance, nowMs: number): void {
    this.allowance = part;
    this.isCalm = isCalm;
    this.goodMs = goodMs;
    this.goodUntilMs = nowMs + goodMs;
  }

  /** Begins a new session. Answers to earlier reports are ignored from now on. */
  beginSession(): void {
    this.session = this.#nextSession();
    this.acked = 0;
    this.hurry();
  }

  /** Ends the session if the last answer has expired. */
  expire(nowMs: number): void {
    if (this.goodMs === 0 || nowMs < this.goodUntilMs) return;
    this.goodMs = 0;
    this.beginSession();
  }

  /** Applies an answer. Returns false if it is stale. */
  take(answer: AllowanceAnswer, nowMs: number): boolean {
    this.expire(nowMs);
    // A late answer of an ended session would add its lease to what the allowance has refilled since.
    if (answer.session !== this.session || answer.number <= this.acked) return false;
    // The owner relies on the previous answer until this one is acknowledged.
    const wasSetAside = this.acked === 0 && this.goodUntilMs > Number.NEGATIVE_INFINITY;
    if (wasSetAside || (this.acked > 0 && answer.goodMs > this.goodMs)) this.hurry();
    this.#isAnswered = true;
    this.acked = answer.number;
    this.allowance = answer.part;
    this.isCalm = answer.isCalm;
    this.goodMs = answer.goodMs;
    this.goodUntilMs = nowMs + answer.goodMs;
    return true;
  }

  /** Makes a report due at once. */
  hurry(): void {
    this.#isUrgent = true;
  }

  /** Must the allowance be reported now? With `isSending`, a report is sent anyway and includes what is due soon. */
  isDue(isSending: boolean, nowMs: number): boolean {
    if (this.#isUrgent) return true;
    const sinceMs = nowMs - this.reportedMs;
    // A new owner assumes that the first report lists everything that the sidecar has.
    if (isSending && this.acked === 0 && this.allowance > 0) return true;
    if (!this.#isAnswered)
      return sinceMs >= (this.goodMs === 0 ? EXPIRED_REPEAT_MS : Math.max(REPEAT_MS, this.goodMs / 10));
    return sinceMs * (isSending ? 2 * BEATS : BEATS) >= this.goodMs;
  }

  /** Records that a report is being sent. */
  reported(nowMs: number): void {
    this.reportedMs = nowMs;
    this.#isAnswered = false;
    this.#isUrgent = false;
  }
}

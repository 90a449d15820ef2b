// A part of a rate as a sidecar knows it: the last answer of the owner, until when that is good, and when it must be renewed.

import type { PartAnswer } from '../protocol/share-messages.ts';

/** An answer is renewed so often while it is good. */
const BEATS = 3;
/** A report that was not answered is repeated after this time; once the last answer has expired, after the longer one. */
const REPEAT_MS = 250;
const EXPIRED_REPEAT_MS = 1_000;

/** A limit without a call for so long is idle. */
export const IDLE_MS = 60_000;

/** What persists of a part across restarts. */
export type KeptPart = {
  readonly part: number;
  /** For so long after a start the owner may not have set it aside. */
  readonly goodMs: number;
  readonly isCalm: boolean;
};

/** Time is whole monotonic milliseconds. */
export class HeldPart {
  session: number;
  /** The last answer of this session that was taken; 0: none. */
  acked = 0;
  part = 0;
  isCalm = false;
  /** Of the last answer; 0 once that has expired. */
  goodMs = 0;
  /** From then on the owner has set it aside. */
  goodUntilMs = Number.NEGATIVE_INFINITY;
  reportedMs = Number.NEGATIVE_INFINITY;
  readonly #nextSession: () => number;
  #isAnswered = false;
  #isUrgent = true;

  /** `nextSession` ascends over all parts: the owner may still know an earlier one of a limit that was removed and added again. */
  constructor(nextSession: () => number) {
    this.#nextSession = nextSession;
    this.session = nextSession();
  }

  /** Takes over what an earlier process has kept. */
  resume({ part, goodMs, isCalm }: KeptPart, nowMs: number): void {
    this.part = part;
    this.isCalm = isCalm;
    this.goodMs = goodMs;
    this.goodUntilMs = nowMs + goodMs;
  }

  /** Answers to earlier reports are void from now on. */
  beginSession(): void {
    this.session = this.#nextSession();
    this.acked = 0;
    this.hurry();
  }

  /** An answer that is no longer good ends its session. */
  expire(nowMs: number): void {
    if (this.goodMs === 0 || nowMs < this.goodUntilMs) return;
    this.goodMs = 0;
    this.beginSession();
  }

  /** Returns whether the answer counts. */
  take(answer: PartAnswer, nowMs: number): boolean {
    this.expire(nowMs);
    if (answer.session !== this.session || answer.number <= this.acked) return false;
    // The owner goes by the answer before until it hears of this one.
    const wasSetAside = this.acked === 0 && this.goodUntilMs > Number.NEGATIVE_INFINITY;
    if (wasSetAside || (this.acked > 0 && answer.goodMs > this.goodMs)) this.hurry();
    this.#isAnswered = true;
    this.acked = answer.number;
    this.part = answer.part;
    this.isCalm = answer.isCalm;
    this.goodMs = answer.goodMs;
    this.goodUntilMs = nowMs + answer.goodMs;
    return true;
  }

  /** The owner must hear of it at once. */
  hurry(): void {
    this.#isUrgent = true;
  }

  /** Must it be reported now? `isLeaving`: a report leaves anyway, and takes along what would soon need one of its own. */
  isDue(isLeaving: boolean, nowMs: number): boolean {
    if (this.#isUrgent) return true;
    const sinceMs = nowMs - this.reportedMs;
    // A new owner takes the first report that it gets for all that a sidecar has.
    if (isLeaving && this.acked === 0 && this.part > 0) return true;
    if (!this.#isAnswered)
      return sinceMs >= (this.goodMs === 0 ? EXPIRED_REPEAT_MS : Math.max(REPEAT_MS, this.goodMs / 10));
    return sinceMs * (isLeaving ? 2 * BEATS : BEATS) >= this.goodMs;
  }

  /** It is being reported. */
  reported(nowMs: number): void {
    this.reportedMs = nowMs;
    this.#isAnswered = false;
    this.#isUrgent = false;
  }
}

// One shared limit at a sidecar, and the part that the sidecar has of each of its buckets: also of those that it has never used.

import type { LimitRule } from '../../policy/plan.ts';
import {
  type EqualPartAnswer,
  type EqualPartReport,
  LONGEST_SILENCE_MS,
} from '../protocol/share-messages.ts';
import { type SharedLimit, toSharedLimit } from '../protocol/shared-limit.ts';
import { HeldPart, IDLE_MS, type KeptPart } from './held-part.ts';
import { spentAhead } from './kept-share.ts';

/** Others wait for what is freed where a part shrinks by so much: one more sidecar among some dozens does that. */
const SHRUNK = 0.0005;

/** What persists of it across restarts. */
export type KeptEqualPart = KeptPart & {
  readonly rule: string;
  /** No less than what was spent of any bucket whose share is not kept, while the sidecar was cut off. */
  readonly spent: number;
};

/** That of a budget stays 0, and is not reported. Time is whole monotonic milliseconds. */
export class EqualPart {
  readonly held: HeldPart;
  rule: LimitRule;
  limit: SharedLimit;
  /** Of the last call under the limit. */
  calledAtMs = Number.NEGATIVE_INFINITY;
  /** This process has had an answer. An earlier one may have had the calls that it may owe. */
  isAnswered = false;
  /** The owner is not told of its answers before it knows what was spent without it: until then it keeps the part set aside. */
  #isSettling = false;
  #silentSinceMs: number;
  /** Of the bucket of which most was spent while the sidecar was cut off: by earlier processes, and by this one, rounded up. */
  #spentBefore = 0;
  #spent = 0;
  #kept: KeptEqualPart | undefined;

  constructor(rule: LimitRule, nextSession: () => number, nowMs: number) {
    this.held = new HeldPart(nextSession);
    this.rule = rule;
    this.limit = toSharedLimit(rule);
    this.#silentSinceMs = nowMs - LONGEST_SILENCE_MS;
  }

  get isSettling(): boolean {
    return this.#isSettling;
  }

  /** The rule has other numbers. */
  reshape(rule: LimitRule): void {
    this.rule = rule;
    this.limit = toSharedLimit(rule);
  }

  /** A call has come. Returns whether the owner is to hear of that: answers to an idle sidecar are good for longer. */
  called(nowMs: number): boolean {
    const wasIdle = nowMs - this.calledAtMs >= IDLE_MS;
    this.calledAtMs = nowMs;
    if (wasIdle) this.held.hurry();
    return wasIdle;
  }

  /** So much is spent, since the sidecar was cut off, of a bucket whose share is not kept. */
  spentAlone(units: number): void {
    if (units > this.#spent && this.limit.isSlow) this.#spent = spentAhead(units);
  }

  report(nowMs: number): EqualPartReport {
    const { session, acked, part } = this.held;
    this.held.reported(nowMs);
    return {
      rule: this.rule.id,
      session,
      acked: this.#isSettling ? 0 : acked,
      part,
      isIdle: nowMs - this.calledAtMs >= IDLE_MS,
      silentMs: nowMs - this.#silentSinceMs,
      spentBefore: this.#spentBefore,
    };
  }

  /** Returns whether the answer counts. */
  take(answer: EqualPartAnswer, nowMs: number): boolean {
    this.held.expire(nowMs);
    const { part, acked } = this.held;
    if (!this.held.take(answer, nowMs)) return false;
    if (answer.part < part - SHRUNK) this.held.hurry();
    this.#isSettling ||= acked === 0 && part > 0;
    this.#silentSinceMs = nowMs - answer.silentMs;
    this.#spentBefore = 0;
    this.isAnswered = true;
    return true;
  }

  /** The owner knows all that was spent without it. */
  settled(): void {
    this.#isSettling = false;
    this.#spent = 0;
    this.held.hurry();
  }

  /** Takes over what an earlier process has kept. */
  resume(kept: KeptEqualPart, nowMs: number): void {
    this.held.resume(kept, nowMs);
    this.#spentBefore = kept.spent;
    this.#kept = kept;
  }

  /** Would a restart take more than this sidecar has? */
  get mustKeep(): boolean {
    const kept = this.#kept;
    const { part, goodMs } = this.held;
    return (
      kept !== undefined &&
      (part < kept.part || goodMs > kept.goodMs || this.#spentBefore + this.#spent > kept.spent)
    );
  }

  /** Would it take less? */
  get mayKeep(): boolean {
    const { part, goodMs, isCalm } = this.held;
    const kept = this.#kept;
    if (kept === undefined) return part > 0;
    return (
      part > kept.part ||
      goodMs < kept.goodMs ||
      isCalm !== kept.isCalm ||
      this.#spentBefore + this.#spent < kept.spent
    );
  }

  /** What is kept from now on; undefined for nothing. */
  keep(): KeptEqualPart | undefined {
    const { part, goodMs, isCalm } = this.held;
    this.#kept =
      part === 0
        ? undefined
        : { rule: this.rule.id, part, goodMs, isCalm, spent: this.#spentBefore + this.#spent };
    return this.#kept;
  }
}

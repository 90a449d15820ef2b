// Manages calls that are waiting for a decision. A call waits either for capacity in the admission queue, or for the
// owners of shared limits.
//
// A call may need both. It releases the owners' grants while it is held locally, and reserves them again after the
// hold.

import type { CostVector } from '../../core/call/unit.ts';
import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { ReservationId } from '../../core/chain/engine.ts';
import type { Decider } from '../../core/decide/decider.ts';
import { type Decision, type FinalDecision, isFinal } from '../../core/decide/decision.ts';
import { sentCapOf } from '../../core/decide/output-cap.ts';
import { UNSENT } from '../../core/decide/settlement.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { HeldCall } from '../../core/queue/hold-queue.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { ClockedDecider, DeciderClock } from './decider-clock.ts';
import type { SharedGrant, SharedLimits } from './shared-limits.ts';
import type { UsagePersistence } from './usage-persistence.ts';
import type { Waited } from './waited.ts';
import { WaitingCall } from './waiting-call.ts';

/** A handle for a call that is waiting for a decision. */
export type Hold = {
  /**
   * The ids of the shared rules for which the call has sent a reserve request, whether or not the owner has replied.
   */
  readonly sharedRules: ReadonlySet<string>;
  /** Cancels the wait if it is still pending, and returns its duration. */
  giveUp(): Waited;
};

/** A decision that makes a call wait. */
type WaitDecision = Exclude<Decision, FinalDecision>;

/** An allowed call's reservation in this process. */
type LocalReservation = Extract<FinalDecision, { kind: 'allow' }>;

/** How often held calls check whether other processes have refunded any usage. */
const POLL_INTERVAL_MS = 250;

/** Drives each waiting call to its final decision, and keeps the owners' grants until the call is settled. */
export class WaitingCalls {
  readonly #decider: Decider;
  readonly #clock: Clock;
  readonly #deciderClock: DeciderClock;
  readonly #persistence: UsagePersistence;
  readonly #owners: SharedLimits | undefined;
  readonly #held = new Map<HeldCall, WaitingCall>();
  /** The owners' grants for open calls. */
  readonly #grants = new Map<ReservationId, readonly SharedGrant[]>();
  #wakeTimer: Timer | undefined;
  #wakeState: 'idle' | 'waking' | 'due' = 'idle';

  constructor(
    { decider, clock, deciderClock }: ClockedDecider,
    persistence: UsagePersistence,
    owners: SharedLimits | undefined,
  ) {
    this.#decider = decider;
    this.#clock = clock;
    this.#deciderClock = deciderClock;
    this.#persistence = persistence;
    this.#owners = owners;
  }

  /** Starts the wait that `decision` requires. Calls `decided` once, later, unless the hold is cancelled. */
  add(request: DecideRequest, decision: WaitDecision, decided: WaitingCall['decided'], nowMs: number): Hold {
    const waiting = new WaitingCall(request, decided, nowMs);
    this.#wait(waiting, decision, nowMs);
    return { sharedRules: waiting.sharedRules, giveUp: () => waiting.giveUp(this.#clock.nowMs()) };
  }

  /** Decides the held calls that fit now or have reached their deadline, and sets the timer for the rest. */
  wake(): void {
    const isWaking = this.#wakeState !== 'idle';
    this.#wakeState = 'due';
    // A woken call may release its units immediately. Use a loop, because recursion could be as deep as the queue is
    // long.
    if (isWaking) return;
    try {
      while (this.#wakeState === 'due') this.#wakeDue();
    } finally {
      this.#wakeState = 'idle';
    }
    this.#scheduleWake();
  }

  #wakeDue(): void {
    this.#wakeState = 'waking';
    const nowMs = this.#deciderClock.nowMs();
    for (const { held, decision } of this.#persistence.locked(() => this.#decider.wake(nowMs))) {
      const waiting = this.#held.get(held);
      this.#held.delete(held);
      if (waiting !== undefined) this.#advance(waiting, decision, nowMs);
      else if (decision.kind === 'allow') {
        // This call's wait was cancelled while an earlier call in this loop was decided, so release its reservation.
        this.#persistence.locked(() => this.#decider.settle(decision.reservation, UNSENT, nowMs));
        this.#wakeState = 'due';
      }
    }
  }

  /** Like `wake`, but a no-op if no call is held. Call it after anything that may have freed units. */
  wakeIfHeld(): void {
    if (this.#held.size > 0) this.wake();
  }

  /** Reports the progress of an open call to the owners that granted it, if any. */
  topUpGrants(reservation: ReservationId, usedSoFar: CostVector, held: CostVector): void {
    for (const grant of this.#grants.get(reservation) ?? []) grant.reportProgress(usedSoFar, held);
  }

  /** Reports the actual usage of a call to the owners that granted it, if any. */
  settleGrants(reservation: ReservationId, actual: CostVector | undefined): void {
    const grants = this.#grants.get(reservation);
    if (grants === undefined) return;
    this.#grants.delete(reservation);
    for (const grant of grants) grant.settle(actual);
  }

  /** Stops the timer. */
  close(): void {
    this.#wakeTimer?.cancel();
  }

  /** Concludes a waiting call with this decision, or starts its next wait. */
  #advance(waiting: WaitingCall, decision: Decision, nowMs: number): void {
    if (!isFinal(decision)) {
      this.#wait(waiting, decision, nowMs);
      return;
    }
    if (decision.kind === 'allow') {
      // Skip rules that were removed during the hold, because they no longer have an owner.
      const { rules: active } = decision.chain.whole ?? decision.chain;
      const rules = waiting
        .drainReleasedRules(nowMs)
        .filter((rule) => active.some(({ id }) => id === rule.id));
      if (rules.length > 0) {
        waiting.sentToOwners(rules, nowMs);
        this.#reserveAtOwners(waiting, rules, decision);
        return;
      }
    }
    const final = this.#persistence.unlessUnsaved(waiting.withShadow(decision), waiting.request.callerHash);
    if (final.kind === 'deny') waiting.release();
    else if (waiting.grants.length > 0) this.#grants.set(final.reservation, waiting.grants);
    waiting.conclude(final, nowMs);
  }

  #wait(waiting: WaitingCall, decision: WaitDecision, nowMs: number): void {
    if (decision.kind === 'needs-owner') {
      waiting.sentToOwners(decision.rules, nowMs);
      this.#reserveAtOwners(waiting, decision.rules);
      return;
    }
    const { held } = decision;
    waiting.releaseGrantsForHold(held.heldBy, nowMs);
    this.#held.set(held, waiting);
    waiting.waitsFor(() => {
      this.#held.delete(held);
      this.#decider.cancelHeld(held);
      this.wakeIfHeld();
    });
    this.#scheduleWake();
  }

  /**
   * Sends a reserve request. `local` is a held call's local reservation, which it keeps while waiting for the reply.
   */
  #reserveAtOwners(waiting: WaitingCall, rules: readonly LimitRule[], local?: LocalReservation): void {
    if (this.#owners === undefined)
      throw new Error('a limit is shared, but the governor has no client for its owner');
    if (local?.cap !== undefined) waiting.lower(local.cap.tokens);
    const releaseLocal = (): void => {
      if (local !== undefined) this.#decider.settle(local.reservation, UNSENT, this.#deciderClock.nowMs());
    };
    const { generation } = this.#decider.policySet ?? {};
    const cancel = this.#owners.reserve(waiting.request, rules, (reply) => {
      const nowMs = this.#deciderClock.nowMs();
      waiting.recordReply(reply, rules, nowMs);
      if (reply.kind === 'denied') {
        releaseLocal();
        this.#advance(waiting, { kind: 'deny', denial: reply.denial }, nowMs);
      } else {
        this.#decider.noteShared(waiting.request.call, reply.remaining, nowMs);
        // Decide the call again if the rules have changed. Do the same if an owner is unavailable, because its rules
        // must then be enforced locally.
        const isSameChain = reply.alone.length === 0 && generation === this.#decider.policySet?.generation;
        if (!isSameChain) releaseLocal();
        const decision =
          local !== undefined && isSameChain
            ? { ...local, cap: sentCapOf(waiting.request, local.chain) }
            : this.#decider.decide(waiting.request, nowMs);
        this.#advance(waiting, decision, nowMs);
      }
      if (local !== undefined) this.wake();
    });
    waiting.waitsFor(() => {
      cancel();
      releaseLocal();
      if (local !== undefined) this.wake();
    });
  }

  #scheduleWake(): void {
    this.#wakeTimer?.cancel();
    const waitMs = this.#decider.nextWakeMs() - this.#deciderClock.nowMs();
    if (waitMs === Number.POSITIVE_INFINITY) return;
    const mostMs = this.#persistence.isShared ? POLL_INTERVAL_MS : Number.POSITIVE_INFINITY;
    this.#wakeTimer = this.#clock.after(Math.max(1, Math.min(waitMs, mostMs)), () => this.wake());
  }
}

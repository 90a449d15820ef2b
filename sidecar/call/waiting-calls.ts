// The calls whose decision must wait: for capacity in the admission queue, or for the owners of shared limits.
//
// A call may need both. While it is held here it returns what owners had granted, and it reserves again after the hold.

import type { Call } from '../../core/call/call.ts';
import type { CostVector } from '../../core/call/unit.ts';
import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { ReservationId } from '../../core/chain/engine.ts';
import type { Decider } from '../../core/decide/decider.ts';
import { type Decision, type FinalDecision, isFinal } from '../../core/decide/decision.ts';
import { sentCapOf } from '../../core/decide/output-cap.ts';
import { UNSENT } from '../../core/decide/settlement.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { HeldCall } from '../../core/queue/hold-queue.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { ClockedDecider, DeciderClock } from './decider-clock.ts';
import { OpenCalls } from './open-calls.ts';
import type { SharedGrant, SharedLimits } from './shared-limits.ts';
import type { UsePersistence } from './use-persistence.ts';
import type { Waited } from './waited.ts';
import { WaitingCall } from './waiting-call.ts';

/** A call that waits for its decision. */
export type Hold = {
  /** Cancels the wait, because the caller has gone. Returns how long it waited; undefined if it was already decided. */
  giveUp(): Waited | undefined;
};

/** A decision that makes a call wait. */
type WaitDecision = Exclude<Decision, FinalDecision>;

/** An allowed call's reservation in this process. */
type LocalReservation = Extract<FinalDecision, { kind: 'allow' }>;

/** How often held calls poll for refunds from calls of other processes. */
const POLL_INTERVAL_MS = 250;

/** Takes each waiting call to its final decision, and keeps the owners' grants until the call is settled. */
export class WaitingCalls {
  readonly #decider: Decider;
  readonly #clock: Clock;
  readonly #deciderClock: DeciderClock;
  readonly #persistence: UsePersistence;
  readonly #owners: SharedLimits | undefined;
  /** Calls that are held here, or that wait for an owner's reply. */
  readonly #all = new OpenCalls<WaitingCall>();
  readonly #held = new Map<HeldCall, WaitingCall>();
  /** What owners have reserved for open calls. */
  readonly #grants = new Map<ReservationId, readonly SharedGrant[]>();
  #wakeTimer: NodeJS.Timeout | undefined;
  #isWakePaused = false;

  constructor(
    { decider, clock, deciderClock }: ClockedDecider,
    persistence: UsePersistence,
    owners: SharedLimits | undefined,
  ) {
    this.#decider = decider;
    this.#clock = clock;
    this.#deciderClock = deciderClock;
    this.#persistence = persistence;
    this.#owners = owners;
  }

  /** Starts the wait that `decision` requires. Calls `decided` once, later, unless the hold is given up. */
  add(request: DecideRequest, decision: WaitDecision, decided: WaitingCall['decided'], nowMs: number): Hold {
    const waiting = new WaitingCall(request, decided, nowMs);
    this.#all.add(waiting);
    this.#wait(waiting, decision, nowMs);
    return { giveUp: () => this.#giveUp(waiting) };
  }

  /** Decides the held calls that fit now or have reached their deadline, and sets the timer for the rest. */
  wake(): void {
    if (this.#isWakePaused) return;
    const nowMs = this.#deciderClock.nowMs();
    for (const { held, decision } of this.#persistence.locked(() => this.#decider.wake(nowMs))) {
      const waiting = this.#held.get(held);
      this.#held.delete(held);
      if (waiting === undefined) throw new Error('the decider woke a call that is not held');
      this.#advance(waiting, decision, nowMs);
    }
    this.#scheduleWake();
  }

  /** Like `wake`, but free if no call is held. Call it after anything that may have freed units. */
  wakeIfHeld(): void {
    if (this.#held.size > 0) this.wake();
  }

  /** Denies every waiting call for which `denialOf` returns a denial. */
  denyAll(denialOf: (call: Call) => Denial | undefined): void {
    // Removing one call from the queue must not let through the next one, which may have to be denied too.
    this.#isWakePaused = true;
    const denials = this.#all.all().flatMap((waiting) => {
      const denial = denialOf(waiting.request.call);
      const waited = denial && this.#giveUp(waiting);
      return denial && waited ? [() => waiting.decided({ kind: 'deny', denial }, waited)] : [];
    });
    this.#isWakePaused = false;
    for (const deny of denials) deny();
    this.wakeIfHeld();
  }

  /** Reports the progress of an open call to the owners that granted it, if any. */
  topUpGrants(reservation: ReservationId, usedSoFar: CostVector, held: CostVector): void {
    for (const grant of this.#grants.get(reservation) ?? []) grant.topUp(usedSoFar, held);
  }

  /** Reports the actual use of a call to the owners that granted it, if any. */
  settleGrants(reservation: ReservationId, actual: CostVector | undefined): void {
    const grants = this.#grants.get(reservation);
    if (grants === undefined) return;
    this.#grants.delete(reservation);
    for (const grant of grants) grant.settle(actual);
  }

  /** Stops the timer. */
  close(): void {
    clearTimeout(this.#wakeTimer);
  }

  /** Concludes a waiting call with this decision, or lets it wait for the next thing. */
  #advance(waiting: WaitingCall, decision: Decision, nowMs: number): void {
    if (!isFinal(decision)) {
      this.#wait(waiting, decision, nowMs);
      return;
    }
    if (decision.kind === 'allow') {
      const rules = waiting.takeGivenBack(nowMs);
      if (rules.length > 0) {
        waiting.sentToOwners(nowMs);
        this.#reserveAtOwners(waiting, rules, decision);
        return;
      }
    }
    waiting.waitsFor(() => false);
    if (this.#all.has(waiting)) this.#all.remove(waiting);
    const final = this.#persistence.onceSaved(waiting.withShadow(decision), waiting.request.callerHash);
    if (final.kind === 'deny') waiting.release();
    else if (waiting.grants.length > 0) this.#grants.set(final.reservation, waiting.grants);
    waiting.decided(final, waiting.waited(nowMs));
  }

  #wait(waiting: WaitingCall, decision: WaitDecision, nowMs: number): void {
    if (decision.kind === 'needs-owner') {
      waiting.sentToOwners(nowMs);
      this.#reserveAtOwners(waiting, decision.rules);
      return;
    }
    const { held } = decision;
    waiting.giveBack(held.heldBy, nowMs);
    this.#held.set(held, waiting);
    waiting.waitsFor(() => {
      this.#held.delete(held);
      const wasWaiting = this.#decider.giveUp(held);
      this.wakeIfHeld();
      return wasWaiting;
    });
    this.#scheduleWake();
  }

  /** Sends a reserve request. `local`: the reservation that a held call has got here, which it keeps meanwhile. */
  #reserveAtOwners(waiting: WaitingCall, rules: readonly LimitRule[], local?: LocalReservation): void {
    if (this.#owners === undefined)
      throw new Error('a limit is shared, but the governor has no client for its owner');
    if (local?.cap !== undefined) waiting.lower(local.cap.tokens);
    const releaseLocal = (): void => {
      if (local !== undefined) this.#decider.settle(local.reservation, UNSENT, this.#deciderClock.nowMs());
    };
    const cancel = this.#owners.reserve(waiting.request, rules, (answer) => {
      const nowMs = this.#deciderClock.nowMs();
      waiting.answered(answer, rules, nowMs);
      if (answer.kind === 'denied') {
        releaseLocal();
        this.#advance(waiting, { kind: 'deny', denial: answer.denial }, nowMs);
      } else {
        this.#decider.noteShared(waiting.request.call, answer.remaining, nowMs);
        // Rules without an owner join the local chain, so the call must be decided again.
        if (answer.alone.length > 0) releaseLocal();
        const keepsLocal = local !== undefined && answer.alone.length === 0;
        const decision = keepsLocal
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
      return true;
    });
  }

  #giveUp(waiting: WaitingCall): Waited | undefined {
    if (this.#all.has(waiting)) this.#all.remove(waiting);
    return waiting.giveUp(this.#clock.nowMs());
  }

  #scheduleWake(): void {
    clearTimeout(this.#wakeTimer);
    const waitMs = this.#decider.nextWakeMs() - this.#deciderClock.nowMs();
    if (waitMs === Number.POSITIVE_INFINITY) return;
    const mostMs = this.#persistence.isShared ? POLL_INTERVAL_MS : Number.POSITIVE_INFINITY;
    this.#wakeTimer = setTimeout(() => this.wake(), Math.max(1, Math.min(waitMs, mostMs)));
  }
}

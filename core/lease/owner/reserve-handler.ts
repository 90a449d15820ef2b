// Where an owner grants or denies reserve requests. The decider makes the decisions. This file ensures that each request
// is decided once, and not before the owner knows enough.

import type { DecideRequest } from '../../chain/decide-request.ts';
import type { Decider } from '../../decide/decider.ts';
import type { Decision, FinalDecision, Woken } from '../../decide/decision.ts';
import { denyOwnerless, denyUnsaved } from '../../decide/deny.ts';
import { UNSENT } from '../../decide/settlement.ts';
import type { Denial } from '../../denial/denial.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { HeldCall } from '../../queue/hold-queue.ts';
import { type Ask, afterWait, type Report } from '../protocol/reserve-messages.ts';
import { toWholeCall } from '../protocol/shared-call.ts';
import { toSharedDenial } from '../protocol/shared-denial.ts';
import type { Grants } from './grants.ts';
import type { OwnerSession } from './owner-session.ts';
import { heldMsOf, type OpenAsk } from './reserve-requests.ts';
import type { AskingCall, ShardShares, Sidecars } from './shard-shares.ts';
import type { Takeover } from './takeover.ts';

/** The time that sidecars get to apply changed policies. It is shorter than their timeout for an owner. */
const FOLLOWING_MS = 1_500;

/**
 * The longest that a request waits for a new owner to learn what is left. A call waits as long for its allowance to
 * fill.
 */
const UNKNOWN_HOLD_MS = 15_000;
/** The most requests that wait for that, and how often each is checked. There may be thousands of reports a second. */
const MAX_UNKNOWN_HOLDS = 1_024;
const UNKNOWN_LOOK_MS = 100;

/** The state of the `ShardOwner` that the handler works on. */
export type ReserveContext = {
  readonly decider: Decider;
  readonly grants: Grants;
  readonly shares: ShardShares;
  readonly takeover: Takeover;
  readonly sessions: ReadonlyMap<string, OwnerSession>;
  readonly weightOf: Sidecars['weightOf'];
};

/** The reserve requests of all sidecars to one shard. Times are whole monotonic milliseconds. */
export class ReserveHandler {
  readonly #decider: Decider;
  readonly #grants: Grants;
  readonly #shares: ShardShares;
  readonly #takeover: Takeover;
  readonly #sessions: ReserveContext['sessions'];
  readonly #weightOf: ReserveContext['weightOf'];
  /** Requests that wait in the decider's queue. */
  readonly #held = new Map<HeldCall, OpenAsk>();
  /** Requests that the owner cannot decide yet. */
  readonly #early = new Set<OpenAsk>();
  /** By this time sidecars should have applied the active policies. */
  #followedAtMs = Number.NEGATIVE_INFINITY;
  /** By this time requests need no longer wait for recalled units. */
  #comesByMs = Number.NEGATIVE_INFINITY;
  /** The revision of the active policies; -1 before the first. */
  #revision = -1;

  constructor({ decider, grants, shares, takeover, sessions, weightOf }: ReserveContext) {
    this.#decider = decider;
    this.#grants = grants;
    this.#shares = shares;
    this.#takeover = takeover;
    this.#sessions = sessions;
    this.#weightOf = weightOf;
  }

  /**
   * Applies the requests, top-ups and ends in a report. Running calls go first, because they may end in the same report.
   * Ends go before new requests, which can use the freed slots.
   */
  take(
    sidecar: string,
    session: OwnerSession,
    { asks, decided, endedBelow, ends, topUps }: Report,
    nowMs: number,
  ): void {
    for (const id of decided) {
      session.asks.forgetDenial(id);
      this.#grants.letGo(session.asks.find(id), nowMs);
    }
    session.asks.forgetBelow(endedBelow);
    for (const ask of asks) if (ask.isRunning) this.#ask(sidecar, session, ask, nowMs);
    for (const { id, usedSoFar, held } of topUps) {
      const state = session.asks.find(id)?.state;
      if (state?.kind === 'granted') this.#decider.topUp(state.reservation, usedSoFar, nowMs, held);
    }
    for (const { id, used } of ends) this.#end(session, id, used, nowMs);
    for (const ask of asks) if (!ask.isRunning) this.#ask(sidecar, session, ask, nowMs);
  }

  /** Decides the waiting requests that can be decided now. */
  decideWaiting(nowMs: number): void {
    this.#grants.letGoOld(nowMs);
    // Iterate over a copy: requests that must keep waiting are added again.
    for (const open of [...this.#early]) {
      if (!this.#canDecide(open, nowMs)) continue;
      this.#early.delete(open);
      this.#decide(open, nowMs);
    }
    for (const { held, decision } of this.#decider.wake(nowMs)) {
      const open = this.#held.get(held);
      this.#held.delete(held);
      if (open === undefined) throw new Error('a held ask was decided that nobody waits for');
      if (this.#isOutdated(open)) this.#undo(open, decision, nowMs);
      else this.#decided(open, decision, nowMs);
    }
  }

  /** Cleans up after a request that has ended, in any state. */
  close(open: OpenAsk, used: readonly number[] | undefined, nowMs: number): void {
    this.#early.delete(open);
    this.#grants.end(open, used, nowMs);
    const { state } = open;
    if (state.kind === 'held') {
      this.#held.delete(state.held);
      this.#decider.giveUp(state.held);
    }
  }

  /** Denies the grants that waited for a write that failed. */
  useNotSaved(nowMs: number): void {
    for (const open of this.#grants.useNotSaved()) {
      this.close(open, UNSENT, nowMs);
      this.#refuse(open, denyUnsaved(open.ask.callerHash), nowMs);
    }
  }

  /** Call this when new policies become active. Sidecars then get some time to apply them. */
  policiesChanged(revision: number, nowMs: number): void {
    this.#revision = revision;
    this.#followedAtMs = nowMs + FOLLOWING_MS;
  }

  /** The first time after `afterMs` at which a waiting request may become decidable; Infinity for none. */
  nextRetryMs(afterMs: number): number {
    if (this.#early.size === 0) return Number.POSITIVE_INFINITY;
    const times = [this.#takeover.grantsFromMs, this.#followedAtMs, this.#comesByMs];
    return Math.min(...times.filter((atMs) => atMs > afterMs));
  }

  get #rules(): readonly LimitRule[] {
    return this.#decider.policySet?.rules ?? [];
  }

  #ask(sidecar: string, session: OwnerSession, ask: Ask, nowMs: number): void {
    // The reply may have been lost, so send it again.
    const denial = session.asks.denialOf(ask.id);
    if (denial !== undefined) {
      session.answer(denial);
      return;
    }
    const known = session.asks.find(ask.id);
    if (known !== undefined) {
      const told = this.#grants.toldOf(known);
      if (told !== undefined) session.answer(told);
      return;
    }
    if (session.asks.isFull) return;
    const open: OpenAsk = { sidecar, ask, sinceMs: nowMs, state: { kind: 'early' }, isWithheld: false };
    session.asks.add(open);
    if (this.#canDecide(open, nowMs)) this.#decide(open, nowMs);
    else this.#early.add(open);
  }

  /**
   * Can the request be decided now? The owner needs the sidecar's policies, or the sidecar must have had time to apply
   * newer ones. A new owner must also know what is still in use.
   */
  #canDecide(open: OpenAsk, nowMs: number): boolean {
    const { sidecar, ask, state } = open;
    if (state.kind === 'early' && nowMs < (state.notBeforeMs ?? nowMs)) return false;
    if (this.#revision < (this.#sessions.get(sidecar)?.revision ?? 0)) return false;
    if (ask.isRunning) return true;
    if (nowMs < this.#takeover.grantsFromMs) return false;
    if (this.#isOutdated(open)) return nowMs >= this.#followedAtMs;
    if (!this.#takeover.hasStrangers) return true;
    return !this.#rules.some((rule) => ask.rules.includes(rule.id) && this.#takeover.isInDoubt(rule, nowMs));
  }

  /**
   * Does the request name a removed limit because the sidecar has older policies? A current sidecar decides again by
   * itself.
   */
  #isOutdated({ sidecar, ask }: OpenAsk): boolean {
    if (this.#sessions.get(sidecar)?.revision === this.#revision) return false;
    return ask.rules.some((id) => !this.#rules.some((rule) => rule.id === id));
  }

  #decide(open: OpenAsk, nowMs: number): void {
    const ask = afterWait(open.ask, nowMs - open.sinceMs);
    const request = toRequest(ask, (rule) => this.#weightOf(open.sidecar, ask.call.tenant, rule));
    if (open.ask.isRunning) {
      this.#decided(open, this.#decider.resume(request, nowMs), nowMs);
      return;
    }
    if (this.#isOutdated(open)) {
      this.#refuse(open, denyOwnerless([], open.ask.callerHash), nowMs);
      return;
    }
    const decision = this.#decideAsked(open, request, nowMs);
    if (decision === undefined) return;
    if (decision.kind === 'hold') {
      open.state = { kind: 'held', held: decision.held };
      this.#held.set(decision.held, open);
    } else this.#decided(open, decision, nowMs);
  }

  /** Returns undefined if the request must wait: for recalled units, or for missing sidecars to report. */
  #decideAsked(open: OpenAsk, request: DecideRequest, nowMs: number): Decision | undefined {
    const asking = toAskingCall(open);
    const { kept, comesByMs, isUnknown } = this.#shares.asked(asking, nowMs);
    const mayHold = isUnknown && this.#early.size < MAX_UNKNOWN_HOLDS;
    const heldUntilMs = mayHold ? open.sinceMs + UNKNOWN_HOLD_MS : nowMs;
    if (heldUntilMs > nowMs) this.#sessions.get(open.sidecar)?.hold(heldUntilMs, nowMs);
    if (comesByMs > nowMs)
      this.#comesByMs = this.#comesByMs > nowMs ? Math.min(this.#comesByMs, comesByMs) : comesByMs;
    if (Math.max(comesByMs, heldUntilMs) > nowMs) {
      open.state = { kind: 'early', notBeforeMs: comesByMs > nowMs ? nowMs : nowMs + UNKNOWN_LOOK_MS };
      this.#early.add(open);
      return undefined;
    }
    const decision = this.#decider.ownerBuckets.keeping(kept, () => this.#decider.decide(request, nowMs));
    if (decision.kind === 'deny' && decision.denial.waitMs > 0) this.#shares.denied(asking, nowMs);
    return decision;
  }

  #decided(open: OpenAsk, decision: Exclude<Decision, { kind: 'hold' }>, nowMs: number): void {
    const final = toFinal(decision);
    if (final.kind === 'deny') {
      this.#refuse(open, final.denial, nowMs);
      return;
    }
    this.#shares.granted(toAskingCall(open), nowMs);
    this.#grants.add(open, final, nowMs);
  }

  /**
   * Undoes the decision on a held request whose limit was removed. It then waits for its sidecar to apply the new
   * policies.
   */
  #undo(open: OpenAsk, decision: Woken['decision'], nowMs: number): void {
    if (decision.kind === 'allow') this.#decider.settle(decision.reservation, UNSENT, nowMs);
    open.state = { kind: 'early' };
    this.#early.add(open);
  }

  #refuse(open: OpenAsk, denial: Denial, nowMs: number): void {
    const { sidecar, ask } = open;
    const session = this.#sessions.get(sidecar);
    const answer = {
      kind: 'refused',
      id: ask.id,
      heldMs: heldMsOf(open, nowMs),
      ...toSharedDenial(denial, this.#rules),
    } as const;
    session?.asks.refuse(answer);
    session?.answer(answer);
  }

  #end(session: OwnerSession, id: number, used: readonly number[] | undefined, nowMs: number): void {
    const open = session.asks.find(id);
    session.asks.end(id);
    if (open !== undefined) this.close(open, used, nowMs);
    session.end(id, open?.state.kind === 'granted' ? open.state.chain : undefined);
  }
}

/** The request names its rules. The sidecar has already matched them to the call. */
function toRequest(
  { call, rules, cost, sums, output, metering, maxHoldMs, isPatient, isHeldFirst, callerHash }: Ask,
  weightUnder: DecideRequest['weightUnder'],
): DecideRequest {
  return {
    call: toWholeCall(call),
    cost,
    output,
    metering,
    maxHoldMs,
    isPatient,
    isHeldFirst,
    callerHash: () => callerHash,
    terms: { kind: 'asked', rules, sums },
    weightUnder,
  };
}

function toAskingCall({ sidecar, ask: { rules, call, cost } }: OpenAsk): AskingCall {
  return { sidecar, rules, call: toWholeCall(call), cost };
}

function toFinal(decision: Exclude<Decision, { kind: 'hold' }>): FinalDecision {
  if (decision.kind === 'ask') throw new Error('an owner was told to ask another one');
  return decision;
}

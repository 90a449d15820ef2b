// The owner of one shard: it takes the reports of sidecars and produces the replies. Start reading here.
//
// It passes reserve requests to `ReserveHandler`, and reports about shares to `ShardShares`.

import type { DecideRequest } from '../../chain/decide-request.ts';
import { Decider } from '../../decide/decider.ts';
import type { Decision, FinalDecision, Woken } from '../../decide/decision.ts';
import { denyOwnerless, denyUnsaved } from '../../decide/deny.ts';
import { UNSENT } from '../../decide/settlement.ts';
import type { Denial } from '../../denial/denial.ts';
import type { BudgetAct, BudgetResult } from '../../extra/budget-act.ts';
import type { BucketName, DueUse, UseRecord } from '../../key/durable-use.ts';
import type { Trust } from '../../key/key.ts';
import type { LimitRule, PolicySet } from '../../policy/plan.ts';
import { NORMAL } from '../../policy/priority.ts';
import type { HeldCall } from '../../queue/hold-queue.ts';
import type { KeyStanding } from '../../view/standing.ts';
import { type Ask, afterWait, type Reply, type Report } from '../protocol/reserve-messages.ts';
import { toWholeCall } from '../protocol/shared-call.ts';
import { toSharedDenial } from '../protocol/shared-denial.ts';
import type { Death } from './bucket-shares.ts';
import { CappedPriority } from './capped-priority.ts';
import { Grants } from './grants.ts';
import { type Listeners, OwnerSession } from './owner-session.ts';
import { type AskCount, heldMsOf, type OpenAsk } from './reserve-requests.ts';
import { type AskingCall, type LeasedPart, ShardShares } from './shard-shares.ts';
import { type OwnerStart, Takeover } from './takeover.ts';

/** The status of a sidecar at its owner. `silentMs` is the time since it was last seen. */
export type Holder = {
  readonly sidecar: string;
  readonly silentMs: number;
  /** By rule. */
  readonly counts: ReadonlyMap<string, AskCount>;
};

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

/** How often reservations of long calls are renewed and full buckets are evicted. */
const SWEEP_INTERVAL_MS = 5_000;

const CHARGE_INTERVAL_MS = 1_000;

/** Bounds for all shards of a replica together. docs/threat-model.md lists the memory that they need. */
const BOUNDS = { maxBuckets: 163_840, maxKeysPerAgent: 131_072, maxChains: 0 };

/**
 * All shared limits of one shard. Callers pass the time: whole monotonic milliseconds, and the wall clock for budgets.
 */
export class ShardOwner {
  readonly #shard: number;
  readonly #epoch: number;
  readonly #decider: Decider;
  readonly #grants: Grants;
  readonly #shares: ShardShares;
  /** True if this owner leases shares. Otherwise it only counts the leases of earlier owners. */
  readonly #spreads: boolean;
  readonly #sessions = new Map<string, OwnerSession>();
  readonly #listeners: Listeners = new Set();
  readonly #held = new Map<HeldCall, OpenAsk>();
  readonly #early = new Set<OpenAsk>();
  readonly #takeover: Takeover;
  /** By this time sidecars should have applied the active policies. */
  #followedAtMs = Number.NEGATIVE_INFINITY;
  #wokenAtMs: number;
  #revision = -1;
  #believed = new CappedPriority();
  #sessionNumbers = 0;
  #nextSweepMs: number;
  #nextChargeMs: number;
  /** By this time requests need no longer wait for recalled units. */
  #comesByMs = Number.NEGATIVE_INFINITY;

  constructor(start: OwnerStart, now: { readonly nowMs: number; readonly wallMs: number }) {
    const { nowMs, wallMs } = now;
    this.#shard = start.shard;
    this.#epoch = start.epoch;
    this.#takeover = new Takeover(start, nowMs);
    this.#decider = new Decider({ ...BOUNDS, bucketsElsewhere: start.bucketsElsewhere }, this.#takeover.past);
    this.#decider.setWallClock(nowMs, wallMs);
    this.#decider.idle.isInDoubt = this.#takeover.hasStrangers;
    this.#grants = new Grants(this.#decider);
    this.#spreads = start.spreads === true;
    this.#shares = new ShardShares(
      this.#decider.ownerBuckets,
      this.#takeover,
      {
        tell: (sidecar) => this.#sessions.get(sidecar)?.lease(),
        weightOf: (sidecar, namespace, rule) => this.#weightOf(sidecar, namespace, rule),
      },
      nowMs,
    );
    this.#wokenAtMs = nowMs;
    this.#nextSweepMs = nowMs + SWEEP_INTERVAL_MS;
    this.#nextChargeMs = nowMs + CHARGE_INTERVAL_MS;
  }

  /** The active rules. */
  get rules(): readonly LimitRule[] {
    return this.#decider.policySet?.rules ?? [];
  }

  /** The number of keys with this level of trust that have their own bucket. */
  bucketsOf(trust: Trust): number {
    return this.#decider.ownerBuckets.tables.keys.sizeOf(trust);
  }

  /** The status of every bucket of a rule. Charges nothing. */
  standingsByKey(rule: LimitRule, nowMs: number): Iterable<KeyStanding> {
    return this.#decider.standingsByKey(rule, nowMs);
  }

  /** The open requests of each sidecar, and the time since it was last seen. */
  holders(nowMs: number): readonly Holder[] {
    return [...this.#sessions].map(([sidecar, { asks, heardMs }]) => ({
      sidecar,
      silentMs: nowMs - heardMs,
      counts: asks.counts,
    }));
  }

  /** The shares of all sidecars. */
  leasedParts(nowMs: number): readonly LeasedPart[] {
    const silentMs = (sidecar: string): number => nowMs - (this.#sessions.get(sidecar)?.heardMs ?? nowMs);
    return this.#shares.holdings(silentMs, nowMs);
  }

  /** The revision of the active policies; -1 before the first. */
  get revision(): number {
    return this.#revision;
  }

  /** Activates the rules of the shard. */
  apply(policySet: PolicySet, nowMs: number): void {
    this.#revision = policySet.revision;
    this.#followedAtMs = nowMs + FOLLOWING_MS;
    this.#believed = new CappedPriority(policySet.priorityRules);
    this.#decider.apply(policySet, nowMs);
    this.#takeover.claim(this.rules);
    this.#shares.apply(policySet.rules, nowMs);
    this.#goOn(nowMs);
  }

  /**
   * Applies a sidecar's report. If its epoch or session is wrong, the sidecar only gets a reply with the right ones.
   */
  take(sidecar: string, report: Report, nowMs: number): void {
    const session = this.#sessionOf(sidecar, nowMs);
    if (report.epoch !== this.#epoch || report.session !== session.number) {
      session.adopt();
      return;
    }
    if (report.seq <= session.seq) return;
    session.seq = report.seq;
    session.revision = report.revision;
    session.priorities = report.priorities ?? NORMAL;
    session.heardMs = nowMs;
    // The timer may be late, so that reports are read first.
    if (nowMs >= this.#shares.nextSweepMs) this.#sweepShares(nowMs);
    this.#shares.keep(sidecar, report.leases, nowMs);
    // The sidecar may have shares of limits that this owner does not know yet. Those would not be counted.
    const isCounted =
      this.#revision >= report.revision || report.equalParts.length + report.shares.length === 0;
    if (this.#spreads && this.#revision >= 0) this.#shares.report(sidecar, report, nowMs);
    if (report.toldRunning && isCounted) this.#heard(sidecar, nowMs);
    this.#takeIn(sidecar, session, report, nowMs);
    if (report.leaving) this.gone(sidecar, nowMs);
    // Returned units go to waiting calls first.
    this.#decideWaiting(nowMs);
    this.#shares.lease(sidecar, nowMs);
    this.#answer(nowMs);
  }

  /**
   * Records that the sidecar has never used this shard. Returns whether that changes anything; thousands report it at
   * once.
   */
  hasNothing(sidecar: string, nowMs: number): boolean {
    if (!this.#heard(sidecar, nowMs)) return false;
    this.#goOn(nowMs);
    return true;
  }

  /** Removes a sidecar that died or left. Its open calls are charged as reserved, and their slots are freed. */
  gone(sidecar: string, nowMs: number, death: Death = 'process'): void {
    this.#shares.gone(sidecar, death, nowMs);
    this.#heard(sidecar, nowMs);
    const session = this.#sessions.get(sidecar);
    if (session === undefined) return;
    this.#sessions.delete(sidecar);
    this.#listeners.delete(session);
    for (const open of session.asks.open) this.#close(open, undefined, nowMs);
    this.#goOn(nowMs);
  }

  /**
   * Changes a budget at once; `isBudgetSaved` shows when the change is durable. The outcome `pending` means that
   * nothing has changed: retry in a moment. That happens before the first policies, and with `mayWait` while sidecars
   * return the units that an undo takes back.
   */
  changeBudget(act: BudgetAct, mayWait: boolean, nowMs: number): BudgetResult {
    if (this.#revision < 0) return { outcome: 'pending' };
    const { budgets } = this.#decider;
    const slot = budgets.find(act.bucket, nowMs);
    if (typeof slot === 'string') return { outcome: slot };
    if (mayWait && budgets.wantsLeased(slot, act, nowMs) && this.#shares.recallAll(slot, nowMs))
      return { outcome: 'pending' };
    const result = budgets.change(act, nowMs);
    this.#shares.tellHolders(slot);
    // Requests that wait for recalled units may fit now.
    this.#goOn(nowMs);
    return result;
  }

  /** Are all changes to this budget saved for the next owner? */
  isBudgetSaved(name: BucketName, nowMs: number): boolean {
    return this.#decider.budgets.isSaved(name, nowMs);
  }

  /** Does the work that is due. Call it at `nextWakeMs`. */
  wake(nowMs: number, wallMs: number): void {
    const isTurn = wallMs >= this.#decider.nextResetWallMs;
    this.#decider.setWallClock(nowMs, wallMs);
    this.#wokenAtMs = nowMs;
    if (isTurn) this.#sweepShares(nowMs);
    if (nowMs >= this.#nextChargeMs) {
      this.#nextChargeMs = nowMs + CHARGE_INTERVAL_MS;
      this.#decider.chargeRunning(nowMs);
    }
    if (nowMs >= this.#nextSweepMs) {
      this.#nextSweepMs = nowMs + SWEEP_INTERVAL_MS;
      this.#renew(nowMs);
      // After a long freeze, the sweep would end reservations that still take room in their buckets.
      this.#grants.letGoOld(nowMs);
      this.#decider.sweep(nowMs);
    }
    if (nowMs >= this.#shares.nextSweepMs) this.#sweepShares(nowMs);
    this.#goOn(nowMs);
  }

  /** The latest time at which `wake` must be called. */
  get nextWakeMs(): number {
    const opensMs =
      this.#early.size === 0
        ? []
        : [this.#takeover.grantsFromMs, this.#followedAtMs, this.#comesByMs].filter(
            (atMs) => atMs > this.#wokenAtMs,
          );
    return Math.min(
      ...[this.#nextChargeMs, this.#nextSweepMs, this.#shares.nextSweepMs, this.#decider.nextWakeMs()],
      ...opensMs,
    );
  }

  /** Takes the replies to send now, by sidecar. Each is returned once. */
  takeReplies(nowMs: number): ReadonlyMap<string, Reply> {
    const replies = new Map<string, Reply>();
    const from = { shard: this.#shard, epoch: this.#epoch, spreads: this.#spreads };
    // Iterate over a copy: sessions that must keep waiting add themselves again.
    for (const session of [...this.#listeners]) {
      const reply = session.takeReply(from, (sidecar) => this.#shares.takeAnswers(sidecar, nowMs));
      if (reply !== undefined) replies.set(session.sidecar, reply);
    }
    return replies;
  }

  /**
   * The use to write atomically before the replies that depend on it can be sent. Undefined if there is none, or if a
   * write is running. After the write, call `useSaved` or `useNotSaved`.
   */
  takeDueUse(): DueUse | undefined {
    return this.#grants.takeDueUse();
  }

  /** Call this after the write has succeeded. */
  useSaved(due: DueUse, nowMs: number): void {
    this.#grants.useSaved(due);
    this.#goOn(nowMs);
  }

  /**
   * Call this after the write has failed. Requests that waited for it are denied and not charged, unless already
   * running.
   */
  useNotSaved(nowMs: number): void {
    for (const open of this.#grants.useNotSaved()) {
      this.#close(open, UNSENT, nowMs);
      this.#refuse(open, denyUnsaved(open.ask.callerHash), nowMs);
    }
    this.#goOn(nowMs);
  }

  /** The exact use of slow limits and budgets, to save when the ownership ends gracefully. */
  exactUse(nowMs: number): DueUse | undefined {
    return this.#decider.exactUse(nowMs);
  }

  /** The use of all other buckets, for the next owner only. Undefined while this owner does not know all of it. */
  handover(nowMs: number): readonly UseRecord[] | undefined {
    return nowMs < this.#takeover.knowsAllFromMs
      ? undefined
      : [...this.#decider.exactFastUse(nowMs), ...this.#takeover.unclaimed(nowMs)];
  }

  #sessionOf(sidecar: string, nowMs: number): OwnerSession {
    const known = this.#sessions.get(sidecar);
    if (known !== undefined) return known;
    this.#sessionNumbers += 1;
    const session = new OwnerSession(sidecar, this.#sessionNumbers, this.#listeners, nowMs);
    this.#sessions.set(sidecar, session);
    return session;
  }

  #weightOf(sidecar: string, namespace: string, rule: LimitRule): number {
    return this.#believed.weightOf(this.#sessions.get(sidecar)?.priorities ?? NORMAL, namespace, rule);
  }

  /**
   * Running calls go first, because they may end in the same report. Ends go before new requests, which can use the
   * slots.
   */
  #takeIn(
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
    return !this.rules.some((rule) => ask.rules.includes(rule.id) && this.#takeover.isInDoubt(rule, nowMs));
  }

  /**
   * Does the request name a removed limit because the sidecar has older policies? A current sidecar decides again by
   * itself.
   */
  #isOutdated({ sidecar, ask }: OpenAsk): boolean {
    if (this.#sessions.get(sidecar)?.revision === this.#revision) return false;
    return ask.rules.some((id) => !this.rules.some((rule) => rule.id === id));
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
      ...toSharedDenial(denial, this.rules),
    } as const;
    session?.asks.refuse(answer);
    session?.answer(answer);
  }

  #end(session: OwnerSession, id: number, used: readonly number[] | undefined, nowMs: number): void {
    const open = session.asks.find(id);
    session.asks.end(id);
    if (open !== undefined) this.#close(open, used, nowMs);
    session.end(id, open?.state.kind === 'granted' ? open.state.chain : undefined);
  }

  /** Cleans up after a request that has ended, in any state. */
  #close(open: OpenAsk, used: readonly number[] | undefined, nowMs: number): void {
    this.#early.delete(open);
    this.#grants.end(open, used, nowMs);
    const { state } = open;
    if (state.kind === 'held') {
      this.#held.delete(state.held);
      this.#decider.giveUp(state.held);
    }
  }

  /** Extends the reservations of long calls whose sidecars still report. */
  #renew(nowMs: number): void {
    for (const { heardMs, asks } of this.#sessions.values()) {
      for (const open of asks.open) this.#grants.renew(open, heardMs, nowMs);
    }
  }

  #sweepShares(nowMs: number): void {
    this.#shares.sweep(this.#sessions.size, nowMs);
  }

  /** Decides the waiting requests and queues the replies that are ready. */
  #goOn(nowMs: number): void {
    this.#decideWaiting(nowMs);
    this.#answer(nowMs);
  }

  #decideWaiting(nowMs: number): void {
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

  /**
   * Marks the sidecar as no longer missing. If it was the last, releases what was set aside for them and returns true.
   */
  #heard(sidecar: string, nowMs: number): boolean {
    const isLast = this.#takeover.heard(sidecar);
    if (isLast) this.#shares.allHeard(nowMs);
    if (isLast) this.#decider.idle.isInDoubt = false;
    return isLast;
  }

  /** Queues the grants and acknowledgements whose use is saved. */
  #answer(nowMs: number): void {
    const seqOf = (sidecar: string): number => this.#sessions.get(sidecar)?.seq ?? 0;
    const saved = this.#grants.takeSaved(seqOf, nowMs);
    for (const session of this.#listeners) session.acknowledge((spent) => this.#decider.isUnsaved(spent));
    for (const { sidecar, state } of saved)
      if (state.kind === 'granted') this.#sessions.get(sidecar)?.answer(state.answer);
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

// The shared limits of one shard at their owner: reports of sidecars in, replies out. Decisions are those of the decider;
// this file sees that each ask is decided once, and not before the owner knows enough.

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

/** A sidecar as its owner knows it. */
export type Holder = {
  readonly sidecar: string;
  readonly silentMs: number;
  /** By rule. */
  readonly counts: ReadonlyMap<string, AskCount>;
};

/** Sidecars have this time to take over changed policies. It is shorter than they wait for an owner. */
const FOLLOWING_MS = 1_500;

/** An ask waits so long at most for a new owner to learn what is left: as long as a call waits for its sidecar's part to begin. */
const UNKNOWN_HOLD_MS = 15_000;
/** So many wait for that at most, and each is looked at so often: there may be thousands of reports a second. */
const MAX_UNKNOWN_HOLDS = 1_024;
const UNKNOWN_LOOK_MS = 100;

/** Calls that run for long are renewed, full buckets forgotten. */
const SWEEP_INTERVAL_MS = 5_000;

const CHARGE_INTERVAL_MS = 1_000;

/** Of all shards of a replica together. docs/threat-model.md says what these come to in memory. */
const BOUNDS = { maxBuckets: 163_840, maxKeysPerAgent: 131_072, maxChains: 0 };

/** All shared limits of one shard. Time is an argument: whole monotonic milliseconds, and the wall clock for budgets. */
export class ShardOwner {
  readonly #shard: number;
  readonly #epoch: number;
  readonly #decider: Decider;
  readonly #grants: Grants;
  readonly #shares: ShardShares;
  /** It gives shares. Otherwise it only counts what earlier owners gave. */
  readonly #spreads: boolean;
  readonly #sessions = new Map<string, OwnerSession>();
  readonly #listeners: Listeners = new Set();
  readonly #held = new Map<HeldCall, OpenAsk>();
  readonly #early = new Set<OpenAsk>();
  readonly #takeover: Takeover;
  /** By then sidecars should have the policies in force. */
  #followedAtMs = Number.NEGATIVE_INFINITY;
  #wokenAtMs: number;
  #revision = -1;
  #believed = new CappedPriority();
  #sessionNumbers = 0;
  #nextSweepMs: number;
  #nextChargeMs: number;
  /** By then asks need not wait any longer for what other sidecars give back. */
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

  /** The rules in force. */
  get rules(): readonly LimitRule[] {
    return this.#decider.policySet?.rules ?? [];
  }

  /** Keys of this trust that have a bucket of their own. */
  bucketsOf(trust: Trust): number {
    return this.#decider.ownerBuckets.tables.keys.sizeOf(trust);
  }

  /** How every bucket of a rule stands. Charges nothing. */
  standingsByKey(rule: LimitRule, nowMs: number): Iterable<KeyStanding> {
    return this.#decider.standingsByKey(rule, nowMs);
  }

  /** What each sidecar holds, and for how long it has been silent. */
  holders(nowMs: number): readonly Holder[] {
    return [...this.#sessions].map(([sidecar, { asks, heardMs }]) => ({
      sidecar,
      silentMs: nowMs - heardMs,
      counts: asks.counts,
    }));
  }

  /** What sidecars have been lent. */
  leasedParts(nowMs: number): readonly LeasedPart[] {
    const silentMs = (sidecar: string): number => nowMs - (this.#sessions.get(sidecar)?.heardMs ?? nowMs);
    return this.#shares.holdings(silentMs, nowMs);
  }

  /** Revision of the policies in force; -1 before the first. */
  get revision(): number {
    return this.#revision;
  }

  /** Puts the rules of the shard into force. */
  apply(policySet: PolicySet, nowMs: number): void {
    this.#revision = policySet.revision;
    this.#followedAtMs = nowMs + FOLLOWING_MS;
    this.#believed = new CappedPriority(policySet.priorityRules);
    this.#decider.apply(policySet, nowMs);
    this.#takeover.claim(this.rules);
    this.#shares.apply(policySet.rules, nowMs);
    this.#goOn(nowMs);
  }

  /** Takes in what a sidecar reports. One that cannot be believed is told what to adopt. */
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
    // Reports may be read before a timer that is late.
    if (nowMs >= this.#shares.nextSweepMs) this.#sweepShares(nowMs);
    this.#shares.keep(sidecar, report.leases, nowMs);
    // What a sidecar has of limits that are not known here yet would not be counted.
    const isCounted =
      this.#revision >= report.revision || report.equalParts.length + report.shares.length === 0;
    if (this.#spreads && this.#revision >= 0) this.#shares.report(sidecar, report, nowMs);
    if (report.toldRunning && isCounted) this.#heard(sidecar, nowMs);
    this.#takeIn(sidecar, session, report, nowMs);
    if (report.leaving) this.gone(sidecar, nowMs);
    // What came back is for calls that wait first.
    this.#decideWaiting(nowMs);
    this.#shares.lease(sidecar, nowMs);
    this.#answer(nowMs);
  }

  /** The sidecar has never asked for anything here. Returns whether that changes anything: thousands say so at once. */
  hasNothing(sidecar: string, nowMs: number): boolean {
    if (!this.#heard(sidecar, nowMs)) return false;
    this.#goOn(nowMs);
    return true;
  }

  /** The sidecar is known to be dead, or has left: what it has open is charged as reserved, its slots are free. */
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
   * Does it now; see `isBudgetSaved`. `pending`: nothing has changed yet, ask again in a moment. So it is before the first policies, and
   * with `mayWait` while sidecars return what an undo would take back.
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
    // Who waits for what others give back need not any longer.
    this.#goOn(nowMs);
    return result;
  }

  /** Will the next owner know of all acts on this budget? */
  isBudgetSaved(name: BucketName, nowMs: number): boolean {
    return this.#decider.budgets.isSaved(name, nowMs);
  }

  /** Does what is due by now. Call it at `nextWakeMs`. */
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
      // After a long freeze the sweep ends reservations that still withhold something.
      this.#grants.letGoOld(nowMs);
      this.#decider.sweep(nowMs);
    }
    if (nowMs >= this.#shares.nextSweepMs) this.#sweepShares(nowMs);
    this.#goOn(nowMs);
  }

  /** When `wake` has something to do at the latest. */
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

  /** What is to be sent now, by sidecar; each once. */
  takeReplies(nowMs: number): ReadonlyMap<string, Reply> {
    const replies = new Map<string, Reply>();
    const from = { shard: this.#shard, epoch: this.#epoch, spreads: this.#spreads };
    // Some have to wait on.
    for (const session of [...this.#listeners]) {
      const reply = session.takeReply(from, (sidecar) => this.#shares.takeAnswers(sidecar, nowMs));
      if (reply !== undefined) replies.set(session.sidecar, reply);
    }
    return replies;
  }

  /**
   * Use to be written in one step before the answers that wait for it can go out; undefined when that is nothing, or a write is
   * under way. Then call `useSaved` or `useNotSaved`.
   */
  takeDueUse(): DueUse | undefined {
    return this.#grants.takeDueUse();
  }

  /** It is written. */
  useSaved(due: DueUse, nowMs: number): void {
    this.#grants.useSaved(due);
    this.#goOn(nowMs);
  }

  /** It could not be written: whoever waits for it is refused, and charged nothing, unless the call runs already. */
  useNotSaved(nowMs: number): void {
    for (const open of this.#grants.useNotSaved()) {
      this.#close(open, UNSENT, nowMs);
      this.#refuse(open, denyUnsaved(open.ask.callerHash), nowMs);
    }
    this.#goOn(nowMs);
  }

  /** All use as it is, to be saved when the ownership ends in order. */
  exactUse(nowMs: number): DueUse | undefined {
    return this.#decider.exactUse(nowMs);
  }

  /** The rest of it, for the next owner alone; undefined while buckets fill of which this one does not know what was used. */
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

  /** Calls that run come first, for they may end in the same report; slots that are free now serve those who ask after. */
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
    // Answers may have been lost.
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
   * Has the owner the policies that the sidecar goes by, or the sidecar had time to follow, and does the owner know what is still in
   * use?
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

  /** Does it ask for a limit that is gone, because the sidecar has older policies? One with the newest decides anew by itself. */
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

  /** Undefined while others may give back what it lacks, or turn out not to have it. */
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

  /** What an ask was held for is gone: it waits until its sidecar follows. */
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

  /** An ask is over, whatever became of it. */
  #close(open: OpenAsk, used: readonly number[] | undefined, nowMs: number): void {
    this.#early.delete(open);
    this.#grants.end(open, used, nowMs);
    const { state } = open;
    if (state.kind === 'held') {
      this.#held.delete(state.held);
      this.#decider.giveUp(state.held);
    }
  }

  /** Long calls of sidecars that are heard of go on. */
  #renew(nowMs: number): void {
    for (const { heardMs, asks } of this.#sessions.values()) {
      for (const open of asks.open) this.#grants.renew(open, heardMs, nowMs);
    }
  }

  #sweepShares(nowMs: number): void {
    this.#shares.sweep(this.#sessions.size, nowMs);
  }

  /** Everything that may have become possible. */
  #goOn(nowMs: number): void {
    this.#decideWaiting(nowMs);
    this.#answer(nowMs);
  }

  #decideWaiting(nowMs: number): void {
    this.#grants.letGoOld(nowMs);
    // Some may have to wait on.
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

  /** Once nobody is missing who may hold something of an earlier owner, nothing is kept for them. Returns whether that is now. */
  #heard(sidecar: string, nowMs: number): boolean {
    const isLast = this.#takeover.heard(sidecar);
    if (isLast) this.#shares.allHeard(nowMs);
    if (isLast) this.#decider.idle.isInDoubt = false;
    return isLast;
  }

  /** Answers go out as soon as what they spend is saved. */
  #answer(nowMs: number): void {
    const seqOf = (sidecar: string): number => this.#sessions.get(sidecar)?.seq ?? 0;
    const saved = this.#grants.takeSaved(seqOf, nowMs);
    for (const session of this.#listeners) session.acknowledge((spent) => this.#decider.isUnsaved(spent));
    for (const { sidecar, state } of saved)
      if (state.kind === 'granted') this.#sessions.get(sidecar)?.answer(state.answer);
  }
}

/** An owner is asked for rules; whom they match the sidecar has found out. */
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

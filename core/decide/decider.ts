// One decision: admit, hold or refuse a call, in one synchronous step over all of its limits.

import { BucketTable } from '../bucket/bucket-table.ts';
import type { Call } from '../call/call.ts';
import type { CostVector } from '../call/unit.ts';
import { type Chain, chainUncounted, chainWithout } from '../chain/chain.ts';
import { ChainCache } from '../chain/chain-cache.ts';
import type { DecideRequest, SharedTerms } from '../chain/decide-request.ts';
import { type Demand, Engine, NOT_RESERVED, type ReservationId } from '../chain/engine.ts';
import { IdleBudgets } from '../chain/idle-budgets.ts';
import { addSession, chainOfSession } from '../chain/session-chain.ts';
import type { Denial } from '../denial/denial.ts';
import { BudgetEditor } from '../extra/budget-editor.ts';
import { type DueUse, DurableUse, type FindUse, type UseRecord } from '../key/durable-use.ts';
import type { Trust } from '../key/key.ts';
import { type KeyBounds, KeyTable, type Past, type SlotUse } from '../key/key-table.ts';
import type { LimitRule, PolicySet } from '../policy/plan.ts';
import type { Mode } from '../policy/policy.ts';
import { AdmissionQueue, type Attempt, type HeldAttempt } from '../queue/admission-queue.ts';
import type { HeldCall } from '../queue/hold-queue.ts';
import { type KeyStanding, type Standing, Standings, type Warning } from '../view/standing.ts';
import { denyUnsummed, withSums } from './argument-sum.ts';
import type { Decision, FinalDecision, Preview, Woken } from './decision.ts';
import {
  denyForbidden,
  denyMissingPolicies,
  denyTooLarge,
  denyUnbounded,
  denyUnmetered,
  denyUntil,
} from './deny.ts';
import { fitOutput, lowerOutput, sentCapOf } from './output-cap.ts';
import { OwnerBuckets } from './owner-buckets.ts';
import type { LimitTables, SharedBuckets } from './shared-buckets.ts';

/** How much there is of what a decider keeps. */
export type DeciderCounts = {
  readonly reservations: number;
  readonly held: number;
  /** Buckets of one key each, and overflow buckets. */
  readonly keys: Readonly<Record<Trust, number>>;
  readonly overflow: Readonly<Record<Trust, number>>;
};

/** What the chain of a call depends on. */
type ChainRequest = Pick<DecideRequest, 'call' | 'cost' | 'terms' | 'countedBy'>;

const NOTHING_TO_ASK: readonly LimitRule[] = [];

/** Bounds of a decider. */
export type DeciderBounds = KeyBounds & { readonly maxChains: number };

/**
 * All limits of one process. Time is an argument: whole monotonic milliseconds. Call `wake` at `nextWakeMs`, which
 * changes with every other call, and after every `settle`, `giveUp`, `sweep` and `apply`.
 */
export class Decider<Shared extends SharedBuckets = SharedBuckets> {
  readonly #buckets = new BucketTable();
  readonly #room = new AdmissionQueue(this.#buckets);
  readonly #engine = new Engine(this.#buckets);
  readonly #keys: KeyTable;
  readonly #chains: ChainCache;
  /** For an owner of shared limits, who lends parts of them. */
  readonly ownerBuckets: OwnerBuckets;
  /** Takes extra amounts and resets. */
  readonly budgets: BudgetEditor;
  /** Forgets keys under `resetAfterIdle`. */
  readonly idle: IdleBudgets;
  readonly #standings = new Standings(this.#buckets, (slot) => this.#engine.returnableOf(slot));
  /** Without it every call under a shared limit reserves at the limit's owner. */
  readonly shared: Shared | undefined;
  readonly #durable: DurableUse | undefined;
  #policySet: PolicySet | undefined;

  /**
   * With `past.saved`, what an earlier run left and empty for the first one, the use of budgets and slow buckets outlives the
   * process, as long as whoever asks saves what is `dueUse`. Without it nothing does.
   */
  constructor(bounds: DeciderBounds, past: Past = {}, Shared?: new (tables: LimitTables) => Shared) {
    const sharing = past.isShared === true ? this.#engine : undefined;
    this.#durable = past.saved && new DurableUse(this.#buckets, sharing);
    const isInUse = (slot: number): boolean => this.#room.isPinned(slot) || this.ownerBuckets.isLeased(slot);
    this.idle = new IdleBudgets(this.#buckets, this.#durable, isInUse);
    const use: SlotUse = {
      swept: (slot, rule, nowMs) => this.idle.sweep(slot, rule, nowMs),
      isPinned: (slot) =>
        this.#room.isPinned(slot) ||
        this.shared?.isPinned(slot) === true ||
        this.ownerBuckets.isLeased(slot) ||
        this.#durable?.isPinned(slot) === true,
      reshaped: (slot) => {
        this.#room.reshaped(slot);
        this.#durable?.reshaped(slot);
      },
      made: (slot, name, from) => this.#durable?.track(slot, name, from),
      forget: (slot) => {
        this.#room.forget(slot);
        this.#standings.forget(slot);
        this.idle.forget(slot);
        this.#durable?.forget(slot);
      },
    };
    this.#keys = new KeyTable(this.#buckets, bounds, use, past);
    this.#chains = new ChainCache(this.#keys, bounds.maxChains);
    const tables = { buckets: this.#buckets, keys: this.#keys, standings: this.#standings };
    this.shared = Shared && new Shared(tables);
    this.budgets = new BudgetEditor({
      ...tables,
      durable: this.#durable,
      returnableOf: (slot) => this.#engine.returnableOf(slot),
      changed: (slot, nowMs) => {
        this.#room.reshaped(slot);
        this.#room.tryAll(nowMs);
      },
    });
    this.ownerBuckets = new OwnerBuckets({
      ...tables,
      isAwaited: (slot) => this.#room.isPinned(slot),
      touch: (slot) => this.#durable?.touch([slot]),
      isUnsaved: (slot) => this.#durable?.isUnsaved([slot]) === true,
    });
  }

  /** The rules in force; undefined before the first `apply`. */
  get policySet(): PolicySet | undefined {
    return this.#policySet;
  }

  /** Counts for metrics. */
  get counts(): DeciderCounts {
    const keys = this.#keys;
    return {
      reservations: this.#engine.openReservations,
      held: this.#room.held,
      keys: { trusted: keys.sizeOf('trusted'), claimed: keys.sizeOf('claimed') },
      overflow: { trusted: keys.overflowSizeOf('trusted'), claimed: keys.overflowSizeOf('claimed') },
    };
  }

  /** All that is saved now of budgets that other processes spend too. Before `apply`: its buckets are there at once. */
  remember(saved: readonly UseRecord[]): void {
    this.#keys.remember(saved);
  }

  /** Takes over a new policy set; what was used under unchanged limits stays used. */
  apply(policySet: PolicySet, nowMs: number): void {
    this.#keys.apply(policySet.rules, nowMs);
    this.#chains.apply(policySet);
    this.shared?.apply(policySet.rules, nowMs);
    this.#policySet = policySet;
    this.idle.isOn = policySet.rules.some(({ idleMs }) => idleMs !== undefined);
    this.#room.tryAll(nowMs);
  }

  /**
   * Tells the wall clock, by which the periods of budgets end. Must be told at `nextResetWallMs` and now and then, before
   * anything else is asked; until the first time the wall clock is taken to be `nowMs`.
   */
  setWallClock(nowMs: number, wallMs: number): void {
    const isTurn = wallMs >= this.#buckets.nextResetWallMs;
    this.#buckets.setWallClock(nowMs, wallMs);
    if (isTurn) this.#room.tryAll(nowMs);
  }

  /** When the next period of a budget ends, by the wall clock; Infinity without budgets. */
  get nextResetWallMs(): number {
    return this.#buckets.nextResetWallMs;
  }

  /** Decides one call. Admitted calls must be settled exactly once. */
  decide(given: DecideRequest, nowMs: number): Decision {
    if (this.#policySet === undefined)
      return { kind: 'deny', denial: denyMissingPolicies(given.callerHash()) };
    const chain = this.#ownChainOf(given, true, nowMs);
    const request = withSums(given, chain);
    const toAsk = toAskOf(chain, request.terms);
    if (toAsk.length > 0) {
      const denial = findPermanentDenial(request, chain.whole ?? chain, 'Enforce');
      if (denial !== undefined) return { kind: 'deny', denial };
      // Nobody is asked where this process refuses anyway.
      if (this.#preview(request, chain, nowMs).kind !== 'deny') return { kind: 'ask', rules: toAsk };
    }
    const tried = this.#attempt(request, chain, nowMs);
    if (tried.kind === 'final') return tried.final;
    const waiting = this.#room.wait(request, chain, tried.shortages, nowMs);
    if (waiting.kind === 'hold') return waiting;
    return { kind: 'deny', denial: this.#denyUntil(chain, waiting.shortages, waiting.waitMs) };
  }

  /** A call that runs already: what it holds is charged whatever is left. It must be settled like one that was admitted. */
  resume(request: DecideRequest, nowMs: number): Extract<FinalDecision, { kind: 'allow' }> {
    const chain = this.#ownChainOf(request, false, nowMs);
    this.#durable?.touch(chain.slots);
    return {
      kind: 'allow',
      reservation: this.#engine.resume(chain, withSums(request, chain).cost, nowMs),
      chain,
      cap: undefined,
      shadow: undefined,
    };
  }

  /**
   * What `decide` would say now. Charges nothing, holds nobody, and promises no place in a line. Of shared limits it knows
   * what their owners said last.
   */
  check(request: DecideRequest, nowMs: number): Preview {
    if (this.#policySet === undefined)
      return { kind: 'deny', chain: undefined, denial: denyMissingPolicies(request.callerHash()) };
    const chain = this.#forSession(this.#wholeChainOf(request, nowMs), request.call, nowMs);
    const look = (): Preview => this.#preview(withSums(request, chain), chain, nowMs);
    return this.shared === undefined ? look() : this.shared.lookAtAll(chain.slots, look);
  }

  #preview(request: DecideRequest, chain: Chain, nowMs: number): Preview {
    const forGood = findPermanentDenial(request, chain, 'Enforce');
    if (forGood !== undefined) return { kind: 'deny', chain, denial: forGood };
    const mustWait = this.#room.isAheadOf(chain, request.cost);
    const demands = this.#engine.demands(chain, this.#fit(request, chain, nowMs).cost, nowMs);
    const asked = mustWait ? demands.shortages : demands.shortages.filter(({ missing }) => missing > 0);
    if (demands.kind === 'too-large') return { kind: 'deny', chain, denial: denyTooLarge(chain, asked) };
    if (asked.length === 0) return { kind: 'allow', chain };
    const waiting = this.#room.preview(request, chain, asked, nowMs);
    if (waiting.kind === 'hold') return { kind: 'hold', chain, waitMs: waiting.waitMs };
    return { kind: 'deny', chain, denial: this.#denyUntil(chain, waiting.shortages, waiting.waitMs) };
  }

  /** Decides held calls whose turn or whose deadline has come. */
  wake(nowMs: number): Woken[] {
    if (this.#room.held === 0) return [];
    return this.#room.wake(
      (held) => this.#tryHeld(held, nowMs),
      (held) => this.#lastWord(held, nowMs),
      nowMs,
    );
  }

  /** When `wake` has something to do at the latest; Infinity when nothing is held. */
  nextWakeMs(): number {
    return this.#room.nextWakeMs();
  }

  /** A held call is no longer wanted. False if it was decided already. */
  giveUp(held: HeldCall): boolean {
    return this.#room.giveUp(held);
  }

  /** Ends a reservation with what was used; undefined = as reserved. False if it had ended. */
  settle(reservation: ReservationId, actual: CostVector | undefined, nowMs: number): boolean {
    const chain = this.#engine.chainOf(reservation);
    const startedAtMs = this.#engine.startedAtMs(reservation);
    if (chain === undefined || startedAtMs === undefined) return false;
    const shares = chain.shared.length === 0 ? undefined : this.shared;
    shares?.beforeSettling(chain.slots, nowMs);
    this.#engine.settle(reservation, actual, nowMs);
    shares?.afterSettling(chain.slots, startedAtMs, nowMs);
    this.#room.ended(chain, nowMs - startedAtMs, nowMs);
    this.#durable?.touch(chain.slots);
    return true;
  }

  /** What an open call has used so far, and what it is to hold under learned limits, cumulative by unit; moves its deadline. */
  topUp(reservation: ReservationId, usedSoFar: CostVector, nowMs: number, held?: CostVector): boolean {
    const chain = this.#engine.chainOf(reservation);
    if (chain !== undefined) this.#durable?.touch(chain.slots);
    return this.#engine.topUp(reservation, usedSoFar, nowMs, held);
  }

  /**
   * Whoever asked for this admission may use it later than now: until `release`, or the end of the call, its token buckets fill
   * by so much less, so that what it takes then cannot meet a bucket that has refilled. Right after the admission.
   */
  withhold(reservation: ReservationId, nowMs: number): void {
    this.#engine.withhold(reservation, nowMs);
  }

  /** What was withheld has been used, or never will be. Before the call is settled. */
  release(reservation: ReservationId, nowMs: number): void {
    this.#engine.release(reservation, nowMs);
  }

  /** An open call ends as reserved so long after now unless there is news of it. False if it had ended. */
  renew(reservation: ReservationId, ttlMs: number, nowMs: number): boolean {
    return this.#engine.renew(reservation, ttlMs, nowMs);
  }

  /** Charges every call of a tool that is still running for the time that it has run. Call it every second. */
  chargeRunning(nowMs: number): void {
    for (const chain of this.#engine.chargeRunning(nowMs)) this.#durable?.touch(chain.slots);
  }

  /**
   * Use that must be saved before any call that was admitted goes out, in one step; undefined when that is nothing.
   * `useSaved` tells that it was.
   */
  dueUse(nowMs: number): DueUse | undefined {
    return this.#durable?.due(nowMs);
  }

  useSaved(due: DueUse): void {
    this.#durable?.written(due);
  }

  /**
   * Brings budgets that other processes spend too to what is saved of them now: with `isAll` all that are here, and each that is made
   * until `dueUse`. Nobody else may change them before what is due then is saved.
   */
  adoptUse(find: FindUse, isAll: boolean, nowMs: number): void {
    // Who is held waits for what calls of others give back, too.
    if (this.#durable?.adopt(find, isAll, nowMs)) this.#room.tryAll(nowMs);
  }

  /** Was anything of the buckets of this chain charged that must be saved and is not? As of the last `dueUse`. */
  isUnsaved(chain: Chain): boolean {
    return this.#durable?.isUnsaved(chain.slots) ?? false;
  }

  /** Was a budget of this chain charged something that is not saved? Then its call must not go out. */
  isBudgetUnsaved(chain: Chain): boolean {
    return this.#durable?.isBudgetUnsaved(chain.slots) ?? false;
  }

  /** All use as it is: what an end in order saves. */
  exactUse(nowMs: number): DueUse | undefined {
    return this.#durable?.exact(nowMs);
  }

  /** The use of all other buckets that refill: worth something only to whoever goes on at once. */
  exactFastUse(nowMs: number): readonly UseRecord[] {
    return this.#durable?.exactOfFast(nowMs) ?? [];
  }

  /**
   * Settles as reserved what has been open too long, and forgets what may be forgotten. Call it every few seconds. What was
   * settled.
   */
  sweep(nowMs: number): readonly ReservationId[] {
    const overdue = this.#engine.overdue(nowMs);
    for (const reservation of overdue) this.settle(reservation, undefined, nowMs);
    this.idle.catchUp(nowMs);
    this.#keys.sweep(nowMs);
    this.#room.sweep(nowMs);
    return overdue;
  }

  /** What owners said is left of the shared limits of this call, by rule: for standings and previews alone. */
  noteShared(call: Call, remaining: ReadonlyMap<string, number>, nowMs: number): void {
    const { rules, slots, shared } = this.#chains.chainOf(call, nowMs);
    for (const at of shared) {
      const level = remaining.get((rules[at] as LimitRule).id);
      const slot = slots[at] as number;
      if (level !== undefined && !this.#buckets.isShare(slot)) this.#buckets.mirror(slot, level, nowMs);
    }
  }

  /** How the limits of this chain stand. */
  standings(chain: Chain, nowMs: number): Standing[] {
    return chain.rules.map((rule, i) => this.#standings.of(rule, chain.slots[i] as number, nowMs));
  }

  /** The limit of this chain of which the largest share is used, and its position; undefined where none applies. */
  tightest(chain: Chain, nowMs: number): { readonly at: number; readonly standing: Standing } | undefined {
    return this.#standings.tightest(chain, nowMs);
  }

  /** Of the budget at this position: see `Standings.spentPercent`. */
  spentPercent({ rules, slots }: Chain, at: number, granted?: number): number | undefined {
    return this.#standings.spentPercent(rules[at] as LimitRule, slots[at] as number, granted);
  }

  /** The limits of an admitted call that have newly reached a band of their `warnAt`. Each band once. */
  warnings(chain: Chain, nowMs: number): Warning[] {
    return this.#standings.warnings(chain, nowMs);
  }

  /** How every bucket of a rule stands, or those that this call could use, with the values of `rule.per`. Charges nothing. */
  *standingsByKey(rule: LimitRule, nowMs: number, call?: Call): Iterable<KeyStanding> {
    for (const { slot, key, trust, verifiedUser, isOverflow } of this.#keys.entriesOf(rule, call)) {
      const standing = this.#standings.of(rule, slot, nowMs);
      const usedPerS = this.#standings.usedPerS(slot, nowMs);
      yield {
        key,
        trust,
        verifiedUser,
        isOverflow,
        standing,
        usedPerS,
        budget: this.#standings.budgetOf(slot, standing),
      };
    }
  }

  #wholeChainOf({ call, terms, countedBy }: ChainRequest, nowMs: number): Chain {
    if (terms?.kind === 'asked') return this.#chains.chainOfRules(terms.rules, call, nowMs);
    const chain = this.#chains.chainOf(call, nowMs);
    return countedBy === undefined ? chain : chainUncounted(chain, countedBy);
  }

  /** The buckets that this process decides about. `isNew`: the call has just come. */
  #ownChainOf(request: ChainRequest, isNew: boolean, nowMs: number): Chain {
    const whole = this.#wholeChainOf(request, nowMs);
    if (this.idle.isOn) this.idle.called(whole, nowMs);
    const elsewhere =
      whole.shared.length === 0 ? whole.shared : this.#keptElsewhere(whole, request, isNew, nowMs);
    const chain = elsewhere.length === 0 ? whole : chainWithout(whole, elsewhere);
    return this.#forSession(chain, request.call, nowMs);
  }

  /** Positions of the buckets that are at owners. Those without one are taken over, and parts that were lent are used. */
  #keptElsewhere(
    { rules, slots, shared }: Chain,
    { call, cost, terms }: ChainRequest,
    isNew: boolean,
    nowMs: number,
  ): readonly number[] {
    const known = terms?.kind === 'granted' ? terms : undefined;
    // A call with terms comes back from an owner, and was counted before it went there.
    const demand = { call, cost, isNew: isNew && terms === undefined };
    return shared.filter((at) => {
      const rule = rules[at] as LimitRule;
      const slot = slots[at] as number;
      if (known?.alone?.has(rule.id)) {
        this.#buckets.takeOver(slot);
        this.shared?.takeOver(slot, nowMs);
        return false;
      }
      return known?.rules.has(rule.id) === true || this.shared?.isLocal(rule, slot, demand, nowMs) !== true;
    });
  }

  #forSession(chain: Chain, { session }: Call, nowMs: number): Chain {
    return chain.sessions.length === 0 ? chain : chainOfSession(chain, session, this.#buckets, nowMs);
  }

  /** Decides a newcomer as far as that is possible without waiting. */
  #attempt(request: DecideRequest, chain: Chain, nowMs: number): Attempt<FinalDecision> {
    if (!this.#room.isAheadOf(chain, request.cost)) return this.#reserve(request, chain, nowMs);
    const denial = findPermanentDenial(request, chain, 'Enforce');
    if (denial !== undefined) return { kind: 'final', final: { kind: 'deny', denial } };
    const demands = this.#engine.demands(chain, this.#fit(request, chain, nowMs).cost, nowMs);
    return demands.kind === 'short' ? demands : { kind: 'final', final: tooLarge(chain, demands.shortages) };
  }

  /** Reserves unless the call can never be admitted. */
  #reserve(request: DecideRequest, chain: Chain, nowMs: number): Attempt<FinalDecision> {
    const denial = findPermanentDenial(request, chain, 'Enforce');
    if (denial !== undefined) return { kind: 'final', final: { kind: 'deny', denial } };
    const atOnce = this.#engine.tryReserve(chain, request.cost, nowMs);
    if (atOnce !== NOT_RESERVED) {
      if (chain.sessions.length > 0)
        addSession(chain, request.call.session, this.#buckets, { nowMs, shadowed: [] });
      return this.#admitted(request, chain, atOnce, undefined);
    }
    const fitted = this.#fit(request, chain, nowMs);
    const result = this.#engine.reserve(chain, fitted.cost, nowMs);
    switch (result.kind) {
      case 'short':
        return result;
      case 'too-large':
        return { kind: 'final', final: tooLarge(chain, result.shortages) };
      case 'admitted': {
        addSession(chain, request.call.session, this.#buckets, { nowMs, shadowed: result.shadowed });
        const shadow = this.#denyShadowed(request, chain, result.shadowed, nowMs);
        return this.#admitted(fitted, chain, result.reservation, shadow);
      }
    }
  }

  /** With the largest cap that its strict limits have room for. */
  #fit(request: DecideRequest, chain: Chain, nowMs: number): DecideRequest {
    return fitOutput(request, this.#engine, chain, nowMs);
  }

  /** `shadow`: what Shadow rules would have refused by their levels. */
  #admitted(
    request: DecideRequest,
    chain: Chain,
    reservation: ReservationId,
    shadow: Denial | undefined,
  ): Attempt<FinalDecision> {
    this.#room.admitted(chain, request);
    this.#durable?.touch(chain.slots);
    const final = {
      kind: 'allow',
      reservation,
      chain: chain.whole ?? chain,
      cap: sentCapOf(request, chain),
      shadow: findPermanentDenial(request, chain, 'Shadow') ?? shadow,
    } as const;
    return { kind: 'final', final };
  }

  /** What the Shadow rules at these positions would have said. They were not charged: their levels are as they were. */
  #denyShadowed(
    request: DecideRequest,
    chain: Chain,
    shadowed: readonly number[],
    nowMs: number,
  ): Denial | undefined {
    if (shadowed.length === 0) return undefined;
    // They would have lowered its cap first.
    const { cost } = lowerOutput(request, request.output?.least ?? 0);
    const { kind, shortages } = this.#engine.demandsAt(chain, cost, shadowed, nowMs);
    if (kind === 'too-large') return denyTooLarge(chain, shortages);
    const short = shortages.filter(({ missing }) => missing > 0);
    if (short.length === 0) return undefined;
    const waits = short.map((demand) => ({ ...demand, waitMs: this.#room.leastWaitMs(demand) }));
    waits.sort((a, b) => b.waitMs - a.waitMs);
    return this.#denyUntil(chain, waits, waits[0]?.waitMs ?? 0);
  }

  #denyUntil(chain: Chain, shortages: readonly Demand[], waitMs: number): Denial {
    const [binding] = shortages;
    const isOverflow = binding !== undefined && this.#keys.isOverflow(binding.slot);
    const denial = denyUntil(chain, shortages, waitMs, isOverflow);
    if (binding && denial.reason === 'BUDGET_EXHAUSTED') this.#standings.denied(binding.slot, binding.amount);
    return denial;
  }

  /** A held call once more. Policies and levels have moved on: it may be short of what its limit does not hold for. */
  #tryHeld(held: HeldCall, nowMs: number): HeldAttempt<Woken['decision']> {
    const chain = this.#ownChainOf(held, false, nowMs);
    const toAsk = toAskOf(chain, held.terms);
    if (toAsk.length > 0) return { kind: 'final', final: { kind: 'ask', rules: toAsk } };
    const tried = this.#reserve(withSums(asRequest(held), chain), chain, nowMs);
    const isHoldable = ({ at, missing, returnable, waitMs }: Demand): boolean => {
      const { maxWaitMs, shape } = chain.rules[at] as LimitRule;
      const isUsedUp = shape.calendar !== undefined && missing > returnable;
      return maxWaitMs > 0 && !(isUsedUp && nowMs + waitMs > held.deadlineMs);
    };
    if (tried.kind === 'final') return tried;
    return tried.shortages.every(isHoldable) ? { ...tried, chain } : { kind: 'unholdable' };
  }

  /** A held call whose time is over is decided like a newcomer that may not be held. */
  #lastWord(held: HeldCall, nowMs: number): Woken['decision'] {
    const decision = this.decide(asRequest(held), nowMs);
    if (decision.kind === 'hold') throw new Error('a call was held beyond its deadline');
    return decision;
  }
}

/** A held call once more, as one that may not be held. */
function asRequest({ callerHash, ...held }: HeldCall): DecideRequest {
  return { ...held, maxHoldMs: 0, callerHash: () => callerHash };
}

/** The rules beside this chain whose owners have not granted the call what it asks. */
function toAskOf({ whole, rules }: Chain, terms: SharedTerms | undefined): readonly LimitRule[] {
  if (whole === undefined) return NOTHING_TO_ASK;
  const granted = terms?.kind === 'granted' ? terms.rules : undefined;
  return whole.rules.filter((rule) => !rules.includes(rule) && !granted?.has(rule.id));
}

function findPermanentDenial(request: DecideRequest, chain: Chain, mode: Mode): Denial | undefined {
  const { call, cost, metering, isUnbounded } = request;
  return (
    denyForbidden(chain, call, cost, mode) ??
    denyUnsummed(request, chain, mode) ??
    denyUnmetered(chain, metering, mode, call.model) ??
    (isUnbounded ? denyUnbounded(chain, mode) : undefined)
  );
}

function tooLarge(chain: Chain, shortages: readonly Demand[]): FinalDecision {
  return { kind: 'deny', denial: denyTooLarge(chain, shortages) };
}

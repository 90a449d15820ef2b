// The entry point for every call in a sidecar: `decide` allows, holds or denies it, and `settle` ends it.
//
// The governor checks stops and session bounds, and leaves limits to the Decider. It adds what the Decider lacks: a
// clock and timers, reserve requests to the owners of shared limits (waiting-calls.ts), and saving (use-saver.ts).

import { AdaptiveLimits, STEP_MS } from '../../core/adaptive/adaptive-limits.ts';
import type { Call } from '../../core/call/call.ts';
import { LEARNED, NO_COST } from '../../core/call/cost.ts';
import { type CostVector, VECTOR_LENGTH } from '../../core/call/unit.ts';
import type { Chain } from '../../core/chain/chain.ts';
import type { DecideRequest, SharedTerms } from '../../core/chain/decide-request.ts';
import type { ReservationId } from '../../core/chain/engine.ts';
import { Decider, type DeciderBounds } from '../../core/decide/decider.ts';
import type { Decision, FinalDecision, Preview } from '../../core/decide/decision.ts';
import { denyUnsaved } from '../../core/decide/deny.ts';
import { sentCapOf } from '../../core/decide/output-cap.ts';
import { SessionBounds } from '../../core/decide/session-bounds.ts';
import { UNSENT } from '../../core/decide/settlement.ts';
import { type RestrictedTool, type TaskTimes, ToolPolicies } from '../../core/decide/tool-policies.ts';
import { type Denial, policyLabel } from '../../core/denial/denial.ts';
import { type BudgetAct, type BudgetResult, isDone } from '../../core/extra/budget-act.ts';
import type { BucketName, DueUse, FindUse, UseRecord } from '../../core/key/durable-use.ts';
import type { ShareHolder } from '../../core/lease/sidecar/share-holder.ts';
import { SidecarShares } from '../../core/lease/sidecar/sidecar-shares.ts';
import { type LimitRule, type PolicySet, policyOf } from '../../core/policy/plan.ts';
import type { Mode } from '../../core/policy/policy.ts';
import { NORMAL, type Priorities } from '../../core/policy/priority.ts';
import type { Stop } from '../../core/policy/stop-rule.ts';
import type { HeldCall } from '../../core/queue/hold-queue.ts';
import type { Standing, Warning } from '../../core/view/standing.ts';
import type { Clock } from '../../runtime/clock.ts';
import { ActiveStops, type StopSource } from './active-stops.ts';
import { CountedCalls } from './counted-calls.ts';
import { OpenCalls } from './open-calls.ts';
import type { Grant, SharedLimits } from './shared-limits.ts';
import type { Waited } from './waited.ts';
import { toTerms, WaitingCall } from './waiting-call.ts';

/** A call that waits for its decision. */
export type Hold = {
  /** Cancels the wait, because the caller has gone. Returns how long it waited; undefined if it was already decided. */
  giveUp(): Waited | undefined;
};

/**
 * `spreads`: lease shares of shared limits, instead of reserving each call at an owner (docs/adr/0021-local-shares.md).
 */
export type GovernorBounds = DeciderBounds & { readonly spreads?: boolean };

/** An allowed call's reservation in this process. */
type Admission = Extract<FinalDecision, { kind: 'allow' }>;

/** How often overdue reservations are settled and full buckets evicted. */
const SWEEP_INTERVAL_MS = 5_000;

/** How often running tool calls are charged for their elapsed time. */
const CHARGE_INTERVAL_MS = 1_000;

/** Storage in which the use of budgets and slow buckets persists across restarts. */
export type Saving = {
  /** The use that the previous run saved. */
  readonly saved: readonly UseRecord[];
  /** Saves atomically, and durably before it returns. False on failure. */
  save(due: DueUse): boolean;
};

/** Storage for budgets that other processes on this machine spend too. Only one may decide or settle at a time. */
export interface SharedSpending {
  /** True if there are such budgets. */
  readonly isOn: boolean;
  /** All saved use. */
  load(): readonly UseRecord[];
  /**
   * Takes the lock until `end`, and lets `adopt` read what other processes have used. `isAll`: any budget may have
   * changed. False if that fails: do not call `end` then.
   */
  begin(adopt: (find: FindUse, isAll: boolean) => void): boolean;
  /** Saves atomically and releases the lock. False if saving fails. */
  end(due: DueUse | undefined): boolean;
}

/** How often held calls poll for refunds from calls of other processes. */
const LOOK_INTERVAL_MS = 250;

/** Enforces all limits of this process. */
export class Governor {
  /** Tool calls that were counted in a model's response, and may still arrive. */
  readonly countedCalls: CountedCalls;
  readonly adaptive: Omit<AdaptiveLimits, 'apply' | 'step'>;
  readonly #adaptive: AdaptiveLimits;
  #adapter: NodeJS.Timeout | undefined;
  /** Changed by `applyStops`. */
  readonly stops: Omit<ActiveStops, 'set'>;
  readonly #stops: ActiveStops;
  readonly #sessions = new SessionBounds();
  readonly #clock: Clock;
  readonly #saving: Saving | undefined;
  readonly #spending: SharedSpending | undefined;
  readonly #decider: Decider<SidecarShares>;
  readonly #shared: SharedLimits | undefined;
  readonly #held = new Map<HeldCall, WaitingCall>();
  /** Calls that are held here, or that wait for an owner's reply. */
  readonly #waiting = new OpenCalls<WaitingCall>();
  /** What owners have reserved for open calls. */
  readonly #grants = new Map<ReservationId, readonly Grant[]>();
  readonly #sweeper: NodeJS.Timeout;
  readonly #charger: NodeJS.Timeout;
  #tools = new ToolPolicies({ rules: [], tools: [] });
  #waker: NodeJS.Timeout | undefined;
  #isWakePaused = false;
  #hasCheaperModels = false;

  /**
   * Without `saving`, all buckets start full, except for the budgets in `spending`. `shared` is required if a policy
   * has limits that several sidecars share.
   */
  constructor(
    bounds: GovernorBounds,
    clock: Clock,
    {
      saving,
      spending,
      shared,
    }: {
      readonly saving?: Saving | undefined;
      readonly spending?: SharedSpending | undefined;
      readonly shared?: SharedLimits | undefined;
    } = {},
  ) {
    this.countedCalls = new CountedCalls(clock);
    this.#stops = new ActiveStops(clock);
    this.stops = this.#stops;
    this.#clock = clock;
    this.#saving = saving;
    this.#spending = spending;
    this.#shared = shared;
    const isShared = spending !== undefined;
    const past = { saved: isShared ? [] : saving?.saved, isShared };
    this.#decider = new Decider(bounds, past, bounds.spreads ? SidecarShares : undefined);
    this.#decider.setWallClock(clock.nowMs(), clock.wallMs());
    this.#adaptive = new AdaptiveLimits(this.#decider);
    this.adaptive = this.#adaptive;
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_INTERVAL_MS).unref();
    this.#charger = setInterval(() => this.#chargeRunning(), CHARGE_INTERVAL_MS).unref();
  }

  /** The active revision; 0 before the first policies. */
  get revision(): number {
    return this.#decider.policySet?.revision ?? 0;
  }

  /** The active rules; empty before the first policies. */
  get rules(): readonly LimitRule[] {
    return this.#decider.policySet?.rules ?? [];
  }

  /** The priorities of this process's agents. */
  get priorities(): Priorities {
    return this.#decider.policySet?.priorities ?? NORMAL;
  }

  /** The active policies by label, each with the revision since which it is active. */
  get policies(): ReadonlyMap<string, number> {
    const set = this.#decider.policySet;
    const rules = [...(set?.rules ?? []), ...(set?.tools ?? [])];
    const names = [...rules.map(policyOf), ...(set?.sessions ?? []).map(({ policy }) => policy)];
    return new Map(names.map((name) => [policyLabel(name), name.revision]));
  }

  /** Counts for metrics. */
  get counts(): Decider['counts'] {
    return this.#decider.counts;
  }

  /** Some rule, enforced or Shadow, or a stop can apply to a tool call in a model's response. */
  get seesModelTools(): boolean {
    return this.#tools.seesModelTools || this.#stops.stopsTools;
  }

  /** Some rule, enforced or Shadow, or a stop distinguishes tools from each other or from other calls. */
  get limitsTools(): boolean {
    return this.#tools.limitsTools || this.#stops.stopsTools;
  }

  /** Like `limitsTools`, without Shadow rules. */
  get enforcesTools(): boolean {
    return this.#tools.enforcesTools || this.#stops.stopsTools;
  }

  /** Some enforced policy removes denied tools from model requests. */
  get hidesTools(): boolean {
    return this.#tools.hidesTools;
  }

  /** Some enforced policy turns long calls into tasks. */
  get hasLongRunning(): boolean {
    return this.#tools.hasLongRunning;
  }

  /** Some budget, enforced or Shadow, names cheaper models. */
  get hasCheaperModels(): boolean {
    return this.#hasCheaperModels;
  }

  /** See `ToolPolicies.namesTool`. */
  namesTool(name: string): boolean {
    return this.#tools.namesTool(name);
  }

  /** Undefined unless an enforced policy denies this tool whatever its arguments are. Changes nothing. */
  restrictionOf(call: Call): RestrictedTool | undefined {
    return this.#tools.restrictionOf(call);
  }

  /** Undefined unless `spec.sessions` of a policy in this mode denies the call now. */
  sessionDenialOf(call: Call, mode: Mode): Denial | undefined {
    return this.#sessions.isOn ? this.#sessions.denialOf(call, mode, this.#clock.wallMs()) : undefined;
  }

  /** Undefined unless long calls of this tool become tasks. */
  longRunningOf(toolNames: readonly string[]): TaskTimes | undefined {
    return this.#tools.longRunningOf(toolNames);
  }

  /** Activates a policy set at once, for held calls too. */
  apply(policySet: PolicySet): void {
    if (this.#spending?.isOn) this.#decider.remember(this.#spending.load());
    this.#adaptive.apply(policySet, this.#now());
    clearInterval(this.#adapter);
    if (this.#adaptive.isOn) this.#adapter = setInterval(() => this.#adapt(), STEP_MS).unref();
    this.#tools = new ToolPolicies(policySet);
    this.#hasCheaperModels = policySet.rules.some(({ cheaperModels }) => cheaperModels !== undefined);
    this.#sessions.apply(policySet.sessions ?? []);
    this.#wake();
  }

  /** Replaces the stops of one source, and denies the waiting calls that they match. Front ends end the open calls. */
  applyStops(source: StopSource, stops: readonly Stop[]): void {
    this.#stops.set(source, stops);
    // Removing one call from the queue must not let through the next one, which may be stopped too.
    this.#isWakePaused = true;
    const denials = this.#waiting.all().flatMap((waiting) => {
      const denial = this.#stops.denialOf(waiting.request.call);
      const waited = denial && this.#giveUp(waiting);
      return denial && waited ? [() => waiting.decided({ kind: 'deny', denial }, waited)] : [];
    });
    this.#isWakePaused = false;
    for (const deny of denials) deny();
    if (this.#held.size > 0) this.#wake();
  }

  /** Changes a local budget and saves it. Held calls that fit now are decided before this returns. */
  changeBudget(act: BudgetAct): BudgetResult {
    const { budgets } = this.#decider;
    const result = this.#alone(() => budgets.change(act, this.#now()));
    this.#save();
    const isSaved = !isDone(result) || budgets.isSaved(act.bucket, this.#now());
    if (this.#held.size > 0) this.#wake();
    return isSaved ? result : { outcome: 'pending' };
  }

  /** The keys that have a bucket of their own under this rule. */
  bucketNamesOf(ruleId: string): Iterable<BucketName> {
    return this.#decider.budgets.namesOf(ruleId);
  }

  /** The shares that the owner of this shard leases to this process. */
  sharesOf(shard: number): ShareHolder | undefined {
    return this.#decider.shared?.of(shard);
  }

  /** Returns the decision, or returns a hold and later calls `decided` once. */
  decide(
    request: DecideRequest,
    decided: (decision: FinalDecision, waited: Waited) => void,
  ): FinalDecision | Hold {
    if (this.#sessions.isOn) this.#sessions.begin(request.call, this.#clock.wallMs());
    const denial = this.#stops.denialOf(request.call) ?? this.sessionDenialOf(request.call, 'Enforce');
    if (denial !== undefined) return { kind: 'deny', denial };
    const nowMs = this.#now();
    const decision = this.#alone(() => this.#decider.decide(request, nowMs));
    if (isFinal(decision)) return this.#onceSaved(decision, request.callerHash);
    const waiting = new WaitingCall(request, decided, nowMs);
    this.#waiting.add(waiting);
    this.#wait(waiting, decision, nowMs);
    return { giveUp: () => this.#giveUp(waiting) };
  }

  /** A dry run of `decide`: charges nothing, holds nothing and takes no queue position. */
  check(request: DecideRequest): Preview {
    const preview = this.#decider.check(
      { ...request, countedBy: this.countedCalls.peek(request.call) },
      this.#now(),
    );
    const denial = this.#stops.denialOf(request.call) ?? this.sessionDenialOf(request.call, 'Enforce');
    return denial === undefined ? preview : { kind: 'deny', chain: preview.chain, denial };
  }

  /**
   * Charges tool calls that have already happened, into debt if necessary. If an owner is unavailable, only the limits
   * and shares of this process are charged.
   */
  charge(request: DecideRequest, calls = 1): void {
    const actual = Array.from(request.cost, (units) => units * calls).slice(LEARNED, LEARNED + VECTOR_LENGTH);
    // A call that reserves nothing is allowed at every level. Settling it then charges the whole use.
    const free = { ...request, cost: NO_COST, maxHoldMs: 0 };
    const chargeHere = (terms?: SharedTerms): void => {
      const { reservation } = this.#alone(() => this.#decider.resume({ ...free, terms }, this.#now()));
      this.settle(reservation, actual);
    };
    // Always reserve at the owners: a share would accept a free call even before it has a bucket for the debt.
    const rules = this.check(free).chain?.rules.filter(({ shared }) => shared) ?? [];
    if (rules.length === 0) {
      chargeHere();
      return;
    }
    this.#shared?.reserve(free, rules, (answer) => {
      if (answer.kind === 'granted') {
        answer.grant.settle(actual);
        // Such calls never pass through `decide`, so `check` learns the remaining units only here.
        this.#decider.noteShared(request.call, remainingAfter(answer.remaining, rules, actual), this.#now());
      }
      chargeHere(answer.kind === 'granted' ? toTerms(undefined, rules, answer) : undefined);
    });
  }

  /** Ends a reservation and charges the actual use; undefined means as reserved. False if it had already ended. */
  settle(reservation: ReservationId, actual: CostVector | undefined): boolean {
    const settled = this.#alone(() => this.#decider.settle(reservation, actual, this.#now()));
    this.#settleGrants(reservation, actual);
    this.#save();
    if (this.#held.size > 0) this.#wake();
    return settled;
  }

  /** Moves the deadline of an open reservation to `ttlMs` from now. False if it had already ended. */
  renew(reservation: ReservationId, ttlMs: number): boolean {
    return this.#decider.renew(reservation, ttlMs, this.#clock.nowMs());
  }

  /** Reports what an open call has used so far, and the amounts to hold under learned limits. Both are cumulative. */
  topUp(reservation: ReservationId, usedSoFar: CostVector, held = usedSoFar): void {
    this.#alone(() => this.#decider.topUp(reservation, usedSoFar, this.#now(), held));
    for (const grant of this.#grants.get(reservation) ?? []) grant.topUp(usedSoFar, held);
    this.#save();
  }

  /** The current status of each limit of an allowed call. */
  standings(chain: Chain): Standing[] {
    return this.#decider.standings(chain, this.#now());
  }

  /** The limit of an allowed call with the highest usage in percent. */
  tightest(chain: Chain): ReturnType<Decider['tightest']> {
    return this.#decider.tightest(chain, this.#now());
  }

  /** See `Decider.spentPercent`. */
  spentPercent(chain: Chain, at: number, granted?: number): number | undefined {
    return this.#decider.spentPercent(chain, at, granted);
  }

  /** The limits of an allowed call that have just reached a band of their `warnAt`. */
  warnings(chain: Chain): Warning[] {
    return this.#decider.warnings(chain, this.#now());
  }

  /** The status of every bucket of a rule. Charges nothing. */
  standingsByKey(rule: LimitRule, call?: Call): ReturnType<Decider['standingsByKey']> {
    return this.#decider.standingsByKey(rule, this.#now(), call);
  }

  /** Stops the timers and saves the exact use. Give up all held calls first. */
  close(): void {
    const exact = this.#saving && this.#decider.exactUse(this.#now());
    if (exact !== undefined) this.#saving?.save(exact);
    clearInterval(this.#sweeper);
    clearInterval(this.#charger);
    clearInterval(this.#adapter);
    clearTimeout(this.#waker);
  }

  #giveUp(waiting: WaitingCall): Waited | undefined {
    if (this.#waiting.has(waiting)) this.#waiting.remove(waiting);
    return waiting.giveUp(this.#clock.nowMs());
  }

  /** Returns monotonic time. First resets the budgets whose period has ended. */
  #now(): number {
    const nowMs = this.#clock.nowMs();
    const { nextResetWallMs } = this.#decider;
    // Only budgets need the wall clock.
    if (nextResetWallMs === Number.POSITIVE_INFINITY) return nowMs;
    const wallMs = this.#clock.wallMs();
    if (wallMs >= nextResetWallMs) this.#decider.setWallClock(nowMs, wallMs);
    return nowMs;
  }

  /** Runs `step` under the lock on shared budgets: loads what other processes have used, and saves the result. */
  #alone<T>(step: () => T): T {
    const spending = this.#spending;
    const isAlone = spending?.begin((find, isAll) => this.#decider.adoptUse(find, isAll, this.#now()));
    // Without the lock, charges stay unsaved. `onceSaved` then denies every call that spends a budget.
    if (spending === undefined || isAlone !== true) return step();
    let due: DueUse | undefined;
    try {
      const result = step();
      due = this.#decider.dueUse(this.#clock.nowMs());
      return result;
    } finally {
      if (spending.end(due) && due !== undefined) this.#decider.useSaved(due);
    }
  }

  /** Saves the use that is due. False if some of it stays unsaved. */
  #save(): boolean {
    // `locked` has saved each step. Use that was charged without the lock must not be saved later.
    if (this.#spending?.isOn) return this.#decider.dueUse(this.#clock.nowMs()) === undefined;
    const due = this.#saving && this.#decider.dueUse(this.#clock.nowMs());
    if (due === undefined) return true;
    if (this.#saving?.save(due) !== true) return false;
    this.#decider.useSaved(due);
    return true;
  }

  /** Turns an allow into a denial if the call's use of a budget cannot be saved. Other limits go on unsaved. */
  #onceSaved(decision: FinalDecision, callerHash: () => number): FinalDecision {
    if (decision.kind !== 'allow' || this.#save()) return decision;
    if (!this.#decider.isBudgetUnsaved(decision.chain)) return decision;
    this.#alone(() => this.#decider.settle(decision.reservation, UNSENT, this.#now()));
    return { kind: 'deny', denial: denyUnsaved(callerHash()) };
  }

  #adapt(): void {
    if (this.#adaptive.step(this.#now())) this.#wake();
  }

  #chargeRunning(): void {
    this.#alone(() => this.#decider.chargeRunning(this.#now()));
    this.#save();
  }

  #sweep(): void {
    this.countedCalls.sweep();
    const nowMs = this.#now();
    // The wall clock may have been adjusted, which changes the waits for the end of a period.
    this.#decider.setWallClock(nowMs, this.#clock.wallMs());
    const overdue = this.#alone(() => this.#decider.sweep(nowMs));
    for (const reservation of overdue) this.#settleGrants(reservation, undefined);
    this.#save();
    if (this.#held.size > 0) this.#wake();
  }

  #wake(): void {
    if (this.#isWakePaused) return;
    const nowMs = this.#now();
    for (const { held, decision } of this.#alone(() => this.#decider.wake(nowMs))) {
      const waiting = this.#held.get(held);
      this.#held.delete(held);
      if (waiting === undefined) throw new Error('a held call was decided that nobody waits for');
      this.#goOn(waiting, decision, nowMs);
    }
    this.#schedule();
  }

  /** Concludes a waiting call with this decision, or lets it wait for the next thing. */
  #goOn(waiting: WaitingCall, decision: Decision, nowMs: number): void {
    if (!isFinal(decision)) {
      this.#wait(waiting, decision, nowMs);
      return;
    }
    if (decision.kind === 'allow') {
      const rules = waiting.takeGivenBack(nowMs);
      if (rules.length > 0) {
        waiting.sentToOwners(nowMs);
        this.#ask(waiting, rules, decision);
        return;
      }
    }
    waiting.waitsFor(() => false);
    if (this.#waiting.has(waiting)) this.#waiting.remove(waiting);
    const final = this.#onceSaved(decision, waiting.request.callerHash);
    if (final.kind === 'deny') waiting.release();
    else if (waiting.grants.length > 0) this.#grants.set(final.reservation, waiting.grants);
    waiting.decided(final, waiting.waited(nowMs));
  }

  #wait(waiting: WaitingCall, decision: Exclude<Decision, FinalDecision>, nowMs: number): void {
    if (decision.kind === 'needs-owner') {
      waiting.sentToOwners(nowMs);
      this.#ask(waiting, decision.rules);
      return;
    }
    const { held } = decision;
    waiting.giveBack(held.heldBy, nowMs);
    this.#held.set(held, waiting);
    waiting.waitsFor(() => {
      this.#held.delete(held);
      const wasWaiting = this.#decider.giveUp(held);
      if (this.#held.size > 0) this.#wake();
      return wasWaiting;
    });
    this.#schedule();
  }

  /** Sends a reserve request to the owners. `local`: a held call's reservation here, which it keeps meanwhile. */
  #ask(waiting: WaitingCall, rules: readonly LimitRule[], place?: Admission): void {
    if (this.#shared === undefined) throw new Error('shared limits, and nobody to ask for them');
    if (place?.cap !== undefined) waiting.lower(place.cap.tokens);
    const leave = (): void => {
      if (place !== undefined) this.#decider.settle(place.reservation, UNSENT, this.#now());
    };
    const giveUp = this.#shared.reserve(waiting.request, rules, (answer) => {
      const nowMs = this.#now();
      waiting.answered(answer, rules, nowMs);
      if (answer.kind === 'denied') {
        leave();
        this.#goOn(waiting, { kind: 'deny', denial: answer.denial }, nowMs);
      } else {
        this.#decider.noteShared(waiting.request.call, answer.remaining, nowMs);
        if (answer.alone.length > 0) leave();
        const isPlaced = place !== undefined && answer.alone.length === 0;
        const decision = isPlaced
          ? { ...place, cap: sentCapOf(waiting.request, place.chain) }
          : this.#decider.decide(waiting.request, nowMs);
        this.#goOn(waiting, decision, nowMs);
      }
      if (place !== undefined) this.#wake();
    });
    waiting.waitsFor(() => {
      giveUp();
      leave();
      if (place !== undefined) this.#wake();
      return true;
    });
  }

  #settleGrants(reservation: ReservationId, actual: CostVector | undefined): void {
    const grants = this.#grants.get(reservation);
    if (grants === undefined) return;
    this.#grants.delete(reservation);
    for (const grant of grants) grant.settle(actual);
  }

  #schedule(): void {
    clearTimeout(this.#waker);
    const waitMs = this.#decider.nextWakeMs() - this.#now();
    if (waitMs === Number.POSITIVE_INFINITY) return;
    const mostMs = this.#spending?.isOn ? LOOK_INTERVAL_MS : Number.POSITIVE_INFINITY;
    this.#waker = setTimeout(() => this.#wake(), Math.max(1, Math.min(waitMs, mostMs)));
  }
}

function remainingAfter(
  before: ReadonlyMap<string, number>,
  rules: readonly LimitRule[],
  used: CostVector,
): Map<string, number> {
  const known = rules.filter(({ id }) => before.has(id));
  return new Map(known.map(({ id, unitIndex }) => [id, (before.get(id) ?? 0) - (used[unitIndex] ?? 0)]));
}

function isFinal(decision: Decision): decision is FinalDecision {
  return decision.kind === 'allow' || decision.kind === 'deny';
}

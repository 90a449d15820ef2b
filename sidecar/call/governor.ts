// The entry point for every call in a sidecar: `decide` allows, holds or denies it, and `settle` ends it.
//
// The governor checks stops and session bounds, and leaves limits to core/decide/decider.ts. It adds what the decider
// lacks: a clock, timers and I/O. Holds and reserve requests are in waiting-calls.ts, saving in use-persistence.ts.

import { AdaptiveLimits, STEP_MS } from '../../core/adaptive/adaptive-limits.ts';
import type { Call } from '../../core/call/call.ts';
import { LEARNED, NO_COST } from '../../core/call/cost.ts';
import type { Delegation } from '../../core/call/delegation.ts';
import { type CostVector, VECTOR_LENGTH } from '../../core/call/unit.ts';
import type { Chain } from '../../core/chain/chain.ts';
import type { DecideRequest, SharedTerms } from '../../core/chain/decide-request.ts';
import type { ReservationId } from '../../core/chain/engine.ts';
import { Decider, type DeciderBounds } from '../../core/decide/decider.ts';
import { type FinalDecision, isFinal, type Preview } from '../../core/decide/decision.ts';
import { SessionBounds } from '../../core/decide/session-bounds.ts';
import { UNSENT } from '../../core/decide/settlement.ts';
import { type RestrictedTool, type TaskTimes, ToolPolicies } from '../../core/decide/tool-policies.ts';
import { type Denial, policyLabel } from '../../core/denial/denial.ts';
import { type BudgetAct, type BudgetResult, isDone } from '../../core/extra/budget-act.ts';
import type { BucketName } from '../../core/key/durable-use.ts';
import type { ShareHolder } from '../../core/lease/sidecar/share-holder.ts';
import { SidecarShares } from '../../core/lease/sidecar/sidecar-shares.ts';
import type { PayerPolicies } from '../../core/policy/delegated-rules.ts';
import { type LimitRule, type PolicySet, policyOf } from '../../core/policy/plan.ts';
import type { Mode } from '../../core/policy/policy.ts';
import { NORMAL, type Priorities } from '../../core/policy/priority.ts';
import type { Stop } from '../../core/policy/stop-rule.ts';
import type { Standing, Warning } from '../../core/view/standing.ts';
import type { Clock } from '../../runtime/clock.ts';
import { ActiveStops, type StopSource } from './active-stops.ts';
import { CountedCalls } from './counted-calls.ts';
import { DeciderClock } from './decider-clock.ts';
import { DelegatedCalls } from './delegated-calls.ts';
import { DelegatedPolicies } from './delegated-policies.ts';
import type { SharedLimits } from './shared-limits.ts';
import { pastOf, UsePersistence, type UseStorage } from './use-persistence.ts';
import type { Waited } from './waited.ts';
import { toTerms, type WaitingCall } from './waiting-call.ts';
import { type Hold, WaitingCalls } from './waiting-calls.ts';

/** `spreads`: lease shares of shared limits instead of reserving each call (docs/adr/0021-local-shares.md). */
export type GovernorBounds = DeciderBounds & { readonly spreads?: boolean };

/** What a governor is connected to. `shared` is required if a policy has limits that several sidecars share. */
type GovernorPorts = UseStorage & { readonly shared?: SharedLimits | undefined };

/** How often overdue reservations are settled and full buckets evicted. */
const SWEEP_INTERVAL_MS = 5_000;

/** How often running tool calls are charged for their elapsed time. */
const CHARGE_INTERVAL_MS = 1_000;

/** Enforces all limits of this process. */
export class Governor {
  /** Tool calls that were counted in a model's response, and may still arrive. */
  readonly countedCalls: CountedCalls;
  readonly adaptive: Omit<AdaptiveLimits, 'apply' | 'step'>;
  /** Changed by `applyStops`. */
  readonly stops: Omit<ActiveStops, 'set'>;

  readonly #clock: Clock;
  readonly #decider: Decider<SidecarShares>;
  readonly #deciderClock: DeciderClock;
  readonly #persistence: UsePersistence;
  readonly #waiting: WaitingCalls;
  readonly #owners: SharedLimits | undefined;
  readonly #adaptive: AdaptiveLimits;
  readonly #stops: ActiveStops;
  readonly #sessions = new SessionBounds();
  readonly #delegated = new DelegatedCalls({
    decide: (request, decided) => this.#decideLimits(request, decided),
    release: (reservation) => this.settle(reservation, UNSENT),
    rules: () => this.#decider.policySet?.rules ?? [],
    stopOf: (call) => this.#stops.denialOf(call),
  });
  readonly #delegatedPolicies = new DelegatedPolicies();
  #tools = new ToolPolicies({ rules: [], tools: [] });
  #hasCheaperModels = false;

  readonly #sweepTimer: NodeJS.Timeout;
  readonly #chargeTimer: NodeJS.Timeout;
  #adaptTimer: NodeJS.Timeout | undefined;

  constructor(bounds: GovernorBounds, clock: Clock, ports: GovernorPorts = {}) {
    this.#clock = clock;
    this.#owners = ports.shared;
    this.#decider = new Decider(bounds, pastOf(ports), bounds.spreads ? SidecarShares : undefined);
    this.#deciderClock = new DeciderClock(clock, this.#decider);
    const clocked = { decider: this.#decider, clock, deciderClock: this.#deciderClock };
    this.#persistence = new UsePersistence(clocked, ports);
    this.#waiting = new WaitingCalls(clocked, this.#persistence, ports.shared);
    this.countedCalls = new CountedCalls(clock);
    this.#stops = new ActiveStops(clock);
    this.stops = this.#stops;
    this.#adaptive = new AdaptiveLimits(this.#decider);
    this.adaptive = this.#adaptive;
    this.#sweepTimer = setInterval(() => this.#sweep(), SWEEP_INTERVAL_MS).unref();
    this.#chargeTimer = setInterval(() => this.#chargeRunning(), CHARGE_INTERVAL_MS).unref();
  }

  // Deciding

  /** Returns the decision, or returns a hold and later calls `decided` once. */
  decide(
    request: DecideRequest,
    decided: (decision: FinalDecision, waited: Waited) => void,
  ): FinalDecision | Hold {
    if (this.#sessions.isOn) this.#sessions.begin(request.call, this.#clock.wallMs());
    const denial = this.#stops.denialOf(request.call) ?? this.sessionDenialOf(request.call, 'Enforce');
    if (denial !== undefined) return { kind: 'deny', denial };
    return request.call.delegation === undefined
      ? this.#decideLimits(request, decided)
      : this.#delegated.decide(request, decided);
  }

  #decideLimits(request: DecideRequest, decided: WaitingCall['decided']): FinalDecision | Hold {
    const nowMs = this.#now();
    const decision = this.#persistence.locked(() => this.#decider.decide(request, nowMs));
    if (isFinal(decision)) return this.#persistence.onceSaved(decision, request.callerHash);
    return this.#waiting.add(request, decision, decided, nowMs);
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

  /** Undefined unless `spec.sessions` of a policy in this mode denies the call now. */
  sessionDenialOf(call: Call, mode: Mode): Denial | undefined {
    return this.#sessions.isOn ? this.#sessions.denialOf(call, mode, this.#clock.wallMs()) : undefined;
  }

  /**
   * Charges tool calls that have already happened, into debt if necessary. If an owner is unavailable, only the limits
   * and shares of this process are charged.
   */
  charge(request: DecideRequest, calls = 1): void {
    this.#delegated.chargeAll(request.call, (call) => this.#chargeOne({ ...request, call }, calls));
  }

  /** Returns the rules that apply. */
  #chargeOne(request: DecideRequest, calls: number): readonly LimitRule[] {
    const actual = Array.from(request.cost, (units) => units * calls).slice(LEARNED, LEARNED + VECTOR_LENGTH);
    // A call that reserves nothing is allowed at every level. Settling it then charges the whole use.
    const free = { ...request, cost: NO_COST, maxHoldMs: 0 };
    const chargeHere = (terms?: SharedTerms): void => {
      const { reservation } = this.#persistence.locked(() =>
        this.#decider.resume({ ...free, terms }, this.#now()),
      );
      this.settle(reservation, actual);
    };
    // Always reserve at the owners: a share would accept a free call even before it has a bucket for the debt.
    const all = this.check(free).chain?.rules ?? [];
    const rules = all.filter(({ shared }) => shared);
    if (rules.length === 0) {
      chargeHere();
      return all;
    }
    this.#owners?.reserve(free, rules, (answer) => {
      if (answer.kind === 'granted') {
        answer.grant.settle(actual);
        // Such calls never pass through `decide`, so `check` learns the remaining units only here.
        this.#decider.noteShared(request.call, remainingAfter(answer.remaining, rules, actual), this.#now());
      }
      chargeHere(answer.kind === 'granted' ? toTerms(undefined, rules, answer) : undefined);
    });
    return all;
  }

  // Open calls

  /** Ends a reservation and charges the actual use; undefined means as reserved. False if it had already ended. */
  settle(reservation: ReservationId, actual: CostVector | undefined): boolean {
    for (const ofPayer of this.#delegated.take(reservation)) this.settle(ofPayer, actual);
    const settled = this.#persistence.locked(() => this.#decider.settle(reservation, actual, this.#now()));
    this.#waiting.settleGrants(reservation, actual);
    this.#persistence.save();
    this.#waiting.wakeIfHeld();
    return settled;
  }

  /** Reports what an open call has used so far, and the amounts to hold under learned limits. Both are cumulative. */
  topUp(reservation: ReservationId, usedSoFar: CostVector, held = usedSoFar): void {
    for (const ofPayer of this.#delegated.besides(reservation)) this.topUp(ofPayer, usedSoFar, held);
    this.#persistence.locked(() => this.#decider.topUp(reservation, usedSoFar, this.#now(), held));
    this.#waiting.topUpGrants(reservation, usedSoFar, held);
    this.#persistence.save();
  }

  /** Moves the deadline of an open reservation to `ttlMs` from now. False if it had already ended. */
  renew(reservation: ReservationId, ttlMs: number): boolean {
    for (const ofPayer of this.#delegated.besides(reservation)) this.renew(ofPayer, ttlMs);
    return this.#decider.renew(reservation, ttlMs, this.#clock.nowMs());
  }

  // Changing policies, stops and budgets

  /** Activates a policy set at once, for held calls too. `payerPolicies`: those of agents that may call this one. */
  apply(policySet: PolicySet, payerPolicies?: PayerPolicies): void {
    this.#activate(this.#delegatedPolicies.apply(policySet, payerPolicies));
  }

  /** Activates the limits of these payers. Call it before a call that is made for them is read. */
  activatePayers(delegation: Delegation): void {
    const grown = this.#delegatedPolicies.add(delegation);
    if (grown !== undefined) this.#activate(grown);
  }

  #activate(policySet: PolicySet): void {
    this.#persistence.loadShared();
    // This applies the policies to the decider too.
    this.#adaptive.apply(policySet, this.#now());
    clearInterval(this.#adaptTimer);
    if (this.#adaptive.isOn) this.#adaptTimer = setInterval(() => this.#adapt(), STEP_MS).unref();
    this.#tools = new ToolPolicies(policySet);
    this.#hasCheaperModels = policySet.rules.some(({ cheaperModels }) => cheaperModels !== undefined);
    this.#sessions.apply(policySet.sessions ?? []);
    this.#waiting.wake();
  }

  /** Replaces the stops of one source, and denies the waiting calls that they match. Front ends end the open calls. */
  applyStops(source: StopSource, stops: readonly Stop[]): void {
    this.#stops.set(source, stops);
    this.#waiting.denyAll((call) => this.#stops.denialOf(call));
  }

  /** Changes a local budget and saves it. Held calls that fit now are decided before this returns. */
  changeBudget(act: BudgetAct): BudgetResult {
    const { budgets } = this.#decider;
    const result = this.#persistence.locked(() => budgets.change(act, this.#now()));
    this.#persistence.save();
    const isSaved = !isDone(result) || budgets.isSaved(act.bucket, this.#now());
    this.#waiting.wakeIfHeld();
    return isSaved ? result : { outcome: 'pending' };
  }

  // What the active policies contain

  /** The active revision; 0 before the first policies. */
  get revision(): number {
    return this.#decider.policySet?.revision ?? 0;
  }

  /** The active rules of this process's agents; empty before the first policies. */
  get rules(): readonly LimitRule[] {
    return this.#delegatedPolicies.without(this.#decider.policySet?.rules ?? []);
  }

  /** The priorities of this process's agents. */
  get priorities(): Priorities {
    return this.#decider.policySet?.priorities ?? NORMAL;
  }

  /** The active policies by label, each with the revision since which it is active. */
  get policies(): ReadonlyMap<string, number> {
    const set = this.#decider.policySet;
    const rules = [...this.rules, ...(set?.tools ?? [])];
    const names = [...rules.map(policyOf), ...(set?.sessions ?? []).map(({ policy }) => policy)];
    return new Map(names.map((name) => [policyLabel(name), name.revision]));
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

  /** Undefined unless long calls of this tool become tasks. */
  longRunningOf(toolNames: readonly string[]): TaskTimes | undefined {
    return this.#tools.longRunningOf(toolNames);
  }

  // The status of limits

  /** Counts for metrics. */
  get counts(): Decider['counts'] {
    return this.#decider.counts;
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

  /** The keys that have a bucket of their own under this rule. */
  bucketNamesOf(ruleId: string): Iterable<BucketName> {
    return this.#decider.budgets.namesOf(ruleId);
  }

  /** The shares that the owner of this shard leases to this process. */
  sharesOf(shard: number): ShareHolder | undefined {
    return this.#decider.shared?.of(shard);
  }

  // Time

  /** Stops the timers and saves the exact use. Give up all held calls first. */
  close(): void {
    this.#persistence.saveExactly();
    clearInterval(this.#sweepTimer);
    clearInterval(this.#chargeTimer);
    clearInterval(this.#adaptTimer);
    this.#waiting.close();
  }

  #now(): number {
    return this.#deciderClock.nowMs();
  }

  #adapt(): void {
    if (this.#adaptive.step(this.#now())) this.#waiting.wake();
  }

  #chargeRunning(): void {
    this.#persistence.locked(() => this.#decider.chargeRunning(this.#now()));
    this.#persistence.save();
  }

  #sweep(): void {
    this.countedCalls.sweep();
    const nowMs = this.#now();
    // The wall clock may have been adjusted, which changes the waits for the end of a period.
    this.#decider.setWallClock(nowMs, this.#clock.wallMs());
    const overdue = this.#persistence.locked(() => this.#decider.sweep(nowMs));
    for (const reservation of overdue) {
      this.#waiting.settleGrants(reservation, undefined);
      for (const ofPayer of this.#delegated.take(reservation)) this.settle(ofPayer, undefined);
    }
    this.#persistence.save();
    this.#waiting.wakeIfHeld();
  }
}

/** The units that remain under these rules after `used`, by rule id. */
function remainingAfter(
  before: ReadonlyMap<string, number>,
  rules: readonly LimitRule[],
  used: CostVector,
): Map<string, number> {
  const known = rules.filter(({ id }) => before.has(id));
  return new Map(known.map(({ id, unitIndex }) => [id, (before.get(id) ?? 0) - (used[unitIndex] ?? 0)]));
}

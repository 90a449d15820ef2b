// Enforces a sidecar's limits. `decide` either reserves a call's cost, holds the call, or denies it. `settle` ends the
// call.
//
// The governor wraps core/decide/decider.ts with a clock, timers and I/O. waiting-calls.ts handles holds and reserve
// requests, and usage-persistence.ts handles persistence. Stops and all other rules are admission steps that run before
// the governor (see admission.ts).

import { AdaptiveLimits, STEP_MS } from '../../core/adaptive/adaptive-limits.ts';
import { type BudgetAction, type BudgetResult, isDone } from '../../core/budgets/budget-action.ts';
import type { Correction } from '../../core/budgets/correction.ts';
import type { Call } from '../../core/call/call.ts';
import { LEARNED, NO_COST } from '../../core/call/cost.ts';
import type { Delegation } from '../../core/call/delegation.ts';
import { type CostVector, VECTOR_LENGTH } from '../../core/call/unit.ts';
import type { DecideRequest, SharedTerms } from '../../core/chain/decide-request.ts';
import { NOT_RESERVED, type ReservationId } from '../../core/chain/engine.ts';
import { NO_HOLD } from '../../core/chain/hold-policy.ts';
import { Decider, type DeciderBounds } from '../../core/decide/decider.ts';
import { type FinalDecision, isFinal, type Preview } from '../../core/decide/decision.ts';
import { bucketIdOf, toPayerCall } from '../../core/decide/payer-call.ts';
import { memberIdOf } from '../../core/key/member-rules.ts';
import type { ShareHolder } from '../../core/lease/sidecar/share-holder.ts';
import type { SidecarShares } from '../../core/lease/sidecar/sidecar-shares.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { ActiveRules, type PlannedPolicies } from './active-rules.ts';
import { BudgetProbe } from './budget-probe.ts';
import type { UnqueuedRequest } from './call-request.ts';
import { CountedCalls } from './counted-calls.ts';
import { DeciderClock } from './decider-clock.ts';
import { LimitViews } from './limit-views.ts';
import { type FindOuterCharges, type OuterCharge, withoutOuterCharges } from './outer-charges.ts';
import type { SharedLimits } from './shared-limits.ts';
import { ToolFacts } from './tool-facts.ts';
import { UsagePersistence, type UsageStorage } from './usage-persistence.ts';
import { toTerms, type WaitingCall } from './waiting-call.ts';
import { type Hold, WaitingCalls } from './waiting-calls.ts';

/** The governor's dependencies. */
type GovernorPorts = {
  /** Without it, all buckets start full. */
  readonly storage?: UsageStorage | undefined;
  /** Set if calls may also pass through a sidecar that uses the same storage. */
  readonly findOuterCharges?: FindOuterCharges | undefined;
  /** Whether a call also passes through an outer sidecar, which may use the same storage. */
  readonly isForwarded?: ((call: Call) => boolean) | undefined;
  /** Required if a policy has limits that several sidecars share. */
  readonly shared?: SharedLimits | undefined;
  /**
   * The class that leases shares of the shared limits, so that calls need not be reserved one by one
   * (design/lease-design.md). It is injected so that a sidecar without a control plane does not load it.
   */
  readonly Shares?: typeof SidecarShares | undefined;
};

const NO_CHARGES: readonly OuterCharge[] = [];

/** How often overdue reservations are settled and full buckets evicted. */
const SWEEP_INTERVAL_MS = 5_000;

/** How often running tool calls are charged for their elapsed time. */
const CHARGE_INTERVAL_MS = 1_000;

/** Enforces all limits of this process. */
export class Governor {
  /** Tool calls that were counted in a model's response. The agent may still send them through the sidecar. */
  readonly countedCalls: CountedCalls;
  readonly toolFacts: ToolFacts;
  readonly adaptive: Omit<AdaptiveLimits, 'apply' | 'step'>;
  readonly active: ActiveRules;
  readonly views: LimitViews;
  readonly budgetProbe: BudgetProbe;
  readonly persistence: Pick<UsagePersistence, 'isShared' | 'sync' | 'denyUnsaved' | 'refresh'>;

  readonly #clock: Clock;
  readonly #decider: Decider<SidecarShares>;
  readonly #deciderClock: DeciderClock;
  readonly #persistence: UsagePersistence;
  readonly #waiting: WaitingCalls;
  readonly #owners: SharedLimits | undefined;
  readonly #findOuterCharges: FindOuterCharges | undefined;
  readonly #isForwarded: GovernorPorts['isForwarded'];
  readonly #adaptive: AdaptiveLimits;
  readonly #delegatedPolicies = new DelegatedPolicies();

  readonly #sweepTimer: Timer;
  readonly #chargeTimer: Timer;
  #adaptTimer: Timer | undefined;

  constructor(bounds: DeciderBounds, clock: Clock, ports: GovernorPorts = {}) {
    this.#clock = clock;
    this.#owners = ports.shared;
    this.#findOuterCharges = ports.findOuterCharges;
    this.#isForwarded = ports.isForwarded;
    this.#decider = new Decider(bounds, { Machine: ports.storage?.Machine }, ports.Shares);
    this.#deciderClock = new DeciderClock(clock, this.#decider);
    const clocked = { decider: this.#decider, clock, deciderClock: this.#deciderClock };
    this.#persistence = new UsagePersistence(clocked, ports.storage);
    this.persistence = this.#persistence;
    this.#waiting = new WaitingCalls(clocked, this.#persistence, ports.shared);
    this.countedCalls = new CountedCalls(clock);
    this.toolFacts = new ToolFacts(clock);
    this.active = new ActiveRules(clock);
    this.views = new LimitViews(clocked);
    this.budgetProbe = new BudgetProbe(this.#decider, ports.shared);
    this.#adaptive = new AdaptiveLimits(this.#decider);
    this.adaptive = this.#adaptive;
    this.#sweepTimer = clock.every(SWEEP_INTERVAL_MS, () => this.#sweep());
    this.#chargeTimer = clock.every(CHARGE_INTERVAL_MS, () => this.#chargeRunning());
  }

  // Deciding

  /** Whether an outer sidecar may charge some calls instead of this one. */
  get hasOuter(): boolean {
    return this.#findOuterCharges !== undefined;
  }

  /** The rules that the methods below skip for this call, because an outer sidecar charges their buckets. */
  outerChargesOf(call: Call): readonly OuterCharge[] {
    return this.#findOuterCharges?.(call, this.active.policies.rules) ?? NO_CHARGES;
  }

  /**
   * Returns the decision if it is immediate. Otherwise returns a `Hold`, and calls `decided` once when the wait ends.
   */
  decide(given: DecideRequest, decided: WaitingCall['decided']): FinalDecision | Hold {
    const request = withoutOuterCharges(given, this.outerChargesOf(given.call));
    const nowMs = this.#now();
    const decision = this.#persistence.locked(() => this.#decider.decide(request, nowMs));
    if (isFinal(decision)) return this.#persistence.unlessUnsaved(decision, request.callerHash);
    return this.#waiting.add(request, decision, decided, nowMs);
  }

  /** Call before an allowed call is sent, so that it does not wait for this reservation at an outer sidecar. */
  markIfForwarded(call: Call, { reservation, chain }: Extract<FinalDecision, { kind: 'allow' }>): void {
    if (this.#isForwarded?.(call))
      this.#persistence.locked(() => this.#decider.machine?.markForwarded(reservation, chain.rows));
  }

  /** A dry run of `decide`: charges nothing, holds nothing and takes no queue position. */
  check(request: UnqueuedRequest): Preview {
    const { countedBy = this.countedCalls.peek(request.call) } = request;
    const dryRun = withoutOuterCharges(
      { callerHash: () => 0, ...request, countedBy },
      this.outerChargesOf(request.call),
    );
    return this.#persistence.preview(() => this.#decider.check(dryRun, this.#now()), dryRun.callerHash);
  }

  /**
   * Charges tool calls that have already run, even if that puts a bucket into debt. If an owner is unavailable, only
   * this process's limits and shares are charged.
   */
  charge(request: UnqueuedRequest, calls = 1): void {
    const { call } = request;
    const charged = new Set(this.#chargeOne(request, calls).map((rule) => bucketIdOf(rule, call)));
    for (const payer of call.delegation?.payers ?? []) {
      const paid = toPayerCall(call, payer, this.active.policies.rules, charged);
      for (const rule of this.#chargeOne({ ...request, call: paid }, calls))
        charged.add(bucketIdOf(rule, paid));
    }
  }

  /** Charges the request `calls` times, and returns the rules that apply to it. */
  #chargeOne(request: UnqueuedRequest, calls: number): readonly LimitRule[] {
    const actual = Array.from(request.cost, (units) => units * calls).slice(LEARNED, LEARNED + VECTOR_LENGTH);
    // A zero-cost reservation is allowed at any bucket level. Settling it then charges the full usage.
    const own = withoutOuterCharges(request, this.outerChargesOf(request.call));
    const free = { ...own, cost: NO_COST, hold: NO_HOLD, callerHash: () => 0 };
    const chargeHere = (terms?: SharedTerms): void => {
      const { reservation } = this.#persistence.locked(() =>
        this.#decider.resume({ ...free, terms }, this.#now()),
      );
      this.settle(reservation, actual);
    };
    // Always reserve at the owners. A local share would allow a zero-cost call even before it has a bucket in which to
    // record the debt.
    const all = this.check(free).chain?.rules ?? [];
    const rules = all.filter(({ shared }) => shared);
    if (rules.length === 0) {
      chargeHere();
      return all;
    }
    this.#owners?.reserve(free, rules, (reply) => {
      if (reply.kind === 'granted') {
        reply.grant.settle(actual);
        // These calls never pass through `decide`, so record the remaining units here for `check`.
        this.#decider.noteShared(request.call, remainingAfter(reply.remaining, rules, actual), this.#now());
      }
      chargeHere(reply.kind === 'granted' ? toTerms(undefined, rules, reply) : undefined);
    });
    return all;
  }

  // Open calls

  /**
   * Ends a reservation and charges `actual`, or the reserved amount if that is undefined. Returns false if it had
   * already ended.
   */
  settle(reservation: ReservationId, actual: CostVector | undefined): boolean {
    if (reservation === NOT_RESERVED) return false;
    const settled = this.#persistence.locked(() => this.#decider.settle(reservation, actual, this.#now()));
    this.#waiting.settleGrants(reservation, actual);
    this.#waiting.wakeIfHeld();
    return settled;
  }

  /**
   * Reports an open call's usage so far. `toReserve` is the amount to reserve under limits that use learned estimates.
   * Both values are cumulative.
   */
  reportProgress(reservation: ReservationId, usedSoFar: CostVector, toReserve = usedSoFar): void {
    this.#persistence.locked(() =>
      this.#decider.reportProgress(reservation, usedSoFar, this.#now(), toReserve),
    );
    this.#waiting.topUpGrants(reservation, usedSoFar, toReserve);
  }

  /** Runs `reports`, and saves all of its `reportProgress` calls in one write. It must not decide or settle a call. */
  reportTogether(reports: () => void): void {
    this.#persistence.locked(reports);
  }

  /**
   * Moves the deadline of an open reservation to `ttlMs` from now. Returns false if the reservation has already ended.
   */
  renew(reservation: ReservationId, ttlMs: number): boolean {
    return this.#decider.reservations.renew(reservation, ttlMs, this.#clock.nowMs());
  }

  // Changing policies and budgets

  /** Activates the policies atomically, including for held calls. */
  apply(planned: PlannedPolicies): void {
    const generation = this.active.policies.generation + 1;
    this.#activate(this.#delegatedPolicies.apply({ ...planned, generation }));
  }

  /** Activates the limits of these payers. Call before parsing a call made on their behalf. */
  activatePayers(delegation: Delegation): void {
    const grown = this.#delegatedPolicies.add(delegation);
    if (grown !== undefined) this.#activate(grown);
  }

  #activate(planned: PlannedPolicies): void {
    // The adaptive limits also pass the policies to the decider.
    this.#adaptive.apply(planned, this.#now());
    this.#persistence.activate(planned.rules);
    this.#adaptTimer?.cancel();
    if (this.#adaptive.isOn) this.#adaptTimer = this.#clock.every(STEP_MS, () => this.#adapt());
    this.active.setPolicies(planned);
    this.#waiting.wake();
  }

  /**
   * Changes a local budget and saves it. Any held calls that now fit the budget are decided before this method returns.
   */
  changeBudget(action: BudgetAction): BudgetResult {
    const { budgets } = this.#decider;
    const result = this.#persistence.locked(() => budgets.change(action, this.#now()));
    const isSaved =
      !isDone(result) || (budgets.isSaved(action.bucket, this.#now()) && this.#persistence.syncNow());
    this.#waiting.wakeIfHeld();
    return isSaved ? result : { outcome: 'pending' };
  }

  /** Corrects the amount that a finished call was charged under a local limit, and saves the result. */
  correct(correction: Correction): void {
    this.#persistence.locked(() => this.#decider.budgets.correct(correction, this.#now()));
    this.#waiting.wakeIfHeld();
  }

  /** Returns the shares that this process has leased from the shard's owner. */
  sharesOf(shard: number): ShareHolder | undefined {
    return this.#decider.shared?.holderOf(shard);
  }

  // Time

  /** Stops the timers. Cancel all held calls first. */
  close(): void {
    // Load what other processes have spent, so that a run reports the current balance at its end.
    this.#persistence.locked(() => this.#decider.machine?.sweep());
    this.#persistence.close();
    this.#sweepTimer.cancel();
    this.#chargeTimer.cancel();
    this.#adaptTimer?.cancel();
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
  }

  #sweep(): void {
    this.countedCalls.sweep();
    this.toolFacts.sweep();
    const nowMs = this.#now();
    // The wall clock may have been adjusted, which changes the waits for the end of a period.
    this.#decider.setWallClock(nowMs, this.#clock.wallMs());
    const overdue = this.#persistence.locked(() => this.#decider.sweep(nowMs));
    for (const reservation of overdue) this.#waiting.settleGrants(reservation, undefined);
    this.#waiting.wakeIfHeld();
  }
}

/** Returns the units that each rule has left after subtracting `used`. The result is keyed by `memberIdOf`. */
function remainingAfter(
  before: ReadonlyMap<string, number>,
  rules: readonly LimitRule[],
  used: CostVector,
): Map<string, number> {
  const known = rules
    .map((rule) => ({ id: memberIdOf(rule), unitIndex: rule.unitIndex }))
    .filter(({ id }) => before.has(id));
  return new Map(known.map(({ id, unitIndex }) => [id, (before.get(id) ?? 0) - (used[unitIndex] ?? 0)]));
}

/**
 * Adds the limits of calling agents to this process's policies. A calling agent's policy is activated by the first call
 * made on that agent's behalf. It stays active until it is deleted.
 */
class DelegatedPolicies {
  #own: PlannedPolicies | undefined;
  /** The labels of the active policies. */
  #active: ReadonlySet<string> = new Set();

  /** Replaces this process's policies, and returns them merged with the active policies of calling agents. */
  apply(own: PlannedPolicies): PlannedPolicies {
    this.#own = own;
    this.#active = new Set([...this.#active].filter((label) => own.payerPolicies?.has(label)));
    return this.#withDelegated(own);
  }

  /** Activates the policies of these payers. Returns the policies to enforce; undefined if they have not changed. */
  add({ payers }: Delegation): PlannedPolicies | undefined {
    const own = this.#own;
    const added = payers
      .flatMap(({ policies = [] }) => policies)
      .filter((label) => own?.payerPolicies?.has(label) && !this.#active.has(label));
    if (added.length === 0 || own === undefined) return undefined;
    this.#active = new Set([...this.#active, ...added]);
    return this.#withDelegated(own);
  }

  #withDelegated(own: PlannedPolicies): PlannedPolicies {
    const rules = [...this.#active].flatMap((label) => own.payerPolicies?.get(label)?.() ?? []);
    return rules.length === 0 ? own : { ...own, rules: [...own.rules, ...rules] };
  }
}

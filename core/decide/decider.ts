// Decides whether a call is allowed, held or denied, in one synchronous step over all of its limits.
//
// `decide` goes through four steps:
// 1. Find the call's chain: the bucket of each limit that applies (chain-selector.ts).
// 2. Deny the call if no wait can help, for example for a restricted tool (permanent-denial.ts).
// 3. Charge all buckets of the chain, or none (engine.ts). If all are charged, the call is allowed.
// 4. Otherwise hold the call, or deny it with a retry time (admission-queue.ts).

import { BucketTable } from '../bucket/bucket-table.ts';
import { resumeUsage } from '../bucket/bucket-usage.ts';
import { setWallClock } from '../bucket/budget-rows.ts';
import { mirrorLevel } from '../bucket/lease-rows.ts';
import { recordBudgetNeed, recordRateNeed, suspectBudgetNeed } from '../bucket/needs.ts';
import type { SavedUsage } from '../bucket/saved-usage.ts';
import { BudgetEditor } from '../budgets/budget-editor.ts';
import type { Call } from '../call/call.ts';
import { toAmount } from '../call/cost.ts';
import type { CostVector } from '../call/unit.ts';
import type { Chain } from '../chain/chain.ts';
import { ChainCache } from '../chain/chain-cache.ts';
import type { DecideRequest } from '../chain/decide-request.ts';
import type { Demand } from '../chain/demand-calculator.ts';
import { Engine, NOT_RESERVED, type ReservationId } from '../chain/engine.ts';
import { NO_HOLD } from '../chain/hold-policy.ts';
import { IdleBudgets } from '../chain/idle-budgets.ts';
import { addSession } from '../chain/session-chain.ts';
import type { Denial } from '../denial/denial.ts';
import { DurableUsage } from '../key/durable-usage.ts';
import type { Trust } from '../key/key.ts';
import type { BucketName } from '../key/key-name.ts';
import { type InheritedState, type KeyBounds, KeyTable, type RowHooks } from '../key/key-table.ts';
import type { MachineReader } from '../key/machine-buckets.ts';
import type { MachineUsage } from '../key/machine-usage.ts';
import { memberIdOf } from '../key/member-rules.ts';
import type { UsageTracker } from '../key/usage-tracker.ts';
import type { LimitRule, PolicySet } from '../policy/plan.ts';
import { AdmissionQueue, type Attempt, type HeldAttempt, type Shortage } from '../queue/admission-queue.ts';
import type { HeldCall } from '../queue/hold-queue.ts';
import { slotsOf } from '../queue/priority-slots.ts';
import { type KeyStatus, LimitStatusReader } from '../view/limit-status.ts';
import { withSums } from './argument-sum.ts';
import { ChainSelector, ungrantedRulesOf } from './chain-selector.ts';
import type { Decision, FinalDecision, Preview, Woken } from './decision.ts';
import { denyMissingPolicies, denyTooLarge, denyUntil } from './deny.ts';
import { fitOutput, lowerOutput, sentCapOf } from './output-cap.ts';
import { OwnerBuckets } from './owner-buckets.ts';
import { findPermanentDenial } from './permanent-denial.ts';
import { PolicyClock } from './policy-clock.ts';
import type { LimitTables, SharedBuckets } from './shared-buckets.ts';

/** The sizes of a decider's tables. */
export type DeciderCounts = {
  readonly reservations: number;
  readonly held: number;
  /** The number of per-key buckets and of overflow buckets, each split into verified and unverified keys. */
  readonly keys: Readonly<Record<Trust, number>>;
  readonly overflow: Readonly<Record<Trust, number>>;
};

/** Memory bounds of a decider. */
export type DeciderBounds = KeyBounds & { readonly maxChains: number };

/**
 * Enforces all limits of one process. Has no I/O and no clock: `nowMs` is integer monotonic milliseconds.
 *
 * Call `wake` at `nextWakeMs`, and after every `settle`, `cancelHeld`, `sweep` and `apply`. Any other method may change
 * `nextWakeMs`.
 *
 * @example
 * decider.apply(policySet, nowMs);
 * const decision = decider.decide(request, nowMs);
 * // Once an allowed call has finished:
 * if (decision.kind === 'allow') decider.settle(decision.reservation, actual, endMs);
 */
export class Decider<Shared extends SharedBuckets = SharedBuckets> {
  readonly #buckets = new BucketTable();
  readonly #clock = new PolicyClock(this.#buckets);
  readonly #queue = new AdmissionQueue(this.#buckets);
  readonly #engine: Engine = new Engine(this.#buckets, (row) => this.statuses.outsideOf(row));
  readonly #keys: KeyTable;
  readonly #chains: ChainCache;
  readonly #selector: ChainSelector;
  /** Lets the owner of shared limits lease shares of them. */
  readonly ownerBuckets: OwnerBuckets;
  /** Applies top-ups, resets and corrections to budgets. */
  readonly budgets: BudgetEditor;
  /** Resets and evicts keys under `resetAfterIdle`. */
  readonly idle: IdleBudgets;
  /** Operations on open reservations. A withheld reservation must be released before it is settled. */
  readonly reservations: Pick<Engine, 'renew' | 'withhold' | 'release' | 'budgetChargeAt' | 'chainOf'> =
    this.#engine;
  /** The wall clock as of the last `setWallClock`. */
  readonly wallClock: Readonly<Pick<PolicyClock, 'wallMs' | 'nextResetWallMs' | 'nextExpiryWallMs'>> =
    this.#clock;
  readonly statuses = new LimitStatusReader(this.#buckets, {
    returnableOf: (row) => this.#engine.returnableOf(row),
    isResumed: (row) => this.#tracker?.isResumed(row) === true,
  });
  /**
   * The shares leased to this process. If this is undefined, every call under a shared limit needs a reserve request to
   * the limit's owner.
   */
  readonly shared: Shared | undefined;
  /**
   * Tracks the usage that an owner persists. `due` records must be saved atomically before an allowed call is sent.
   */
  readonly durable: DurableUsage | undefined;
  /** Tracks the usage in a state folder. Every change of a bucket must be part of a step: see `beginStep`. */
  readonly machine: MachineUsage | undefined;
  /** Whichever of the two is in use. */
  readonly #tracker: UsageTracker | undefined;
  #policySet: PolicySet | undefined;

  /**
   * `inherited.saved` is the usage saved by the previous run, and is empty on the first run. Passing it enables
   * persistence for budgets and slow-refilling buckets. The caller must then save the records that `durable.due`
   * returns. A process with a state folder passes `inherited.Machine` instead.
   */
  constructor(
    bounds: DeciderBounds,
    inherited: InheritedState & { readonly Machine?: typeof MachineUsage | undefined } = {},
    Shared?: new (tables: LimitTables) => Shared,
  ) {
    this.durable = inherited.saved && new DurableUsage(this.#buckets);
    this.machine =
      inherited.Machine && new inherited.Machine({ buckets: this.#buckets, calls: this.#engine });
    this.#tracker = this.durable ?? this.machine;
    const isInUse = (row: number): boolean => this.#queue.isPinned(row) || this.ownerBuckets.isLeased(row);
    this.idle = new IdleBudgets(this.#buckets, this.#tracker, {
      isInUse,
      isOverflow: (row) => this.#keys.isOverflow(row),
    });
    this.#keys = new KeyTable(this.#buckets, bounds, this.#createRowHooks(), inherited);
    this.#chains = new ChainCache(this.#keys, bounds.maxChains);
    const tables = {
      buckets: this.#buckets,
      keys: this.#keys,
      statuses: this.statuses,
      reservedOf: (row: number, sinceMs: number) => this.#engine.reservedOf(row, sinceMs),
    };
    this.shared = Shared && new Shared(tables);
    this.#selector = new ChainSelector(this.#buckets, this.#chains, this.idle, {
      shared: this.shared,
      tracker: this.#tracker,
    });
    this.budgets = new BudgetEditor({
      ...tables,
      tracker: this.#tracker,
      engine: this.#engine,
      changed: (row, nowMs) => {
        this.#queue.reshaped(row);
        this.#queue.tryAll(nowMs);
      },
    });
    this.ownerBuckets = new OwnerBuckets({
      ...tables,
      prioritySlots: this.#queue.slots,
      marginOf: (row) => this.#engine.marginOf(row),
      isAwaited: (row) => this.#queue.isPinned(row),
      freed: (row, nowMs) => {
        if (this.#queue.isPinned(row)) this.#queue.tryAll(nowMs);
      },
      touch: (row) => this.#tracker?.touch([row]),
    });
  }

  // Deciding

  /** Decides one call. An allowed call must be settled exactly once. */
  decide(given: DecideRequest, nowMs: number): Decision {
    if (this.#policySet === undefined)
      return { kind: 'deny', denial: denyMissingPolicies(given.callerHash()) };
    const chain = this.#selector.localChainOf(given, true, nowMs);
    const request = withSums(given, chain);

    const ungranted = ungrantedRulesOf(chain, request.terms);
    if (ungranted.length > 0) {
      const denial = findPermanentDenial(request, chain.whole ?? chain, 'Enforce');
      if (denial !== undefined) return { kind: 'deny', denial };
      // Skip the round trip to the owner if a local limit denies the call anyway.
      if (this.#preview(request, chain, nowMs).kind !== 'deny')
        return { kind: 'needs-owner', rules: ungranted };
    }

    this.#queue.arrived(chain, request, nowMs);
    const tried = this.#attempt(request, chain, nowMs);
    if (tried.kind === 'final') return tried.final;

    const waiting = this.#queue.wait(request, chain, tried.shortages, nowMs);
    if (waiting.kind === 'hold') return waiting;
    const denial = this.#denyUntil(chain, waiting.shortages, waiting.waitMs, nowMs);
    for (const shortage of waiting.shortages) this.#recordNeed(shortage, nowMs + waiting.waitMs);
    return { kind: 'deny', denial };
  }

  #recordNeed(shortage: Shortage, retryMs: number): void {
    const { row, minRequired } = shortage;
    if (!this.#buckets.isBudget(row)) recordRateNeed(this.#buckets, row, minRequired, retryMs);
    if (!this.#isUsedUp(shortage)) return;
    recordBudgetNeed(this.#buckets, row, minRequired);
    this.#tracker?.touch([row]);
  }

  /** Whether this is a budget that the call would exceed even after the running calls have ended. */
  #isUsedUp({ row, missing, returnable, isStalled }: Shortage): boolean {
    return this.#buckets.isBudget(row) && missing > returnable && isStalled !== true;
  }

  /**
   * A dry run of `decide`. It does not charge, hold or queue the call. For shared limits, it uses the levels that the
   * owners last reported.
   */
  check(request: DecideRequest, nowMs: number): Preview {
    if (this.#policySet === undefined)
      return { kind: 'deny', chain: undefined, denial: denyMissingPolicies(request.callerHash()) };
    const chain = this.#selector.previewChainOf(request, nowMs);
    const look = (): Preview => this.#preview(withSums(request, chain), chain, nowMs);
    return this.shared === undefined ? look() : this.shared.withRemoteUnits(chain.rows, look);
  }

  /** Charges a call that is already running, into debt if necessary. Settle it like an allowed call. */
  resume(request: DecideRequest, nowMs: number): Extract<FinalDecision, { kind: 'allow' }> {
    const chain = this.#selector.localChainOf(request, false, nowMs);
    if (this.idle.isOn) this.idle.charged(chain, nowMs);
    this.#tracker?.touch(chain.rows);
    const reservation = this.#engine.resume(chain, withSums(request, chain).cost, nowMs);
    this.#queue.slots.started(reservation, slotsOf(request, chain), nowMs);
    return { kind: 'allow', reservation, chain, cap: undefined, shadow: undefined };
  }

  /** Decides a new call unless it must wait. A new call queues behind held calls even if it would fit. */
  #attempt(request: DecideRequest, chain: Chain, nowMs: number): Attempt<FinalDecision> {
    if (!this.#queue.isAheadOf(chain, request.cost, nowMs)) return this.#reserve(request, chain, nowMs);
    const denial = findPermanentDenial(request, chain, 'Enforce');
    if (denial !== undefined) return { kind: 'final', final: { kind: 'deny', denial } };
    const demands = this.#engine.demands(chain, this.#fit(request, chain, nowMs).cost, nowMs);
    return demands.kind === 'short' ? demands : { kind: 'final', final: tooLarge(chain, demands.shortages) };
  }

  /** Allows the call if it fits, denies it if it never can, and otherwise returns its shortages. */
  #reserve(request: DecideRequest, chain: Chain, nowMs: number): Attempt<FinalDecision> {
    const slots = slotsOf(request, chain);
    if (slots.length === 0) return this.#charge(request, chain, nowMs);
    const kept = this.#queue.slots.keptFor(slots, nowMs);
    const tried = this.ownerBuckets.withDeducted(kept, () => this.#charge(request, chain, nowMs));
    if (tried.kind === 'final' && tried.final.kind === 'allow')
      this.#queue.slots.started(tried.final.reservation, slots, nowMs);
    return tried;
  }

  /** Like `#reserve`, without regard to priorities. */
  #charge(request: DecideRequest, chain: Chain, nowMs: number): Attempt<FinalDecision> {
    const denial = findPermanentDenial(request, chain, 'Enforce');
    if (denial !== undefined) return { kind: 'final', final: { kind: 'deny', denial } };

    // Skip the reservation for a tool call in a model's response if no limit counts it. Such a call ends as soon as it
    // is allowed.
    if (request.call.isFromModel && request.terms === undefined && (chain.whole ?? chain).rules.length === 0)
      return this.#allow(request, chain, NOT_RESERVED, undefined);

    // Fast path: most calls fit without adjustment.
    const atOnce = this.#engine.tryReserve(chain, request.cost, nowMs);
    if (atOnce !== NOT_RESERVED) {
      if (chain.sessions.length > 0)
        addSession(chain, request.call.session, this.#buckets, { nowMs, shadowed: [] });
      this.#noteAllowed(chain, request, nowMs);
      return this.#allow(request, chain, atOnce, undefined);
    }

    // The call may still be allowed. It may fit with a lower output cap or a clamped estimate, or it may exceed only
    // Shadow rules.
    const fitted = this.#fit(request, chain, nowMs);
    const result = this.#engine.reserve(chain, fitted.cost, nowMs);
    switch (result.kind) {
      case 'short':
        return result;
      case 'too-large':
        return { kind: 'final', final: tooLarge(chain, result.shortages) };
      case 'allowed': {
        addSession(chain, request.call.session, this.#buckets, { nowMs, shadowed: result.shadowed });
        const shadow = this.#denyShadowed(request, chain, result.shadowed, nowMs);
        this.#noteAllowed(chain, request, nowMs);
        return this.#allow(fitted, chain, result.reservation, shadow);
      }
    }
  }

  /** Returns the request with its output cap set to the largest value that the strict limits allow. */
  #fit(request: DecideRequest, chain: Chain, nowMs: number): DecideRequest {
    return fitOutput(request, this.#engine, chain, nowMs);
  }

  #noteAllowed(chain: Chain, request: DecideRequest, nowMs: number): void {
    this.#queue.allowed(chain, request, nowMs);
    if (this.idle.isOn) this.idle.charged(chain, nowMs);
  }

  /** Builds an allow decision. `shadow` is the denial from any Shadow rules that lacked capacity. */
  #allow(
    request: DecideRequest,
    chain: Chain,
    reservation: ReservationId,
    shadow: Denial | undefined,
  ): Attempt<FinalDecision> {
    this.#tracker?.touch(chain.rows);
    const final = {
      kind: 'allow',
      reservation,
      chain: chain.whole ?? chain,
      cap: sentCapOf(request, chain),
      shadow: findPermanentDenial(request, chain, 'Shadow') ?? shadow,
    } as const;
    return { kind: 'final', final };
  }

  #denyUntil(chain: Chain, shortages: readonly Shortage[], waitMs: number, nowMs: number): Denial {
    for (const { row, minRequired } of shortages.filter((each) => this.#isUsedUp(each)))
      suspectBudgetNeed(this.#buckets, row, minRequired, nowMs);
    const [binding] = shortages;
    const isOverflow = binding !== undefined && this.#keys.isOverflow(binding.row);
    const explained = shortages.map((each) => ({
      ...each,
      ...this.statuses.waitCauses(chain.rules[each.at] as LimitRule, each.row, each.margin),
    }));
    return denyUntil(chain, explained, waitMs, isOverflow);
  }

  /**
   * Builds the denial that the Shadow rules at these positions would have caused if they were enforced. Those rules
   * were not charged.
   */
  #denyShadowed(
    request: DecideRequest,
    chain: Chain,
    shadowed: readonly number[],
    nowMs: number,
  ): Denial | undefined {
    if (shadowed.length === 0) return undefined;
    // Use the smallest output cap, because an enforced rule would have lowered the cap before denying the call.
    const { cost } = lowerOutput(request, request.output?.least ?? 0);
    const { kind, shortages } = this.#engine.demandsAt(chain, cost, shadowed, nowMs);
    if (kind === 'too-large') return denyTooLarge(chain, shortages);
    const short = shortages.filter(({ missing }) => missing > 0);
    if (short.length === 0) return undefined;
    const waits = short.map((demand) => ({ ...demand, waitMs: this.#queue.leastWaitMs(demand) }));
    waits.sort((a, b) => b.waitMs - a.waitMs);
    return this.#denyUntil(chain, waits, waits[0]?.waitMs ?? 0, nowMs);
  }

  #preview(request: DecideRequest, chain: Chain, nowMs: number): Preview {
    const permanent = findPermanentDenial(request, chain, 'Enforce');
    if (permanent !== undefined) return { kind: 'deny', chain, denial: permanent };
    const mustWait = this.#queue.isAheadOf(chain, request.cost, nowMs);
    const demands = this.#engine.demands(chain, this.#fit(request, chain, nowMs).cost, nowMs);
    const blocking = mustWait ? demands.shortages : demands.shortages.filter(({ missing }) => missing > 0);
    if (demands.kind === 'too-large') return { kind: 'deny', chain, denial: denyTooLarge(chain, blocking) };
    if (blocking.length === 0) return { kind: 'allow', chain };
    const waiting = this.#queue.preview(request, chain, blocking, nowMs);
    if (waiting.kind === 'hold') return { kind: 'hold', chain, waitMs: waiting.waitMs };
    return { kind: 'deny', chain, denial: this.#denyUntil(chain, waiting.shortages, waiting.waitMs, nowMs) };
  }

  // Held calls

  /** Decides the held calls that fit now or have reached their deadline. */
  wake(nowMs: number): Woken[] {
    if (this.#queue.held === 0) return [];
    return this.#queue.wake(
      (held) => this.#tryHeld(held, nowMs),
      (held) => this.#decideFinally(held, nowMs),
      nowMs,
    );
  }

  /** The latest time at which to call `wake`; Infinity if no call is held. */
  nextWakeMs(): number {
    return this.#queue.nextWakeMs();
  }

  /** Cancels a held call. False if it was already decided. */
  cancelHeld(held: HeldCall): boolean {
    return this.#queue.cancelHeld(held);
  }

  /**
   * Retries a held call. Policies and bucket levels may have changed since it was queued. The call is denied if it now
   * exceeds a limit that does not hold calls.
   */
  #tryHeld(held: HeldCall, nowMs: number): HeldAttempt<Woken['decision']> {
    const chain = this.#selector.localChainOf(held, false, nowMs);
    const ungranted = ungrantedRulesOf(chain, held.terms);
    if (ungranted.length > 0) return { kind: 'final', final: { kind: 'needs-owner', rules: ungranted } };
    const tried = this.#reserve(withSums(asRequest(held), chain), chain, nowMs);
    const isHoldable = ({ at, missing, returnable, waitMs }: Demand): boolean => {
      const { maxWaitMs, shape } = chain.rules[at] as LimitRule;
      const isUsedUp = shape.calendar !== undefined && missing > returnable;
      return maxWaitMs > 0 && !(isUsedUp && nowMs + waitMs > held.deadlineMs);
    };
    if (tried.kind === 'final') return tried;
    return tried.shortages.every(isHoldable) ? { ...tried, chain } : { kind: 'unholdable' };
  }

  /** Decides a held call whose deadline has passed, treating it as a new call that cannot be held. */
  #decideFinally(held: HeldCall, nowMs: number): Woken['decision'] {
    const decision = this.decide(asRequest(held), nowMs);
    if (decision.kind === 'hold') throw new Error('a call was held beyond its deadline');
    return decision;
  }

  // Open calls

  /**
   * Ends a reservation and charges the actual usage, or the reserved amount if `actual` is undefined. Returns false if
   * the reservation has already ended.
   */
  settle(reservation: ReservationId, actual: CostVector | undefined, nowMs: number): boolean {
    const chain = this.#engine.chainOf(reservation);
    const startedAtMs = this.#engine.startedAtMs(reservation);
    if (chain === undefined || startedAtMs === undefined) return false;
    this.machine?.refresh(chain.rows);
    const shares = chain.shared.length === 0 ? undefined : this.shared;
    shares?.beforeSettling(chain.rows, nowMs);
    const emptied = this.#countBudgetUsage(reservation, chain, actual);
    this.#engine.settle(reservation, actual, nowMs);
    // The estimate of the call that empties a budget is the best guess at what the next one needs.
    for (const [row, units] of emptied ?? [])
      if (this.#buckets.levelOf(row) + this.#engine.returnableOf(row) <= 0)
        recordBudgetNeed(this.#buckets, row, units);
    shares?.afterSettling(chain.rows, startedAtMs, nowMs);
    this.#queue.slots.ended(reservation, nowMs);
    this.#queue.ended(chain, nowMs - startedAtMs, nowMs);
    this.#tracker?.touch(chain.rows);
    return true;
  }

  /** Returns the budgets that the call leaves empty, each with the call's estimate. Undefined if there are none. */
  #countBudgetUsage(
    reservation: ReservationId,
    { rows, unitAt, sums }: Chain,
    actual: CostVector | undefined,
  ): Map<number, number> | undefined {
    let emptied: Map<number, number> | undefined;
    for (let at = 0; at < rows.length; at++) {
      const row = rows[at] as number;
      if (!this.#buckets.isBudget(row)) continue;
      const reported = sums.includes(at) ? undefined : actual?.[unitAt[at] as number];
      const charge = this.#engine.budgetChargeAt(reservation, at);
      const units = toAmount(reported ?? Number.NaN, charge);
      this.durable?.countUsage(row, units);
      if (charge > 0 && this.#buckets.levelOf(row) + charge <= units)
        emptied = (emptied ?? new Map()).set(row, charge);
    }
    return emptied;
  }

  /** Reports the progress of an open call. See `Engine.reportProgress`. */
  reportProgress(
    reservation: ReservationId,
    usedSoFar: CostVector,
    nowMs: number,
    held?: CostVector,
  ): boolean {
    const chain = this.#engine.chainOf(reservation);
    if (chain === undefined) return false;
    this.machine?.refresh(chain.rows);
    this.#tracker?.touch(chain.rows);
    return this.#engine.reportProgress(reservation, usedSoFar, nowMs, held);
  }

  /**
   * Declares that an open call is not expected to report its end, and will be settled as reserved by `untilMs`. It keeps
   * its reservation and its margin, but no call waits for it to end. Pass undefined once it reports again.
   */
  setStalled(reservation: ReservationId, untilMs: number | undefined, nowMs: number): void {
    if (this.#engine.setStalled(reservation, untilMs)) this.#queue.tryAll(nowMs);
  }

  /** Charges running tool calls for their elapsed time. Call it every second. */
  chargeRunning(nowMs: number): void {
    for (const chain of this.#engine.chargeRunning(nowMs)) this.#tracker?.touch(chain.rows);
  }

  // Policies and time

  /** The active policies, without expired overrides; undefined before the first `apply`. */
  get policySet(): PolicySet | undefined {
    return this.#policySet;
  }

  /** Activates a new policy set. Unchanged limits keep their usage. */
  apply(policySet: PolicySet, nowMs: number): void {
    this.#activate(this.#clock.apply(policySet, this.#clock.wallMs(nowMs)), nowMs);
  }

  #activate(policySet: PolicySet, nowMs: number): void {
    this.#keys.apply(policySet.rules, nowMs);
    this.machine?.apply(policySet.rules, this.#keys);
    this.#chains.apply(policySet);
    this.shared?.apply(policySet.rules, nowMs);
    this.#policySet = policySet;
    this.idle.isOn = policySet.rules.some(({ idleMs }) => idleMs !== undefined);
    this.#queue.tryAll(nowMs);
  }

  /**
   * Sets the wall clock, which expires overrides and ends budget periods. Call it periodically, and at
   * `nextResetWallMs` before any other method. Until the first call, the wall clock is assumed to equal `nowMs`.
   */
  setWallClock(nowMs: number, wallMs: number): void {
    // Expire overrides before resetting budgets. Otherwise an override that ends with a period would also allow excess
    // usage in the next period.
    const changed = this.#clock.changeAt(wallMs);
    if (changed !== undefined) this.#activate(changed, nowMs);
    const isNewPeriod = wallMs >= this.#buckets.nextResetWallMs;
    const revived = this.durable?.findRevived(nowMs, wallMs) ?? [];
    const moved = setWallClock(this.#buckets, nowMs, wallMs);
    // An open call or a lease belongs to the bucket's present period, which must therefore continue.
    for (const [row, saved] of revived)
      if (!this.#buckets.isOpen(row) && !this.ownerBuckets.isLeased(row))
        resumeUsage(this.#buckets, row, saved, nowMs);
    this.#tracker?.touch(moved);
    if (isNewPeriod || moved.length > 0) this.#queue.tryAll(nowMs);
  }

  /**
   * Settles overdue reservations at their reserved amounts and returns them. Also evicts unused buckets. Call it every
   * few seconds.
   */
  sweep(nowMs: number): readonly ReservationId[] {
    const overdue = this.#engine.overdue(nowMs);
    for (const reservation of overdue) this.settle(reservation, undefined, nowMs);
    this.idle.catchUp(nowMs);
    this.#keys.sweep(nowMs);
    this.#queue.sweep(nowMs);
    this.durable?.sweep(nowMs);
    this.machine?.sweep();
    return overdue;
  }

  /** Connects the key table to the other components that store state per bucket row. */
  #createRowHooks(): RowHooks {
    return {
      swept: (row, rule, nowMs) => this.idle.sweep(row, rule, nowMs),
      isPinned: (row) =>
        this.#queue.isPinned(row) ||
        this.#engine.isPinned(row) ||
        this.shared?.isPinned(row) === true ||
        this.ownerBuckets.isLeased(row) ||
        this.machine?.isPinned(row) === true,
      isWorthKeeping: (row, nowMs) => this.durable?.isInDoubt(row, nowMs) === true,
      reshaped: (row) => {
        this.#queue.reshaped(row);
        this.#tracker?.reshaped(row);
      },
      made: (row, name, from) => {
        this.#queue.track(row, name);
        this.#tracker?.track(row, name, from);
        this.budgets.seed(row, name);
      },
      forget: (row) => {
        this.#queue.forget(row);
        this.statuses.forget(row);
        this.idle.forget(row);
        this.#tracker?.forget(row);
      },
    };
  }

  // Sharing usage with other processes

  /** Begins a step of `machine`. Other processes must not change the storage until its `due` records are saved. */
  beginStep(reader: MachineReader, isChanged: boolean, nowMs: number): void {
    this.machine?.begin(reader, isChanged, nowMs);
    // Retry held calls, because they may be waiting for refunds or slots from calls in other processes.
    if (isChanged) this.#queue.tryAll(nowMs);
  }

  /** Creates a bucket from the storage during a step, unless it exists. Without `saved`, its state is loaded. */
  restore(name: BucketName, saved: SavedUsage | undefined, nowMs: number): void {
    const row = this.#keys.restore(name, saved, nowMs);
    if (row === undefined) return;
    if (saved === undefined) this.machine?.refresh([row]);
    else this.machine?.touch([row]);
  }

  // The status of limits

  /** Counts for metrics. */
  get counts(): DeciderCounts {
    const keys = this.#keys;
    return {
      reservations: this.#engine.openReservations,
      held: this.#queue.held,
      keys: { trusted: keys.sizeOf('trusted'), claimed: keys.sizeOf('claimed') },
      overflow: { trusted: keys.overflowSizeOf('trusted'), claimed: keys.overflowSizeOf('claimed') },
    };
  }

  /**
   * Records the remaining units that owners reported, keyed by `memberIdOf`. These values are used for statuses and
   * previews. They are enforced only if this process takes over a limit under `failureMode: Open`.
   */
  noteShared(call: Call, remaining: ReadonlyMap<string, number>, nowMs: number): void {
    const { rules, rows, shared } = this.#chains.chainOf(call, nowMs);
    for (const at of shared) {
      const level = remaining.get(memberIdOf(rules[at] as LimitRule));
      const row = rows[at] as number;
      if (level === undefined) continue;
      if (!this.#buckets.shares.has(row)) mirrorLevel(this.#buckets, row, level, nowMs);
      // Update the status of leased concurrency slots here. Unlike rate shares, they do not get a share reply with each
      // grant.
      else if (this.#buckets.isGauge(row))
        this.statuses.setElsewhere(row, level - this.#buckets.levelOf(row));
    }
  }

  /**
   * Yields the status of each of a rule's buckets. If `call` is given, only the buckets that it could use are included.
   * Charges nothing.
   */
  *statusesByKey(rule: LimitRule, nowMs: number, call?: Call): Iterable<KeyStatus> {
    for (const entry of this.#keys.entriesOf(rule, call)) {
      const status = this.statuses.ofKey(this.#keys.ruleAt(rule, entry.row), entry, nowMs);
      // Only its owner knows whether a shared limit has been topped up or refilled since this sidecar's last call.
      yield rule.shared && this.shared !== undefined ? { ...status, shortage: undefined } : status;
    }
  }
}

/** Converts a held call into a request that cannot be held again. */
function asRequest({ callerHash, ...held }: HeldCall): DecideRequest {
  return { ...held, hold: NO_HOLD, callerHash: () => callerHash };
}

function tooLarge(chain: Chain, shortages: readonly Demand[]): FinalDecision {
  return { kind: 'deny', denial: denyTooLarge(chain, shortages) };
}

// Handles a call that exceeds a limit right now. The call is held if its limits allow holding and the wait is short
// enough (hold-queue.ts). Otherwise it is denied with a retry time, which reflects its position in the retry queue
// (retry-queue.ts).

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import type { CallCost } from '../call/cost.ts';
import { isLeastCost } from '../call/least-cost.ts';
import { subjectOf } from '../call/subject.ts';
import type { Chain } from '../chain/chain.ts';
import { type DecideRequest, weightOf } from '../chain/decide-request.ts';
import type { Demand } from '../chain/demand-calculator.ts';
import { type HoldPolicy, longestBudgetWaitMs, longestWaitMs } from '../chain/hold-policy.ts';
import type { BucketName } from '../key/key-name.ts';
import type { LimitRule } from '../policy/plan.ts';
import { type HeldCall, HoldQueue } from './hold-queue.ts';
import { NewCallWait, retryJitterMs } from './new-call-wait.ts';
import { PrioritySlots, slotsOf } from './priority-slots.ts';
import { RetryQueue } from './retry-queue.ts';
import { ServiceTimes } from './service-times.ts';

/**
 * A bucket that a denied call must wait for. `ahead` counts the calls in front of it, both held calls and expected
 * retries.
 */
export type Shortage = Demand & { readonly ahead?: number };

/**
 * The outcome for a call that must wait: it is either held, or must retry after `waitMs`. `shortages` lists the binding
 * limit first.
 */
export type Waiting =
  | { readonly kind: 'hold'; readonly held: HeldCall }
  | { readonly kind: 'retry'; readonly shortages: readonly Shortage[]; readonly waitMs: number };

/** The result of a dry run of `wait`. */
export type WaitPreview =
  { readonly kind: 'hold'; readonly waitMs: number } | Extract<Waiting, { kind: 'retry' }>;

/** The buckets that a call would wait for. The binding bucket is the one with the longest wait. */
type WaitPlan = {
  readonly waiting: readonly Demand[];
  readonly binding: Demand;
  readonly waitMs: number;
  readonly maxHoldMs: number;
  /** Whether the call is a retry that arrives at its promised time. */
  readonly isReturning: boolean;
  /** Whether the hold is allowed and short enough. */
  readonly isHeld: boolean;
};

/** A call's expected wait for one bucket, and how long it may be held for it. */
type BucketWait = {
  readonly demand: Demand;
  readonly waitMs: number;
  readonly knownMs: number;
  /** The fraction of this bucket's queued units that would be served before the call. */
  readonly share: number;
  readonly maxHoldMs: number;
  /** The longer bound of a wait for running calls under a budget; 0 for other waits. */
  readonly maxBudgetWaitMs: number;
};

/** The result of trying to allow a call. It is either a final decision, or the list of buckets that lack units. */
export type Attempt<Final> =
  | { readonly kind: 'short'; readonly shortages: readonly Demand[] }
  | { readonly kind: 'final'; readonly final: Final };

/**
 * The result of retrying a held call. `unholdable` means that the call now exceeds a limit that does not allow holding,
 * so the call is denied.
 */
export type HeldAttempt<Final> =
  StillShort | Extract<Attempt<Final>, { kind: 'final' }> | { readonly kind: 'unholdable' };

/** The result for a held call that still does not fit. `shortages` lists the buckets in its chain that lack units. */
type StillShort = { readonly kind: 'short'; readonly shortages: readonly Demand[]; readonly chain: Chain };

/**
 * Records that a call spent `waitedMs` at the head of one queue before moving to another. The call may keep blocking
 * the first queue for at most another `waitedMs`. This bound keeps one caller's slow limit from stalling a fast limit
 * for all callers.
 */
type Turn = { readonly waitedMs: number; readonly keptUntilMs: number };

/** A call released from the hold queue, and its decision. */
export type WokenCall<Final> = { readonly held: HeldCall; readonly decision: Final };

/** The held calls and the promised retry times of all buckets. */
export class AdmissionQueue {
  /** The slots that lower priorities must leave to higher ones. */
  readonly slots: PrioritySlots;
  readonly #retries = new RetryQueue();
  readonly #holds = new HoldQueue();
  readonly #turns = new WeakMap<HeldCall, Map<BucketIndex, Turn>>();
  readonly #buckets: BucketTable;
  readonly #serviceTimes = new ServiceTimes();
  readonly #newCalls: NewCallWait;

  constructor(buckets: BucketTable) {
    this.#buckets = buckets;
    this.slots = new PrioritySlots(buckets);
    this.#newCalls = new NewCallWait(buckets, this.#holds, this.#serviceTimes);
  }

  /** The number of held calls. */
  get held(): number {
    return this.#holds.size;
  }

  /** True if calls are held on the bucket. It must not be evicted then. */
  isPinned(row: BucketIndex): boolean {
    return this.#holds.hasQueue(row);
  }

  /** Call when a bucket is created. */
  track(row: BucketIndex, name: BucketName): void {
    if (this.#buckets.isGauge(row) || this.#buckets.isBudget(row)) this.#serviceTimes.track(row, name);
  }

  /** Call when the bucket is evicted. */
  forget(row: BucketIndex): void {
    this.#retries.forget(row);
    this.#serviceTimes.forget(row);
    this.slots.forget(row);
  }

  /**
   * Call when the bucket's limit has changed. Its promised retry times are dropped, so those retries count as new
   * calls.
   */
  reshaped(row: BucketIndex): void {
    this.#retries.forget(row);
  }

  /**
   * True if other calls are already held on an enforced bucket that this call would be charged to. This call must then
   * queue even if it fits, unless the free slots are kept from all of those calls.
   */
  isAheadOf(chain: Chain, cost: CallCost, nowMs: number): boolean {
    if (this.#holds.size === 0) return false;
    return chain.rows.some(
      (row, at) =>
        this.#holds.hasQueue(row) &&
        !chain.rules[at]?.shadow &&
        (cost[chain.chargeAt[at] as number] as number) > 0 &&
        !isLeastCost(cost, chain.rules[at] as LimitRule) &&
        this.#nextOf(row, nowMs) !== undefined,
    );
  }

  /** Call for each new call before it is decided, so that slots are kept for its priority. */
  arrived(chain: Chain, request: DecideRequest, nowMs: number): void {
    for (const slot of slotsOf(request, chain))
      this.slots.arrived(slot, this.#holds.lengthOf(slot.row, slot.weight), nowMs);
  }

  /**
   * Holds the call, or gives it a position in the retry queue of every bucket that it must wait for. `demands` must
   * cover all of the call's buckets, and at least one bucket must lack units or have held calls.
   */
  wait(request: DecideRequest, chain: Chain, demands: readonly Demand[], nowMs: number): Waiting {
    const plan = this.#plan(request, chain, demands, nowMs);
    if (plan.isHeld) return { kind: 'hold', held: this.#hold(request, chain, plan, nowMs) };
    const hash = request.callerHash();
    return this.#toRetry(plan.waiting, hash, nowMs, (demand) =>
      this.#newCalls.dueMs(hash, demand, nowMs, (row, wanted) =>
        this.#retries.promise(row, { ...wanted, latestMs: latestMs(chain, demand, hash, nowMs) }, nowMs),
      ),
    );
  }

  /** A dry run of `wait`: it neither holds the call nor reserves a retry time. */
  preview(request: DecideRequest, chain: Chain, demands: readonly Demand[], nowMs: number): WaitPreview {
    const { waiting, waitMs, isHeld } = this.#plan(request, chain, demands, nowMs);
    if (isHeld) return { kind: 'hold', waitMs };
    const hash = request.callerHash();
    return this.#toRetry(waiting, hash, nowMs, (demand) =>
      this.#newCalls.dueMs(hash, demand, nowMs, (row, wanted) =>
        this.#retries.preview(row, { ...wanted, latestMs: latestMs(chain, demand, hash, nowMs) }, nowMs),
      ),
    );
  }

  /** Estimates how long a new call with this demand would wait behind the held calls. The retry queue is ignored. */
  leastWaitMs(demand: Demand): number {
    return Math.max(1, this.#newCalls.waitMs(demand));
  }

  /** Call when a call is allowed, to release its caller's positions in the retry queues. */
  allowed(chain: Chain, request: Pick<DecideRequest, 'callerHash'>, nowMs: number): void {
    if (this.#retries.size === 0) return;
    for (const row of chain.rows)
      if (this.#retries.has(row)) this.#retries.keep(row, request.callerHash(), nowMs);
  }

  /** Records that a call under this chain has ended. Calls that wait for its buckets are tried at the next `wake`. */
  ended(chain: Chain, tookMs: number, nowMs: number): void {
    for (const row of chain.freedByEnds) this.#serviceTimes.learn(row, tookMs);
    if (this.#holds.size > 0) for (const row of chain.rows) this.#holds.tryAt(row, nowMs);
  }

  /** Schedules every queue to be retried at the next `wake`. Call it when any bucket level may have changed. */
  tryAll(nowMs: number): void {
    for (const row of this.#holds.rows()) this.#holds.tryAt(row, nowMs);
  }

  /**
   * Serves calls from the head of each due queue as long as they fit. Then decides every call that has reached its
   * deadline. `attempt` tries to allow a held call. `decideFinally` decides a call that cannot wait any longer.
   */
  wake<Final>(
    attempt: (held: HeldCall) => HeldAttempt<Final>,
    decideFinally: (held: HeldCall) => Final,
    nowMs: number,
  ): WokenCall<Final>[] {
    const woken: WokenCall<Final>[] = [];
    const dismiss = (held: HeldCall): void => {
      this.#holds.abandon(held);
      woken.push({ held, decision: decideFinally(held) });
    };
    for (;;) {
      for (const row of this.#holds.dueRows(nowMs)) {
        for (const held of this.#serve(row, attempt, woken, nowMs)) dismiss(held);
      }
      // Removing an expired call may unblock the calls behind it.
      const expired = this.#holds.expired(nowMs);
      if (expired.length === 0) return woken;
      for (const held of expired) dismiss(held);
    }
  }

  /** The latest time at which to call `wake`; Infinity if no call is held. */
  nextWakeMs(): number {
    return this.#holds.nextWakeMs();
  }

  /** Cancels a held call. False if it was already decided. */
  cancelHeld(held: HeldCall): boolean {
    return this.#holds.abandon(held);
  }

  /** Drops promised retry times that have expired. */
  sweep(nowMs: number): void {
    this.#retries.sweep(nowMs);
  }

  /**
   * Serves calls from the head of a queue as long as they fit. Removes and returns the calls that may no longer be
   * held.
   */
  #serve<Final>(
    row: BucketIndex,
    attempt: (held: HeldCall) => HeldAttempt<Final>,
    woken: WokenCall<Final>[],
    nowMs: number,
  ): HeldCall[] {
    const unholdable: HeldCall[] = [];
    // The head is tried even if the free slots are kept from it, because that schedules its next attempt.
    const next = (): HeldCall | undefined => this.#nextOf(row, nowMs) ?? this.#holds.head(row);
    for (let held = next(); held !== undefined; held = next()) {
      const tried = attempt(held);
      if (tried.kind === 'short') {
        if (this.#keepWaiting(row, held, tried, nowMs)) break;
        continue;
      }
      if (tried.kind === 'final') {
        this.#holds.leave(held);
        woken.push({ held, decision: tried.final });
      } else {
        this.#holds.abandon(held);
        unholdable.push(held);
      }
    }
    return unholdable;
  }

  /** The held call whose turn it is, skipping those from which the free slots are kept; undefined if none is left. */
  #nextOf(row: BucketIndex, nowMs: number): HeldCall | undefined {
    const head = this.#holds.head(row);
    const mayStart = (weight: number): boolean => !this.slots.isKeptFrom({ row, weight }, nowMs);
    if (head === undefined || mayStart(this.#holds.weightOf(head))) return head;
    return this.#holds.headWhere(row, mayStart);
  }

  #hold(
    request: DecideRequest,
    { rules, rows }: Chain,
    { binding, maxHoldMs, isReturning }: WaitPlan,
    nowMs: number,
  ): HeldCall {
    const held: HeldCall = {
      call: request.call,
      cost: request.cost,
      hold: request.hold,
      metering: request.metering,
      output: request.output,
      isUnbounded: request.isUnbounded,
      why: request.why,
      isWithoutTokens: request.isWithoutTokens,
      countedBy: request.countedBy,
      terms: request.terms,
      weightUnder: request.weightUnder,
      subject: subjectOf(request.call),
      callerHash: request.callerHash(),
      isReturning,
      heldBy: rules[binding.at],
      joinedAtMs: nowMs,
      deadlineMs: nowMs + maxHoldMs,
    };
    if (this.#retries.size > 0) for (const row of rows) this.#retries.noteHeld(row, held.callerHash);
    this.#holds.join(binding.row, held, binding.amount, weightOf(held, rules[binding.at] as LimitRule));
    this.#tryHeadAt(held, binding, nowMs);
    if (held !== this.#holds.head(binding.row) && held === this.#nextOf(binding.row, nowMs))
      this.#holds.tryAt(binding.row, nowMs);
    return held;
  }

  /**
   * Handles a call at the head of a queue that still does not fit. Returns true if it remains the head of this queue.
   *
   * A call that must wait longer for another bucket moves to that bucket's queue. It joins at the end, or at the front
   * if it has already had its turn there. In the latter case it also keeps blocking this queue, or it might never fit
   * both buckets simultaneously.
   */
  #keepWaiting(row: BucketIndex, held: HeldCall, { shortages, chain }: StillShort, nowMs: number): boolean {
    const holds = this.#holds;
    const binding = shortages.reduce((a, b) => (b.waitMs > a.waitMs ? b : a));
    if (holds.rowOf(held) !== row) return this.#keepBlocking(row, held, binding, nowMs);
    if (binding.row !== row) {
      const turns = this.#turns.get(held) ?? new Map<BucketIndex, Turn>();
      const waitedMs = (turns.get(row)?.waitedMs ?? 0) + holds.headWaits(row, nowMs);
      this.#turns.set(held, turns.set(row, { waitedMs, keptUntilMs: nowMs + waitedMs }));
      held.deadlineMs = deadlineAfterMove(held, chain, { from: row, to: binding }, nowMs);
      const weight = weightOf(held, chain.rules[binding.at] as LimitRule);
      if (turns.has(binding.row) && holds.head(row) === held && holds.mayJump(binding.row, held))
        holds.jump(binding.row, held, binding.amount, weight);
      else holds.move(binding.row, held, binding.amount, weight);
    }
    this.#tryHeadAt(held, binding, nowMs);
    return binding.row === row;
  }

  /**
   * Decides whether a queue stays blocked after its head call has jumped to another queue. If that call cannot fit in
   * time, unblocks the queue and returns false.
   */
  #keepBlocking(row: BucketIndex, held: HeldCall, { waitMs }: Demand, nowMs: number): boolean {
    const untilMs = this.#turns.get(held)?.get(row)?.keptUntilMs ?? nowMs;
    // An unknown wait counts as the minimum, because a running call may end at any time.
    const soonestMs = nowMs + (waitMs === Number.POSITIVE_INFINITY ? 1 : Math.max(1, waitMs));
    if (soonestMs <= untilMs) this.#holds.tryAt(row, untilMs);
    else this.#holds.release(row);
    return soonestMs <= untilMs;
  }

  /**
   * Schedules the next attempt if the call is at the head of the queue. A token bucket refills at a known time, whereas
   * a concurrency gauge frees up only when a call ends, or when slots are no longer kept for higher priorities.
   */
  #tryHeadAt(held: HeldCall, { row, waitMs }: Demand, nowMs: number): void {
    if (this.#holds.head(row) !== held) return;
    this.#holds.headWaits(row, nowMs);
    const expiryMs = this.slots.nextExpiryMs({ row, weight: this.#holds.weightOf(held) }, nowMs);
    this.#holds.tryAt(row, Math.min(nowMs + waitMs, expiryMs));
  }

  /**
   * Computes a retry time for each bucket, and reports the latest one. The binding bucket is the one with the longest
   * wait among the buckets that lack units. If none lacks units, a bucket that merely has calls queued ahead is
   * binding.
   */
  #toRetry(
    waiting: readonly Demand[],
    callerHash: number,
    nowMs: number,
    dueMsOf: (demand: Demand) => number,
  ): Extract<Waiting, { kind: 'retry' }> {
    const dues = waiting.map((demand) => ({ demand, dueMs: dueMsOf(demand) }));
    dues.sort((a, b) => Number(b.demand.missing > 0) - Number(a.demand.missing > 0) || b.dueMs - a.dueMs);
    // A call that has jumped to another queue still blocks this queue, even if this queue is otherwise empty.
    const heldAt = (row: BucketIndex): number =>
      Math.max(this.#holds.length(row), Number(this.#holds.hasQueue(row)));
    return {
      kind: 'retry',
      shortages: dues.map(({ demand }) => ({
        ...demand,
        ahead: heldAt(demand.row) + this.#retries.aheadOf(demand.row, callerHash),
      })),
      waitMs: Math.max(1, ...dues.map(({ dueMs }) => dueMs - nowMs)),
    };
  }

  /** Chooses between holding and denying. Has no side effects. */
  #plan(request: DecideRequest, chain: Chain, demands: readonly Demand[], nowMs: number): WaitPlan {
    const waiting = demands.filter(({ row, missing }) => missing > 0 || this.#holds.hasQueue(row));
    const isReturning = waiting.some(
      ({ row }) => this.#retries.has(row) && this.#retries.isExpected(row, request.callerHash(), nowMs),
    );
    const waits = waiting.map((demand) => {
      const rule = chain.rules[demand.at] as LimitRule;
      return this.#waitAt(demand, rule, request, isReturning);
    });
    const [first, ...others] = waits;
    if (first === undefined) throw new Error('cannot queue a call that fits within all of its limits');
    const {
      demand: binding,
      waitMs,
      share,
      maxBudgetWaitMs,
    } = others.reduce((a, b) => (b.waitMs > a.waitMs ? b : a), first);
    const shortestMs = Math.min(...waits.map((each) => Math.max(each.maxHoldMs, each.maxBudgetWaitMs)));
    const isSoon = waits.every(({ knownMs }) => knownMs <= shortestMs);
    const isHeld = shortestMs > 0 && isSoon && this.#holds.hasRoom(binding.row, share);
    const maxHoldMs = Math.max(shortestMs, maxBudgetWaitMs);
    return { waiting, binding, waitMs, maxHoldMs, isReturning, isHeld };
  }

  #waitAt(demand: Demand, rule: LimitRule, request: DecideRequest, isReturning: boolean): BucketWait {
    const { row, missing, returnable } = demand;
    const { call, hold } = request;
    const share = this.#holds.shareBefore(row, subjectOf(call), weightOf(request, rule));
    const waitMs = this.#newCalls.waitMs(demand, share);
    const isForEnds = missing + share * this.#holds.heldAmount(row) <= returnable;
    // For tokens and dollars, the time and size of refunds are unknown, so the mere possibility of a refund justifies a
    // hold.
    const isUnknown = isForEnds && !this.#buckets.isGauge(row);
    // A retry that arrives on time goes first, so it does not wait for held calls.
    const ownMs = isReturning ? Math.min(waitMs, demand.waitMs) : waitMs;
    const maxHoldMs = maxHoldMsOf(rule, hold, isForEnds || isReturning);
    const maxBudgetWaitMs = isForEnds ? longestBudgetWaitMs(rule, hold) : 0;
    return { demand, waitMs, knownMs: isUnknown ? 0 : ownMs, share, maxHoldMs, maxBudgetWaitMs };
  }
}

/** The bound of an ordinary hold. `mayExtend` is true if the call waits for running calls, or is a punctual retry. */
function maxHoldMsOf(rule: LimitRule, hold: HoldPolicy, mayExtend: boolean): number {
  const isExtended = hold.prefersHold === true || (hold.hasKnownTimeout === true && mayExtend);
  return Math.min(hold.maxHoldMs, longestWaitMs(rule, hold, isExtended));
}

/**
 * The deadline of a call that moves to another queue. Only a wait for running calls under a budget has the longer
 * bound, so the deadline changes when such a wait begins or ends.
 */
function deadlineAfterMove(
  { hold, joinedAtMs, deadlineMs }: HeldCall,
  { rules, rows }: Chain,
  { from, to }: { readonly from: BucketIndex; readonly to: Demand },
  nowMs: number,
): number {
  const [previous, next] = [rules[rows.indexOf(from)], rules[to.at] as LimitRule];
  const isForEnds = to.missing <= to.returnable;
  const budgetWaitMs = isForEnds ? longestBudgetWaitMs(next, hold) : 0;
  if (budgetWaitMs > 0) return Math.max(deadlineMs, joinedAtMs + budgetWaitMs);
  if (previous !== undefined && longestBudgetWaitMs(previous, hold) === 0) return deadlineMs;
  return Math.min(deadlineMs, nowMs + maxHoldMsOf(next, hold, isForEnds));
}

/**
 * The latest retry time to report for a token bucket that holds calls. It is one window from now, or later if the call
 * needs longer even without other calls. The caller keeps its queue position, even if that position is later.
 */
function latestMs(
  { rules }: Chain,
  { at, waitMs }: Demand,
  callerHash: number,
  nowMs: number,
): number | undefined {
  const { maxWaitMs, shape } = rules[at] as LimitRule;
  if (maxWaitMs === 0 || shape.windowMs === 0 || shape.side !== undefined) return undefined;
  return nowMs + Math.max(waitMs, shape.windowMs - retryJitterMs(callerHash, shape.windowMs));
}

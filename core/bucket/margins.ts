// Keeps parallel calls from running past a budget that reserves estimates.
//
// A running call's margin is its maximum cost minus what it has been charged. A new call is allowed only if it fits into
//
//   level - the margins of the running calls
//
// So whatever the earlier calls use, they stay within the budget, and only the last call can exceed it. Margins are
// never charged: they do not show as usage, and a crash does not lose them.
//
// Example: $2.00 is left, and each call reserves $0.10 and can cost $0.70. After three calls the level is $1.70 and the
// margins are $1.80, so the fourth call waits. At worst, $2.10 is spent.
//
// Under `assumeMaxCost: WhenUncertain`, only the margins of calls with an uncertain estimate count, as long as the
// number of running calls is below the bucket's window. Like a TCP congestion window, it grows while it is full and
// calls stay within their estimates, and halves for each call that far exceeds its estimate.

import { type CallCost, IS_UNCERTAIN, LEARNED, maxCostOf } from '../call/cost.ts';
import type { BucketIndex } from './bucket-shape.ts';

/** A call far exceeds its estimate if it uses more than this multiple of its initial reservation. */
const OVERRUN_FACTOR = 4;

/** The fields of a limit that determine its margins. `assumeMaxCost` is absent if it keeps none. */
export type MarginRule = { readonly unitIndex: number; readonly assumeMaxCost?: 'Always' | 'WhenUncertain' };

/** Margins that are not expected to end before `untilMs`. */
export type StalledMargin = { readonly margin: number; readonly untilMs: number };

/** The running calls of one bucket. Invariant: 0 <= uncertain <= all, and window >= 1. */
type RunningCalls = { count: number; window: number; all: number; uncertain: number };

/** The margins of all budgets in one table. */
export class Margins {
  /** The margins of other processes: those that share a state folder, or the sidecars of an owner. */
  readonly elsewhere = new Map<BucketIndex, number>();
  /** The part of `elsewhere` whose sidecars have stopped reporting, and when a call that needs it should retry. */
  readonly stalledElsewhere = new Map<BucketIndex, StalledMargin>();
  readonly #running = new Map<BucketIndex, RunningCalls>();

  /** The units that a new call must leave for the running calls of all processes. */
  of(row: BucketIndex): number {
    return this.ownOf(row) + (this.elsewhere.get(row) ?? 0);
  }

  /** Like `of`, for the calls of this process. */
  ownOf(row: BucketIndex): number {
    const calls = this.#running.get(row);
    if (calls === undefined) return 0;
    return calls.count >= calls.window ? calls.all : calls.uncertain;
  }

  /** What `ownOf` would return if only these of the bucket's calls were still running. */
  ofOnly(row: BucketIndex, calls: readonly CallMargin[]): number {
    const isFull = calls.length >= (this.#running.get(row)?.window ?? 1);
    return calls.reduce((sum, { units, isUncertain }) => sum + (isFull || isUncertain ? units : 0), 0);
  }

  /** What a new call may cost beyond its estimate; 0 if the estimate can be relied on. */
  neededFor(row: BucketIndex, rule: MarginRule, cost: CallCost): number {
    const { assumeMaxCost, unitIndex } = rule;
    if (assumeMaxCost === undefined) return 0;
    const calls = this.#running.get(row);
    const isNeeded = isUncertain(rule, cost) || (calls !== undefined && calls.count >= calls.window);
    return isNeeded ? Math.max(0, maxCostOf(cost, unitIndex) - (cost[LEARNED + unitIndex] as number)) : 0;
  }

  /** Adds a call that was just charged `charged` units. */
  open(row: BucketIndex, rule: MarginRule, cost: CallCost, charged: number): CallMargin {
    const calls = this.#running.getOrInsertComputed(row, createRunningCalls);
    return new CallMargin(calls, rule, cost, charged);
  }

  /** Call when the bucket is evicted. */
  forget(row: BucketIndex): void {
    this.#running.delete(row);
    this.elsewhere.delete(row);
    this.stalledElsewhere.delete(row);
  }
}

/** The margin of one running call in one bucket. */
export class CallMargin {
  readonly isUncertain: boolean;
  readonly #calls: RunningCalls;
  readonly #estimate: number;
  readonly #maxCost: number;
  #units = 0;
  #hasOverrun = false;

  constructor(calls: RunningCalls, rule: MarginRule, cost: CallCost, charged: number) {
    this.#calls = calls;
    this.isUncertain = isUncertain(rule, cost);
    this.#estimate = cost[LEARNED + rule.unitIndex] as number;
    this.#maxCost = maxCostOf(cost, rule.unitIndex);
    calls.count += 1;
    this.update(charged, 0);
  }

  /** What the call may still cost beyond its charge. */
  get units(): number {
    return this.#units;
  }

  /** Records the call's total charge and its usage so far. */
  update(charged: number, used: number): void {
    const calls = this.#calls;
    const change = Math.max(0, this.#maxCost - charged) - this.#units;
    this.#units += change;
    calls.all += change;
    if (this.isUncertain) calls.uncertain += change;
    if (this.#hasOverrun || used <= OVERRUN_FACTOR * this.#estimate) return;
    this.#hasOverrun = true;
    calls.window = Math.ceil(calls.window / 2);
  }

  /** Ends the call, once. `used` is not positive if the call failed, or if its usage is unknown. */
  close(used: number): void {
    const calls = this.#calls;
    this.update(this.#maxCost, used);
    if (calls.count >= calls.window && used > 0 && used <= this.#estimate) calls.window += 1;
    calls.count -= 1;
    // Sums of absurd output caps exceed 2^53, and would leave a rounding error behind.
    if (calls.count === 0) calls.all = calls.uncertain = 0;
  }
}

function createRunningCalls(): RunningCalls {
  return { count: 0, window: 1, all: 0, uncertain: 0 };
}

function isUncertain({ assumeMaxCost }: MarginRule, cost: CallCost): boolean {
  return assumeMaxCost === 'Always' || cost[IS_UNCERTAIN] === 1;
}

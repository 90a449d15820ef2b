// Measures a shared budget whose calls can cost far more than they reserve.

import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import { createBudget } from './figures.ts';
import { allowedOf, unitsOf } from './meter.ts';
import { SharedWorld, type Wish, type WorldOptions } from './shared-world.ts';

/** A call usually reserves 4 cents, and uses 1 to 4. */
const RESERVED = 40_000;
const MEAN_USED = 25_000;

/** Agents in several pods. Each stream makes one call after another. */
export type Fleet = {
  readonly sidecars: number;
  /** The streams of each sidecar. */
  readonly streams: number;
  /** The mean duration of a call, and the mean pause after it. */
  readonly callMs: number;
  readonly pauseMs: number;
  /** A call's maximum cost, as a multiple of its reservation. */
  readonly maxCost: number;
  /** The budget, in calls of average cost. */
  readonly calls: number;
};

export const FLEETS = {
  'one agent': { sidecars: 1, streams: 1, callMs: 8_000, pauseMs: 2_000, maxCost: 20, calls: 1_000 },
  'a fan-out': { sidecars: 1, streams: 32, callMs: 5_000, pauseMs: 200, maxCost: 4, calls: 6_000 },
  'a service': { sidecars: 3, streams: 20, callMs: 3_000, pauseMs: 9_000, maxCost: 8, calls: 8_000 },
  'short calls': { sidecars: 4, streams: 8, callMs: 300, pauseMs: 100, maxCost: 4, calls: 12_000 },
  'ten coders': { sidecars: 10, streams: 1, callMs: 5_000, pauseMs: 1_000, maxCost: 25, calls: 6_000 },
  'mostly idle': { sidecars: 30, streams: 1, callMs: 500, pauseMs: 15_000, maxCost: 20, calls: 3_000 },
} as const satisfies Record<string, Fleet>;

export type FleetRun = Pick<WorldOptions, 'seed' | 'faults'> & {
  readonly fleet: Fleet;
  readonly assumesMaxCost?: boolean;
  /** From this spent fraction of the budget on, every call reaches its maximum cost. */
  readonly longFrom?: number;
};

/** A fleet whose streams call until they are denied for lack of budget. */
export class BusyFleet {
  readonly world: SharedWorld;
  readonly limit: number;
  readonly most: number;
  /** The arrival times of the calls that found the budget ample. */
  readonly ampleAtMs = new Set<number>();
  /** The streams that have not given up. */
  running = 0;
  readonly #run: FleetRun;
  #open = 0;
  #spent = 0;

  constructor(run: FleetRun) {
    const { fleet, seed, faults, assumesMaxCost = true } = run;
    this.#run = run;
    this.limit = fleet.calls * MEAN_USED;
    this.most = fleet.maxCost * RESERVED;
    const holds = { maxWaitMs: 2_000, maxEndWaitMs: 60_000 };
    const rule = createBudget(this.limit, { ...holds, ...(assumesMaxCost && { assumeMaxCost: 'Always' }) });
    this.world = new SharedWorld({ seed, rule, faults, sidecars: fleet.sidecars });
    this.running = fleet.sidecars * fleet.streams;
    for (let stream = 0; stream < this.running; stream++) this.#callLater(stream % fleet.sidecars);
  }

  /** Runs until the fraction `spent` of the budget is spent, or all streams have given up. */
  runUntil(spent = Number.POSITIVE_INFINITY): void {
    const { world } = this;
    while (this.running > 0 && this.#spent < spent * this.limit && world.nowMs < DAY_MS / 2) world.run(1_000);
  }

  /** What the allowed calls have used beyond the budget, in calls of the maximum cost. Negative if some is left. */
  get over(): number {
    return (unitsOf(allowedOf(this.world.calls)) - this.limit) / this.most;
  }

  #callLater(at: number): void {
    const { agenda, choices, nowMs } = this.world;
    agenda.at(nowMs + choices.between(1, 2 * this.#run.fleet.pauseMs), () => this.#call(at));
  }

  #call(at: number): void {
    const { fleet, longFrom = Number.POSITIVE_INFINITY } = this.#run;
    const { choices, calls, nowMs } = this.world;
    this.#open += 1;
    if (this.limit - this.#spent >= (10 * this.#open + fleet.sidecars) * this.most) this.ampleAtMs.add(nowMs);
    const isLong = this.#spent >= longFrom * this.limit;
    const used = isLong ? this.most : choices.between(2 * MEAN_USED - RESERVED, RESERVED);
    this.world.call(at, {
      units: RESERVED,
      most: this.most,
      used,
      lastsMs: choices.between(fleet.callMs / 2, 1.5 * fleet.callMs),
      prefersHold: true,
      onEnd: (isAllowed) => {
        this.#open -= 1;
        if (isAllowed) this.#spent += used;
        if (!isAllowed && calls.at(-1)?.reason === 'BUDGET_EXHAUSTED') this.running -= 1;
        else this.#callLater(at);
      },
    });
  }
}

/**
 * Spends the whole budget. `alone` is the fraction of the calls that were decided without the owner while the budget
 * was ample: it could pay for ten times the maximum of all open calls, and for one such call at each sidecar.
 * `aloneLater` is the same for the other calls. `lastTenthMs` is the time that it took to spend the last tenth.
 */
export function measureFleet(run: FleetRun) {
  const fleet = new BusyFleet(run);
  const { world, ampleAtMs } = fleet;
  fleet.runUntil(0.9);
  const fromMs = world.nowMs;
  fleet.runUntil();
  const allowed = allowedOf(world.calls);
  const aloneOf = (isAmple: boolean): number => {
    const calls = allowed.filter(({ cameMs }) => ampleAtMs.has(cameMs) === isAmple);
    return calls.filter(({ hasAsked }) => !hasAsked).length / calls.length;
  };
  return {
    over: fleet.over,
    alone: aloneOf(true),
    aloneLater: aloneOf(false),
    lastTenthMs: (allowed.at(-1)?.atMs ?? fromMs) - fromMs,
  };
}

/**
 * The fraction of the calls that are allowed in an outage of 50 minutes, after an hour of light demand. The budget lasts
 * for three days.
 */
export function measureFleetOutage(sidecars: number, assumesMaxCost: boolean, seed: number): number {
  const perS = 0.05;
  const limit = 3 * (DAY_MS / 1_000) * sidecars * perS * MEAN_USED;
  const rule = createBudget(limit, { maxWaitMs: 2_000, ...(assumesMaxCost && { assumeMaxCost: 'Always' }) });
  const world = new SharedWorld({ seed, rule, sidecars });
  const wish: Wish = { units: RESERVED, used: MEAN_USED, most: 25 * RESERVED, lastsMs: 30_000 };
  for (let at = 0; at < sidecars; at++) world.keepCalling(at, perS, () => wish);
  world.run(HOUR_MS);
  world.killOwner();
  const calls = world.run(50 * MINUTE_MS);
  return allowedOf(calls).length / calls.length;
}

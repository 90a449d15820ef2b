// Measures how well sidecars share limits of typical sizes.

import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { type Choices, createChoices } from '../../../scripts/corpus/random.ts';
import { createRule } from '../sample-rules.ts';
import { allowedOf, excessOf, idealOf, unfairnessOf, unitsOf } from './meter.ts';
import { type DecidedCall, SharedWorld, type WorldOptions } from './shared-world.ts';

/** A limit, the cost of its calls, and its owner's processing time. */
export type Limit = Pick<WorldOptions, 'rule' | 'reportMs'> & { readonly cost: (choices: Choices) => number };

/** A rate of `limit` units per window, with an equal burst. */
export function createRate(limit: number, windowMs: number, more: Partial<LimitRule> = {}): LimitRule {
  return createRule({ unit: 'TotalTokens', shape: { capacity: limit, limit, windowMs }, ...more });
}

/** A budget of `limit` micro-dollars per day. */
export function createBudget(limit: number, more: Partial<LimitRule> = {}): LimitRule {
  const shape = {
    capacity: limit,
    limit,
    windowMs: BUDGET_WINDOW_MS,
    calendar: { period: 'Day', timeZone: 'UTC' },
  } as const;
  return createRule({ unit: 'USD', shape, failureMode: 'Closed', ...more });
}

/** A concurrency limit. */
export function createSlots(max: number, more: Partial<LimitRule> = {}): LimitRule {
  return createRule({ unit: 'Concurrency', shape: { capacity: max, limit: 0, windowMs: 0 }, ...more });
}

function logNormal({ between }: Choices, median: number, sigma: number): number {
  const normal =
    Math.sqrt(-2 * Math.log(between(1, 1e9) / 1e9)) * Math.cos((Math.PI * between(0, 1e9)) / 1e9);
  return Math.ceil(median * Math.exp(sigma * normal));
}

/** Calls cost around 2,500 tokens, but one in fifty costs 100,000 or the entire bucket. */
function tokens(limit: number): Limit {
  const cost = (choices: Choices): number =>
    choices.between(1, 50) === 1
      ? Math.min(limit, 100_000)
      : Math.min(20_000, Math.max(200, logNormal(choices, 2_500, 1)));
  return { rule: createRate(limit, MINUTE_MS), cost };
}

/** A call costs 4 cents on average. */
export function dollars(perDay: number): Limit {
  return { rule: createBudget(1e6 * perDay), cost: (choices) => logNormal(choices, 30_000, 0.8) };
}

export const RATES = {
  '40 calls/s': { rule: createRate(40, 1_000), cost: () => 1 },
  '1,000 calls/s': { rule: createRate(1_000, 1_000), cost: () => 1 },
  '100 calls/min': { rule: createRate(100, MINUTE_MS), cost: () => 1 },
  '50k tokens/min': tokens(50_000),
  '1M tokens/min': tokens(1e6),
} as const satisfies Record<string, Limit>;

/** Spreads a demand of `load` times the limit evenly across the sidecars. */
export function evenly(sidecars: number, load: number): number[] {
  return Array.from({ length: sidecars }, () => load / sidecars);
}

function meanCostOf({ cost }: Limit): number {
  const choices = createChoices(7);
  return Array.from({ length: 20_000 }, () => cost(choices) / 20_000).reduce((sum, each) => sum + each);
}

/** `demand` is each sidecar's load as a fraction of the limit. */
function createBusyWorld(limit: Limit, demand: readonly number[], seed: number): SharedWorld {
  const { rule, cost, reportMs } = limit;
  const world = new SharedWorld({ seed, rule, reportMs, sidecars: demand.length });
  const callsPerS = (1_000 * rule.shape.limit) / Math.min(DAY_MS, rule.shape.windowMs) / meanCostOf(limit);
  for (const [at, part] of demand.entries())
    world.keepCalling(at, part * callsPerS, () => ({ units: cost(world.choices) }));
  return world;
}

function aloneOf(calls: readonly DecidedCall[]): number {
  return calls.filter(({ hasAsked }) => !hasAsked).length / calls.length;
}

/**
 * Measures a rate with its owner available, after a warm-up of half as many `windows`. `used` is relative to a single
 * ideal bucket; `alone` is the fraction decided locally.
 */
export function measureConnected(limit: Limit, demand: readonly number[], seed: number, windows = 20) {
  const { windowMs } = limit.rule.shape;
  const world = createBusyWorld(limit, demand, seed);
  world.run((windows / 2) * windowMs);
  const { reports, nowMs } = world;
  const calls = world.run(windows * windowMs);
  const allowed = allowedOf(calls);
  const waits = allowed.map(({ cameMs, atMs }) => atMs - cameMs).sort((a, b) => a - b);
  return {
    over: excessOf(limit.rule, world.calls),
    used: unitsOf(allowed) / idealOf(limit.rule, world.calls, nowMs),
    passed: allowed.length / calls.length,
    alone: aloneOf(calls),
    unfair: unfairnessOf(calls),
    reportsPerS: (1_000 * (world.reports - reports)) / (windows * windowMs) / demand.length,
    meanWaitMs: waits.reduce((sum, each) => sum + each) / waits.length,
    p99WaitMs: waits[Math.floor(0.99 * waits.length)] ?? 0,
  };
}

/**
 * Measures a rate during an owner outage, after a warm-up of a sixth as many `windows`. Returns utilization in the first
 * 10 s, in the rest of the outage, and in the next three windows.
 */
export function measureOutage(limit: Limit, demand: readonly number[], seed: number, windows = 60) {
  const { windowMs, limit: units } = limit.rule.shape;
  const world = createBusyWorld(limit, demand, seed);
  const usedIn = (ms: number): number => unitsOf(allowedOf(world.run(ms))) / ((units * ms) / windowMs);
  world.run((windows / 6) * windowMs);
  world.killOwner();
  const before = world.calls.length;
  const [first, rest] = [usedIn(10_000), usedIn(windows * windowMs - 10_000)];
  const calls = world.calls.slice(before);
  world.startOwner();
  world.run(10_000);
  const after = usedIn(Math.max(30_000, 3 * windowMs));
  return {
    over: excessOf(limit.rule, world.calls),
    passed: allowedOf(calls).length / calls.length,
    first,
    rest,
    after,
  };
}

/**
 * Measures a budget under demand of three times its size. The amounts left at the end and at the first denial are in
 * calls. With `knownAfterMs`, a sidecar dies at 30 % usage, and its death is detected after that delay. `bound` is the
 * maximum allowed loss: its usage in its last hour, or five calls.
 */
export function measureBudget(limit: Limit, sidecars: number, seed: number, knownAfterMs?: number) {
  const world = createBusyWorld(limit, evenly(sidecars, 3), seed);
  world.run(DAY_MS / 10);
  const lastHour = allowedOf(world.calls).filter(
    ({ sidecar, atMs }) => sidecar === 0 && atMs > world.nowMs - HOUR_MS,
  );
  if (knownAfterMs !== undefined) {
    world.kill(0);
    world.agenda.at(world.nowMs + knownAfterMs, () => world.bury(0));
  }
  while (world.nowMs < 0.9 * DAY_MS && world.calls.length - allowedOf(world.calls).length < 100)
    world.run(HOUR_MS / 2);
  const { capacity } = limit.rule.shape;
  const allowed = allowedOf(world.calls);
  const untilDenial = world.calls.slice(
    0,
    world.calls.findIndex(({ reason }) => reason !== ''),
  );
  return {
    over: excessOf(limit.rule, world.calls),
    left: (capacity - unitsOf(allowed)) / meanCostOf(limit),
    leftAtDenial: (capacity - unitsOf(untilDenial)) / meanCostOf(limit),
    lost: 1 - unitsOf(allowed) / capacity,
    bound: Math.max(unitsOf(lastHour), 5 * meanCostOf(limit)) / capacity,
    alone: aloneOf(allowed),
  };
}

/**
 * Measures a budget during a one-hour owner outage from noon. Counts attempted and allowed calls, in total and in the
 * first half.
 */
export function measureBudgetOutage(limit: Limit, demand: readonly number[], seed: number) {
  const world = createBusyWorld(limit, demand, seed);
  world.run(DAY_MS / 2);
  world.killOwner();
  // Force one call, because under a small budget an hour may otherwise have none.
  world.agenda.at(world.nowMs + HOUR_MS / 2, () => world.call(0, { units: limit.cost(world.choices) }));
  const endOfHalfMs = world.nowMs + HOUR_MS / 2;
  const calls = world.run(HOUR_MS);
  const early = calls.filter(({ cameMs }) => cameMs <= endOfHalfMs);
  return {
    over: excessOf(limit.rule, world.calls),
    calls: calls.length,
    passed: allowedOf(calls).length,
    earlyCalls: early.length,
    earlyPassed: allowedOf(early).length,
  };
}

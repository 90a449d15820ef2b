// Measures how much of a limit passes while its owner has only a part of the CPU that it needs.

import { OWNER_TUNING } from '../../../core/lease/owner/tuning.ts';
import { SIDECAR_TUNING } from '../../../core/lease/sidecar/tuning.ts';
import { KEPT_MS } from '../../../core/queue/priority-slots.ts';
import { booksOf } from './books.ts';
import { createBudget, createRate, createSlots } from './figures.ts';
import { allowedOf, excessOf, mostAtOnce } from './meter.ts';
import { SharedWorld, type Wish, type WorldOptions } from './shared-world.ts';

const SIDECARS = 40;

/** The first sidecar is Critical, and makes this many calls a second. */
const CRITICAL_PER_S = 1;

/** The smallest capacities at which Critical calls must pass, and a new fleet must get its allowances within 20 s. */
const LEAST_CAPACITY = { critical: 0.1, start: 0.3 };

const HOLD = { maxWaitMs: 2_000, maxEndWaitMs: 60_000, failureMode: 'Closed' } as const;

type OverloadedLimit = Pick<WorldOptions, 'rule'> & {
  /** The demand of all sidecars, in calls a second. */
  readonly callsPerS: number;
  readonly wish?: Wish;
  /** The owner is tuned as if the fleet were this many times as large. Its replies are then valid for longer. */
  readonly scale?: number;
};

export const OVERLOADED_LIMITS = {
  'a rate': { rule: createRate(120, 1_000, HOLD), callsPerS: 240 },
  'a rate in a large fleet': { rule: createRate(120, 1_000, HOLD), callsPerS: 240, scale: 50 },
  'a rate that denies': {
    rule: createRate(120, 1_000, { failureMode: 'Closed' }),
    callsPerS: 240,
    scale: 10,
  },
  'a lightly used rate': { rule: createRate(1_000, 5_000, HOLD), callsPerS: 80 },
  'a budget': { rule: createBudget(1e9, HOLD), callsPerS: 60, wish: { units: 10_000 } },
  concurrency: { rule: createSlots(20, HOLD), callsPerS: 60, wish: { lastsMs: 500 } },
} as const satisfies Record<string, OverloadedLimit>;

/** Each sidecar's part of the demand, relative to the mean. If it is uneven, a tenth of them make most calls. */
const DEMANDS = {
  even: (): number => 1,
  uneven: (at: number): number => (at % 10 === 1 ? 7.3 : 0.3),
};

type Overload = {
  readonly limit: OverloadedLimit;
  readonly demand: keyof typeof DEMANDS;
  /** The owner's CPU as a fraction of what it used before. With `none`, the owner is dead. */
  readonly capacity: number | 'none';
  readonly seed: number;
};

/**
 * Runs 15 s with a fast owner, 60 s of overload, 20 s of recovery and 10 s more. A concurrency limit gets KEPT_MS longer
 * to settle, both at the start and in the recovery. Rates are in allowed calls a second:
 * `during` covers the whole overload, and `steady` its last 40 s. `critical` is the fraction of the Critical sidecar's
 * calls that passed in those 40 s. `backlog` is the largest number of unread reports for each sidecar.
 * `started` is the rate of a second fleet that starts during the overload; NaN where nothing is promised about it.
 */
export function measureOverload({ limit, demand, capacity, seed }: Overload) {
  let isCalling = true;
  const world = createWorld({ limit, demand, seed }, () => isCalling);
  const { inbox } = world;
  const allowedPerS = (ms: number): number => (1_000 * allowedOf(world.run(ms)).length) / ms;
  // The slots that are kept for the Critical sidecar follow its demand, including its backlog, only after this time.
  const keptMs = limit.rule.shape.windowMs === 0 ? KEPT_MS : 0;
  world.run(5_000 + keptMs);
  inbox.work = 0;
  const before = allowedPerS(10_000);
  const neededMs = 10_000 / inbox.work;

  if (capacity === 'none') world.killOwner();
  else inbox.reportMs = neededMs / capacity;
  const seconds = Array.from({ length: 60 }, () => ({ calls: world.run(1_000), unread: inbox.size }));
  const steady = seconds.slice(20).flatMap(({ calls }) => calls);
  const critical = steady.filter(({ sidecar }) => sidecar === 0);

  if (capacity === 'none') world.startOwner();
  inbox.reportMs = neededMs / 3;
  world.run(20_000 + keptMs);
  const after = allowedPerS(10_000);
  isCalling = false;
  world.run(5_000);
  const books = limit.rule.shape.calendar === undefined ? [] : booksOf(world);
  const measuresStart =
    capacity !== 'none' && capacity >= LEAST_CAPACITY.start && capacity < 1 && isEvenRate({ limit, demand });
  return {
    unexplained: books.reduce((sum, { unexplained }) => sum + Math.abs(unexplained), 0),
    capacity: capacity === 'none' ? 0 : capacity,
    before,
    during: allowedOf(seconds.flatMap(({ calls }) => calls)).length / 60,
    steady: allowedOf(steady).length / 40,
    after,
    started: measuresStart ? measureStart({ limit, demand, seed }, neededMs / capacity) : Number.NaN,
    critical: allowedOf(critical).length / critical.length,
    backlog: Math.max(...seconds.map(({ unread }) => unread)) / SIDECARS,
    over: overOf(limit, world),
  };
}

/** Starts the fleet while its owner takes `reportMs` for each report. Returns the calls a second from 20 s to 40 s. */
function measureStart(overload: Omit<Overload, 'capacity'>, reportMs: number): number {
  const world = createWorld(overload, () => true);
  world.inbox.reportMs = reportMs;
  world.run(20_000);
  return allowedOf(world.run(20_000)).length / 20;
}

function isEvenRate({ limit, demand }: Pick<Overload, 'limit' | 'demand'>): boolean {
  const { windowMs, calendar } = limit.rule.shape;
  return windowMs > 0 && calendar === undefined && demand === 'even';
}

type Figures = ReturnType<typeof measureOverload>;

/** Lists the promises that a run with a slow owner has broken. `dead` is the same run without an owner. */
export function brokenPromisesOf(
  { limit, demand }: Pick<Overload, 'limit' | 'demand'>,
  slow: Figures,
  dead: Figures,
): string[] {
  const { shape } = limit.rule;
  const promises = {
    'the limit holds': slow.over === 0,
    'the books balance': slow.unexplained === 0,
    '90 % as much passes as without an owner': shape.windowMs === 0 || slow.during >= 0.9 * dead.during,
    '80 % of a rate passes': !isEvenRate({ limit, demand }) || slow.steady >= 0.8 * slow.before,
    'a fleet that starts gets 80 % of a rate':
      Number.isNaN(slow.started) || slow.started >= 0.8 * slow.before,
    '90 % of Critical calls pass': slow.capacity < LEAST_CAPACITY.critical || slow.critical >= 0.9,
    // A baseline above the mean demand is chance, which no recovery can repeat.
    'service returns in time': slow.after >= 0.9 * Math.min(slow.before, limit.callsPerS + CRITICAL_PER_S),
  };
  return Object.entries(promises).flatMap(([promise, isKept]) => (isKept ? [] : promise));
}

/** Starts a fleet whose sidecars call while `isCalling` returns true. */
function createWorld(
  { limit, demand, seed }: Omit<Overload, 'capacity'>,
  isCalling: () => boolean,
): SharedWorld {
  const { rule, scale = 1 } = limit;
  const { rounds, shares } = OWNER_TUNING;
  const owner = {
    ...OWNER_TUNING,
    rounds: { ...rounds, crowdedPerS: rounds.crowdedPerS / scale },
    shares: {
      ...shares,
      validityPerSidecarMs: shares.validityPerSidecarMs * scale,
      fewSidecars: Math.ceil(shares.fewSidecars / scale),
    },
  };
  const world = new SharedWorld({
    seed,
    rule,
    sidecars: SIDECARS,
    tuning: { owner: () => owner, sidecar: () => SIDECAR_TUNING },
    priorityOf: (at) => (at === 0 ? 'Critical' : 'Normal'),
  });
  for (const at of world.sidecars.keys()) {
    const perS = at === 0 ? CRITICAL_PER_S : (DEMANDS[demand](at) * limit.callsPerS) / SIDECARS;
    world.keepCalling(at, perS, () => (isCalling() ? { ...limit.wish } : undefined));
  }
  return world;
}

function overOf({ rule }: OverloadedLimit, { calls }: SharedWorld): number {
  return rule.unit === 'Concurrency' ? Math.max(0, mostAtOnce(calls) - rule.quota) : excessOf(rule, calls);
}

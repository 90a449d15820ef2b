// Random worlds with every fault that a limit must withstand. Sidecars start and end throughout.

import { HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { createChoices } from '../../../scripts/corpus/random.ts';
import { ruleOf } from '../policy/planned-rules.ts';
import { keepReplacing } from './churn.ts';
import { createBudget, createRate, createSlots } from './figures.ts';
import { HubWorld } from './hub-world.ts';
import { SharedWorld, type WorldOptions } from './shared-world.ts';

const NETWORKS = [undefined, { lost: 20, doubled: 20, late: 20 }, { lost: 100, doubled: 50, late: 50 }];
const USERS = ['ann', 'ben', 'cem'];
const STEPS = 16;

/** Each sidecar's allowance holds at least one call, so these limits must never be exceeded. */
export const FAULTY_LIMITS = {
  'a rate a second': createRate(20, 1_000),
  'a rate a minute': createRate(300, MINUTE_MS),
  'a rate whose use is saved': createRate(600, 5 * MINUTE_MS),
  'a budget': createBudget(1_500),
} as const;

type FaultyOptions = Pick<WorldOptions, 'transcript' | 'tuning' | 'repeatPauseMs'> & {
  /** No sidecar restarts. Regression seeds need this to repeat the runs in which they failed. */
  readonly withoutRestarts?: boolean;
  /** No sidecar shuts down, for the same reason. */
  readonly withoutChurn?: boolean;
  /** Called before each fault. */
  readonly meddle?: ((world: SharedWorld) => void) | undefined;
};

/** Makes every sidecar spend as much as it can under one key, so that no spare capacity can hide an extra unit. */
export function drain(world: SharedWorld): void {
  for (const at of world.sidecars.keys())
    for (let call = 0; call < 150; call++) world.call(at, { user: 'ann' });
  world.run(300);
}

/** Sometimes restarts a sidecar, and disconnects it at some point of its first exchange with the owner. */
export function interruptRestart(world: SharedWorld): void {
  const { between } = world.choices;
  if (between(0, 2) > 0) return;
  const at = between(0, world.sidecars.length - 1);
  world.heal(at);
  world.restart(at);
  world.run(between(0, 150));
  world.cutOff(at);
}

/** Runs a rate or budget under random faults, then clears all faults. `story` lists the faults. */
export function runFaultyWorld(
  limit: LimitRule,
  seed: number,
  { meddle, withoutRestarts, withoutChurn, ...options }: FaultyOptions = {},
) {
  const { between, pick } = createChoices(seed);
  const rule: LimitRule = { ...limit, per: ['user'], failureMode: 'Closed', maxWaitMs: pick([0, 0, 2_000]) };
  const sidecars = pick([2, 3, 5]);
  const world = new SharedWorld({ seed, rule, sidecars, faults: NETWORKS[between(0, 2)], ...options });
  // Each sidecar serves one user at a time, and is idle, lightly loaded or over the limit.
  const habits = Array.from({ length: sidecars }, () => ({ user: 'ann', percent: 0 }));
  const mostPerS = Math.max(20, (2_000 * rule.shape.limit) / rule.shape.windowMs);
  for (const [at, habit] of habits.entries())
    world.keepCalling(at, mostPerS, () =>
      between(1, 100) <= habit.percent ? { user: habit.user } : undefined,
    );
  const stopChurn = keepReplacing(world, withoutChurn ? [] : [...habits.keys()]);
  let hasOwner = true;
  const changeOwner = (end: () => void): void => {
    if (hasOwner) end();
    else world.startOwner();
    hasOwner = !hasOwner;
  };
  const faults: Record<string, (at: number) => unknown> = {
    'cut off': (at) => world.cutOff(at),
    deaf: (at) => world.deaf.add(at),
    healed: (at) => world.heal(at),
    'all healed': () => habits.map((_, at) => world.heal(at)),
    'owner killed, or back': () => changeOwner(() => world.killOwner()),
    'owner stopped, or back': () => changeOwner(() => world.stopOwner()),
    restarted: (at) => withoutRestarts || world.restart(at),
    replaced: (at) => {
      // Unreported usage of a slow rate is lost with the sidecar: design/lease-design.md#rare-exceptions.
      if (limit === FAULTY_LIMITS['a rate whose use is saved'] && (!hasOwner || world.deaf.has(at))) return;
      world.kill(at);
      world.bury(at);
      world.start(at, undefined);
    },
  };
  const story: string[] = [];
  for (let step = 0; step < STEPS; step++) {
    for (const habit of habits)
      if (between(0, 1) === 0) Object.assign(habit, { user: pick(USERS), percent: pick([0, 2, 2, 100]) });
    world.run(between(1_500, Math.min(30_000, 8 * rule.shape.windowMs)));
    const [name, strike] = pick(Object.entries(faults));
    const at = between(0, sidecars - 1);
    story.push(`${JSON.stringify(habits.map(Object.values))} until ${world.nowMs} ms: ${name} ${at}`);
    meddle?.(world);
    strike(at);
  }
  stopChurn();
  if (!hasOwner) world.startOwner();
  for (const at of habits.keys()) world.heal(at);
  world.run(20_000);
  const endCalls = (): void => {
    for (const habit of habits) habit.percent = 0;
  };
  return { world, rule, story, endCalls };
}

/**
 * Like `runFaultyWorld`, for a concurrency limit. `deaths` lists when each sidecar was restarted. Calls end before a
 * new owner stops waiting for a sidecar, so no exception of the guarantees applies.
 */
export function runFaultySlots(seed: number, options: Pick<WorldOptions, 'transcript' | 'tuning'> = {}) {
  const { between, pick } = createChoices(seed);
  const [max, sidecars] = [pick([4, 6, 12, 40]), pick([2, 3])];
  const failureMode = pick(['Share', 'Share', 'Closed'] as const);
  const rule = createSlots(max, { per: ['user'], failureMode, maxWaitMs: pick([0, 2_000]) });
  const world = new SharedWorld({ seed, rule, sidecars, faults: NETWORKS[between(0, 2)], ...options });
  if (between(0, 3) === 0) world.withoutSlots.add(0);
  const habits = Array.from({ length: sidecars }, () => ({ user: 'ann', percent: 0 }));
  for (const [at, habit] of habits.entries())
    world.keepCalling(at, max / 2, () =>
      between(1, 100) <= habit.percent ? { user: habit.user, lastsMs: between(1, 6_000) } : undefined,
    );
  const stopChurn = keepReplacing(world, [...habits.keys()]);
  const deaths = habits.map((): number[] => []);
  let hasOwner = true;
  const changeOwner = (): void => {
    if (hasOwner) world.killOwner();
    else world.startOwner({ concurrencyShares: pick(['on', 'on', 'on', 'off'] as const) });
    hasOwner = !hasOwner;
  };
  const faults: readonly ((at: number) => unknown)[] = [
    (at) => world.cutOff(at),
    (at) => world.deaf.add(at),
    (at) => world.heal(at),
    () => habits.map((_, at) => world.heal(at)),
    changeOwner,
    () => [changeOwner(), changeOwner()],
    (at) => [deaths[at]?.push(world.nowMs), world.restart(at)],
  ];
  for (let step = 0; step < STEPS; step++) {
    for (const habit of habits)
      Object.assign(habit, { user: pick(['ann', 'ann', 'ben']), percent: pick([0, 5, 5, 100]) });
    world.run(between(200, 20_000));
    pick(faults)(between(0, sidecars - 1));
  }
  stopChurn();
  for (const habit of habits) habit.percent = 0;
  for (const at of habits.keys()) world.heal(at);
  if (!hasOwner) changeOwner();
  world.run(30_000);
  return { world, max, deaths };
}

/** Like `runFaultyWorld`, for a budget over four clusters. The hub or the clusters are restored, but not both. */
export function runFaultyClusters(seed: number, options: Pick<WorldOptions, 'transcript' | 'tuning'> = {}) {
  const budget = { limit: 30_000, period: 'Hour', scope: 'AllClusters' };
  const rule = ruleOf({ unit: 'TotalTokens', reserve: 'Strict', rates: undefined, budget });
  const world = new HubWorld({ seed, rule, clusters: 4, startMs: HOUR_MS - 30_000, late: 20, ...options });
  const { between, pick } = world.choices;
  for (const cluster of world.clusters)
    for (const at of [0, 1])
      cluster.keepCalling(at, pick([0.2, 3]), () => ({ units: 150, used: between(50, 150), lastsMs: 100 }));
  for (const cluster of world.clusters) keepReplacing(cluster, [0, 1]);
  const isHubRestored = between(0, 1) === 0;
  const backups = [world.records];
  const faults: readonly ((at: number) => unknown)[] = [
    (at) => world.replaceOwner(at, between(0, 3_000), !isHubRestored && between(0, 1) === 0),
    (at) => world.cut.add(at),
    () => world.cut.clear(),
    () => world.startHub(isHubRestored ? pick(backups) : undefined),
    () => backups.push(world.records),
  ];
  for (let step = 0; step < STEPS; step++) {
    world.run(between(500, 8_000));
    pick(faults)(between(0, 3));
  }
  return { world, rule };
}

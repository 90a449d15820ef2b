// A random world in which everything goes wrong that the rule must stand.

import type { LimitRule } from '../../../core/policy/plan.ts';
import { createChoices } from '../../../scripts/corpus/random.ts';
import { createBudget, createRate, MINUTE_MS } from './figures.ts';
import { SharedWorld } from './shared-world.ts';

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

/** Runs one, heals it, and lets it go on for a while. `story`: what happened when. `meddle` comes before each fault. */
export function runFaultyWorld(limit: LimitRule, seed: number, meddle?: (world: SharedWorld) => void) {
  const { between, pick } = createChoices(seed);
  const rule: LimitRule = { ...limit, per: ['user'], failureMode: 'Closed', maxWaitMs: pick([0, 0, 2_000]) };
  const sidecars = pick([2, 3, 5]);
  const world = new SharedWorld({ seed, rule, sidecars, faults: NETWORKS[between(0, 2)] });
  // Each sidecar serves one user at a time, not at all, lightly or beyond the limit.
  const habits = Array.from({ length: sidecars }, () => ({ user: 'ann', percent: 0 }));
  const mostPerS = Math.max(20, (2_000 * rule.shape.limit) / rule.shape.windowMs);
  for (const [at, habit] of habits.entries())
    world.keepCalling(at, mostPerS, () =>
      between(1, 100) <= habit.percent ? { user: habit.user } : undefined,
    );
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
    restarted: (at) => world.restart(at),
    replaced: (at) => {
      // What it has spent of a slow rate and not reported is lost with it: docs/kubernetes/guarantees.md.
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
  if (!hasOwner) world.startOwner();
  for (const at of habits.keys()) world.heal(at);
  world.run(20_000);
  return { world, rule, story };
}

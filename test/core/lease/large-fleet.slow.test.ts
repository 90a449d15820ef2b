// A budget with more than `manySidecars` sidecars. The threshold is lowered, so that a few sidecars are many.

import { expect, it } from 'vitest';
import { OWNER_TUNING } from '../../../core/lease/owner/tuning.ts';
import { IDLE_VALIDITY_MS } from '../../../core/lease/protocol/safety.ts';
import { SIDECAR_TUNING } from '../../../core/lease/sidecar/tuning.ts';
import { repeatPauseMs } from '../../../lib/wire/fleet-pace.ts';
import { FAULTY_LIMITS, runFaultyWorld } from './faulty-world.ts';
import { createBudget, createRate } from './figures.ts';
import { allowedOf, excessOf } from './meter.ts';
import { SharedWorld, type WorldOptions } from './shared-world.ts';

const SIDECARS = 10;
const CENT = 10_000;
const PAUSE_MS = repeatPauseMs(10_000);

function tuningFor(manySidecars: number): WorldOptions['tuning'] {
  const owner = { ...OWNER_TUNING, shares: { ...OWNER_TUNING.shares, manySidecars } };
  return { owner: () => owner, sidecar: () => SIDECAR_TUNING };
}

/** Each sidecar has made a call every 10 s for two minutes. */
function createFleet(manySidecars: number): SharedWorld {
  const tuning = tuningFor(manySidecars);
  const world = new SharedWorld({ seed: 1, rule: createBudget(1e11), sidecars: SIDECARS, tuning });
  for (let at = 0; at < SIDECARS; at++) world.keepCalling(at, 0.1, () => ({ units: CENT }));
  world.run(120_000);
  return world;
}

it('each of many sidecars reports about half as often as one of a few', () => {
  const [few = 0, many = 0] = [SIDECARS, SIDECARS - 1].map((manySidecars) => {
    const world = createFleet(manySidecars);
    const before = world.reports;
    world.run(120_000);
    return world.reports - before;
  });
  expect(many).toBeLessThan(0.55 * few);
});

it('the owner of many sidecars pauses between its writes, and delays no call for long', () => {
  const [few = 0, many = 0] = [SIDECARS, 0].map((manySidecars) => {
    const tuning = tuningFor(manySidecars);
    const world = new SharedWorld({
      seed: 1,
      rule: createBudget(1e11, { per: ['user'] }),
      sidecars: SIDECARS,
      tuning,
      writeMs: 5,
    });
    world.run(5_000);
    // A new user's first call needs a write.
    let users = 0;
    for (let at = 0; at < SIDECARS; at++)
      world.keepCalling(at, 5, () => ({ units: CENT, user: `user-${users++}` }));
    const calls = world.run(5_000);
    expect(calls.filter(({ reason, cameMs, atMs }) => reason !== '' || atMs > cameMs + 500)).toEqual([]);
    return world.writes;
  });
  expect(many).toBeLessThanOrEqual(5_000 / OWNER_TUNING.shard.writePauseMs);
  expect(few).toBeGreaterThan(2 * many);
});

it.each([
  ['a budget', 'rarely', createBudget(1e11), [3, 7]],
  ['a rate', 'every second', createRate(1e9, 60_000), [55, 65]],
])(
  'an unanswered report about %s of a large fleet is repeated %s',
  (_limit, _pace, rule, [least = 0, most = 0]) => {
    const world = new SharedWorld({ seed: 1, rule, sidecars: 1, repeatPauseMs: PAUSE_MS });
    world.run(5_000);
    world.call(0, { units: CENT });
    world.run(5_000);
    world.deaf.add(0);
    world.run(IDLE_VALIDITY_MS);
    const before = world.reports;
    world.run(60_000);
    expect(world.reports - before).toBeGreaterThanOrEqual(least);
    expect(world.reports - before).toBeLessThanOrEqual(most);
    world.deaf.delete(0);
    world.call(0, { units: 1_000 * CENT });
    world.run(2_000);
    expect(world.calls).toMatchObject([{ reason: '' }, { reason: '' }]);
  },
);

it('without an owner, one of many sidecars can spend its share after the wait of an idle sidecar', () => {
  const world = createFleet(SIDECARS - 1);
  // A young sidecar's share would not last for the whole outage.
  world.run(480_000);
  world.killOwner();
  const untilMs = world.nowMs + IDLE_VALIDITY_MS + 1_000;
  const calls = world.run(40_000);
  expect(calls.length).toBeGreaterThan(SIDECARS);
  expect(calls.filter(({ reason }) => reason !== '')).toEqual([]);
  expect(calls.filter(({ cameMs, atMs }) => atMs > Math.max(untilMs, cameMs + 1_000))).toEqual([]);
});

it('a budget of many sidecars is not exceeded under faults', () => {
  for (const seed of [1, 2, 3]) {
    const { world, rule, story } = runFaultyWorld(FAULTY_LIMITS['a budget'], seed, {
      tuning: tuningFor(0),
      repeatPauseMs: PAUSE_MS,
    });
    expect(allowedOf(world.calls).length).toBeGreaterThan(0);
    expect(excessOf(rule, world.calls), story.join('\n')).toBe(0);
  }
});

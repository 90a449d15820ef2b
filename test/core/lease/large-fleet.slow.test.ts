// A budget with more than `manySidecars` sidecars. The threshold is lowered, so that a few sidecars are many.

import { expect, it } from 'vitest';
import { OWNER_TUNING } from '../../../core/lease/owner/tuning.ts';
import { IDLE_VALIDITY_MS } from '../../../core/lease/protocol/safety.ts';
import { SIDECAR_TUNING } from '../../../core/lease/sidecar/tuning.ts';
import { FAULTY_LIMITS, runFaultyWorld } from './faulty-world.ts';
import { createBudget } from './figures.ts';
import { allowedOf, excessOf } from './meter.ts';
import { SharedWorld, type WorldOptions } from './shared-world.ts';

const SIDECARS = 10;
const CENT = 10_000;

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
    const { world, rule, story } = runFaultyWorld(FAULTY_LIMITS['a budget'], seed, { tuning: tuningFor(0) });
    expect(allowedOf(world.calls).length).toBeGreaterThan(0);
    expect(excessOf(rule, world.calls), story.join('\n')).toBe(0);
  }
});

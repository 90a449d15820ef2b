import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MINUTE_MS } from '../../../core/common/time-units.ts';
import { STALLED_DETAIL } from '../../../core/decide/deny.ts';
import { createBudget } from './figures.ts';
import { BusyFleet, FLEETS, measureFleet, measureFleetOutage } from './margin-figures.ts';
import { allowedOf, unitsOf } from './meter.ts';
import { SharedWorld, type Wish } from './shared-world.ts';

const RULE = createBudget(100_000, { assumeMaxCost: 'Always', maxWaitMs: 2_000, maxEndWaitMs: 60_000 });
const CALL = { units: 100, used: 50, most: 2_000, lastsMs: 1_000 };

/** Two sidecars, of which the first has lately made `parallel` calls at once. */
function createWorld(parallel = 1, rule = RULE) {
  const world = new SharedWorld({ seed: 1, rule, sidecars: 2 });
  for (let round = 0; round < 4; round++) callAtOnce(world, parallel, 3_000);
  return world;
}

/** Makes `count` calls at the first sidecar, and returns those that are decided within `ms`. */
function callAtOnce(world: SharedWorld, count: number, ms: number, wish: Wish = CALL) {
  const before = world.calls.length;
  for (let call = 0; call < count; call++) world.call(0, wish);
  world.run(ms);
  return world.calls.slice(before);
}

describe('while a shared budget is ample', () => {
  it.each(['a fan-out', 'short calls', 'mostly idle'] as const)(
    '95 percent of the calls need no owner: %s',
    (name) => {
      expect(measureFleet({ fleet: FLEETS[name], seed: 2 }).alone).toBeGreaterThanOrEqual(0.95);
    },
  );

  it('calls need no owner if the budget can pay for little more than one maximum cost at each sidecar', () => {
    const [sidecars, rounds] = [40, 25];
    const wish = { units: 10, used: 1, most: 2_000, lastsMs: 100 };
    const limit = (10 + sidecars) * wish.most + sidecars * rounds * wish.used;
    const world = new SharedWorld({
      seed: 1,
      rule: createBudget(limit, { assumeMaxCost: 'Always' }),
      sidecars,
    });
    for (let call = 0; call < sidecars * rounds; call++) {
      world.call(call % sidecars, wish);
      world.run(250);
    }
    expect(world.calls.filter(({ hasAsked }) => hasAsked)).toHaveLength(sidecars);
  });

  it('a second burst needs no owner, even after a long pause', () => {
    const world = createWorld(8);
    world.run(20 * MINUTE_MS);
    expect(callAtOnce(world, 8, 100)).toMatchObject(Array(8).fill({ reason: '', hasAsked: false }));
  });
});

describe('if all calls reach their maximum cost', () => {
  const fleets = fc.record({
    sidecars: fc.integer({ min: 1, max: 5 }),
    streams: fc.integer({ min: 1, max: 8 }),
    callMs: fc.constantFrom(200, 4_000),
    pauseMs: fc.constantFrom(50, 2_000),
    maxCost: fc.integer({ min: 2, max: 30 }),
    calls: fc.constantFrom(300, 1_500),
  });
  const runs = fc.record({ fleet: fleets, seed: fc.nat(), longFrom: fc.constantFrom(0, 0.1, 0.3, 0.6) });

  it('the budget is spent, and exceeded by at most one call', async () => {
    const property = fc.property(runs, (run) => {
      const { over } = measureFleet(run);
      expect(over).toBeLessThanOrEqual(1);
      expect(over).toBeGreaterThan(-1);
    });
    await fc.assert(property, { numRuns: 15 });
  });

  it('a disconnected sidecar adds at most one call', async () => {
    const property = fc.property(runs, fc.constantFrom(0.05, 0.2, 0.5), (run, cutAt) => {
      const fleet = new BusyFleet(run);
      fleet.runUntil(cutAt);
      fleet.world.cutOff(0);
      fleet.world.run(5 * MINUTE_MS);
      expect(fleet.over).toBeLessThanOrEqual(2);
    });
    await fc.assert(property, { numRuns: 10 });
  });

  it('a crash of the owner adds at most one call for each sidecar', async () => {
    const property = fc.property(runs, fc.constantFrom(0.05, 0.2, 0.5), (run, crashAt) => {
      const fleet = new BusyFleet(run);
      fleet.runUntil(crashAt);
      fleet.world.killOwner();
      fleet.world.run(7_000);
      fleet.world.startOwner();
      fleet.runUntil();
      expect(fleet.over).toBeLessThanOrEqual(1 + run.fleet.sidecars);
    });
    await fc.assert(property, { numRuns: 10 });
  });

  it.each(['stopOwner', 'killOwner'] as const)('granted calls keep their margins after %s', (end) => {
    const world = new SharedWorld({ seed: 1, rule: RULE, sidecars: 2 });
    const long = { ...CALL, used: CALL.most, lastsMs: 40_000, prefersHold: true };
    callAtOnce(world, 45, 3_000, long);
    world[end]();
    world.startOwner();
    world.run(5_000);
    for (let call = 0; call < 45; call++) world.call(1, long);
    world.run(2 * MINUTE_MS);
    expect(unitsOf(allowedOf(world.calls))).toBeLessThanOrEqual(RULE.quota + CALL.most);
  });

  it('a sidecar cannot use the margin that it got before the budget was lowered', () => {
    const world = createWorld(8);
    world.deaf.add(0);
    world.edit(createBudget(99_900, { assumeMaxCost: 'Always' }), [0, 1]);
    expect(callAtOnce(world, 8, 100)).toEqual([]);
  });
});

it('after a granted call has cost far more than its maximum, the next call does not start from the share', () => {
  const world = new SharedWorld({ seed: 1, rule: RULE, sidecars: 1 });
  world.call(0, { ...CALL, used: 100_000, onEnd: () => world.call(0, CALL) });
  expect(world.run(5_000).map(({ reason }) => reason)).toEqual(['', 'BUDGET_EXHAUSTED']);
});

describe('a leased margin', () => {
  const LARGE = { units: 90_000, most: 90_000, prefersHold: true };

  it('is recalled for a call that needs the units', () => {
    const world = createWorld(8);
    world.call(1, LARGE);
    expect(world.run(1_000)).toMatchObject([{ reason: '' }]);
  });

  it('stays set aside until the calls that it covers have ended', () => {
    const world = createWorld(8);
    expect(callAtOnce(world, 8, 0, { ...CALL, lastsMs: 10_000 })).toHaveLength(8);
    world.call(1, LARGE);
    expect(world.run(9_900)).toEqual([]);
    expect(world.run(500)).toMatchObject([{ sidecar: 1, reason: '' }]);
  });

  it('of a lost sidecar blocks only its own units, and is freed instead of written off', () => {
    const world = createWorld(8);
    world.kill(0);
    world.run(5 * MINUTE_MS);
    world.call(1, LARGE);
    expect(world.run(500)).toMatchObject([{ denial: { detail: STALLED_DETAIL } }]);
    world.call(1, CALL);
    expect(world.run(2_000)).toMatchObject([{ reason: '' }]);
    const spent = unitsOf(allowedOf(world.calls));
    world.bury(0);
    world.call(1, LARGE);
    expect(world.run(2_000)).toMatchObject([{ reason: '' }]);
    world.run(30_000);
    expect(world.lost.reduce((sum, { units }) => sum + units, 0)).toBeLessThanOrEqual(spent);
  });

  it('leaves a third of the budget usable, however many busy sidecars are lost', () => {
    const world = new SharedWorld({ seed: 1, rule: RULE, sidecars: 6 });
    const lost = [0, 1, 2, 3, 4];
    for (const at of [...lost, ...lost]) {
      for (let call = 0; call < 10; call++) world.call(at, CALL);
      world.run(5_000);
    }
    for (const at of lost) world.kill(at);
    world.run(MINUTE_MS);
    world.call(5, { units: Math.floor(RULE.quota / 3) });
    expect(world.run(2_000)).toMatchObject([{ reason: '' }]);
  });

  it('that goes silent while a call waits for it does not keep that call for its whole hold', () => {
    const world = createWorld(8);
    world.kill(0);
    world.call(1, LARGE);
    expect(world.run(20_000)).toMatchObject([{ denial: { detail: STALLED_DETAIL } }]);
  });
});

describe('without an owner', () => {
  it('as many calls pass as under a budget that assumes no maximum cost', () => {
    expect(measureFleetOutage(2, true, 1)).toBeGreaterThanOrEqual(measureFleetOutage(2, false, 1));
  });

  it('a sidecar under a large budget can start more calls at once than it ever has', () => {
    const world = createWorld(1, createBudget(10_000_000, { assumeMaxCost: 'Always' }));
    for (let round = 0; round < 30; round++) callAtOnce(world, 1, 2_000);
    world.killOwner();
    world.run(15_000);
    expect(allowedOf(callAtOnce(world, 10, 0))).toHaveLength(10);
  });

  it('a share that covers no maximum cost is spent one call at a time', () => {
    const world = createWorld(1, createBudget(10_000, { assumeMaxCost: 'Always', maxWaitMs: 2_000 }));
    world.killOwner();
    world.run(15_000);
    const [first = 0, second = 0, third = 0] = allowedOf(callAtOnce(world, 3, 10_000)).map(
      ({ atMs }) => atMs,
    );
    expect(Math.min(second - first, third - second)).toBeGreaterThanOrEqual(CALL.lastsMs);
  });
});

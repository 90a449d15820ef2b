import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MINUTE_MS } from '../../../core/common/time-units.ts';
import { OWNER_TUNING } from '../../../core/lease/owner/tuning.ts';
import { SIDECAR_TUNING } from '../../../core/lease/sidecar/tuning.ts';
import { booksOf } from './books.ts';
import { drain, FAULTY_LIMITS, interruptRestart, runFaultyWorld } from './faulty-world.ts';
import { createRate } from './figures.ts';
import { allowedOf, excessOf } from './meter.ts';
import { SharedWorld } from './shared-world.ts';

const RATE = createRate(600, MINUTE_MS, { failureMode: 'Closed', maxWaitMs: 500 });

/**
 * Seeds that once exceeded a limit: a new owner miscounted the shares of the previous one, or fractions of units. With
 * 1054, an owner freed a dead process's allowance before its successor had reported. With 62, it saved the share of a
 * missing sidecar as unused.
 */
const REGRESSION_SEEDS: [number][] = [[62], [314], [366], [815], [895], [1_054], [2_035]];

it.each(Object.entries(FAULTY_LIMITS))(
  '%s is never exceeded under message loss, delays, partitions or crashes, and recovers',
  async (_, limit) => {
    await fc.assert(
      fc.property(fc.noShrink(fc.nat()), (seed) => {
        const isRegression = REGRESSION_SEEDS.some(([each]) => each === seed);
        const { world, rule, story, endCalls } = runFaultyWorld(limit, seed, {
          withoutChurn: isRegression,
          meddle: !isRegression && seed % 2 === 1 ? interruptRestart : undefined,
        });
        expect(excessOf(rule, world.calls), story.join('\n')).toBe(0);
        world.keepCalling(0, 1, () => ({ user: 'new' }));
        expect(allowedOf(world.run(20_000)).some(({ user }) => user === 'new')).toBe(true);
        if (rule.shape.calendar === undefined) return;
        endCalls();
        world.run(5_000);
        for (const { user, unexplained } of booksOf(world))
          if (user !== 'new') expect(unexplained, story.join('\n')).toBeLessThanOrEqual(0);
      }),
      { numRuns: 12, examples: REGRESSION_SEEDS },
    );
  },
);

/**
 * Regression seeds in which the spendable units exceeded the limit's remainder, due to a late lease or to rounding of
 * missing sidecars' units.
 */
const AUDITED_SEEDS = [17, 22, 27];

it.each(Object.entries(FAULTY_LIMITS))(
  'the accounting for %s covers all spendable units at every step of a run without restarts',
  (_, limit) => {
    for (const seed of AUDITED_SEEDS)
      for (const meddle of [undefined, drain]) {
        const { world } = runFaultyWorld(limit, seed, { withoutRestarts: true, withoutChurn: true, meddle });
        expect(world.auditor.exception).toBeUndefined();
      }
  },
);

it.each(['a rate a second', 'a rate a minute'] as const)(
  'the accounting for %s holds with the cached overlaps of a large fleet',
  (name) => {
    const owner = { ...OWNER_TUNING, shares: { ...OWNER_TUNING.shares, fewSidecars: 1 } };
    const tuning = { owner: () => owner, sidecar: () => SIDECAR_TUNING };
    for (const seed of AUDITED_SEEDS) {
      const { world, rule } = runFaultyWorld(FAULTY_LIMITS[name], seed, {
        withoutRestarts: true,
        withoutChurn: true,
        tuning,
      });
      expect(world.auditor.exception).toBeUndefined();
      expect(excessOf(rule, world.calls)).toBe(0);
    }
  },
);

it("the stale allowance in a repeated last report does not hide a missing sidecar's", () => {
  const { world } = runFaultyWorld(FAULTY_LIMITS['a rate a second'], 4, { withoutRestarts: true });
  expect(world.auditor.exception).toBeUndefined();
});

describe("a missing sidecar's fallback allowance stays set aside", () => {
  /** Two sidecars have used one key equally, and sidecar 1 has been disconnected since before the takeover. */
  function takeOver(): { world: SharedWorld; pause: (isPaused: boolean) => void } {
    const tuning = { owner: () => OWNER_TUNING, sidecar: () => ({ ...SIDECAR_TUNING, unusedMs: 20_000 }) };
    const world = new SharedWorld({ seed: 1, rule: RATE, sidecars: 2, tuning });
    let isPaused = false;
    for (const at of [0, 1]) world.keepCalling(at, 2, () => (at === 0 && isPaused ? undefined : {}));
    world.run(MINUTE_MS);
    world.cutOff(1);
    world.run(15_000);
    world.killOwner();
    world.startOwner();
    world.run(20_000);
    return { world, pause: (value) => (isPaused = value) };
  }

  function expectWithinLimit(world: SharedWorld): void {
    for (const at of [0, 1]) world.keepCalling(at, 15);
    expect(allowedOf(world.run(5 * MINUTE_MS)).length).toBeGreaterThan(2_500);
    expect(excessOf(RATE, world.calls)).toBe(0);
  }

  it('when another sidecar restarts and reports its own allowance again', () => {
    const { world } = takeOver();
    world.restart(0);
    expectWithinLimit(world);
  });

  it('and is charged when that sidecar restarts, and reports only what its new process has used', () => {
    const { world } = takeOver();
    world.keepCalling(1, 15);
    world.run(MINUTE_MS);
    world.restart(1);
    world.heal(1);
    expectWithinLimit(world);
  });

  it('when the last report of a closed share is repeated', () => {
    const { world, pause } = takeOver();
    pause(true);
    while (world.sidecars[0]?.shares.all.length !== 0) world.run(1);
    world.deaf.add(0);
    world.run(1_500);
    world.heal(0);
    expectWithinLimit(world);
  });
});

describe("a restarted sidecar's saved allowance stays set aside", () => {
  /** Two sidecars have used one key equally, and sidecar 1 has been disconnected for a minute. */
  function disconnect(rule = RATE): SharedWorld {
    const world = new SharedWorld({ seed: 1, rule, sidecars: 2 });
    for (let round = 0; round < 60; round++) for (const at of [0, 1]) burst(world, at, 2, 500);
    world.cutOff(1);
    world.run(MINUTE_MS);
    return world;
  }

  /** Restarts sidecar 1, which connects, and is disconnected before its first report. */
  function restartBriefly(world: SharedWorld): void {
    world.heal(1);
    world.restart(1);
    world.cutOff(1);
  }

  function expectBothServed(world: SharedWorld): void {
    for (const at of [0, 1]) world.keepCalling(at, 15);
    const allowed = allowedOf(world.run(2 * MINUTE_MS));
    expect(excessOf(RATE, world.calls)).toBe(0);
    for (const at of [0, 1])
      expect(allowed.filter(({ sidecar }) => sidecar === at).length).toBeGreaterThan(300);
  }

  it.each([1, 3])('if it is disconnected before its first report (%i restarts)', (restarts) => {
    const world = disconnect();
    for (let restart = 0; restart < restarts; restart++) restartBriefly(world);
    expectBothServed(world);
  });

  it('by a new owner that never heard from the earlier process', () => {
    const world = disconnect();
    world.killOwner();
    world.startOwner();
    world.run(20_000);
    restartBriefly(world);
    expectBothServed(world);
  });

  it('for a key that it has not used yet, if it reports but gets no reply', () => {
    const world = disconnect({ ...RATE, per: ['user'] });
    world.restart(1);
    world.run(2 * MINUTE_MS);
    // The owner's greeting begins a new session. It is the last message that arrives.
    const sessionOf = () => world.sidecars[1]?.shares.equalAllowances[0]?.fallback.session;
    const before = sessionOf();
    world.heal(1);
    while (sessionOf() === before) world.run(1);
    world.deaf.add(1);
    world.run(30_000);
    for (const at of [0, 1]) for (let call = 0; call < 600; call++) world.call(at, { user: 'new' });
    world.run(3_000);
    expect(excessOf(RATE, world.calls)).toBe(0);
  });

  it.each([
    ['reports', (world: SharedWorld) => world.heal(1)],
    ['is known to be dead', (world: SharedWorld) => [world.kill(1), world.bury(1)]],
  ])('only until it %s', (_, end) => {
    const world = disconnect();
    restartBriefly(world);
    end(world);
    world.run(2 * MINUTE_MS);
    burst(world, 0, 600, 2_000);
    expect(allowedOf(world.calls.slice(-600)).length).toBeGreaterThan(590);
  });
});

/** Makes concurrent calls, then advances time. */
function burst(world: SharedWorld, at: number, calls: number, ms: number): void {
  for (let call = 0; call < calls; call++) world.call(at);
  world.run(ms);
}

it.each([50, 200])(
  "a lease of %i units whose reply was lost is not spent again after the sidecar's fallback allowance has refilled",
  (units) => {
    const world = new SharedWorld({ seed: 1, rule: RATE, sidecars: 2 });
    for (const at of [0, 1, 0, 1]) burst(world, at, 1, 1_000);
    world.run(30_000);
    // The owner tops the share up, but its replies are lost.
    world.deaf.add(1);
    burst(world, 1, units, 3_000);
    world.cutOff(1);
    world.run(2 * MINUTE_MS);
    for (const at of [1, 0]) burst(world, at, 600, 1_000);
    world.heal(1);
    world.run(2_000);
    burst(world, 0, 600, 1_500);
    expect(allowedOf(world.calls).length).toBeGreaterThan(500);
    expect(excessOf(RATE, world.calls)).toBe(0);
  },
);

it.each([800, 1_600])(
  "a share shrinks with the sidecar's fallback allowance, so a new owner does not over-allocate (shrunk %i ms before the owner change)",
  (ms) => {
    const world = new SharedWorld({ seed: 1, rule: RATE, sidecars: 2 });
    for (let round = 0; round < 10; round++) {
      world.call(0);
      burst(world, 1, 10, 3_000);
    }
    world.run(ms);
    for (let at = 2; at < 10; at++) world.start(at, undefined);
    world.run(600);
    world.cutOff(0);
    world.stopOwner();
    world.startOwner();
    burst(world, 1, 1, 7_500);
    for (const at of [0, 1]) burst(world, at, 600, 600);
    expect(world.auditor.exception).toBeUndefined();
    expect(excessOf(RATE, world.calls)).toBe(0);
  },
);

describe("a missing sidecar's share of a slow rate", () => {
  const rule = createRate(600, 60 * MINUTE_MS, { failureMode: 'Closed' });

  /** Ends the owner while sidecar 1 is disconnected, and waits until the saved usage no longer reflects the shares. */
  function interrupt(world: SharedWorld): void {
    world.cutOff(1);
    world.killOwner();
    world.run(20 * MINUTE_MS);
  }

  it('stays charged when the owner changes twice', () => {
    const world = new SharedWorld({ seed: 1, rule, sidecars: 2 });
    for (const at of [0, 1, 0, 1]) burst(world, at, 1, 1_000);
    burst(world, 1, 20, 30_000);
    interrupt(world);
    for (let owner = 0; owner < 2; owner++) {
      world.startOwner();
      world.run(15_000);
      for (const at of [0, 1]) burst(world, at, 600, 3_000);
      world.stopOwner();
    }
    expect(allowedOf(world.calls).length).toBeGreaterThan(500);
    expect(excessOf(rule, world.calls)).toBe(0);
  });

  it('is removed from the saved usage once the sidecar reports that it has none', () => {
    const world = new SharedWorld({ seed: 1, rule, sidecars: 2 });
    world.run(15_000);
    interrupt(world);
    world.startOwner();
    burst(world, 0, 1, 15_000);
    const [before] = world.saved;
    // A further lease would cause a write anyway.
    world.cutOff(0);
    world.heal(1);
    world.run(5_000);
    expect(world.saved[0]?.used).toBeLessThan((before?.used ?? 0) - 100);
  });
});

// test/models/share.pml does not model this case: it assumes that a share never exceeds what the allowance can
// accumulate.
it.each([1, 2, 3])(
  'calls larger than the fallback allowance exceed a rate by at most one call per sidecar (seed %i)',
  (seed) => {
    const [sidecars, units] = [5, 200];
    const rule = createRate(300, MINUTE_MS, { failureMode: 'Closed' });
    const world = new SharedWorld({ seed, rule, sidecars });
    const callAll = (ms: number): void => {
      for (let at = 0; at < sidecars; at++) {
        for (let call = 0; call < 3; call++) world.call(at, { units });
        world.run(ms);
      }
    };
    callAll(MINUTE_MS);
    for (let outage = 0; outage < 3; outage++) {
      world.killOwner();
      callAll(0);
      // Long enough for every allowance to refill one such call.
      world.run(world.choices.between(7, 10) * MINUTE_MS);
      callAll(0);
      world.startOwner();
      callAll(20_000);
    }
    expect(excessOf(rule, world.calls)).toBeGreaterThan(0);
    expect(excessOf(rule, world.calls)).toBeLessThanOrEqual(sidecars * units);
  },
);

import { describe, expect, it } from 'vitest';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import type { BudgetShares } from '../../../core/lease/owner/hourly-usage.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { createBudget, createRate, evenly, measureOutage, RATES } from './figures.ts';
import { allowedOf, excessOf } from './meter.ts';
import { SharedWorld, type Wish } from './shared-world.ts';

/** Creates connected sidecars that have not handled a call yet. */
function connect(rule: LimitRule, sidecars = 2, budgetShares?: BudgetShares): SharedWorld {
  const world = new SharedWorld({ seed: 1, rule, sidecars, owner: { budgetShares } });
  world.run(1_000);
  return world;
}

/** Sends concurrent calls to a sidecar and returns how many it allows. */
function burst(world: SharedWorld, at: number, calls: number, wish: Wish = {}): number {
  for (let i = 0; i < calls; i++) world.agenda.at(world.nowMs, () => world.call(at, wish));
  return allowedOf(world.run(3_000)).length;
}

/** Makes one call, so that the sidecar gets a share. */
function useOnce(world: SharedWorld, at: number): void {
  expect(burst(world, at, 1)).toBe(1);
  world.run(10_000);
}

describe('while the owner is unavailable', () => {
  it.each(['Share', 'Closed'] as const)(
    'all calls from new users are allowed under a lightly used limit (%s)',
    (failureMode) => {
      const rule = createRate(600, MINUTE_MS, { per: ['user'], failureMode });
      const world = connect(rule);
      world.killOwner();
      for (const at of [0, 1])
        world.keepCalling(at, 1, () => ({ user: `u${Math.floor(world.nowMs / 4_000)}` }));
      const calls = world.run(10 * MINUTE_MS);
      expect(new Set(calls.map(({ user }) => user)).size).toBeGreaterThan(140);
      expect(calls.filter(({ reason }) => reason !== '')).toEqual([]);
      expect(calls.filter(({ cameMs, atMs }) => cameMs > 20_000 && atMs > cameMs)).toEqual([]);
    },
  );

  it('a busy sidecar has the allowance that idle ones do not use, also after an earlier change of owner', () => {
    const world = connect(createRate(600, MINUTE_MS), 10);
    for (const at of world.sidecars.keys()) useOnce(world, at);
    world.keepCalling(0, 4);
    world.run(5 * MINUTE_MS);
    world.killOwner();
    world.startOwner();
    world.run(10 * MINUTE_MS);
    world.killOwner();
    expect(world.run(5 * MINUTE_MS).filter(({ reason }) => reason !== '')).toEqual([]);
  });

  it("a sidecar's first calls are allowed even if they reserve far more than they use", () => {
    const world = connect(createRate(100_000, MINUTE_MS));
    world.killOwner();
    for (let i = 0; i < 10; i++) {
      world.call(0, { units: 4_000, used: 25, lastsMs: 500 });
      world.run(3_000);
    }
    expect(allowedOf(world.calls)).toHaveLength(10);
  });

  it('a sidecar can use its share of an hourly limit immediately, even after an idle hour', () => {
    const world = connect(createRate(1_000, HOUR_MS));
    for (const at of [0, 1]) useOnce(world, at);
    world.run(HOUR_MS);
    world.killOwner();
    expect(burst(world, 0, 120)).toBe(120);
  });

  it.each([
    ['Share', 1],
    ['Closed', 0],
  ] as const)('with failureMode %s, a sidecar may overdraw by %i call(s)', (failureMode, calls) => {
    const world = connect(createRate(10, DAY_MS, { failureMode }));
    world.killOwner();
    expect(burst(world, 0, 5)).toBe(calls);
    world.run(MINUTE_MS);
    expect(burst(world, 0, 5)).toBe(0);
  });

  it('a sidecar may not overdraw if more than half of the limit was in use', () => {
    const world = connect(createRate(10, DAY_MS));
    expect(burst(world, 1, 6)).toBe(6);
    world.run(5_000);
    world.killOwner();
    expect(burst(world, 0, 5)).toBe(0);
  });

  it('a call waits up to its maxWait for the fallback allowance to refill', () => {
    const world = connect(createRate(4, 1_000, { maxWaitMs: 2_500, failureMode: 'Closed' }));
    world.killOwner();
    world.run(MINUTE_MS);
    expect(burst(world, 0, 10)).toBe(3);
    expect(world.calls).toHaveLength(10);
  });

  it.each(['40 calls/s', '100 calls/min'] as const)(
    'a rate of %s stays usable during and after the outage',
    (name) => {
      const { over, rest, after } = measureOutage(RATES[name], evenly(4, 3), 1);
      expect(over).toBe(0);
      expect(rest).toBeGreaterThan(0.97);
      expect(after).toBeGreaterThan(0.9);
    },
  );

  it('a sidecar in Open mode may use the entire remaining limit, regardless of its share', () => {
    const world = connect(createRate(400, DAY_MS, { failureMode: 'Open' }));
    useOnce(world, 0);
    world.killOwner();
    expect(burst(world, 0, 500)).toBe(399);
  });

  it('a small fallback allowance does not trigger a warning that the limit is nearly exhausted', () => {
    const world = connect(createRate(600, MINUTE_MS, { warnAt: [50] }));
    world.killOwner();
    world.run(MINUTE_MS);
    expect(burst(world, 0, 1)).toBe(1);
    expect(world.sidecars[0]?.warnings).toEqual([]);
  });

  it("user churn does not exhaust a sidecar's memory", () => {
    const world = connect(createRate(60, MINUTE_MS, { per: ['user'] }));
    world.killOwner();
    let users = 0;
    world.keepCalling(0, 25, () => ({ user: `u${users++}` }));
    expect(world.run(8 * MINUTE_MS).filter(({ reason }) => reason !== '')).toEqual([]);
    expect(users).toBeGreaterThan(11_000);
  });

  it('every call is allowed under a lightly used budget with large shares', () => {
    const world = connect(createBudget(1_000), 2, 'large');
    for (const at of [0, 1]) useOnce(world, at);
    world.killOwner();
    world.keepCalling(0, 1);
    const calls = world.run(MINUTE_MS);
    expect(calls.length).toBeGreaterThan(40);
    expect(allowedOf(calls)).toEqual(calls);
  });
});

describe('the owner', () => {
  it("sets aside a disconnected sidecar's equal fallback allowance, even for a previously unseen key", () => {
    const world = connect(createRate(400, HOUR_MS, { per: ['user'], failureMode: 'Closed' }));
    world.cutOff(0);
    world.run(2 * HOUR_MS);
    expect([0, 1].map((at) => burst(world, at, 400, { user: 'new' }))).toEqual([100, 300]);
  });

  it('charges only the keys that a sidecar used, even if there are more than fit in one report', () => {
    const world = connect(createRate(40, HOUR_MS, { per: ['user'], failureMode: 'Closed' }));
    world.killOwner();
    world.run(2 * HOUR_MS);
    for (let i = 0; i < 350; i++) world.call(0, { user: `u${i}`, units: 10 });
    world.startOwner();
    world.run(5_000);
    expect(['u0', 'u349', 'other'].map((user) => burst(world, 1, 40, { user }))).toEqual([30, 30, 40]);
  });

  it("reclaims a sidecar's fallback allowance even if the sidecar's 101st user always has an open call", () => {
    const world = connect(createRate(400, MINUTE_MS, { per: ['user'] }));
    world.killOwner();
    world.run(2 * MINUTE_MS);
    for (let i = 0; i < 100; i++) world.call(0, { user: `u${i}` });
    world.keepCalling(0, 0.5, () => ({ user: 'busy', lastsMs: 20_000 }));
    world.run(10_000);
    world.startOwner();
    world.run(70_000);
    expect(burst(world, 1, 400, { user: 'other' })).toBeGreaterThanOrEqual(400);
  });

  it("hands over a rate's usage while a disconnected sidecar's allowance is set aside", () => {
    const rule = createRate(300, MINUTE_MS);
    const world = connect(rule);
    world.cutOff(0);
    world.keepCalling(1, 30);
    world.run(30_000);
    world.stopOwner();
    world.heal(0);
    world.startOwner();
    world.run(20_000);
    expect(excessOf(rule, world.calls)).toBe(0);
  });

  it('keeps refilling a limit of one call per window while a sidecar is disconnected', () => {
    const world = connect(createRate(1, 1_000), 5);
    world.cutOff(0);
    world.keepCalling(1, 20);
    expect(allowedOf(world.run(100_000)).length).toBeGreaterThan(70);
  });

  it('sets aside only as much of a slow-refilling limit as a disconnected sidecar can have refilled', () => {
    const world = connect(createRate(300, 30 * DAY_MS));
    world.cutOff(0);
    world.run(MINUTE_MS);
    expect(burst(world, 1, 400)).toBe(300);
  });

  it("redistributes a sidecar's allowance as soon as the sidecar is known to be dead", () => {
    const world = connect(createRate(40, 1_000));
    world.keepCalling(0, 100);
    world.run(10_000);
    world.kill(0);
    world.keepCalling(1, 100);
    world.run(5_000);
    expect(allowedOf(world.run(10_000)).length).toBeLessThan(200);
    world.bury(0);
    expect(allowedOf(world.run(10_000)).length).toBeGreaterThan(380);
  });
});

describe('a new owner', () => {
  it("sets aside a sidecar's full allowance until that sidecar reports, however long that takes", () => {
    const rule = createRate(40, 1_000);
    const world = connect(rule, 5);
    world.keepCalling(0, 60);
    world.run(10_000);
    world.cutOff(0);
    world.killOwner();
    world.startOwner();
    world.keepCalling(1, 60);
    const others = allowedOf(world.run(100_000)).filter(({ sidecar }) => sidecar === 1);
    expect(excessOf(rule, world.calls)).toBe(0);
    expect(others.length).toBeGreaterThan(1_400);
  });

  it('sets nothing aside for a missing sidecar that had no allowance', () => {
    const world = connect(createRate(40, 1_000));
    world.start(2, undefined);
    world.kill(2);
    world.killOwner();
    world.startOwner();
    world.keepCalling(1, 100);
    world.run(3_000);
    expect(allowedOf(world.run(5_000)).length).toBeGreaterThan(190);
  });

  it('serves new sidecars under a lightly used hourly rate when all earlier sidecars are missing', () => {
    const world = connect(createRate(10_000, HOUR_MS));
    for (const at of [0, 1]) useOnce(world, at);
    world.killOwner();
    for (const at of [0, 1]) {
      world.kill(at);
      world.start(at + 2, undefined);
    }
    world.startOwner();
    world.keepCalling(2, 5);
    expect(new Set(world.run(12_000).map(({ reason }) => reason))).toEqual(new Set(['OWNER_MISSING', '']));
    expect(new Set(world.run(MINUTE_MS).map(({ reason }) => reason))).toEqual(new Set(['']));
  });

  it('does not persist reserved units as used', () => {
    const world = connect(createRate(100, DAY_MS));
    for (const at of [0, 1]) useOnce(world, at);
    world.cutOff(0);
    for (let owners = 0; owners < 2; owners++) {
      world.stopOwner();
      world.startOwner();
      world.run(3_000);
    }
    world.heal(0);
    world.run(5_000);
    expect(burst(world, 1, 100)).toBe(98);
  });

  it('charges a new period for spending during the outage', () => {
    const world = new SharedWorld({
      seed: 1,
      rule: createBudget(400),
      sidecars: 0,
      owner: { budgetShares: 'large' },
    });
    world.run(DAY_MS - MINUTE_MS);
    world.start(0, undefined);
    world.run(1_000);
    useOnce(world, 0);
    world.killOwner();
    world.run(2 * MINUTE_MS);
    expect(burst(world, 0, 60)).toBe(60);
    world.startOwner();
    world.run(5_000);
    expect(burst(world, 0, 400)).toBe(340);
  });
});

describe('a sidecar that is killed and restarts while the owner is down', () => {
  it.each([
    ['a budget', createBudget(1_601), 400],
    ['a slow rate', createRate(1_600, DAY_MS, { failureMode: 'Closed' }), 400],
  ])('resumes with its remaining share of %s, minus a sixteenth per restart', (_, rule, share) => {
    const world = connect(rule, 1, 'large');
    useOnce(world, 0);
    world.killOwner();
    let allowed = 0;
    for (const calls of [100, 100, 400, 400]) {
      world.restart(0);
      world.run(11_000);
      allowed += burst(world, 0, calls);
    }
    expect(allowed).toBeLessThanOrEqual(share);
    expect(allowed).toBeGreaterThan((13 / 16) * share);
  });

  it('is not granted its one-call overdraft again', () => {
    const world = connect(createRate(10, DAY_MS));
    world.killOwner();
    expect(burst(world, 0, 5)).toBe(1);
    world.restart(0);
    world.run(MINUTE_MS);
    expect(burst(world, 0, 5)).toBe(0);
  });

  it('reports its refilled but unspent units to the next owner', () => {
    const rule = createRate(100, HOUR_MS, { failureMode: 'Closed' });
    const world = connect(rule, 1);
    expect(burst(world, 0, 100)).toBe(100);
    world.killOwner();
    world.run(HOUR_MS / 2);
    world.restart(0);
    world.startOwner();
    world.run(5_000);
    expect(burst(world, 0, 100)).toBeGreaterThan(40);
    expect(excessOf(rule, world.calls)).toBe(0);
  });

  it('reports its spending to the next owner', () => {
    const rule = createRate(100, HOUR_MS, { per: ['user'], failureMode: 'Closed' });
    const world = connect(rule, 1);
    world.killOwner();
    world.run(2 * HOUR_MS);
    expect(burst(world, 0, 100, { user: 'ann' })).toBe(50);
    world.restart(0);
    world.startOwner();
    world.run(5_000);
    expect(burst(world, 0, 100, { user: 'ann' })).toBeGreaterThan(45);
    expect(burst(world, 0, 100, { user: 'ben' })).toBe(100);
    expect(excessOf(rule, world.calls)).toBe(0);
  });
});

it.each([1_000, 60_000])(
  'a sidecar that is down for %i ms while its owner is up loses at most 1/16 of its budget share',
  (ms) => {
    const world = connect(createBudget(400), 2, 'large');
    useOnce(world, 0);
    world.kill(0);
    world.run(ms);
    world.restart(0);
    world.run(1_000);
    const allowed = burst(world, 1, 400) + burst(world, 0, 400);
    expect(allowed).toBeLessThanOrEqual(399);
    expect(allowed).toBeGreaterThan(391);
  },
);

describe('a policy change', () => {
  it('preserves sidecar allowances when a limit is briefly removed', () => {
    const rule = createRate(600, MINUTE_MS);
    const world = connect(rule);
    useOnce(world, 0);
    for (const each of [undefined, rule]) {
      world.edit(each, [0, 1]);
      world.run(500);
    }
    world.run(MINUTE_MS);
    world.killOwner();
    world.run(MINUTE_MS);
    expect(burst(world, 1, 10)).toBe(10);
  });

  it('loses neither shares nor refunds when a budget is lowered and then raised', () => {
    const world = connect(createBudget(400));
    world.call(0, { units: 20 });
    world.run(5_000);
    world.call(0, { units: 20, used: 0, lastsMs: 10_000 });
    for (const limit of [401, 50, 400]) {
      world.run(1_000);
      world.edit(createBudget(limit), [0, 1]);
    }
    world.run(15_000);
    expect(burst(world, 1, 400)).toBe(380);
  });
});

it.each([
  ['a rate', createRate(6_000, MINUTE_MS)],
  ['a budget', createBudget(100_000)],
])('almost no calls wait for a storage write under %s', (_, rule) => {
  const world = connect(rule);
  for (const at of [0, 1]) world.keepCalling(at, 10);
  world.run(5 * MINUTE_MS);
  // Of 3,000 calls. The share is still growing, and each write covers a sixteenth of it.
  expect(world.sidecars[0]?.writes).toBeLessThan(90);
});

// Concurrency limits whose slots are leased. The meter counts the calls that run, and is independent of the protocol.

import { describe, expect, it } from 'vitest';
import { HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { runFaultySlots } from './faulty-world.ts';
import { createSlots } from './figures.ts';
import { allowedOf, mostAtOnce } from './meter.ts';
import { SharedWorld, type Wish, type WorldOptions } from './shared-world.ts';

const LONG = { lastsMs: 10 * HOUR_MS };

/** Creates sidecars that have each made one call and received a lease. */
function connect(rule: LimitRule, sidecars = 2, more: Partial<WorldOptions> = {}): SharedWorld {
  const world = new SharedWorld({ seed: 1, rule, sidecars, ...more });
  for (let at = 0; at < sidecars; at++) world.call(at);
  world.run(3_000);
  return world;
}

/** Makes calls (long-running by default) and returns how many are allowed within `ms`. */
function fill(
  world: SharedWorld,
  at: number,
  calls: number,
  { ms = 5_000, ...wish }: Wish & { ms?: number } = {},
): number {
  const before = world.calls.length;
  for (let call = 0; call < calls; call++) world.call(at, { ...LONG, ...wish });
  world.run(ms);
  return allowedOf(world.calls.slice(before)).length;
}

describe('under a lightly used limit', () => {
  it.each([
    { max: 40, sidecars: 1, perS: 3 },
    { max: 40, sidecars: 4, perS: 1 },
    { max: 400, sidecars: 3, perS: 30 },
  ])(
    '99 % of the calls are allowed immediately during an outage and a takeover: %j',
    ({ max, sidecars, perS }) => {
      const world = connect(createSlots(max), sidecars);
      world.call(0, LONG);
      for (let at = 0; at < sidecars; at++) world.keepCalling(at, perS, () => ({ lastsMs: 500 }));
      world.run(20_000);
      world.killOwner();
      const calls = world.run(5 * MINUTE_MS);
      world.startOwner();
      calls.push(...world.run(20_000));
      const atOnce = allowedOf(calls).filter(({ cameMs, atMs }) => atMs === cameMs);
      expect(calls.length).toBeGreaterThan(500);
      expect(atOnce.length / calls.length).toBeGreaterThanOrEqual(0.99);
    },
  );

  it('a sidecar that was idle for an hour still has slots in an outage, even if another sidecar is busy', () => {
    const world = connect(createSlots(40));
    world.keepCalling(1, 0.05);
    world.run(HOUR_MS);
    world.killOwner();
    world.run(MINUTE_MS);
    expect(fill(world, 0, 8, { ms: 0 })).toBe(8);
  });

  it("a call waits for a free slot when all of the sidecar's slots are in use, even in an outage", () => {
    const world = connect(createSlots(4));
    world.killOwner();
    world.run(5_000);
    expect(fill(world, 0, 2, { lastsMs: 1_000 })).toBe(2);
    expect(mostAtOnce(world.calls)).toBe(1);
  });

  it.each([
    ['max is twice the number of sidecars', createSlots(6), {}, 3],
    ['max is less than twice the number of sidecars', createSlots(5), {}, 0],
    ['concurrencyShares is off', createSlots(40), { concurrencyShares: 'off' }, 0],
  ] as const)(
    'the expected number of sidecars allow calls during an outage if %s',
    (_, rule, owner, passed) => {
      const world = connect(rule, 3, { owner });
      world.killOwner();
      expect([0, 1, 2].reduce((sum, at) => sum + fill(world, at, 1), 0)).toBe(passed);
    },
  );
});

describe('idle slots', () => {
  it.each([0, 30_000])('move to another sidecar within a second, with a maxWait of %i ms', (maxWaitMs) => {
    const world = connect(createSlots(40, { maxWaitMs }), 4);
    expect(fill(world, 0, 40, { ms: 1_000 })).toBe(40);
    expect(fill(world, 1, 1)).toBe(0);
  });

  it('also move to a sidecar that does not lease slots', () => {
    const world = new SharedWorld({ seed: 1, rule: createSlots(10), sidecars: 2 });
    world.withoutSlots.add(1);
    world.call(0);
    world.run(3_000);
    expect(fill(world, 1, 20)).toBe(10);
  });

  it('are leased again once the limit is no longer full', () => {
    const world = connect(createSlots(8));
    for (let call = 0; call < 20; call++) world.call(0, { lastsMs: 2_000 });
    world.run(10_000);
    world.killOwner();
    expect(fill(world, 1, 5)).toBe(2);
  });

  it('do not let a low priority overtake a high one under a full limit', () => {
    const passedOf = (concurrencyShares: 'on' | 'off') => {
      const world = connect(createSlots(8, { maxWaitMs: 5_000 }), 2, {
        owner: { concurrencyShares },
        priorityOf: (at) => (at === 0 ? 'Background' : 'Critical'),
      });
      for (const at of [0, 1]) world.keepCalling(at, 10, () => ({ lastsMs: 1_000 }));
      const calls = allowedOf(world.run(MINUTE_MS));
      return { all: calls.length, high: calls.filter(({ sidecar }) => sidecar === 1).length / calls.length };
    };
    const [leased, reserved] = [passedOf('on'), passedOf('off')];
    expect(leased.high).toBeGreaterThan(Math.max(0.7, reserved.high - 0.03));
    expect(leased.all).toBeGreaterThan(0.97 * reserved.all);
  });
});

describe('the slots of a partitioned sidecar', () => {
  it('are the only slots that each new owner sets aside, and are released when the sidecar is declared dead', () => {
    const world = connect(createSlots(40));
    world.cutOff(0);
    for (let owners = 0; owners < 2; owners++) {
      world.killOwner();
      world.startOwner();
      world.run(15_000);
    }
    expect([fill(world, 1, 50), fill(world, 0, 50)]).toEqual([32, 8]);
    world.kill(0);
    world.bury(0);
    expect(fill(world, 1, 50)).toBe(8);
  });

  it('are set aside once, however often the policy is edited', () => {
    const world = connect(createSlots(40));
    world.cutOff(0);
    world.killOwner();
    world.startOwner();
    world.run(15_000);
    for (let edits = 0; edits < 2; edits++) world.edit(createSlots(40), [1]);
    expect(fill(world, 1, 50)).toBe(32);
  });

  it('stay set aside beyond the reservation timeout', () => {
    const world = connect(createSlots(40));
    world.cutOff(0);
    world.run(20 * MINUTE_MS);
    expect([fill(world, 1, 50), fill(world, 0, 50)]).toEqual([32, 8]);
  });
});

describe('an owner that leases no slots', () => {
  it('counts calls on leased slots until they end, and reclaims the idle slots', () => {
    const world = connect(createSlots(20));
    for (let call = 0; call < 3; call++) world.call(0, { lastsMs: 20_000 });
    world.stopOwner();
    world.startOwner({ concurrencyShares: 'off', heldShares: [] });
    world.run(3_000);
    expect([fill(world, 1, 30), fill(world, 0, 5)]).toEqual([17, 0]);
    world.run(10_000);
    expect(fill(world, 1, 30)).toBe(3);
  });

  it('hands over to a new owner without double-counting calls on leased slots', () => {
    const world = connect(createSlots(20));
    fill(world, 0, 3);
    for (const concurrencyShares of ['off', 'on'] as const) {
      world.stopOwner();
      world.startOwner({ concurrencyShares });
      world.run(3_000);
    }
    expect(fill(world, 1, 30)).toBe(17);
  });
});

describe('after a policy edit', () => {
  it.each([
    ['has the new policy', [0, 1]],
    ['does not have the new policy yet', [1]],
  ])('a lower max blocks new calls at a sidecar that %s until enough running calls end', (_, followers) => {
    const world = connect(createSlots(40));
    for (let call = 0; call < 12; call++) world.call(1, { lastsMs: 10_000 });
    world.run(1_000);
    world.edit(createSlots(6), followers);
    world.run(1_500);
    expect(fill(world, 0, 10)).toBe(0);
    world.run(15_000);
    expect(fill(world, 0, 10)).toBe(6);
  });

  it('a sidecar stops using slots that were leased under a higher max, without waiting for the owner', () => {
    const world = connect(createSlots(40));
    fill(world, 0, 6, { lastsMs: 1_000 });
    world.killOwner();
    world.edit(createSlots(2), [0, 1]);
    expect(fill(world, 0, 10)).toBeLessThanOrEqual(2);
  });

  it('a max lowered to 1 still counts a call that is running on a leased slot', () => {
    const world = connect(createSlots(40));
    world.call(0, { lastsMs: 8_000 });
    world.edit(createSlots(1), [0, 1]);
    expect(fill(world, 1, 3)).toBe(0);
    world.run(4_000);
    expect(fill(world, 1, 3)).toBe(1);
  });

  it('failureMode Open lets a sidecar use the full limit during an owner outage, including calls on leased slots', () => {
    const world = connect(createSlots(10));
    fill(world, 0, 2);
    world.edit(createSlots(10, { failureMode: 'Open' }), [0, 1]);
    world.killOwner();
    expect(fill(world, 0, 20)).toBe(8);
  });

  it.each([
    { before: 40, after: 10 },
    { before: 10, after: 40 },
  ])('a sidecar under failureMode Open enforces the new max: %j', ({ before, after }) => {
    const world = connect(createSlots(before));
    fill(world, 0, 2);
    world.edit(createSlots(after, { failureMode: 'Open' }), [0, 1]);
    world.killOwner();
    expect(fill(world, 0, 50)).toBe(after - 2);
  });
});

it('a listed agent loses no slots to an idle unlisted agent with the same name', () => {
  const world = new SharedWorld({ seed: 1, rule: createSlots(20, { per: ['agent'] }), sidecars: 2 });
  world.call(0, { by: { agent: 'coder', agentListed: false } });
  world.run(3_000);
  expect(fill(world, 1, 30, { by: { agent: 'coder', agentListed: true } })).toBe(20);
});

it('pod churn leaks no slots across owner changes', () => {
  const world = connect(createSlots(40), 1);
  const pods = 20;
  for (let at = 1; at <= pods; at++) {
    world.start(at, undefined);
    world.call(at, LONG);
    world.run(20_000);
    world.kill(at);
    if (at % 7 === 0) {
      world.killOwner();
      world.startOwner();
    }
    if (at > 1) world.bury(at - 1);
  }
  world.bury(pods);
  expect(fill(world, 0, 50)).toBe(40);
});

it('keys that do not fit in a report use reserve requests, and get shares once other keys are idle', () => {
  const world = connect(createSlots(4, { per: ['user'] }), 1);
  for (let user = 0; user < 200; user++) world.call(0, { user: `user-${user}` });
  expect(allowedOf(world.run(3 * MINUTE_MS))).toHaveLength(200);
  world.call(0, { user: 'late' });
  world.run(2_000);
  world.killOwner();
  expect(fill(world, 0, 1, { user: 'late', ms: 0 })).toBe(1);
});

it.each(Array.from({ length: 24 }, (_, at) => 1_000 * Number(process.env.SEED ?? 1) + at))(
  'no fault allows more than max concurrent calls or permanently leaks a slot (seed %i)',
  (seed) => {
    const { world, max, deaths } = runFaultySlots(seed);
    expect(mostAtOnce(world.calls, deaths)).toBeLessThanOrEqual(max);
    const before = world.calls.length;
    for (let round = 0; round < 6; round++) {
      for (let call = 0; call < max; call++) world.call(1, { ...LONG, user: 'ann' });
      world.run(6_000);
    }
    expect(allowedOf(world.calls.slice(before))).toHaveLength(max);
  },
);

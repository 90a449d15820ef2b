// An owner that is short of CPU, and fleets that start at once. `make sim` sweeps all capacities and kinds of limit.

import { expect, it } from 'vitest';
import { createRate } from './figures.ts';
import { allowedOf, excessOf } from './meter.ts';
import { brokenPromisesOf, measureOverload, OVERLOADED_LIMITS } from './overload.ts';
import { SharedWorld } from './shared-world.ts';

it.each([
  ['a rate in a large fleet', 'even'],
  ['a lightly used rate', 'even'],
  ['a lightly used rate', 'uneven'],
  ['a budget', 'uneven'],
  ['concurrency', 'even'],
] as const)(
  '%s stays usable under %s demand, with 30 percent of the CPU that its owner needs',
  (name, demand) => {
    const overload = { limit: OVERLOADED_LIMITS[name], demand, seed: 1 };
    const slow = measureOverload({ ...overload, capacity: 0.3 });
    expect(brokenPromisesOf(overload, slow, measureOverload({ ...overload, capacity: 'none' }))).toEqual([]);
    expect(slow.critical).toBeGreaterThan(0.9);
    expect(slow.backlog).toBeLessThan(10);
  },
);

it.each([
  ['a rate that denies', 'uneven'],
  ['concurrency', 'even'],
] as const)(
  'Critical calls pass under %s and %s demand, with a tenth of the CPU that its owner needs',
  (name, demand) => {
    const { critical, over } = measureOverload({
      limit: OVERLOADED_LIMITS[name],
      demand,
      seed: 1,
      capacity: 0.1,
    });
    expect(critical).toBeGreaterThanOrEqual(0.9);
    expect(over).toBe(0);
  },
);

it('a fleet that starts during an overload can use most of a rate', () => {
  const rule = createRate(600, 10_000, { maxWaitMs: 2_000, failureMode: 'Closed' });
  const world = new SharedWorld({ seed: 1, rule, sidecars: 40, reportMs: 25 });
  for (const at of world.sidecars.keys()) world.keepCalling(at, 2);
  world.run(20_000);
  expect(allowedOf(world.run(20_000)).length).toBeGreaterThan(0.8 * 1_200);
  expect(excessOf(rule, world.calls)).toBe(0);
});

it.each([
  [1_000, 1, 1_000],
  [100, 1, 6_000],
  [100, 1, 60_000],
  [20, 5, 1_000],
  [20, 5, 6_000],
  [3, 30, 3_600_000],
])(
  'a full bucket allows %d new sidecars %d calls each, if a tenth refills in %d ms',
  (sidecars, each, windowMs) => {
    const capacity = sidecars * each;
    const shape = { capacity, limit: capacity / 10, windowMs };
    const rule = createRate(shape.limit, windowMs, { shape, maxWaitMs: 2_000 });
    const world = new SharedWorld({ seed: 1, rule, sidecars, reportMs: 0.5 });
    world.run(2_000);
    for (const at of world.sidecars.keys()) for (let call = 0; call < each; call++) world.call(at);
    expect(allowedOf(world.run(2_500))).toHaveLength(capacity);
    expect(excessOf(rule, world.calls)).toBe(0);
  },
);

it('calls are decided within their hold, and Critical ones first, if a recalled sidecar is frozen', () => {
  const rule = createRate(60, 60_000, { maxWaitMs: 2_000, maxEndWaitMs: 2_000 });
  const priorityOf = (at: number) => (at === 20 ? 'Critical' : 'Normal');
  const world = new SharedWorld({ seed: 1, rule, sidecars: 21, priorityOf });
  world.run(2_000);
  world.call(0);
  world.run(2_000);
  world.cutOff(0);
  for (let call = 0; call < 76; call++) world.call(1 + (call % 19));
  world.run(400);
  world.call(20);
  world.run(2_200);
  expect(world.calls).toHaveLength(78);
  expect(allowedOf(world.calls).map(({ sidecar }) => sidecar)).toContain(20);
});

it.each([
  [400, 4_000],
  [1_000, 3_000],
])('no call of a crowd is denied if the owner takes %d ms for each report, for %d ms', (reportMs, slowMs) => {
  const rule = createRate(40, 1_000, { maxWaitMs: 60_000, maxEndWaitMs: 60_000 });
  const world = new SharedWorld({ seed: 1, rule, sidecars: 2 });
  world.run(2_000);
  for (let at = 0; at < 1_000; at++)
    world.agenda.at(world.nowMs + 10 * at, () =>
      world.call(at % 2, { user: `user-${at}`, prefersHold: true }),
    );
  world.run(3_000);
  world.inbox.reportMs = reportMs;
  world.run(slowMs);
  world.inbox.reportMs = 0;
  world.run(60_000);
  expect(allowedOf(world.calls)).toHaveLength(1_000);
  expect(excessOf(rule, world.calls)).toBe(0);
});

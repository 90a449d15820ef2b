import { expect, it } from 'vitest';
import type { LimitRule } from '../../../../core/policy/plan.ts';
import { createRate, createSlots } from '../figures.ts';
import { allowedOf, mostAtOnce } from '../meter.ts';
import { SharedWorld } from '../shared-world.ts';

const QUERY = { lastsMs: 50 };

/** The first sidecar has just made these calls. The second is Critical. */
function flood(rule: LimitRule, calls: number): SharedWorld {
  const world = new SharedWorld({
    seed: 1,
    rule,
    sidecars: 2,
    priorityOf: (at) => (at === 0 ? 'Background' : 'Critical'),
  });
  world.run(500);
  for (let made = 0; made < calls; made++) world.call(0, QUERY);
  return world;
}

it.each([
  ['slots that hold calls', createSlots(4, { maxWaitMs: 2_000 })],
  ['slots that deny calls', createSlots(4)],
  ['a rate', createRate(10, 1_000, { maxWaitMs: 2_000 })],
])("ten times the flood adds nothing to the owner's work, under %s", (_, rule) => {
  const [small = 0, large = 0] = [200, 2_000].map((calls) => {
    const world = flood(rule, calls);
    expect(world.run(2_500)).toHaveLength(calls);
    expect(world.calls.filter(({ reason }) => reason === 'OWNER_MISSING')).toEqual([]);
    return world.inbox.work;
  });
  expect(large).toBeLessThan(1.3 * small);
});

it('serves every queued call that can wait, within the limit', () => {
  const calls = flood(createSlots(4, { maxWaitMs: 30_000 }), 100).run(5_000);
  expect(allowedOf(calls)).toHaveLength(100);
  expect(mostAtOnce(calls)).toBe(4);
});

it('serves queued calls after the owner has changed', () => {
  const world = flood(createSlots(4, { maxWaitMs: 30_000 }), 100);
  world.run(1_000);
  world.killOwner();
  world.startOwner();
  world.run(6_000);
  expect(allowedOf(world.calls)).toHaveLength(100);
  expect(mostAtOnce(world.calls)).toBe(4);
});

it.each([
  ['a Critical agent', 1],
  ['another user of the same sidecar', 0],
])('%s does not wait behind the flood', (_, at) => {
  const world = flood(createSlots(4, { maxWaitMs: 30_000 }), 500);
  world.run(1_000);
  world.call(at, { ...QUERY, user: 'other' });
  expect(world.run(600).filter(({ user }) => user === 'other')).toMatchObject([{ reason: '' }]);
});

it('spreads the retries of the calls that it denies at the rate of the limit', () => {
  const calls = flood(createRate(10, 1_000), 110).run(1_000);
  const seconds = Map.groupBy(
    calls.flatMap(({ denial }) => denial ?? []),
    ({ waitMs }) => Math.floor(waitMs / 1_000),
  );
  expect(seconds.size).toBeGreaterThanOrEqual(9);
  expect(Math.max(...Array.from(seconds.values(), ({ length }) => length))).toBeLessThanOrEqual(20);
});

it("a verified user gets the next slot, although another party fills the sidecar's window", () => {
  const world = flood(createSlots(1, { maxWaitMs: 60_000 }), 0);
  for (let made = 0; made < 20; made++) world.call(0, { lastsMs: 1_000 });
  world.run(1_700);
  world.call(0, { user: 'other', by: { userVerified: true } });
  expect(world.run(1_000)[0]).toMatchObject({ user: 'other', reason: '' });
});

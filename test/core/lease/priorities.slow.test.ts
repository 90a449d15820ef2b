// How a saturated shared rate is divided among callers.

import { describe, expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { CappedPriority } from '../../../core/lease/owner/capped-priority.ts';
import { Parties } from '../../../core/lease/owner/parties.ts';
import { recalledUpTo } from '../../../core/lease/owner/recall.ts';
import { OWNER_TUNING } from '../../../core/lease/owner/tuning.ts';
import { toSharedLimit } from '../../../core/lease/protocol/shared-limit.ts';
import { WEIGHTS } from '../../../core/policy/priority.ts';
import { createCall } from '../sample-rules.ts';
import { contest, type Party } from './contest.ts';
import { createRate } from './figures.ts';
import { allowedOf } from './meter.ts';
import { SharedWorld } from './shared-world.ts';

const CLASSES = ['Critical', 'High', 'Normal', 'Low', 'Background'] as const;

describe.each([
  ['Deny', 0],
  ['Hold', 2_000],
])('under %s', (_, maxWaitMs) => {
  /** A hundred sidecars can be served in turns only if the limit is large. */
  const got = (limit: number, parties: readonly Party[]) => {
    const result = contest(createRate(limit, 1_000, { maxWaitMs }), parties);
    expect(result.over).toBe(0);
    expect(result.got.reduce((sum, each) => sum + each)).toBeGreaterThan(0.95);
    return result;
  };

  it.each([
    [1, 100],
    [100, 300],
  ])(
    'Critical keeps 95 percent of its calls alongside %i Background pods, which get the rest',
    (pods, limit) => {
      const result = got(limit, [
        { wants: 0.6, priority: 'Critical' },
        { wants: 3, priority: 'Background', pods },
      ]);
      expect(result.passed[0]).toBeGreaterThan(0.95);
      expect(result.got[1]).toBeGreaterThan(0.3);
    },
  );

  it('each priority gets its weighted share, within 3 percent of the limit', () => {
    const result = got(
      100,
      CLASSES.map((priority) => ({ wants: 0.8, priority })),
    );
    for (const [at, priority] of CLASSES.entries())
      expect(Math.abs((result.got[at] ?? 0) - WEIGHTS[priority] / 31)).toBeLessThan(0.03);
  });

  it("a user with ten times another user's demand gets at most 52.5 percent of the limit", () => {
    expect(got(100, [{ wants: 6 }, { wants: 0.6 }]).got[0]).toBeLessThanOrEqual(0.525);
  });

  it.each([
    [10, 100],
    [100, 300],
  ])(
    'a user with %i pods, competing with a one-pod user, gets at most 52.5 percent of %i calls a second',
    (pods, limit) => {
      expect(got(limit, [{ wants: 3, pods }, { wants: 1 }]).got[0]).toBeLessThanOrEqual(0.525);
    },
  );
});

it('a thousand agents on 200 sidecars that start in the same second and send a deadline are all allowed within 15 s', () => {
  const rule = createRate(100, 1_000, { maxWaitMs: 2_000, maxEndWaitMs: 60_000 });
  const world = new SharedWorld({ seed: 1, rule, sidecars: 200 });
  world.run(2_000);
  for (let at = 0; at < 1_000; at++)
    world.agenda.at(world.nowMs + at, () =>
      world.call(at % 200, { prefersHold: true, by: { agent: `a${at}` } }),
    );
  const calls = world.run(15_000);
  expect(allowedOf(calls)).toHaveLength(1_000);
});

describe("when the owner measures fairness, a sidecar's usage is counted", () => {
  /** Each argument gives the units that a sidecar received and the verified users that it served. */
  const countedOf = (...sidecars: readonly (readonly [units: number, ...users: string[]])[]): number[] => {
    const parties = new Parties({
      tuning: OWNER_TUNING.parties,
      weightOf: () => 4,
      recentUnitsOf: (id) => ({ units: sidecars[Number(id)]?.[0] ?? 0, typical: 1 }),
    });
    for (const [at, [, ...users]] of sidecars.entries())
      for (const user of users) parties.note(`${at}`, createCall({ user, userVerified: true }));
    return sidecars.map((_, at) => Math.round(parties.countedUnits(`${at}`, 0)));
  };

  it('individually if the sidecars all serve the same party or all serve different parties', () => {
    expect(countedOf([400, 'a'], [100, 'a'])).toEqual([400, 100]);
    expect(countedOf([400, 'a'], [100, 'b'])).toEqual([400, 100]);
  });

  it('together with other sidecars of the same party, unless it received far less than the busy ones', () => {
    expect(countedOf([400, 'a'], [390, 'a'], [10, 'a'], [800, 'b'])).toEqual([800, 800, 0, 800]);
  });

  it('under its agent if the sidecar serves several users', () => {
    expect(countedOf([400, 'a', 'b'], [400, 'c', 'd'], [800, 'a'])).toEqual([800, 800, 800]);
  });
});

describe('shares are recalled', () => {
  const holding = [16, 1, 4].map((weight) => ({ weight, leased: 10 }));

  it.each([
    ['from only the lowest priority if it has enough units', 1_000, 5, 1],
    ['from the next priority too if the lowest has too few', 1_000, 6, 4],
    ['from all priorities if a denial would last for hours', HOUR_MS, 5, Number.POSITIVE_INFINITY],
  ])('%s', (_, windowMs, units, upTo) => {
    expect(recalledUpTo(toSharedLimit(createRate(100, windowMs)), holding, units)).toBe(upTo);
  });
});

it("an owner caps a sidecar's priority at the highest priority granted in the sidecar's namespace, and accepts any lower priority", () => {
  const believed = new CappedPriority([
    { namespace: 'team', selector: [], namespaceSelector: [], priority: 'High' },
  ]);
  const limit = createRate(100, 1_000);
  expect(believed.weightOf({ namespace: 'Critical', cluster: 'Normal' }, 'team', limit)).toBe(WEIGHTS.High);
  expect(believed.weightOf({ namespace: 'Critical', cluster: 'Normal' }, 'other', limit)).toBe(
    WEIGHTS.Normal,
  );
  expect(believed.weightOf({ namespace: 'Low', cluster: 'Normal' }, 'team', limit)).toBe(WEIGHTS.Low);
});

// Overrides of shared limits. The meters track policy changes but are independent of the protocol.

import { describe, expect, it } from 'vitest';
import { HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { createChoices } from '../../../scripts/corpus/random.ts';
import { createRule, withOverrides } from '../sample-rules.ts';
import { FAULTY_LIMITS, runFaultyWorld } from './faulty-world.ts';
import { createBudget, createRate } from './figures.ts';
import { allowedOf, unitsOf } from './meter.ts';
import { type DecidedCall, SharedWorld, type Wish } from './shared-world.ts';

const per = ['label:team'] as const;
const RESEARCH = { 'label:team': 'research' };
const UNTIL_MS = MINUTE_MS;

/** The meters tell keys apart by `user`. */
const of = (team: string, more: Wish = {}): Wish => ({
  user: team,
  by: { keys: { 'label:team': team } },
  ...more,
});

function allowedBy(calls: readonly DecidedCall[], team: string): number {
  return unitsOf(allowedOf(calls.filter(({ user }) => user === team)));
}

function amountsInDenials(calls: readonly DecidedCall[], team: string): number[] {
  const denials = calls.filter(({ user }) => user === team).flatMap(({ denial }) => denial?.violations ?? []);
  return [...new Set(denials.map(({ quota }) => quota))];
}

/** Both teams call through all sidecars. Each makes `perS` calls per second. */
function press(world: SharedWorld, ms: number, perS: number, units = 1): DecidedCall[] {
  const endMs = world.nowMs + ms;
  for (const at of world.sidecars.keys())
    for (const team of ['research', 'sales'])
      world.keepCalling(at, perS / world.sidecars.length, () =>
        world.nowMs < endMs ? of(team, { units }) : undefined,
      );
  return world.run(ms);
}

const FAULTS: Record<
  string,
  readonly [strike: (world: SharedWorld) => void, mend: (world: SharedWorld) => void]
> = {
  'nothing fails': [() => undefined, () => undefined],
  'a sidecar is cut off': [(world) => world.cutOff(0), (world) => world.heal(0)],
  'the owner restarts': [(world) => world.stopOwner(), (world) => world.startOwner()],
};

describe('a shared budget', () => {
  const budget = createBudget(2_000, { per });

  /**
   * The research team has spent 1,900 of its override of 8,000. The sidecars' shares far exceed the 100 that remain of
   * the base amount of 2,000.
   */
  function spend(untilMs: number): SharedWorld {
    const world = new SharedWorld({
      seed: 1,
      rule: withOverrides(budget, [RESEARCH, 8_000, untilMs]),
      sidecars: 2,
    });
    for (let at = 0; at < 190; at++) {
      world.call(at % 2, of('research', { units: 10 }));
      world.run(200);
    }
    world.run(UNTIL_MS - 5_000 - world.nowMs);
    expect(allowedBy(world.calls, 'research')).toBe(1_900);
    expect(world.sidecars[0]?.kept?.shares[0]?.level).toBeGreaterThan(200);
    return world;
  }

  it('gives each key exactly its own amount, even when spent from shares, and denials show that amount', () => {
    const world = new SharedWorld({ seed: 1, rule: withOverrides(budget, [RESEARCH, 8_000]), sidecars: 3 });
    const calls = press(world, 40_000, 12, 20);
    expect([allowedBy(calls, 'research'), allowedBy(calls, 'sales')]).toEqual([8_000, 2_000]);
    expect([amountsInDenials(calls, 'research'), amountsInDenials(calls, 'sales')]).toEqual([
      [8_000],
      [2_000],
    ]);
    const local = allowedOf(calls).filter(({ hasAsked }) => !hasAsked);
    expect(allowedBy(local, 'research')).toBeGreaterThan(2_000);
  });

  describe.each(Object.entries(FAULTS))('when %s', (_, [strike, mend]) => {
    it.each(['expires', 'is removed'])('allows exactly the remainder once an override %s', (end) => {
      const world = spend(end === 'expires' ? UNTIL_MS : HOUR_MS);
      strike(world);
      world.run(5_000);
      if (end === 'is removed') world.edit(budget, [0, 1]);
      const calls = press(world, 20_000, 12, 20);
      mend(world);
      calls.push(...press(world, 30_000, 12, 20));
      expect(allowedBy(world.calls, 'research')).toBe(2_000);
      expect(amountsInDenials(calls, 'research')).toEqual([2_000]);
    });

    it('allows exactly the difference once an override begins', () => {
      const world = new SharedWorld({ seed: 1, rule: budget, sidecars: 2 });
      press(world, 15_000, 12, 20);
      strike(world);
      world.edit(withOverrides(budget, [RESEARCH, 4_000]), [0, 1]);
      press(world, 5_000, 12, 20);
      mend(world);
      press(world, 30_000, 12, 20);
      expect([allowedBy(world.calls, 'research'), allowedBy(world.calls, 'sales')]).toEqual([4_000, 2_000]);
    });
  });

  it.each([
    ['before', 0, 1_910],
    ['after', 6_000, 1_900],
  ])(
    "a sidecar that restarts during an owner outage, %s an override's expiry, keeps its share only while the override lasts",
    (_, ms, spent) => {
      const world = spend(UNTIL_MS);
      world.stopOwner();
      world.run(ms);
      world.restart(0);
      world.call(0, of('research', { units: 10 }));
      world.run(4_000);
      expect(allowedBy(world.calls, 'research')).toBe(spent);
      world.run(5_000);
      expect(allowedBy(press(world, 10_000, 12, 20), 'research')).toBe(0);
    },
  );
});

describe.each(Object.entries(FAULTS))('when %s while an override expires', (_, [strike, mend]) => {
  it("a rate allows up to each key's amount and no more", () => {
    const rule = withOverrides(createRate(10, 1_000, { per, failureMode: 'Closed' }), [
      RESEARCH,
      30,
      UNTIL_MS,
    ]);
    const world = new SharedWorld({ seed: 1, rule, sidecars: 2 });
    world.run(20_000);
    const before = press(world, 20_000, 40);
    expect(allowedBy(before, 'research')).toBeGreaterThan(0.95 * 600);
    expect(allowedBy(before, 'sales')).toBeLessThanOrEqual(210);
    expect(amountsInDenials(before, 'research')).toEqual([30]);
    strike(world);
    expect(allowedBy(press(world, 20_000, 40), 'research')).toBeGreaterThan(0.8 * 600);
    const after = press(world, 20_000, 40).filter(({ cameMs }) => cameMs >= UNTIL_MS);
    expect(allowedBy(after, 'research')).toBeLessThanOrEqual(210);
    // With a sidecar disconnected, a rate this small reaches 75 % utilization, with or without overrides.
    expect(allowedBy(after, 'research')).toBeGreaterThan(0.7 * 200);
    expect(amountsInDenials(after, 'research')).toEqual([10]);
    mend(world);
  });

  it.each([1, 4])('the base `max` of %i applies again after the higher override ends', (max) => {
    const slots = createRule({ unit: 'Concurrency', per, shape: { capacity: max, limit: 0, windowMs: 0 } });
    const world = new SharedWorld({
      seed: 1,
      rule: withOverrides(slots, [RESEARCH, 40, UNTIL_MS]),
      sidecars: 2,
    });
    const fill = (): DecidedCall[] => {
      for (let at = 0; at < 60; at++) world.call(at % 2, of('research', { lastsMs: 15_000 }));
      return world.run(20_000);
    };
    const before = fill();
    expect([allowedOf(world.calls).length, amountsInDenials(before, 'research')]).toEqual([40, [40]]);
    world.run(20_000);
    strike(world);
    world.run(10_000);
    world.call(0, of('research'));
    expect(world.calls.at(-1)).toMatchObject({ reason: '', hasAsked: false, cameMs: world.nowMs });
    world.run(10_000);
    const { length } = world.calls;
    fill();
    expect(allowedOf(world.calls.slice(length)).length).toBeLessThanOrEqual(max);
    mend(world);
    world.run(20_000);
    const healed = world.calls.length;
    const after = fill();
    expect([allowedOf(world.calls.slice(healed)).length, amountsInDenials(after, 'research')]).toEqual([
      max,
      [max],
    ]);
  });
});

it("after an override with a much higher rate expires, a disconnected sidecar's share of that rate does not block other sidecars", () => {
  const rate = createRate(10, 1_000, { per, failureMode: 'Closed' });
  const world = new SharedWorld({
    seed: 1,
    rule: withOverrides(rate, [RESEARCH, 1_000, 10_000]),
    sidecars: 2,
  });
  for (const at of [0, 1]) world.keepCalling(at, 20, () => of('research'));
  world.run(5_000);
  world.cutOff(0);
  world.run(5_000);
  const allowed = allowedBy(world.run(20_000), 'research');
  expect(allowed).toBeGreaterThan(0.7 * 200);
  expect(allowed).toBeLessThanOrEqual(210);
});

it("a disconnected sidecar's spending under a slow rate still counts when the amount is lowered", () => {
  const rate = createRate(1_000, HOUR_MS, { per, failureMode: 'Closed' });
  const untilMs = 10 * MINUTE_MS;
  const world = new SharedWorld({
    seed: 1,
    rule: withOverrides(rate, [RESEARCH, 4_000, untilMs]),
    sidecars: 2,
  });
  for (const at of [0, 1])
    world.keepCalling(at, 1, () => of('research', { units: world.nowMs < MINUTE_MS ? 50 : 2 }));
  world.run(MINUTE_MS);
  world.cutOff(0);
  world.run(untilMs - MINUTE_MS);
  expect(allowedBy(world.calls, 'research')).toBeGreaterThan(0.95 * (4_000 + 4_000 / 6));
  // The rate refills 50 units in three minutes.
  expect(allowedBy(world.run(3 * MINUTE_MS), 'research')).toBeLessThanOrEqual(50);
});

it("a lost sidecar's possible spending is charged to each key in proportion to the key's amount", () => {
  const rate = createRate(1_000, HOUR_MS, { per, failureMode: 'Closed' });
  const world = new SharedWorld({ seed: 1, rule: withOverrides(rate, [RESEARCH, 10_000]), sidecars: 2 });
  for (const at of [0, 1]) world.call(at, of('other'));
  world.run(20_000);
  world.kill(0);
  world.run(24 * MINUTE_MS);
  world.bury(0);
  // The lost sidecar's allowance was a quarter of the rate, so it could have refilled a tenth of any bucket.
  for (const [team, units] of [
    ['research', 100],
    ['sales', 10],
  ] as const)
    for (let at = 0; at < 100; at++) world.call(1, of(team, { units }));
  const calls = world.run(5_000);
  expect([allowedBy(calls, 'research'), allowedBy(calls, 'sales')]).toEqual([9_000, 900]);
});

/** From `atMs` on, the user has this multiple of the configured amount. */
type Change = { readonly atMs: number; readonly user: string; readonly factor: number };

/**
 * Returns one user's peak excess over the limit. When the amount is lowered, a rate's level is capped at its new burst.
 */
function excessOfUser(
  { shape }: LimitRule,
  changes: readonly Change[],
  calls: readonly DecidedCall[],
): number {
  // A call that waited for a grant during a change may have been granted before it.
  const crosses = (call: DecidedCall): boolean =>
    changes.some(({ atMs }) => call.cameMs <= atMs && atMs <= call.atMs);
  let [level, factor, lastMs, excess] = [shape.capacity, 1, 0, 0];
  for (const event of [...calls, ...changes].sort((a, b) => a.atMs - b.atMs)) {
    level = Math.min(
      factor * shape.capacity,
      level + (factor * shape.limit * (event.atMs - lastMs)) / shape.windowMs,
    );
    lastMs = event.atMs;
    if ('factor' in event) {
      if (event.factor > factor || shape.calendar !== undefined)
        level += (event.factor - factor) * shape.capacity;
      factor = event.factor;
    } else if (!crosses(event)) {
      level -= event.used;
      excess = Math.max(excess, -level - 1e-6);
    }
  }
  return excess;
}

/** The largest excess of any user. */
function excessOf(rule: LimitRule, changes: readonly Change[], calls: readonly DecidedCall[]): number {
  const changesOf = (user: string) => changes.filter((change) => change.user === user);
  const byUser = [...Map.groupBy(allowedOf(calls), (call) => call.user)];
  return Math.max(0, ...byUser.map(([user, own]) => excessOfUser(rule, changesOf(user), own)));
}

describe.each(Object.entries(FAULTY_LIMITS))('%s', (_, limit) => {
  it.each([2, 4])('is never exceeded under override changes and random faults: seed %i', (seed) => {
    const { between, pick } = createChoices(1_000 + seed);
    let changes: Change[] = [];
    const meddle = (each: SharedWorld): void => {
      if (between(0, 1) === 0) return;
      const { nowMs } = each;
      const drawn = ['ann', 'ben'].map((user) => ({
        user,
        factor: pick([0, 0.5, 4, 4]),
        untilMs: nowMs + between(1, 30_000),
      }));
      const overrides = drawn.map(
        ({ user, factor, untilMs }) => [{ user }, factor * limit.quota, untilMs] as const,
      );
      each.edit(withOverrides({ ...limit, per: ['user'], failureMode: 'Closed' }, ...overrides), [
        ...each.sidecars.keys(),
      ]);
      changes = [
        ...changes.filter(({ atMs }) => atMs <= nowMs),
        ...drawn.flatMap(({ user, factor, untilMs }) => [
          { user, factor, atMs: nowMs },
          { user, factor: 1, atMs: untilMs },
        ]),
      ];
    };
    const { world, story } = runFaultyWorld(limit, seed, { meddle });
    expect(excessOf(limit, changes, world.calls), [...story, JSON.stringify(changes)].join('\n')).toBe(0);
  });
});

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import { type DueUsage, saveStepOf, type UsageRecord } from '../../../core/key/durable-usage.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { costOf, createCall, createRule } from '../sample-rules.ts';
import { BOUNDS, budgetOf, CrashingProcess, Disk, ruleOf } from './crashing-process.ts';

const ALL_OF_100 = {
  call: createCall({ user: 'ada' }),
  cost: costOf({ TotalTokens: 100 }),
  metering: 'complete',
  hold: { maxHoldMs: 0 },
  callerHash: () => 0,
} as const;

type Step = (world: CrashingProcess) => void;

const users = fc.constantFrom('ada', 'grace', 'alan', 'edsger');
const steps: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.tuple(users, fc.nat(60)).map(
      ([user, amount]): Step =>
        (world) =>
          void world.call(user, amount),
    ),
  },
  {
    weight: 6,
    arbitrary: fc.tuple(fc.nat(20), fc.double({ min: 0, max: 1, noNaN: true })).map(
      ([at, share]): Step =>
        (world) =>
          world.settle(at, share),
    ),
  },
  {
    weight: 3,
    arbitrary: fc.integer({ min: 1, max: HOUR_MS }).map(
      (ms): Step =>
        (world) =>
          world.pass(ms),
    ),
  },
  {
    weight: 2,
    arbitrary: fc.constantFrom(0, 60_000, HOUR_MS).map(
      (downMs): Step =>
        (world) =>
          checkCrash(world, downMs),
    ),
  },
  { weight: 1, arbitrary: fc.constant<Step>(checkStop) },
  {
    weight: 1,
    arbitrary: fc.boolean().map(
      (isFull): Step =>
        (world) => {
          world.disk.isFull = isFull;
        },
    ),
  },
);

function checkCrash(world: CrashingProcess, downMs: number): void {
  const wasFull = world.disk.isFull;
  const { before, after } = world.crash(downMs);
  for (const [name, status] of before) {
    // An evicted bucket counts as full.
    const left = after.get(name)?.remaining ?? status.rule.shape.capacity;
    if (status.rule.shape.calendar !== undefined || !wasFull)
      expect(left).toBeLessThanOrEqual(status.remaining);
    if (!wasFull)
      expect(left).toBeGreaterThanOrEqual(status.remaining - saveStepOf(status.rule.shape.capacity));
  }
}

function checkStop(world: CrashingProcess): void {
  if (world.disk.isFull) return;
  const { before, after } = world.stop();
  for (const [name, { rule, remaining }] of before)
    expect(after.get(name)?.remaining ?? rule.shape.capacity).toBe(remaining);
}

describe('persisted usage', () => {
  it('never exceeds a budget in any period, despite crashes or a full disk', async () => {
    await fc.assert(
      fc.property(fc.array(steps, { maxLength: 80 }), (list) => {
        const world = new CrashingProcess([ruleOf('budget', budgetOf(200))]);
        for (const step of list) step(world);
        world.crash(0);
        for (const used of world.used.values()) expect(used).toBeLessThanOrEqual(200);
      }),
      { numRuns: 1_000 },
    );
  });

  it('survives a crash for a slow-refilling bucket, with an error of at most one save step', async () => {
    await fc.assert(
      fc.property(fc.array(steps, { maxLength: 80 }), (list) => {
        const world = new CrashingProcess([ruleOf('slow', { capacity: 300, limit: 200, windowMs: HOUR_MS })]);
        world.disk.isFull = false;
        for (const step of list) {
          step(world);
          world.disk.isFull = false;
        }
      }),
      { numRuns: 1_000 },
    );
  });

  it('excludes fast-refilling buckets', () => {
    const world = new CrashingProcess([ruleOf('fast', { capacity: 100, limit: 100, windowMs: 60_000 })]);
    expect(world.call('ada', 50)).toBe(true);
    expect(world.disk.writes).toBe(0);
  });

  it('includes a limit once it is edited to refill slowly', () => {
    const disk = new Disk();
    const decider = new Decider(BOUNDS, { saved: disk.records });
    const ruleWith = (capacity: number): LimitRule =>
      createRule({
        id: 'r',
        unit: 'TotalTokens',
        per: ['user'],
        shape: { capacity, limit: 100, windowMs: 60_000 },
      });
    decider.apply({ revision: 1, rules: [ruleWith(100)], tools: [] }, 0);
    expect(decider.decide(ALL_OF_100, 0).kind).toBe('allow');
    expect(decider.durable?.due(0)).toBeUndefined();
    decider.apply({ revision: 2, rules: [ruleWith(1_000)], tools: [] }, 0);
    expect(decider.durable?.due(0)?.records).toMatchObject([{ ruleId: 'r', used: 108 }]);
  });

  it.each([
    ['the process is running', [100, 100]],
    ['the process is down', [1_000, 100]],
  ])(
    'creates no debt when the limit is lowered while %s, and is not refunded when the limit is raised',
    (_, capacities) => {
      const disk = new Disk();
      const limitTo = (decider: Decider, capacity: number): number => {
        const rule = ruleOf('day', { capacity, limit: capacity, windowMs: 24 * HOUR_MS });
        decider.apply({ revision: 1, rules: [rule], tools: [] }, 0);
        disk.save(decider.durable?.due(0) ?? { forgotten: [], records: [], rows: [], version: 0 });
        return [...decider.statusesByKey(rule, 0)][0]?.status.remaining ?? capacity;
      };
      const first = new Decider(BOUNDS, { saved: [] });
      limitTo(first, 1_000);
      for (let i = 0; i < 10; i++) expect(first.decide(ALL_OF_100, 0).kind).toBe('allow');
      const left = capacities.map((capacity, i) =>
        limitTo(i === 0 ? first : new Decider(BOUNDS, { saved: disk.records }), capacity),
      );
      expect(left).toEqual([0, 0]);
      expect(limitTo(new Decider(BOUNDS, { saved: disk.records }), 1_000)).toBe(0);
    },
  );

  it('is saved again when the refill rate increases', () => {
    const decider = new Decider(BOUNDS, { saved: [] });
    const ruleWith = (limit: number): LimitRule => ruleOf('r', { capacity: 1_000, limit, windowMs: HOUR_MS });
    decider.apply({ revision: 1, rules: [ruleWith(1)], tools: [] }, 0);
    decider.decide(ALL_OF_100, 0);
    decider.durable?.written(decider.durable?.due(0) as DueUsage);
    expect(decider.durable?.due(0)).toBeUndefined();
    decider.apply({ revision: 2, rules: [ruleWith(500)], tools: [] }, HOUR_MS);
    expect(decider.durable?.due(HOUR_MS)?.records).toMatchObject([{ used: 107 }]);
  });

  it('is written once for many calls', () => {
    const world = new CrashingProcess([ruleOf('budget', budgetOf(6_400))]);
    for (let i = 0; i < 1_000; i++) {
      expect(world.call('ada', 1)).toBe(true);
      world.settle(0, 1);
    }
    // Twenty writes of half a step each, plus smaller ones while the budget is barely used.
    expect(world.disk.writes).toBeLessThan(30);
  });

  it('is deleted from disk when its bucket is full again', () => {
    const world = new CrashingProcess([ruleOf('budget', budgetOf(100))]);
    world.call('ada', 50);
    world.settle(0, 1);
    expect(world.disk.records).toHaveLength(1);
    world.pass(2 * HOUR_MS);
    expect(world.disk.records).toEqual([]);
  });

  it('is restored into the current period after the clock moved backwards', () => {
    const disk = new Disk();
    const rule = ruleOf('budget', budgetOf(100));
    const start = (wallMs: number): Decider => {
      const decider = new Decider(BOUNDS, { saved: disk.records });
      decider.setWallClock(0, wallMs);
      decider.apply({ revision: 1, rules: [rule], tools: [] }, 0);
      return decider;
    };
    const first = start(8 * HOUR_MS);
    expect(first.decide(ALL_OF_100, 0).kind).toBe('allow');
    disk.save(first.durable?.due(0) as DueUsage);
    const second = start(7 * HOUR_MS);
    expect(second.decide(ALL_OF_100, 0).kind).toBe('deny');
    second.setWallClock(HOUR_MS, 8 * HOUR_MS);
    expect(second.decide(ALL_OF_100, HOUR_MS).kind).toBe('deny');
    second.setWallClock(2 * HOUR_MS, 9 * HOUR_MS);
    expect(second.decide(ALL_OF_100, 2 * HOUR_MS).kind).toBe('allow');
  });

  it.each(['America/Los_Angeles', 'Asia/Tokyo'])(
    "is restored into the current period after the policy's time zone changed (%s)",
    (timeZone) => {
      const wallMs = Date.UTC(2026, 5, 1, 22);
      const start = (zone: string, saved: readonly UsageRecord[]): Decider => {
        const calendar = { period: 'Day', timeZone: zone } as const;
        const decider = new Decider(BOUNDS, { saved });
        decider.setWallClock(0, wallMs);
        decider.apply({ revision: 1, rules: [ruleOf('day', { ...budgetOf(100), calendar })], tools: [] }, 0);
        return decider;
      };
      const first = start('UTC', []);
      expect(first.decide(ALL_OF_100, 0).kind).toBe('allow');
      const second = start(timeZone, first.durable?.exact(0)?.records ?? []);
      expect(second.decide(ALL_OF_100, 0).kind).toBe('deny');
      second.setWallClock(HOUR_MS, wallMs + HOUR_MS);
      expect(second.decide(ALL_OF_100, HOUR_MS).kind).toBe('deny');
      second.setWallClock(2 * HOUR_MS, wallMs + 2 * HOUR_MS);
      expect(second.decide(ALL_OF_100, 2 * HOUR_MS).kind).toBe('allow');
    },
  );

  it.each([
    ['listed', false],
    ['no longer listed', true],
  ])('still applies to an agent that is %s after a restart', (_, wasListed) => {
    const rule = createRule({ shape: budgetOf(100), per: ['agent'], unit: 'TotalTokens' });
    const start = (saved: readonly UsageRecord[]): Decider => {
      const decider = new Decider(BOUNDS, { saved });
      decider.setWallClock(0, 7 * HOUR_MS);
      decider.apply({ revision: 1, rules: [rule], tools: [] }, 0);
      return decider;
    };
    const ask = (decider: Decider, agentListed: boolean): string =>
      decider.decide({ ...ALL_OF_100, call: createCall({ agentListed }) }, 0).kind;
    const first = start([]);
    expect(ask(first, wasListed)).toBe('allow');
    const second = start(first.durable?.exact(0)?.records ?? []);
    expect(ask(second, !wasListed)).toBe('deny');
    const third = start(second.durable?.exact(0)?.records ?? []);
    expect([ask(third, wasListed), ask(third, !wasListed)]).toEqual(['deny', 'deny']);
    third.setWallClock(HOUR_MS, 8 * HOUR_MS);
    expect(ask(third, !wasListed)).toBe('allow');
  });

  it("is kept until its policy loads, and survives the policy's deletion", () => {
    const world = new CrashingProcess([ruleOf('budget', budgetOf(100))]);
    world.call('ada', 100);
    const decider = new Decider(BOUNDS, { saved: world.disk.records });
    decider.setWallClock(0, 7 * HOUR_MS);
    decider.apply({ revision: 1, rules: [], tools: [] }, 0);
    decider.sweep(0);
    decider.apply({ revision: 2, rules: world.rules, tools: [] }, 0);
    decider.apply({ revision: 3, rules: [], tools: [] }, 0);
    decider.sweep(2_000);
    decider.apply({ revision: 4, rules: world.rules, tools: [] }, 2_000);
    const [rule] = world.rules;
    const left = [...decider.statusesByKey(rule as LimitRule, 2_000)].map(({ status }) => status.remaining);
    expect(left).toEqual([0]);
  });
});

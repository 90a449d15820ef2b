// Budgets under a wall clock that jumps: in one process, across restarts, and at the owner of shares.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { createBudget } from '../lease/figures.ts';
import { SharedWorld } from '../lease/shared-world.ts';
import { costOf, createCall } from '../sample-rules.ts';
import { BOUNDS, Disk } from './crashing-process.ts';

const NOON_MS = 1_000 * DAY_MS + 12 * HOUR_MS;
const DAILY = createBudget(5);
const REQUEST = {
  call: createCall(),
  cost: costOf({ USD: 1 }),
  metering: 'complete',
  hold: { maxHoldMs: 0 },
  callerHash: () => 0,
} as const;

/** The clock starts at noon on day 0. With `restarts`, the process restarts after each clock change. */
class Machine {
  /** The wait announced by the last denial. */
  waitMs = 0;
  readonly #disk = new Disk();
  readonly #rule: LimitRule;
  readonly #restarts: boolean;
  #decider: Decider;
  #nowMs = 0;

  constructor(restarts: boolean, rule = DAILY) {
    this.#restarts = restarts;
    this.#rule = rule;
    this.#decider = this.#start(NOON_MS);
  }

  /** Sets the clock and returns how many calls are then allowed, up to `most`. */
  spendOn(day: number, most = 20): number {
    const wallMs = NOON_MS + Math.round(day * DAY_MS);
    this.#nowMs += 5_000;
    if (this.#restarts) this.#decider = this.#start(wallMs);
    else this.#decider.setWallClock(this.#nowMs, wallMs);
    this.#decider.sweep(this.#nowMs);
    let passed = 0;
    while (passed < most && this.#call()) passed += 1;
    const due = this.#decider.durable?.due(this.#nowMs);
    if (due !== undefined && this.#disk.save(due)) this.#decider.durable?.written(due);
    return passed;
  }

  /** The number of saved records. */
  get records(): number {
    return this.#disk.records.length;
  }

  /** Saves the exact usage, as a graceful shutdown does. */
  saveExact(): void {
    const exact = this.#decider.durable?.exact(this.#nowMs);
    if (exact !== undefined) this.#disk.save(exact);
  }

  /** Lets a day pass on the monotonic clock. */
  waitForDay(): void {
    this.#nowMs += DAY_MS - 5_000;
  }

  #call(): boolean {
    const decision = this.#decider.decide(REQUEST, this.#nowMs);
    if (decision.kind === 'deny') this.waitMs = decision.denial.waitMs;
    return decision.kind === 'allow' && this.#decider.settle(decision.reservation, undefined, this.#nowMs);
  }

  #start(wallMs: number): Decider {
    const decider = new Decider(BOUNDS, { saved: this.#disk.records });
    decider.setWallClock(this.#nowMs, wallMs);
    decider.apply({ revision: 1, rules: [this.#rule], tools: [] }, this.#nowMs);
    return decider;
  }
}

describe.each([
  ['in one process', false],
  ['across restarts', true],
])('a daily budget %s', (_, restarts) => {
  const spentOn = (days: readonly number[], rule = DAILY): number[] => {
    const machine = new Machine(restarts, rule);
    return days.map((day) => machine.spendOn(day));
  };

  it('resets at the next midnight, matching the reported wait, after a clock that was a year ahead is corrected', () => {
    const machine = new Machine(restarts);
    expect([0, 365, 0].map((day) => machine.spendOn(day))).toEqual([5, 5, 0]);
    expect(machine.waitMs).toBeGreaterThanOrEqual(12 * HOUR_MS);
    expect(machine.waitMs).toBeLessThan(12.1 * HOUR_MS);
    expect([0.49, 0.5, 1, 2].map((day) => machine.spendOn(day))).toEqual([0, 5, 0, 5]);
  });

  it.each([
    ['is set back a year and then corrected', [0, -365, 0, 1], [5, 0, 0, 5]],
    ['is set back to yesterday', [0, -1, 0, 1], [5, 0, 0, 5]],
    ['was a day ahead, so that day is already spent', [0, 1, 0, 1, 2], [5, 5, 0, 0, 5]],
    ['alternates between two times', [0, 365, 0, 365, 0, 365, 0, 3], [5, 5, 0, 0, 0, 0, 0, 5]],
    ['keeps jumping to new times', [0, 90, 0, 70, 0, 50, 0, 99, 0, 1], [5, 5, 0, 5, 0, 0, 0, 0, 0, 5]],
    ['was wrong twice, and is read once a week', [0, 90, 0, 70, 0, 7, 14, 21], [5, 5, 0, 5, 0, 0, 5, 5]],
    ['reaches a day that it had jumped to earlier', [0, 2, 0, 1, 2], [5, 5, 0, 5, 5]],
  ])('grants no extra budget when the clock %s', (_, days, spent) => {
    expect(spentOn(days)).toEqual(spent);
  });

  it.each([1, 365])('keeps the usage of a key that is idle while the clock is %i days ahead', (day) => {
    const machine = new Machine(restarts);
    expect([machine.spendOn(0, 3), machine.spendOn(day, 0)]).toEqual([3, 0]);
    machine.saveExact();
    // A restart without a shutdown costs the one unit that was saved in advance.
    expect([machine.spendOn(0), machine.spendOn(1)]).toEqual([restarts ? 1 : 2, 5]);
  });

  it.each([
    ['a day ahead', [1], 1],
    ['a year ahead', [365], 1],
    ['ahead, and then further ahead', [365, 400], 0],
    ['ahead over a midnight', [365, 365.5], 0],
    // The step forward to day 0 looks like a new period, so only the usage of day 0 itself counts.
    ['ahead, and then corrected too far', [365, -3], 2],
  ])('keeps the usage of a key that is used while the clock is %s', (_, days, most) => {
    const machine = new Machine(restarts);
    const spend = (day: number, calls?: number): number => {
      const spent = machine.spendOn(day, calls);
      machine.saveExact();
      return spent;
    };
    expect([spend(0, 3), ...days.map((day) => spend(day, 1))]).toEqual([3, ...days.map(() => 1)]);
    expect(spend(0)).toBe(most);
  });

  it('does not forget today while the clock wrongly shows yesterday, and reports the wait accurately', () => {
    const machine = new Machine(restarts);
    expect([machine.spendOn(0, 2), machine.spendOn(1), machine.spendOn(0)]).toEqual([2, 5, 0]);
    expect(machine.waitMs).toBeGreaterThanOrEqual(36 * HOUR_MS);
    expect([1, 2].map((day) => machine.spendOn(day))).toEqual([0, 5]);
  });

  it('allows a day no more than its limit, however often the clock jumps ahead and returns', async () => {
    const steps = fc.array(fc.tuple(fc.constantFrom(0, 1, 2, 365), fc.nat(6)), { maxLength: 12 });
    await fc.assert(
      fc.property(steps, (given) => {
        const machine = new Machine(restarts);
        let spent = 0;
        for (const [day, calls] of given) {
          const passed = machine.spendOn(day, calls);
          if (day === 0) spent += passed;
        }
        expect(spent).toBeLessThanOrEqual(5);
      }),
    );
  });

  it('resets at most two extra times, however the clock jumps', async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 2, max: 30 }), { maxLength: 12 }), (jumps) => {
        const spent = spentOn([0, ...jumps.flatMap((day) => [day, 0])]);
        expect(spent.reduce((sum, units) => sum + units)).toBeLessThanOrEqual(15);
      }),
    );
  });

  it('measures idle time by the corrected clock, and does not expire when a slow clock catches up', () => {
    const shape = { ...DAILY.shape, calendar: { period: 'Total', timeZone: 'UTC' } } as const;
    const rule = { ...DAILY, shape, idleMs: DAY_MS };
    const spend = (days: readonly number[]): number[] => {
      const machine = new Machine(restarts, rule);
      return days.map((day) => {
        // A call counts as recent until the next sweep.
        const spent = machine.spendOn(day);
        machine.spendOn(day, 0);
        return spent;
      });
    };
    expect(spend([365, 0, 2])).toEqual([5, 0, 5]);
    expect(spend([0, -365, 0, 2])).toEqual([5, 0, 0, 5]);
  });
});

it.each([1, 365])(
  'a budget that is unused while the clock is %i days ahead does not reset on each jump',
  (day) => {
    const machine = new Machine(false);
    const spent = Array.from({ length: 6 }, () => machine.spendOn(0) + machine.spendOn(day, 0));
    expect(spent).toEqual([5, 0, 0, 0, 0, 0]);
  },
);

describe('the record of an ended period', () => {
  it('is deleted at once if the clock has advanced normally', () => {
    const machine = new Machine(false);
    machine.spendOn(0);
    machine.waitForDay();
    machine.spendOn(1, 0);
    expect(machine.records).toBe(0);
  });

  it('is deleted a day after a jump', () => {
    const machine = new Machine(false);
    machine.spendOn(0);
    machine.spendOn(365, 0);
    expect(machine.records).toBe(1);
    machine.waitForDay();
    machine.spendOn(366, 0);
    machine.spendOn(366, 0);
    expect(machine.records).toBe(0);
  });

  it('is deleted in spite of a jump if new keys need the room', () => {
    const rule = { ...DAILY, per: ['user'] } as const;
    const [decider, disk] = [new Decider({ ...BOUNDS, maxKeysPerAgent: 100 }, { saved: [] }), new Disk()];
    const save = (): void => {
      const due = decider.durable?.due(0);
      if (due !== undefined && disk.save(due)) decider.durable?.written(due);
    };
    decider.setWallClock(0, NOON_MS);
    decider.apply({ revision: 1, rules: [rule], tools: [] }, 0);
    for (let user = 0; user < 60; user++) {
      const decision = decider.decide({ ...REQUEST, call: createCall({ user: `user-${user}` }) }, 0);
      if (decision.kind === 'allow') decider.settle(decision.reservation, undefined, 0);
    }
    save();
    expect(disk.records).toHaveLength(60);
    decider.setWallClock(0, NOON_MS + 365 * DAY_MS);
    decider.sweep(0);
    save();
    expect(disk.records.length).toBeLessThanOrEqual(BOUNDS.maxBuckets / 2);
  });
});

it("sidecar shares are charged once, however often the owner's clock jumps", () => {
  const world = new SharedWorld({ seed: 1, rule: createBudget(400), sidecars: 2 });
  const spentOn = (day: number, ms: number): number => {
    world.ownerClockAheadMs = day * DAY_MS;
    return world.run(ms).filter(({ reason }) => reason === '').length;
  };
  for (const at of [0, 1]) world.keepCalling(at, 5);
  spentOn(365, 2_000);
  const swinging = [0, 365, 0, 365, 0, 365].map((day) => spentOn(day, 3_000));
  const spent = swinging.reduce((sum, units) => sum + units, spentOn(0, 40_000));
  expect(spent).toBeGreaterThan(360);
  expect(spent).toBeLessThanOrEqual(400);
  expect(spentOn(1, 10_000)).toBeGreaterThan(50);
});

it.each([1, 365])("sidecars get no second budget after the owner's clock was %i days ahead", (day) => {
  const world = new SharedWorld({ seed: 1, rule: createBudget(400), sidecars: 2 });
  const spentOn = (ahead: number, ms: number): number => {
    world.ownerClockAheadMs = ahead * DAY_MS;
    return world.run(ms).filter(({ reason }) => reason === '').length;
  };
  for (const at of [0, 1]) world.keepCalling(at, 20);
  const spent = spentOn(0, 3_000) + spentOn(day, 1_000) + spentOn(0, 60_000);
  expect(spent).toBeGreaterThan(300);
  expect(spent).toBeLessThanOrEqual(400);
});

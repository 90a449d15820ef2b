// The window of a rate is part of its id. An edit of the window must still preserve usage.

import { describe, expect, it } from 'vitest';
import type { BucketShape } from '../../../core/bucket/bucket-shape.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { createRate } from '../lease/figures.ts';
import { SharedWorld } from '../lease/shared-world.ts';
import { costOf, createCall, createRule } from '../sample-rules.ts';
import { BOUNDS, Disk } from './crashing-process.ts';

function rate(limit: number, windowMs: number, side?: BucketShape['side']): LimitRule {
  const shape = { capacity: limit, limit, windowMs, ...(side && { side }) };
  return createRule({ shape, per: ['agent'], unit: side === 'Sessions' ? 'Sessions' : 'Requests' });
}

class Process {
  readonly #decider: Decider;
  readonly #disk: Disk;

  constructor(rules: readonly LimitRule[], disk = new Disk(), wallMs = 0) {
    this.#disk = disk;
    this.#decider = new Decider(BOUNDS, { saved: disk.records });
    this.#decider.setWallClock(0, wallMs);
    this.edit(rules);
  }

  edit(rules: readonly LimitRule[]): void {
    this.#decider.apply({ revision: 1, rules, tools: [] }, 0);
    this.#save();
  }

  /** How many of these calls are allowed. */
  allowed(calls: number, by: { agent?: string; session?: string } = {}): number {
    const cost = costOf({ Requests: 1, Sessions: 1 });
    const request = { call: createCall(by), cost, hold: { maxHoldMs: 0 }, callerHash: () => 0 };
    const decisions = Array.from({ length: calls }, () =>
      this.#decider.decide({ ...request, metering: 'complete' }, 0),
    );
    this.#save();
    return decisions.filter(({ kind }) => kind === 'allow').length;
  }

  #save(): void {
    const exact = this.#decider.durable?.exact(0);
    if (exact !== undefined) this.#disk.save(exact);
  }
}

describe.each([
  ['longer', [rate(5, HOUR_MS)], [rate(5, DAY_MS)], 2],
  ['shorter', [rate(5, DAY_MS)], [rate(5, MINUTE_MS)], 2],
  ['longer, with a higher limit', [rate(5, HOUR_MS)], [rate(9, DAY_MS)], 6],
  ['shorter, with a limit below the usage', [rate(5, DAY_MS)], [rate(2, HOUR_MS)], 0],
  ['longer in a strict limit', [rate(5, HOUR_MS, 'Log')], [rate(5, DAY_MS, 'Log')], 2],
  [
    'longer, alongside another rate',
    [rate(9, 1_000), rate(5, HOUR_MS)],
    [rate(9, 1_000), rate(5, DAY_MS)],
    2,
  ],
])('a rate whose window is made %s', (_, before, after, left) => {
  it("keeps each key's usage", () => {
    const process = new Process(before);
    process.allowed(3);
    process.edit(after);
    expect(process.allowed(20)).toBe(left);
    expect(process.allowed(2, { agent: 'other' })).toBe(2);
  });

  it('keeps usage if the window is edited between two runs', () => {
    const disk = new Disk();
    new Process(before, disk).allowed(3);
    expect(new Process(after, disk).allowed(20)).toBe(left);
  });
});

it('editing a window back and forth grants no extra capacity', () => {
  const process = new Process([rate(5, HOUR_MS)]);
  const allowed = [DAY_MS, HOUR_MS, MINUTE_MS, DAY_MS, HOUR_MS].map((windowMs) => {
    process.edit([rate(5, windowMs)]);
    return process.allowed(2);
  });
  expect(allowed).toEqual([2, 2, 1, 0, 0]);
});

it('a newly added rate starts full', () => {
  const process = new Process([rate(9, HOUR_MS)]);
  process.allowed(3);
  process.edit([rate(9, HOUR_MS), rate(4, DAY_MS)]);
  expect(process.allowed(20)).toBe(4);
});

it('saved usage from a long window blocks a shortened window for at most one window', () => {
  const disk = new Disk();
  new Process([rate(100, DAY_MS)], disk).allowed(100);
  expect(new Process([rate(5, MINUTE_MS)], disk, MINUTE_MS).allowed(20)).toBe(5);
});

it('editing a window keeps existing sessions active and frees no room for new sessions', () => {
  const process = new Process([rate(1, HOUR_MS, 'Sessions')]);
  process.allowed(1, { session: 'first' });
  process.edit([rate(1, DAY_MS, 'Sessions')]);
  expect(['second', 'first'].map((session) => process.allowed(1, { session }))).toEqual([0, 1]);
});

it("editing a shared rate's window gives no extra capacity to sidecars that have leased shares", () => {
  const world = new SharedWorld({ seed: 1, rule: createRate(200, HOUR_MS), sidecars: 2 });
  for (const at of [0, 1]) world.keepCalling(at, 5);
  world.run(10_000);
  world.edit(createRate(200, DAY_MS), [0, 1]);
  world.run(30_000);
  const allowed = world.calls.filter(({ reason }) => reason === '').length;
  expect(allowed).toBeLessThanOrEqual(201);
  // Units leased to sidecars at the time of the edit count as used.
  expect(allowed).toBeGreaterThan(150);
});

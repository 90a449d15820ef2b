import { beforeEach, describe, expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { BOUNDS, budgetOf, Disk, ruleOf } from '../decide/crashing-process.ts';
import { allowedOf } from '../lease/meter.ts';
import { SharedWorld } from '../lease/shared-world.ts';
import { costOf, createCall } from '../sample-rules.ts';

const FOR_GOOD = ruleOf('total', { ...budgetOf(100), calendar: { period: 'Total', timeZone: 'UTC' } });
const RULE: LimitRule = { ...FOR_GOOD, idleMs: HOUR_MS };
const LATEST_MS = (HOUR_MS * 17) / 16;

let decider: Decider;
let disk: Disk;
let nowMs: number;
let wallMs: number;

beforeEach(() => {
  disk = new Disk();
  wallMs = 7 * HOUR_MS;
  start();
});

/** Starts from persisted state, as after a crash. */
function start(rule = RULE): void {
  nowMs = 0;
  decider = new Decider(BOUNDS, { saved: disk.records });
  decider.setWallClock(nowMs, wallMs);
  decider.apply({ revision: 1, rules: [rule], tools: [] }, nowMs);
}

function save(): void {
  const due = decider.durable?.due(nowMs);
  if (due !== undefined && disk.save(due)) decider.durable?.written(due);
}

/** Advances time, sweeping after one second and at the end. */
function pass(ms: number): void {
  for (const step of [1_000, ms - 1_000]) {
    nowMs += step;
    wallMs += step;
    decider.setWallClock(nowMs, wallMs);
    decider.sweep(nowMs);
    save();
  }
}

function spend(tokens: number, user = 'ada'): boolean {
  const request = {
    call: createCall({ user }),
    cost: costOf({ TotalTokens: tokens }),
    hold: { maxHoldMs: 0 },
  };
  const decision = decider.decide({ ...request, metering: 'complete', callerHash: () => 0 }, nowMs);
  if (decision.kind === 'allow') decider.settle(decision.reservation, undefined, nowMs);
  save();
  return decision.kind === 'allow';
}

describe('a budget key with resetAfterIdle', () => {
  it('is evicted from memory and disk, so new keys keep getting their own budgets', () => {
    for (let round = 0; round < 5; round++) {
      expect(['a', 'b', 'c'].map((user) => spend(100, user + round))).toEqual([true, true, true]);
      pass(LATEST_MS);
      expect([decider.counts.keys.claimed, decider.counts.overflow.claimed, disk.records]).toEqual([
        0,
        0,
        [],
      ]);
    }
  });

  it('stays active while it has denied calls, even across crashes', () => {
    spend(100);
    for (let round = 0; round < 5; round++) {
      wallMs += HOUR_MS - 1;
      start();
      expect(spend(1)).toBe(false);
    }
  });

  it('lets a spent overflow bucket expire although new keys keep being denied', () => {
    const residents = ['a', 'b', 'c'];
    expect([...residents, 'first'].map((user) => spend(100, user))).toEqual([true, true, true, true]);
    const allowed = Array.from({ length: 7 }, (_, at) => {
      pass(HOUR_MS / 6);
      for (const user of residents) spend(1, user);
      return spend(100, `new-${at}`);
    });
    expect(allowed).toEqual([false, false, false, false, false, false, true]);
  });

  it('keeps an overflow bucket while its calls are allowed', () => {
    const residents = ['a', 'b', 'c'];
    const allowed = Array.from({ length: 12 }, () => {
      for (const user of residents) spend(1, user);
      const isAllowed = spend(10, 'late');
      pass(HOUR_MS / 2);
      return isAllowed;
    });
    expect(allowed.filter(Boolean)).toHaveLength(10);
  });

  it('starts from zero usage if the idle time elapsed while the process was not running', () => {
    spend(100);
    wallMs += LATEST_MS;
    start();
    expect([spend(100), spend(1)]).toEqual([true, false]);
  });

  it('is kept if its last call arrived before the process detected a system sleep', () => {
    wallMs += 9 * HOUR_MS;
    spend(100);
    pass(HOUR_MS - 1);
    expect(spend(1)).toBe(false);
  });

  it.each([
    ['added', FOR_GOOD, RULE],
    ['changed', { ...RULE, idleMs: 60_000 }, RULE],
  ])('restarts its idle timer when resetAfterIdle is %s', (_, before, after) => {
    start(before);
    spend(100);
    wallMs += 9 * HOUR_MS;
    start(after);
    pass(HOUR_MS);
    expect(disk.records).toHaveLength(1);
    pass(HOUR_MS / 8);
    expect(disk.records).toEqual([]);
  });

  it('is kept permanently once resetAfterIdle is removed', () => {
    spend(100);
    start(FOR_GOOD);
    pass(9 * HOUR_MS);
    expect([spend(1), disk.records[0]?.idleEnd]).toEqual([false, undefined]);
  });
});

describe('an idle key under a control plane', () => {
  const rule = { ...RULE, failureMode: 'Closed', idleMs: 60_000 } as const;
  const tryAll = (world: SharedWorld): number => {
    world.call(0, { user: 'ada', units: 100 });
    return allowedOf(world.run(5_000)).length;
  };

  it('is evicted by both the sidecar and the shard owner', () => {
    const world = new SharedWorld({ seed: 1, rule, sidecars: 1 });
    world.run(1_000);
    expect([tryAll(world), tryAll(world)]).toEqual([1, 0]);
    world.run(240_000);
    expect([tryAll(world), tryAll(world)]).toEqual([1, 0]);
  });

  it('is kept by a new owner while a missing sidecar may still spend its share of the budget', () => {
    const world = new SharedWorld({ seed: 1, rule, sidecars: 2 });
    world.run(1_000);
    world.call(1, { user: 'ada' });
    world.run(2_000);
    world.cutOff(1);
    world.killOwner();
    world.startOwner();
    world.run(240_000);
    expect(tryAll(world)).toBe(0);
  });
});

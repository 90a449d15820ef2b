import { beforeEach, describe, expect, it } from 'vitest';
import type { BudgetChange } from '../../../core/budgets/budget-action.ts';
import { bucketOfCall } from '../../../core/budgets/budget-name.ts';
import { MAX_ENTRIES } from '../../../core/budgets/change-extras.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { MAX_STEPS } from '../../../core/policy/value/amount.ts';
import { BOUNDS, budgetOf, Disk, ruleOf } from '../decide/crashing-process.ts';
import { amounts, costOf, createCall } from '../sample-rules.ts';
import { budgetAct } from './actions.ts';

const RULE = { ...ruleOf('hour', budgetOf(100)), maxWaitMs: 1_000 };

let decider: Decider;
let disk: Disk;
let nowMs: number;

beforeEach(() => {
  disk = new Disk();
  nowMs = 0;
  start();
});

/** Starts from persisted state, as after a crash. */
function start(rule: LimitRule = RULE): void {
  decider = new Decider(BOUNDS, { saved: disk.records });
  decider.setWallClock(nowMs, nowMs);
  decider.apply({ revision: 1, rules: [rule], tools: [] }, nowMs);
}

function save(): void {
  const due = decider.durable?.due(nowMs);
  if (due !== undefined && disk.save(due)) decider.durable?.written(due);
}

function pass(ms: number): void {
  nowMs += ms;
  decider.setWallClock(nowMs, nowMs);
  decider.sweep(nowMs);
  save();
}

function decide(tokens: number, user = 'ada', maxHoldMs = 0) {
  const request = {
    call: createCall({ user }),
    cost: costOf({ TotalTokens: tokens }, {}),
    hold: { maxHoldMs },
  };
  return decider.decide({ ...request, metering: 'complete', callerHash: () => 0 }, nowMs);
}

function spend(tokens: number, user = 'ada', used = tokens): boolean {
  const decision = decide(tokens, user);
  if (decision.kind === 'allow') decider.settle(decision.reservation, amounts({ TotalTokens: used }), nowMs);
  save();
  return decision.kind === 'allow';
}

const bucketOf = (user: string) => bucketOfCall(RULE, createCall({ user }));

function act(change: BudgetChange, given: { id?: string; atMs?: number; user?: string } = {}) {
  const { user = 'ada', ...rest } = given;
  const result = decider.budgets.change(budgetAct(bucketOf(user), change, { atMs: nowMs, ...rest }), nowMs);
  save();
  return result;
}

const add = (units: number, id = 'gift') => act({ kind: 'add', units }, { id });
const undo = (of = 'gift') => act({ kind: 'undo', of });
const status = () => [...decider.statusesByKey(RULE, nowMs, createCall({ user: 'ada' }))][0]?.status;

describe('a top-up', () => {
  it('applies to one key, may exceed the limit, and leaves spending unchanged', () => {
    for (const user of ['ada', 'grace']) spend(100, user);
    expect(add(500)).toEqual({ outcome: 'done', units: 500, limit: 100, extra: 500, spent: 100, left: 500 });
    expect(status()).toMatchObject({ remaining: 500, extra: 500, usedPercent: 16 });
    expect([spend(1, 'grace'), spend(500), spend(1)]).toEqual([false, true, false]);
  });

  it.each([
    ['unspent', 0, 100],
    ['spent', 150, 100],
    ['overrun', 170, 80],
  ])('expires with its period and creates no debt in the next period: %s', (_, used, left) => {
    add(50);
    spend(1, 'ada', used);
    pass(HOUR_MS);
    expect(status()?.remaining ?? 100).toBe(left);
    start();
    expect(status()?.remaining ?? 100).toBe(left);
  });

  it('is idempotent and persists across sweeps and crashes', () => {
    add(50);
    pass(60_000);
    expect(add(50)).toMatchObject({ outcome: 'repeated', extra: 50 });
    start();
    expect(add(70)).toMatchObject({ outcome: 'repeated', units: 50, extra: 50 });
  });

  it('persists across a graceful shutdown, even if nothing was spent', () => {
    add(50);
    disk.save(decider.durable?.exact(nowMs) ?? expect.unreachable());
    start();
    expect(status()?.remaining).toBe(150);
  });

  it('does not count as saved until the write completes', () => {
    disk.isFull = true;
    add(50);
    expect(decider.budgets.isSaved(bucketOf('ada'), nowMs)).toBe(false);
    disk.isFull = false;
    save();
    expect(decider.budgets.isSaved(bucketOf('ada'), nowMs)).toBe(true);
  });

  it('is not applied again when retried in the next period or after its idempotency record is evicted', () => {
    add(1);
    for (let i = 0; i < MAX_ENTRIES; i++) {
      pass(1);
      add(1, `later-${i}`);
    }
    const repeat = (id: string, atMs: number) => act({ kind: 'add', units: 1 }, { id, atMs }).outcome;
    expect([repeat('gift', 0), repeat('later-0', 1)]).toEqual(['expired', 'repeated']);
    pass(HOUR_MS);
    expect(repeat('later-0', 1)).toBe('expired');
  });

  it('is preserved when the limit is edited', () => {
    spend(100);
    add(50);
    decider.apply({ revision: 2, rules: [ruleOf('hour', budgetOf(80))], tools: [] }, nowMs);
    expect([spend(31), spend(30)]).toEqual([false, true]);
  });

  it('releases a held call immediately', () => {
    decide(100);
    expect(decide(40, 'ada', 1_000).kind).toBe('hold');
    add(40);
    expect(decider.wake(nowMs).map(({ decision }) => decision.kind)).toEqual(['allow']);
  });

  it('still lets denied callers wait for the end of the period once it is spent', () => {
    add(50);
    spend(150);
    expect(decide(120)).toMatchObject({ denial: { class: 'DEFERRED', waitMs: HOUR_MS } });
  });

  it('is rejected with a reason if it cannot be applied', () => {
    expect(add(MAX_STEPS + 1).outcome).toBe('too-large');
    for (const user of ['a', 'b', 'c']) spend(1, user);
    expect(add(1).outcome).toBe('overflow');
    disk = new Disk();
    start(ruleOf('hour', budgetOf(0)));
    expect(add(1).outcome).toBe('forbidden');
    start(ruleOf('hour', { capacity: 1, limit: 1, windowMs: 1_000 }));
    expect(add(1).outcome).toBe('unknown');
  });
});

describe('a budget reset', () => {
  it('applies to an overflow bucket, also after a restart', () => {
    for (const user of ['a', 'b', 'c', 'late']) spend(100, user);
    start();
    expect(spend(1, 'later')).toBe(false);
    const bucket = [...decider.budgets.namesOf(RULE.id)].find(({ kind }) => kind === 'overflow');
    const action = budgetAct(bucketOf('late'), { kind: 'reset' });
    expect(bucket && decider.budgets.change({ ...action, bucket }, nowMs).outcome).toBe('done');
    expect([spend(100, 'later'), spend(1, 'late')]).toEqual([true, false]);
  });

  it('restores the full limit regardless of debt and top-ups', () => {
    add(50);
    spend(1, 'ada', 170);
    expect(act({ kind: 'reset' })).toMatchObject({ units: 120, spent: 170, left: 100 });
    expect(act({ kind: 'reset' })).toMatchObject({ units: 0, left: 100 });
    expect(status()).toMatchObject({ usedPercent: 0, resetMs: 0 });
  });

  it('starts the used percentage again, which then includes only later top-ups', () => {
    add(50);
    spend(150);
    act({ kind: 'reset' });
    add(300, 'later');
    spend(100);
    expect(status()).toMatchObject({ remaining: 300, usedPercent: 25 });
  });

  it('ignores later refunds from open calls', () => {
    spend(30);
    const open = decide(70);
    act({ kind: 'reset' });
    if (open.kind === 'allow') decider.settle(open.reservation, amounts({ TotalTokens: 10 }), nowMs);
    expect(status()?.remaining).toBe(90);
  });
});

describe('undoing a top-up', () => {
  it('revokes the unspent amount only once', () => {
    add(50);
    spend(120);
    expect(undo()).toMatchObject({ outcome: 'done', units: 30, extra: 20, left: 0 });
    expect([undo().outcome, undo('other').outcome]).toEqual(['spent', 'no-such-act']);
  });

  it('does not reduce the limit or a later top-up', () => {
    add(50);
    expect(undo()).toMatchObject({ units: 50, left: 100 });
    add(10, 'first');
    spend(110);
    add(20, 'second');
    expect(undo('first').outcome).toBe('spent');
  });
});

describe('a correction of an estimated cost', () => {
  function correct(units: number, atMs = 0, rule: LimitRule = RULE): void {
    decider.budgets.correct({ bucket: bucketOfCall(rule, createCall({ user: 'ada' })), units, atMs }, nowMs);
    save();
  }

  it.each([
    [-50, 90],
    [30, 10],
    [-1_000, 100],
  ])('adjusts a spend of 60 by %i and leaves %i remaining, even after a crash', (units, left) => {
    spend(60);
    correct(units);
    expect(status()?.remaining).toBe(left);
    start();
    // Up to 1/64 of the limit is persisted in advance.
    expect(left - Number(status()?.remaining ?? 100)).toBeOneOf([0, 1, 2]);
  });

  it('charges an overrun to the next period, but does not credit a refund to that period', () => {
    spend(60);
    pass(HOUR_MS);
    spend(30);
    correct(-50);
    expect(status()?.remaining).toBe(70);
    correct(20);
    expect(status()?.remaining).toBe(50);
  });

  it('gives the same result before and after its estimate is settled', () => {
    const decision = decide(60);
    correct(-50);
    if (decision.kind === 'allow') decider.settle(decision.reservation, amounts({ TotalTokens: 60 }), nowMs);
    expect(status()?.remaining).toBe(90);
  });

  it('releases a held call that is waiting for the refund', () => {
    decide(100);
    expect(decide(40, 'ada', 1_000).kind).toBe('hold');
    correct(-50);
    expect(decider.wake(nowMs).map(({ decision }) => decision.kind)).toEqual(['allow']);
  });

  it('gives no refund if the budget may have been reset by resetAfterIdle', () => {
    start({ ...RULE, idleMs: 60_000 });
    spend(60);
    pass(30_000);
    correct(-10);
    spend(1);
    pass(30_000);
    correct(-10);
    expect(status()?.remaining).toBe(49);
  });

  it('does not refund an estimate that a reset already cleared', () => {
    spend(60);
    pass(1);
    act({ kind: 'reset' });
    pass(1);
    spend(30);
    correct(-50);
    expect(status()?.remaining).toBe(70);
    correct(-20, nowMs);
    expect(status()?.remaining).toBe(90);
  });

  it('gives a refund after a top-up, and after a reset that was undone', () => {
    spend(60);
    pass(1);
    act({ kind: 'reset' }, { id: 'reset' });
    undo('reset');
    add(5);
    correct(-50);
    expect(status()?.remaining).toBe(95);
  });

  it('charges overruns to a rate limit, but gives the rate limit no refunds', () => {
    const rate = ruleOf('rate', { capacity: 100, limit: 100, windowMs: HOUR_MS });
    start(rate);
    spend(60);
    correct(-50, 0, rate);
    correct(30, 0, rate);
    expect([spend(11), spend(10)]).toEqual([false, true]);
  });

  it('charges an overrun to the overflow bucket if the key has no bucket of its own', () => {
    for (let user = 0; user < BOUNDS.maxKeysPerAgent; user++) spend(1, `user-${user}`);
    spend(60);
    correct(30);
    expect([spend(11), spend(10)]).toEqual([false, true]);
  });

  it('does nothing if its limit is not active', () => {
    spend(60);
    correct(30, 0, ruleOf('other', budgetOf(100)));
    expect(status()?.remaining).toBe(40);
  });
});

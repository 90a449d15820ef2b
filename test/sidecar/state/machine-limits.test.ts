// Saved rates and concurrency limits, shared by several governors through one file.

import { DatabaseSync } from 'node:sqlite';
import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import { BUDGET_WINDOW_MS, type BucketShape } from '../../../core/bucket/bucket-shape.ts';
import { DAY_MS } from '../../../core/common/time-units.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { Governor } from '../../../sidecar/call/governor.ts';
import { listUsage } from '../../../sidecar/state/usage/usage-list.ts';
import { DEAD_AFTER_MS } from '../../../sidecar/state/usage/usage-store.ts';
import { amounts, costOf, createCall, createRule } from '../../core/sample-rules.ts';
import { folderOf } from '../../temporary-folder.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { openStorage } from './folder-storage.ts';

const BOUNDS = { maxBuckets: 100, maxKeysPerAgent: 10, maxChains: 100 };
const WINDOW_MS = 7_000;

const ruleOf = (shape: BucketShape, more: Partial<LimitRule> = {}) =>
  createRule({ shape, unit: 'TotalTokens', per: ['user'], isMachineWide: true, ...more });
const BUCKET = ruleOf({ capacity: 100, limit: 100, windowMs: WINDOW_MS });
const LOG = ruleOf({ ...BUCKET.shape, side: 'Log' });
const slotsOf = (capacity: number) =>
  ruleOf({ capacity, limit: 0, windowMs: 0 }, { unit: 'Concurrency', maxWaitMs: 60_000 });

const clock = new VirtualClock();

function createMachine() {
  const { path, pathOf } = folderOf({});
  const running = new Set<() => void>();
  const endAll = () => {
    for (const end of running) end();
  };
  onTestFinished(endAll);
  const start = (rules: LimitRule[], { isShared = true, outerPids = [] as number[], skewMs = 0 } = {}) => {
    // Each process has its own monotonic clock.
    const originMs = clock.nowMs();
    const ownClock = {
      ...clock,
      nowMs: () => clock.nowMs() - originMs,
      wallMs: () => clock.wallMs() + skewMs,
    };
    const { storage } = openStorage(path, { clock: ownClock, outerPids });
    const governor = new Governor(
      BOUNDS,
      ownClock,
      isShared ? { storage, isForwarded: ({ model }) => outerPids.length > 0 && model !== 'direct' } : {},
    );
    const apply = (rules: LimitRule[]) => governor.apply({ revision: 1, rules, tools: [] });
    apply(rules);
    const woken: string[] = [];
    /** Returns a function that settles the call, or undefined unless it is allowed at once. */
    const call = (tokens = 1, user = 'ada', maxHoldMs = 0, model = 'forwarded') => {
      const made = createCall({ user, model });
      const cost = costOf({ TotalTokens: tokens, Concurrency: 1 }, {});
      const decision = governor.decide(
        { call: made, cost, metering: 'complete', hold: { maxHoldMs }, callerHash: () => 0 },
        ({ kind }) => woken.push(kind),
      );
      if (!('kind' in decision) || decision.kind !== 'allow') return undefined;
      governor.markIfForwarded(made, decision);
      return (used = tokens) => governor.settle(decision.reservation, amounts({ TotalTokens: used }));
    };
    const end = () => {
      running.delete(end);
      governor.close();
      storage.close();
    };
    running.add(end);
    return { call, apply, woken, end, kill: () => governor.close() };
  };
  const query = (sql: string) => {
    const database = new DatabaseSync(pathOf('use.db'));
    const rows = database.prepare(sql).all();
    database.close();
    return rows;
  };
  /** Makes one call in a new process, and returns whether it was allowed. */
  const runOnce = (rule: LimitRule, tokens: number, user?: string) => {
    const run = start([rule]);
    const isAllowed = run.call(tokens, user)?.() === true;
    run.end();
    return isAllowed;
  };
  return { path, start, runOnce, query, endAll };
}

const STEP = fc.record({
  kind: fc.constantFrom('call', 'call', 'call', 'call', 'settle', 'settle', 'settle', 'start'),
  afterMs: fc.oneof(fc.constant(0), fc.nat(300), fc.nat(3_000)),
  at: fc.nat(11),
  user: fc.constantFrom('ada', 'ada', 'ada', 'bob'),
  tokens: fc.integer({ min: 1, max: 70 }),
  usedShare: fc.constantFrom(0, 0, 0.3, 1, 1.5),
});

it.each([
  ['a token bucket', [BUCKET]],
  ['a window log', [LOG]],
  ['a concurrency limit and a rate', [slotsOf(2), BUCKET]],
])('under %s, processes that take turns decide as one process does', async (_, rules) => {
  const { start, endAll, query } = createMachine();
  const property = fc.property(fc.array(STEP, { maxLength: 80, size: 'max' }), (steps) => {
    const single = start(rules, { isShared: false });
    query('DELETE FROM rate_state');
    const runs = [start(rules), start(rules)];
    const open: (() => unknown)[] = [];
    for (const { kind, afterMs, at, user, tokens, usedShare } of steps) {
      clock.advance(afterMs);
      const call = () => {
        const [actual, expected] = [runs[at % runs.length]?.call(tokens, user), single.call(tokens, user)];
        expect(actual !== undefined).toBe(expected !== undefined);
        const used = Math.floor(tokens * usedShare);
        if (actual && expected) open.push(() => actual(used) && expected(used));
      };
      if (kind === 'call') call();
      else if (kind === 'start') runs.push(start(rules));
      else open.splice(at % open.length, 1)[0]?.();
    }
  });
  await fc.assert(property, { numRuns: 15, plugins: [fc.afterEach(endAll)] });
});

describe.each([
  ['a token bucket', BUCKET],
  ['a window log', LOG],
])('%s', (_, rule) => {
  it.each([0, DAY_MS])('refills in one window between runs, with the clock set back by %i ms', (backMs) => {
    const { runOnce, path } = createMachine();
    expect(runOnce(rule, 100)).toBe(true);
    clock.setWall(clock.wallMs() - backMs);
    expect(runOnce(rule, 1)).toBe(false);
    clock.advance(WINDOW_MS - 1);
    expect(runOnce(rule, 100)).toBe(false);
    clock.advance(1);
    expect(runOnce(rule, 100)).toBe(true);
    expect(listUsage(path)).toEqual([]);
  });

  it('gains nothing from clocks that differ slightly', () => {
    const { start } = createMachine();
    const runs = [start([rule], { skewMs: 500 }), start([rule])];
    const calls = Array.from({ length: 60 }, (_, at) => runs[at % 2]?.call(2));
    expect(calls.filter(Boolean)).toHaveLength(50);
  });

  it('is deleted once it is full, and a call that outlives it gets no refund', () => {
    const { start, runOnce, query } = createMachine();
    const settle = start([rule]).call(100);
    clock.advance(70_000);
    runOnce(rule, 1, 'bob');
    expect(query('SELECT key FROM rate_state')).toEqual([{ key: expect.stringContaining('bob') }]);
    expect(start([rule]).call(100)).toBeDefined();
    settle?.(0);
    expect(runOnce(rule, 1)).toBe(false);
  });

  it.each([BUCKET, LOG])('keeps its usage when the limit is edited between runs (%#)', ({ shape }) => {
    const { runOnce } = createMachine();
    runOnce(rule, 80);
    const raised = ruleOf({ ...shape, capacity: 120, limit: 120 });
    expect([runOnce(raised, 41), runOnce(raised, 40)]).toEqual([false, true]);
  });

  it('counts its usage once when several processes apply an edited window', () => {
    const { start, runOnce } = createMachine();
    const runs = [start([rule]), start([rule])];
    for (const run of [...runs, ...runs]) run.call(run === runs[0] ? 20 : 0);
    const edited = ruleOf({ ...rule.shape, windowMs: DAY_MS });
    for (const run of runs) run.apply([edited]);
    expect([runOnce(edited, 61), runOnce(edited, 60)]).toEqual([false, true]);
  });

  it('denies calls while it cannot be saved, unless in Shadow mode, and saves an overrun later', () => {
    const { start, runOnce, query } = createMachine();
    const run = start([rule]);
    const settle = run.call(10);
    query("CREATE TRIGGER failing BEFORE INSERT ON rate_state BEGIN SELECT raise(FAIL, 'failed'); END");
    expect([runOnce(rule, 1), runOnce({ ...rule, shadow: true }, 1)]).toEqual([false, true]);
    settle?.(50);
    query('DROP TRIGGER failing');
    runOnce(rule, 20);
    expect([run.call(31), run.call(30)].map(Boolean)).toEqual([false, true]);
  });
});

it.each([BUCKET, LOG])(
  'a rate keeps its usage when its window is edited between runs, and back (%#)',
  (rule) => {
    const { runOnce } = createMachine();
    const hourly = ruleOf({ ...rule.shape, windowMs: 3_600_000 });
    const daily = ruleOf({ ...rule.shape, windowMs: DAY_MS });
    runOnce(hourly, 40);
    clock.advance(1);
    expect([runOnce(daily, 61), runOnce(daily, 30)]).toEqual([false, true]);
    expect([runOnce(hourly, 31), runOnce(hourly, 30)]).toEqual([false, true]);
  },
);

it('a running process follows what another has used under a window that is edited back', () => {
  const { start } = createMachine();
  const [hourly, daily] = [3_600_000, DAY_MS].map((windowMs) => [ruleOf({ ...BUCKET.shape, windowMs })]);
  const [one, other] = [start(daily ?? []), start(daily ?? [])];
  one.call(10)?.();
  clock.advance(1);
  for (const run of [one, other]) run.apply(hourly ?? []);
  other.call(60)?.();
  clock.advance(1);
  for (const run of [one, other]) run.apply(daily ?? []);
  expect([one.call(31), one.call(30)].map(Boolean)).toEqual([false, true]);
});

it('a refund excludes what would have overflowed while only another process used the bucket', () => {
  const { start, runOnce } = createMachine();
  const settle = start([BUCKET]).call(100);
  clock.advance(0.7 * WINDOW_MS);
  runOnce(BUCKET, 70);
  settle?.(0);
  expect([runOnce(BUCKET, 31), runOnce(BUCKET, 30)]).toEqual([false, true]);
});

it('a rate that is not saved starts full in each run', () => {
  const { runOnce, query } = createMachine();
  const rule = { ...BUCKET, isMachineWide: false };
  expect([runOnce(rule, 100), runOnce(rule, 100)]).toEqual([true, true]);
  expect(query('SELECT * FROM rate_state')).toEqual([]);
});

it.each(["'{'", "json_set(state, '$.refunds', json('[1]'))"])(
  'denies calls under the invalid state %s',
  (state) => {
    const { runOnce, query } = createMachine();
    runOnce(BUCKET, 100);
    query(`UPDATE rate_state SET state = ${state}`);
    expect([runOnce(BUCKET, 1), runOnce(BUCKET, 1, 'bob')]).toEqual([false, true]);
  },
);

it.each([
  ['settle', 250],
  ['end', 250],
  ['kill', DEAD_AFTER_MS + 5_000],
] as const)("a held call gets another process's slot after %s, within %i ms", (action, withinMs) => {
  const { start, path } = createMachine();
  const [first, second] = [start([slotsOf(1)]), start([slotsOf(1)])];
  const actions = { ...first, settle: first.call() };
  second.call(1, 'ada', 60_000);
  clock.advance(2 * DEAD_AFTER_MS);
  expect([second.woken, listUsage(path)]).toEqual([[], []]);
  actions[action]?.();
  clock.advance(withinMs);
  expect(second.woken).toEqual(['allow']);
});

it('a call does not wait at an outer sidecar for its own slot', () => {
  const { start } = createMachine();
  const [inner, outer] = [start([slotsOf(1)], { outerPids: [process.pid] }), start([slotsOf(1)])];
  expect([inner.call(), outer.call(), outer.call()].map(Boolean)).toEqual([true, true, false]);
});

describe.each(['Learned', 'Strict'] as const)(
  'a %s budget of 100 at an inner and an outer sidecar',
  (reserve) => {
    const shape = {
      capacity: 100,
      limit: 100,
      windowMs: BUDGET_WINDOW_MS,
      calendar: { period: 'Day', timeZone: 'UTC' },
    } as const;
    const rules = [ruleOf(shape, { reserve })];
    function startNested(skewMs = 0) {
      const { start, path } = createMachine();
      const [inner, outer] = [start(rules, { outerPids: [process.pid], skewMs }), start(rules, { skewMs })];
      return { inner, outer, used: () => listUsage(path).map(({ used }) => used) };
    }

    it('does not make a call wait for its own reservation, and loses no usage', () => {
      const { inner, outer, used } = startNested();
      const [atInner, atOuter] = [inner.call(100), outer.call(100)];
      expect([atOuter !== undefined, outer.call(1), used()]).toEqual([true, undefined, [200]]);
      atOuter?.(30);
      atInner?.(20);
      expect(used()).toEqual([50]);
      expect([outer.call(51), outer.call(50)].map(Boolean)).toEqual([false, true]);
    });

    it('counts the reservation of a call that bypasses the outer sidecar', () => {
      const { inner, outer } = startNested();
      inner.call(60, 'ada', 0, 'direct');
      expect(outer.call(41)).toBeUndefined();
      inner.call(40);
      expect([outer.call(41), outer.call(40)].map(Boolean)).toEqual([false, true]);
    });

    it('counts the reservation of an inner sidecar that has died', () => {
      const { inner, outer } = startNested();
      inner.call(60);
      outer.call(1)?.(0);
      inner.kill();
      clock.advance(2 * DEAD_AFTER_MS);
      expect([outer.call(41), outer.call(40)].map(Boolean)).toEqual([false, true]);
    });

    it('carries no reservation into the next period', () => {
      const { inner, outer, used } = startNested(DAY_MS - (clock.wallMs() % DAY_MS) - 1_000);
      const atInner = inner.call(60);
      outer.call(10)?.();
      clock.advance(2_000);
      outer.call(5)?.();
      atInner?.(0);
      expect(used()).toEqual([5]);
    });
  },
);

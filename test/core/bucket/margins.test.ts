import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { createModelCost, IS_UNCERTAIN, maxCostOf, STRICT } from '../../../core/call/cost.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import { NO_HOLD } from '../../../core/chain/hold-policy.ts';
import { type EstimateInput, Estimator } from '../../../core/estimate/estimator.ts';
import { CONFIRMING_RESPONSES } from '../../../core/estimate/pair-history.ts';
import { createDecider } from '../decide/obedient-callers.ts';
import { amounts, costOf, createCall, createRule } from '../sample-rules.ts';

const LIMIT = 200;

function createBudget(assumeMaxCost: 'Always' | 'WhenUncertain') {
  const calendar = { period: 'Total', timeZone: 'UTC' } as const;
  const shape = { capacity: LIMIT, limit: LIMIT, windowMs: BUDGET_WINDOW_MS, calendar };
  const rule = createRule({ unit: 'USD', shape, assumeMaxCost });
  const decider = createDecider([rule]);
  const decide = (estimate: number, max: number, isUncertain = false) => {
    const cost = Array.from(costOf({ USD: estimate }, {}));
    cost[STRICT + UNIT_INDEX.USD] = max;
    cost[IS_UNCERTAIN] = Number(isUncertain);
    return decider.decide(
      { call: createCall(), cost, metering: 'complete', hold: NO_HOLD, callerHash: () => 0 },
      0,
    );
  };
  const end = (id: number, USD: number) => decider.settle(id, amounts({ USD }), 0);
  /** Starts as many calls as are allowed. */
  const fill = (...cost: Parameters<typeof decide>): number[] => {
    const decision = decide(...cost);
    return decision.kind === 'allow' ? [decision.reservation, ...fill(...cost)] : [];
  };
  return { decider, rule, decide, end, fill };
}

describe('assumeMaxCost: Always', () => {
  it('allows a call only if it fits beside the maximum cost of the running calls', () => {
    const { fill, decide, end } = createBudget('Always');
    const running = fill(10, 70);
    expect(running).toHaveLength(3);
    expect(decide(10, 70)).toMatchObject({
      denial: { class: 'THROTTLED', violations: [{ remaining: 0, reserved: 210 }] },
    });
    end(running[0] as number, 5);
    expect(fill(10, 70)).toHaveLength(1);
  });

  it('allows a call whose maximum exceeds the budget, and free calls beside it', () => {
    const { fill, decide } = createBudget('Always');
    expect(fill(10, 10 * LIMIT)).toHaveLength(1);
    expect(decide(0, 0).kind).toBe('allow');
  });

  it('counts the units at a hub as cover for margins', () => {
    const { fill, decider, rule } = createBudget('Always');
    const { buckets, keys, statuses } = decider.ownerBuckets.tables;
    const row = keys.rowOf(rule, createCall(), 0);
    buckets.drawn.add(row);
    statuses.setOutside(row, 400);
    expect(fill(10, 70)).toHaveLength(9);
  });

  it('keeps the margins of stalled calls, and tells a call that they block when they expire', () => {
    const { fill, decide, decider } = createBudget('Always');
    const running = fill(10, 70);
    for (const id of running.slice(1)) decider.setStalled(id, 900_000, 0);
    expect(decide(61, 70)).toMatchObject({ denial: { class: 'DEFERRED', waitMs: 900_000 } });
    // The end of the first call could make room for this one.
    expect(decide(10, 70)).toMatchObject({ denial: { class: 'THROTTLED', detail: '' } });
    for (const id of running) decider.setStalled(id, undefined, 0);
    expect(decide(61, 70)).toMatchObject({ denial: { class: 'THROTTLED', detail: '' } });
  });

  it('does not count margins as usage', () => {
    const { fill, decider, rule } = createBudget('Always');
    fill(10, 70);
    expect([...decider.statusesByKey(rule, 0)]).toMatchObject([{ status: { remaining: 170 } }]);
  });

  it('allows exactly the calls that fit beside the maximum costs, in any order of starts, progress and ends', async () => {
    const step = fc.record({
      kind: fc.constantFrom('progress', 'end'),
      size: fc.nat(80),
      at: fc.nat(),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
        const { decide, decider, end } = createBudget('Always');
        const running: { id: number; max: number }[] = [];
        let spent = 0;
        const start = (max: number) => {
          const decision = decide(5, max);
          expect(decision.kind === 'allow').toBe(
            running.reduce((sum, call) => sum + call.max, spent + 5) <= LIMIT,
          );
          if (decision.kind === 'allow') running.push({ id: decision.reservation, max });
        };
        for (const { kind, size, at } of steps) {
          const call = running[at % (running.length + 1)];
          if (call === undefined) start(5 + size);
          else if (kind === 'progress') decider.reportProgress(call.id, amounts({ USD: size % call.max }), 0);
          else {
            running.splice(running.indexOf(call), 1);
            spent += size % call.max;
            end(call.id, size % call.max);
          }
        }
      }),
    );
  });
});

describe('assumeMaxCost: WhenUncertain', () => {
  /** A budget after several rounds, in each of which all calls that were allowed at once used `used`. */
  function afterRounds(used: number) {
    const budget = createBudget('WhenUncertain');
    for (let round = 0; round < 7; round++) for (const id of budget.fill(1, LIMIT)) budget.end(id, used);
    return budget;
  }

  it.each([
    ['stay within their estimates', 1, 8],
    ['exceed their estimates', 2, 1],
    ['fail', 0, 1],
  ])('relies on estimates for more parallel calls only if they have held (calls %s)', (_, used, parallel) => {
    expect(afterRounds(used).fill(1, LIMIT)).toHaveLength(parallel);
  });

  it('never relies on an uncertain estimate', () => {
    expect(afterRounds(1).fill(1, LIMIT, true)).toHaveLength(1);
  });

  it('halves the parallel calls as soon as a running call far exceeds its estimate', () => {
    const { decider, fill, end } = afterRounds(1);
    const [long = 0, ...others] = fill(1, LIMIT);
    for (const id of others) end(id, 0);
    for (const USD of [5, 6]) decider.reportProgress(long, amounts({ USD }), 0);
    expect(fill(1, LIMIT)).toHaveLength(3);
  });
});

describe('an estimate', () => {
  const features = { proseBytes: 400, codeBytes: 0, nonAsciiBytes: 0, messages: 1, media: 0, tools: 0 };
  const call = {
    agent: 'a',
    model: 'm',
    features,
    bodyBytes: 400,
    maxOutputTokens: undefined,
    modelMaxOutputTokens: 8_000,
  };
  const maxOf = (given: Partial<EstimateInput>, unit: 'InputTokens' | 'OutputTokens') =>
    maxCostOf(createModelCost(new Estimator().estimate({ ...call, ...given }), undefined), UNIT_INDEX[unit]);

  it.each([
    [{ maxOutputTokens: 500 }, 500],
    [{}, 8_000],
    [{ maxOutputTokens: 500, model: 'x-ai/grok-4' }, 131_572],
    [{ maxOutputTokens: 0, model: 'Qwen3-Embedding' }, 0],
    [{ choices: 3 }, 24_000],
    [{ modelMaxOutputTokens: undefined }, 131_072],
  ])('of a call with %o allows for %i output tokens', (given, tokens) => {
    expect(maxOf(given, 'OutputTokens')).toBe(tokens);
  });

  it.each([
    ['provider tools', { isUnbounded: true }],
    ['media', { features: { ...features, media: 1 } }],
    ['references', { features: { ...features, references: 1 } }],
  ])('allows for the input that %s can add', (_, given) => {
    expect(maxOf(given, 'InputTokens') - maxOf({}, 'InputTokens')).toBeGreaterThanOrEqual(131_072);
  });

  it('no longer relies on the cap of a model that has exceeded one', () => {
    const [estimator, capped] = [new Estimator(), { ...call, maxOutputTokens: 500 }];
    estimator.learn(capped, {
      inputTokens: 100,
      cacheReadTokens: 0,
      cacheWriteTokens: 0,
      outputTokens: 3_000,
    });
    expect(estimator.estimate(capped).ceiling?.output).toBe(131_572);
  });

  it('is uncertain at first, after a far longer response, and in the next process', () => {
    const estimator = new Estimator();
    const isUncertainAfter = (calls: number, outputTokens: number) => {
      for (let i = 0; i < calls; i++)
        estimator.learn(call, { inputTokens: 100, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens });
      return estimator.estimate(call).isUncertain;
    };
    expect([
      isUncertainAfter(CONFIRMING_RESPONSES - 1, 100),
      isUncertainAfter(1, 100),
      isUncertainAfter(1, 400),
    ]).toEqual([true, false, false]);
    expect([isUncertainAfter(1, 8_000), isUncertainAfter(CONFIRMING_RESPONSES, 100)]).toEqual([true, false]);
    const next = new Estimator();
    next.resume(estimator.learnedResponses());
    expect(next.estimate(call).isUncertain).toBe(true);
  });
});

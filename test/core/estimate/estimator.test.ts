import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { TokenEstimate } from '../../../core/call/token-estimate.ts';
import type { Usage } from '../../../core/call/usage.ts';
import {
  type EstimateInput,
  Estimator,
  MOST_FAMILIES,
  MOST_PAIRS,
  UNBOUNDED_OUTPUT_TOKENS,
} from '../../../core/estimate/estimator.ts';
import type { InputFeatures } from '../../../core/estimate/features.ts';
import { MOST_RATIO } from '../../../core/estimate/input-model.ts';
import { COLD_UNSEEN_TOKENS } from '../../../core/estimate/pair-history.ts';
import { MAX_RESPONSE_TOKENS } from '../../../core/estimate/response-lengths.ts';
import { WEIGHT_RULES } from '../../../core/estimate/token-weights.ts';
import { toCall, toUsage } from './recorded-corpus.ts';

const PROSE: InputFeatures = {
  proseBytes: 4_000,
  codeBytes: 0,
  digitBytes: 0,
  nonAsciiBytes: 0,
  messages: 2,
  media: 0,
  tools: 0,
};

const CALL: EstimateInput = toCall(PROSE);

const features: fc.Arbitrary<InputFeatures> = fc.record({
  proseBytes: fc.nat(100_000),
  codeBytes: fc.nat(100_000),
  digitBytes: fc.nat(10_000),
  nonAsciiBytes: fc.nat(100_000),
  messages: fc.nat(200),
  media: fc.nat(20),
  tools: fc.nat(100),
});

const counts = fc.oneof(fc.nat(200_000), fc.constantFrom(0, 1, 1e9, 1e15, Number.MAX_SAFE_INTEGER));
const usages: fc.Arbitrary<Usage> = fc.record({
  inputTokens: counts,
  cacheReadTokens: counts,
  cacheWriteTokens: counts,
  outputTokens: counts,
});

const calls: fc.Arbitrary<EstimateInput> = fc.record({
  agent: fc.constantFrom('a', 'b'),
  model: fc.constantFrom('gpt-4o', 'gpt-4o-mini', 'claude-sonnet-4-5', ''),
  features: fc.oneof(features, fc.constant(undefined)),
  bodyBytes: fc.nat(32 * 1024 * 1024),
  maxOutputTokens: fc.oneof(fc.nat(200_000), fc.constant(undefined)),
  modelMaxOutputTokens: fc.oneof(fc.nat(200_000), fc.constant(undefined)),
});

const histories = fc.array(fc.tuple(calls, usages), { maxLength: 40 });

function taught(history: readonly (readonly [EstimateInput, Usage])[]): Estimator {
  const estimator = new Estimator();
  for (const [call, usage] of history) estimator.learn(call, usage);
  return estimator;
}

function amountsOf({ learned, strict, known }: TokenEstimate): number[] {
  return [learned, strict, known].flatMap(({ input, output }) => [input, output]);
}

function learnTimes(estimator: Estimator, times: number, call: EstimateInput, usage: Usage): void {
  for (let i = 0; i < times; i++) estimator.learn(call, usage);
}

describe('an estimate, for any training history', () => {
  test('has finite integer amounts with known <= learned <= strict', async () => {
    await fc.assert(
      fc.property(histories, calls, (history, call) => {
        const estimate = taught(history).estimate(call);
        for (const amount of amountsOf(estimate)) {
          expect(Number.isSafeInteger(amount)).toBe(true);
          expect(amount).toBeGreaterThanOrEqual(0);
        }
        expect(estimate.known.input).toBeLessThanOrEqual(estimate.learned.input);
        expect(estimate.learned.input).toBeLessThanOrEqual(estimate.strict.input);
        expect(estimate.known.output).toBe(0);
      }),
    );
  });

  test('is monotonic in every feature of the body', async () => {
    // PROSE has every feature and nothing else.
    const keys = Object.keys(PROSE) as (keyof InputFeatures)[];
    const more = fc.record(Object.fromEntries(keys.map((key) => [key, fc.nat(5_000)])));
    await fc.assert(
      fc.property(histories, features, more, (history, small, added) => {
        const estimator = taught(history);
        const large = { ...small };
        for (const key of keys) large[key] = (small[key] ?? 0) + (added[key] ?? 0);
        const [less, greater] = [estimator.estimate(toCall(small)), estimator.estimate(toCall(large))];
        for (const strength of ['learned', 'strict', 'known'] as const) {
          expect(greater[strength].input).toBeGreaterThanOrEqual(less[strength].input);
        }
        expect(estimator.expectedInput(toCall(large))).toBeGreaterThanOrEqual(
          estimator.expectedInput(toCall(small)),
        );
      }),
    );
  });

  test('stays within the documented bound of one token per byte times the largest ratio', async () => {
    await fc.assert(
      fc.property(histories, features, (history, body) => {
        const call = toCall(body);
        const estimator = taught(history);
        const values: Record<string, number | undefined> = { ...body, call: 1 };
        const bound = (side: 'least' | 'most'): number =>
          WEIGHT_RULES.reduce((sum, rule) => sum + rule[side] * (values[rule.feature] ?? 0), 0);
        expect(estimator.estimate(call).strict.input).toBeLessThanOrEqual(
          Math.ceil(MOST_RATIO * bound('most')),
        );
        expect(estimator.estimate(call).strict.input).toBeGreaterThanOrEqual(
          Math.floor(bound('least') / MOST_RATIO),
        );
      }),
    );
  });

  test('depends only on the calls that it learned from', async () => {
    await fc.assert(
      fc.property(histories, calls, (history, call) => {
        const [one, other] = [taught(history), taught(history)];
        for (let i = 0; i < 5; i++) other.estimate({ ...call, agent: `asked-${i}`, model: `asked-${i}` });
        expect(other.estimate(call)).toEqual(one.estimate(call));
      }),
    );
  });
});

describe('implausible usage', () => {
  test.each<[string, Partial<Usage>]>([
    ['zero input', { inputTokens: 0 }],
    ['a negative count', { inputTokens: 100, outputTokens: -1 }],
    ['a negative input', { inputTokens: -100, cacheReadTokens: 300 }],
    ['NaN', { cacheWriteTokens: Number.NaN }],
    ['infinite output', { outputTokens: Number.POSITIVE_INFINITY }],
  ])('%s is ignored', (_name, part) => {
    const estimator = new Estimator();
    expect(estimator.learn(CALL, { ...toUsage(1_000), ...part })).toBeUndefined();
    expect(estimator.estimate(CALL)).toEqual(new Estimator().estimate(CALL));
  });
});

describe('learn', () => {
  test('returns the predicted / actual ratio from before the update', () => {
    const estimator = new Estimator();
    const before = estimator.expectedInput(CALL);
    expect(estimator.learn(CALL, toUsage(500))).toBeCloseTo(before / 500, 10);
    const after = estimator.expectedInput(CALL);
    expect(estimator.learn(CALL, toUsage(500))).toBeCloseTo(after / 500, 10);
    expect(after).toBeLessThan(before);
  });

  test('counts cache reads and writes as input, since the features describe the whole body', () => {
    const [plain, cached] = [new Estimator(), new Estimator()];
    learnTimes(plain, 30, CALL, toUsage(1_600));
    learnTimes(cached, 30, CALL, {
      inputTokens: 100,
      cacheReadTokens: 1_200,
      cacheWriteTokens: 300,
      outputTokens: 100,
    });
    expect(cached.expectedInput(CALL)).toBe(plain.expectedInput(CALL));
    expect(cached.estimate(CALL).strict.input).toBe(plain.estimate(CALL).strict.input);
  });

  test('applies to all models of a family and no others', () => {
    const estimator = new Estimator();
    learnTimes(estimator, 30, { ...CALL, model: 'gpt-4o-mini' }, toUsage(2_500));
    const cold = new Estimator().expectedInput(CALL);
    const expected = (model: string): number => estimator.expectedInput({ ...CALL, model });
    expect(expected('gpt-4o-2024-11-20')).toBe(expected('gpt-4o'));
    expect(expected('gpt-4o')).toBeGreaterThan(2 * cold);
    expect(expected('claude-sonnet-4-5')).toBe(cold);
  });
});

describe('the learned input estimate for an agent that uses prompt caching', () => {
  const cachedUsage = { inputTokens: 40, cacheReadTokens: 950, cacheWriteTokens: 10, outputTokens: 100 };

  test('converges to the uncached fraction, while the strict estimate stays at the full input', () => {
    const estimator = new Estimator();
    learnTimes(estimator, 100, CALL, cachedUsage);
    const { learned, strict } = estimator.estimate(CALL);
    expect(learned.input).toBeGreaterThanOrEqual(50);
    expect(learned.input).toBeLessThanOrEqual(100);
    expect(strict.input).toBeGreaterThanOrEqual(1_000);
  });

  test('stays at the full input after only a few cache reads', () => {
    const estimator = new Estimator();
    learnTimes(estimator, 10, CALL, cachedUsage);
    expect(estimator.estimate(CALL).learned.input).toBeGreaterThanOrEqual(1_000);
  });

  test('covers nine out of ten calls when one in five misses the cache', () => {
    const estimator = new Estimator();
    let covered = 0;
    for (let i = 0; i < 1_000; i++) {
      const usage = i % 5 === 0 ? toUsage(1_000) : cachedUsage;
      const actual = usage.inputTokens + usage.cacheWriteTokens;
      if (i >= 200 && estimator.estimate(CALL).learned.input >= actual) covered += 1;
      estimator.learn(CALL, usage);
    }
    expect(covered / 800).toBeGreaterThanOrEqual(0.85);
  });

  test('is the full input for any other agent until that agent reports cache reads', () => {
    const estimator = new Estimator();
    learnTimes(estimator, 100, CALL, cachedUsage);
    learnTimes(estimator, 100, { ...CALL, agent: 'plain' }, toUsage(1_000));
    expect(estimator.estimate({ ...CALL, agent: 'newcomer' }).learned.input).toBeGreaterThanOrEqual(1_000);
    expect(estimator.estimate({ ...CALL, agent: 'plain' }).learned.input).toBeGreaterThanOrEqual(1_000);
  });

  test('has a known minimum of zero, so a cached prompt of any size may be allowed', () => {
    const estimator = new Estimator();
    const long = toCall({ ...PROSE, proseBytes: 4_000_000 });
    expect(estimator.estimate(long).known.input).toBeGreaterThan(30_000);
    estimator.learn(CALL, cachedUsage);
    expect(estimator.estimate(long).known.input).toBe(0);
  });
});

describe('a body that was not scanned', () => {
  test('is estimated from its size with a known cost of zero, since it may be all inline data', () => {
    const estimate = new Estimator().estimate({ ...CALL, features: undefined, bodyBytes: 40_000_000 });
    expect(estimate.learned.input).toBeGreaterThan(8_000_000);
    expect(estimate.known.input).toBe(0);
  });
});

/** The reservation for a pair's first call: twice the expected response length with no history. */
const COLD_OUTPUT_TOKENS = 4_938;

describe('the output estimate', () => {
  const cases: [string, Partial<EstimateInput>, { learned: number; strict: number; bounded: boolean }][] = [
    ['nothing', {}, { learned: COLD_OUTPUT_TOKENS, strict: UNBOUNDED_OUTPUT_TOKENS, bounded: false }],
    [
      'a large cap',
      { maxOutputTokens: 128_000 },
      { learned: COLD_OUTPUT_TOKENS, strict: 128_000, bounded: true },
    ],
    ['a cap of 0', { maxOutputTokens: 0 }, { learned: 0, strict: 0, bounded: true }],
    [
      "the model's maximum",
      { modelMaxOutputTokens: 9_000 },
      { learned: COLD_OUTPUT_TOKENS, strict: 9_000, bounded: false },
    ],
    ['a small model maximum', { modelMaxOutputTokens: 256 }, { learned: 256, strict: 256, bounded: false }],
    [
      'both',
      { maxOutputTokens: 50, modelMaxOutputTokens: 9_000 },
      { learned: 50, strict: 50, bounded: true },
    ],
  ];

  test.each(cases)('uses defaults for a new agent-model pair when %s is known', (_name, part, expected) => {
    const { learned, strict, outputBounded } = new Estimator().estimate({ ...CALL, ...part });
    expect({ learned: learned.output, strict: strict.output, bounded: outputBounded }).toEqual(expected);
  });

  test("is twice the agent-model pair's average, up to the output cap or the model's maximum", () => {
    const estimator = new Estimator();
    for (let i = 0; i < 1_000; i++) estimator.learn(CALL, toUsage(1_000, i % 10 === 0 ? 3_000 : 200));
    const outputOf = (part: Partial<EstimateInput>): number =>
      estimator.estimate({ ...CALL, ...part }).learned.output;
    expect(outputOf({})).toBeGreaterThanOrEqual(2 * 400);
    expect(outputOf({})).toBeLessThan(2 * 600);
    expect(outputOf({ maxOutputTokens: 150 })).toBe(150);
    expect(outputOf({ maxOutputTokens: 100_000, modelMaxOutputTokens: 100_000 })).toBe(outputOf({}));
    expect(outputOf({ agent: 'other' })).toBe(COLD_OUTPUT_TOKENS);
    expect(outputOf({ model: 'gpt-4o-mini' })).toBe(COLD_OUTPUT_TOKENS);
  });

  test('grows during a response to the tokens received plus twice the expected remainder', () => {
    const estimator = new Estimator();
    learnTimes(estimator, 300, CALL, toUsage(1_000, 200));
    expect(estimator.outputToReserve(CALL, 0)).toBe(estimator.estimate(CALL).learned.output);
    expect(estimator.expectedOutput(CALL)).toBe(estimator.estimate(CALL).learned.output / 2);
    expect(estimator.expectedOutput({ ...CALL, maxOutputTokens: 100 })).toBe(100);
    expect(estimator.outputToReserve(CALL, 200)).toBeLessThan(300);
    // A response longer than any seen before may grow to several times its current length.
    expect(estimator.outputToReserve(CALL, 2_000)).toBeGreaterThan(10_000);
    expect(estimator.outputToReserve({ ...CALL, maxOutputTokens: 4_096 }, 2_000)).toBe(4_096);
    expect(estimator.outputToReserve({ ...CALL, maxOutputTokens: 100 }, 200)).toBe(200);
  });

  test('uses the median for a typical call, so outliers have no effect', () => {
    const estimator = new Estimator();
    for (let i = 0; i < 300; i++) estimator.learn(CALL, toUsage(1_000, i % 10 === 0 ? 50_000 : 200));
    const { typical } = estimator.estimate(CALL);
    expect(typical.output).toBeGreaterThanOrEqual(200);
    expect(typical.output).toBeLessThan(260);
  });

  test("derives hidden output from the elapsed time and the model's speed", () => {
    const estimator = new Estimator();
    expect(estimator.unseenOutput(CALL, 10_000)).toBe(700);
    estimator.learn(CALL, toUsage(1_000, 100));
    for (let i = 0; i < 100; i++) estimator.learnSpeed(CALL, 2_000, 10_000);
    expect(estimator.unseenOutput(CALL, 10_000)).toBeGreaterThan(1_900);
    for (let i = 0; i < 100; i++) estimator.learnSpeed(CALL, 1, 1_000);
    expect(estimator.unseenOutput(CALL, 10_000)).toBeGreaterThan(1_900);
  });

  test('is zero for embeddings', () => {
    expect(new Estimator().estimate({ ...CALL, maxOutputTokens: 0 }).typical.output).toBe(0);
  });

  test("is the agent-model pair's largest observed output in strict mode when the call has no output cap", () => {
    const estimator = new Estimator();
    learnTimes(estimator, 5, CALL, toUsage(1_000, 20_000));
    const { strict, outputBounded } = estimator.estimate(CALL);
    expect(strict.output).toBeGreaterThanOrEqual(20_000);
    expect(strict.output).toBeLessThan(20_000 * 1.2);
    expect(outputBounded).toBe(false);
  });

  test('is bounded for an upstream that reports absurd numbers', () => {
    const estimator = new Estimator();
    learnTimes(estimator, 1_000, CALL, toUsage(1_000, 1e15));
    expect(estimator.estimate(CALL).learned.output).toBeLessThanOrEqual(4 * MAX_RESPONSE_TOKENS);
  });
});

describe('estimator memory', () => {
  const agentCall = (i: number): EstimateInput => ({ ...CALL, agent: `agent-${i}` });

  test('evicts the least recently updated agent-model pair', () => {
    const estimator = new Estimator();
    for (let i = 0; i < MOST_PAIRS; i++) learnTimes(estimator, 30, agentCall(i), toUsage(1_000, 10));
    estimator.learn(agentCall(0), toUsage(1_000, 10));
    estimator.learn(agentCall(MOST_PAIRS), toUsage(1_000, 10));
    const warm = (i: number): boolean =>
      estimator.estimate(agentCall(i)).learned.output < COLD_OUTPUT_TOKENS / 2;
    expect([0, 1, 2, MOST_PAIRS - 1, MOST_PAIRS].map(warm)).toEqual([true, false, true, true, false]);
  });

  test('never gives a new agent-model pair a lower strict estimate than an evicted pair had', () => {
    const estimator = new Estimator();
    learnTimes(estimator, 30, agentCall(0), toUsage(1_000, 50_000));
    const remembered = estimator.estimate(agentCall(0));
    for (let i = 1; i <= MOST_PAIRS; i++) estimator.learn(agentCall(i), toUsage(1_000, 10));
    const forgotten = estimator.estimate(agentCall(0));
    expect(forgotten.strict.output).toBeGreaterThanOrEqual(remembered.strict.output);
  });

  test('resets a model when its only agent is evicted', () => {
    const estimator = new Estimator();
    const lonely = { ...CALL, model: 'house-model' };
    learnTimes(estimator, 30, lonely, toUsage(1_000, 10));
    for (let i = 0; i < MOST_PAIRS; i++) estimator.learn(agentCall(i), toUsage(1_000, 10));
    expect(estimator.estimate(lonely).learned.output).toBe(COLD_OUTPUT_TOKENS);
    learnTimes(estimator, 30, lonely, toUsage(1_000, 10));
    expect(estimator.estimate(lonely).learned.output).toBeLessThan(COLD_OUTPUT_TOKENS);
  });

  test('stores model families beyond its bound in one shared entry, which still learns and does not lower estimates', () => {
    const estimator = new Estimator();
    const family = (i: number): EstimateInput => ({ ...CALL, model: `family${i}x` });
    for (let i = 0; i < MOST_FAMILIES; i++) learnTimes(estimator, 30, family(i), toUsage(2_000));
    const [one, other] = [family(MOST_FAMILIES), family(MOST_FAMILIES + 1)];
    expect(estimator.estimate(one)).toEqual(new Estimator().estimate(one));
    learnTimes(estimator, 30, one, toUsage(3_000));
    expect(estimator.expectedInput(other)).toBe(estimator.expectedInput(one));
    expect(estimator.expectedInput(one)).toBeGreaterThan(2_700);
    expect(Math.abs(estimator.expectedInput(family(0)) / 2_000 - 1)).toBeLessThan(0.05);
  });
});

describe('the estimate for input that a request references but does not contain', () => {
  const POINTING = toCall({ ...PROSE, references: 1 });
  const usage = (inputTokens: number): Usage => ({
    inputTokens,
    cacheReadTokens: 0,
    cacheWriteTokens: 0,
    outputTokens: 10,
  });

  test('uses a default until it is learned for the agent-model pair, and never counts as known', () => {
    const estimator = new Estimator();
    const shown = estimator.estimate(CALL);
    const pointing = estimator.estimate(POINTING);
    expect(pointing.learned.input - shown.learned.input).toBe(COLD_UNSEEN_TOKENS);
    expect(pointing.strict.input - shown.strict.input).toBe(COLD_UNSEEN_TOKENS);
    expect(pointing.known).toEqual(shown.known);
  });

  test('matches the length of the provider-stored conversation, independent of other conversations', () => {
    const estimator = new Estimator();
    const unseen = (call: Partial<EstimateInput>): number =>
      estimator.expectedInput({ ...POINTING, ...call }) - estimator.expectedInput(CALL);
    estimator.learn(CALL, { ...usage(1_000), id: 'short' });
    estimator.learn({ ...POINTING, previousResponseId: 'old' }, { ...usage(90_000), id: 'long' });
    estimator.learn({ ...POINTING, conversation: 'kept' }, { ...usage(7_000), id: 'its answer' });
    expect(unseen({ previousResponseId: 'short' })).toBe(1_010);
    expect(unseen({ previousResponseId: 'long' })).toBe(90_010);
    expect(unseen({ conversation: 'kept' })).toBe(7_010);
    for (const other of ['its answer', 'made up'])
      expect(unseen({ previousResponseId: other })).toBe(unseen({ previousResponseId: undefined }));
  });

  test('excludes instructions and tools, which every call in a conversation repeats', () => {
    const estimator = new Estimator();
    const repeated = { ...PROSE, proseBytes: 40_000 };
    const first = estimator.expectedInput(toCall(repeated));
    estimator.learn(toCall(repeated), { ...usage(first), id: 'first' });
    const next = { ...repeated, references: 1, repeatedBytes: 36_000 };
    const expected = estimator.expectedInput({ ...toCall(next), previousResponseId: 'first' });
    expect(expected / first).toBeGreaterThan(1);
    expect(expected / first).toBeLessThan(1.15);
  });

  test('excludes compacted content and advisor input', () => {
    const estimator = new Estimator();
    const parts = [usage(23_000), usage(180_000)];
    estimator.learn(POINTING, { ...usage(203_000), id: 'compacted', parts });
    const known = estimator.expectedInput({ ...POINTING, previousResponseId: 'compacted' });
    expect(known - estimator.expectedInput(CALL)).toBe(23_010);
  });

  test('is at least the usual amount when a provider-side tool adds input', () => {
    const estimator = new Estimator();
    estimator.learn(CALL, { ...usage(1_000), id: 'short' });
    learnTimes(estimator, 30, POINTING, usage(51_000));
    const searching = toCall({ ...PROSE, references: 2 });
    expect(estimator.expectedInput({ ...searching, previousResponseId: 'short' })).toBeGreaterThan(45_000);
  });

  test('is learned per agent-model pair and does not affect text estimates', () => {
    const estimator = new Estimator();
    learnTimes(estimator, 30, CALL, usage(1_000));
    const before = estimator.estimate(CALL);
    learnTimes(estimator, 30, POINTING, usage(51_000));
    const after = estimator.estimate(CALL);
    expect([after.learned.input, after.strict.input]).toEqual([before.learned.input, before.strict.input]);
    const { learned, strict } = estimator.estimate(POINTING);
    for (const { input } of [learned, strict]) {
      expect(input).toBeGreaterThan(45_000);
      expect(input).toBeLessThan(65_000);
    }
    expect(estimator.expectedInput(POINTING)).toBeGreaterThan(45_000);
    const other = { ...POINTING, agent: 'other' };
    expect(estimator.estimate(other).learned.input).toBeLessThan(10_000);
  });

  test('can only increase the total estimate', async () => {
    await fc.assert(
      fc.property(histories, features, fc.nat(3), (history, body, references) => {
        const estimator = taught(
          history.map(([call, used]) => [
            { ...call, features: call.features && { ...call.features, references: 1 } },
            used,
          ]),
        );
        const shown = estimator.estimate(toCall(body));
        const pointing = estimator.estimate(toCall({ ...body, references }));
        for (const amount of amountsOf(pointing)) expect(Number.isSafeInteger(amount)).toBe(true);
        expect(pointing.learned.input).toBeGreaterThanOrEqual(shown.learned.input);
        expect(pointing.strict.input).toBeGreaterThanOrEqual(pointing.learned.input);
      }),
    );
  });
});

describe('input passed as token ids', () => {
  const NOTHING_SHOWN = { ...PROSE, proseBytes: 0, messages: 1 };

  test('is counted exactly in every reservation mode', () => {
    const estimator = new Estimator();
    const [none, some] = [0, 700].map((tokens) => estimator.estimate(toCall({ ...NOTHING_SHOWN, tokens })));
    for (const strength of ['learned', 'strict', 'known'] as const) {
      expect((some?.[strength].input ?? 0) - (none?.[strength].input ?? 0)).toBe(700);
    }
  });

  test('does not affect text estimates', () => {
    const estimator = new Estimator();
    const call = toCall({ ...NOTHING_SHOWN, tokens: 50_000 });
    const exact: Usage = { inputTokens: 50_000, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 0 };
    learnTimes(estimator, 30, call, exact);
    const { input } = estimator.estimate(call).learned;
    expect(input).toBeGreaterThanOrEqual(50_000);
    expect(input).toBeLessThan(50_050);
  });
});

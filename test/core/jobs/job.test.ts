import { describe, expect, it } from 'vitest';
import { KNOWN_LEARNED, LEARNED, NO_COST, STRICT } from '../../../core/call/cost.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { toCharges, toEstimate } from '../../../core/jobs/estimate.ts';
import { toCorrections } from '../../../core/jobs/job.ts';
import { formatJob, parseJob } from '../../../core/jobs/parse-job.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { budgetOf, ruleOf } from '../decide/crashing-process.ts';
import { amounts, createCall } from '../sample-rules.ts';
import { BUCKET, sampleJob } from './sample-job.ts';

const AT = UNIT_INDEX.TotalTokens;
const COST = Array.from(NO_COST)
  .with(LEARNED + AT, 300)
  .with(STRICT + AT, 900);
const partsOf = (...rules: LimitRule[]) => [{ call: createCall({}), cost: COST, rules, group: undefined }];
const learned = (limit: number): LimitRule => ({
  ...ruleOf(`b${limit}`, budgetOf(limit)),
  reserve: 'Learned',
});
const STRICT_SHADOW: LimitRule = { ...learned(2_000), reserve: 'Strict', shadow: true };
const rate = (windowMs: number): LimitRule => ({
  ...ruleOf(`r${windowMs}`, { capacity: 10, limit: 10, windowMs }),
  reserve: 'Learned',
});

describe('the estimate of a job', () => {
  it.each<[string, LimitRule[], number]>([
    ['the learned cost if there are no limits', [], 300],
    [
      'the worst case if any limit is strict',
      [learned(1_000), { ...learned(2_000), reserve: 'Strict' }],
      900,
    ],
    ['the worst case if a budget always assumes it', [{ ...learned(1_000), assumeMaxCost: 'Always' }], 900],
    ['at most that budget', [{ ...learned(500), assumeMaxCost: 'Always' }], 500],
    ['at most the smallest budget', [learned(1_000), learned(200)], 200],
    ['not lowered by a small rate or a Shadow budget', [rate(1_000), { ...learned(5), shadow: true }], 300],
    ['not raised by a strict Shadow budget', [learned(1_000), STRICT_SHADOW], 300],
    ['the worst case if a strict Shadow budget is the only limit', [STRICT_SHADOW], 900],
  ])('is %s', (_what, rules, expected) => {
    expect(toEstimate(partsOf(...rules))[AT]).toBe(expected);
  });

  it("is the batch's full cost even if the batch fits the budget only because of a top-up", () => {
    const parts = partsOf(learned(200)).map((part) => ({
      ...part,
      cost: COST.with(KNOWN_LEARNED + AT, 300),
    }));
    expect(toEstimate(parts)[AT]).toBe(300);
  });

  it('is corrected only in budgets and slow-refilling rates', () => {
    const rules = [learned(1_000), rate(HOUR_MS), rate(1_000), { ...learned(7), unit: 'Requests' } as const];
    expect(toCharges(partsOf(...rules)).map(({ bucket }) => bucket.ruleId)).toEqual([
      rules[0]?.id,
      rules[1]?.id,
    ]);
  });
});

it("corrects a fallback model's bucket using only that model's usage", () => {
  const [call] = sampleJob('d', 1_000).calls;
  const group = { models: [{ model: 'opus', role: 'fallback' as const }], globs: undefined };
  const usage = { inputTokens: 1, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 1 };
  const tokens = { input: 1, cacheReads: 0, output: 1 };
  const byModel = [{ requested: 'haiku', served: 'haiku', isBeside: false, usage, tokens, spendMicros: 40 }];
  const charges = [...call.charges, { bucket: BUCKET, unitIndex: UNIT_INDEX.USD, group }];
  const corrections = toCorrections({ ...call, charges }, { actual: [...amounts({ USD: 40 })], byModel }, 7);
  expect(corrections.map(({ units }) => units)).toEqual([-960, -1_000]);
});

describe('a stored job', () => {
  /** Never change this text: it is what version 0.4 stores. */
  const FORMAT_1 =
    '{"format":1,"job":{"id":"resp_d","startedMs":0,"calls":[{"decision":"d","caller":{"tenant":"default","agent":"a","user":"unknown","userVerified":false,"session":"pod","model":"gpt-5-mini","upstream":"openai","pod":"pod"},"estimate":[0,0,0,0,0,0,0,0,1000,0,0],"charges":[{"bucket":{"ruleId":"RateLimitPolicy/default/test/day/USD//Day","kind":"key","key":["trusted",""],"payer":""},"unitIndex":8}]}]}}';

  it('is written and read in format 1', () => {
    expect(formatJob(sampleJob('d'))).toBe(FORMAT_1);
    expect(parseJob(FORMAT_1)).toEqual(sampleJob('d'));
  });

  it.each([
    ['"format":1', '"format":2'],
    ['1000', '-1000'],
    ['"unitIndex":8', '"unitIndex":99'],
    ['"agent":"a"', '"agent":7'],
    ['"kind":"key"', '"kind":"other"'],
    ['"unitIndex":8', '"unitIndex":8,"group":{"models":[null]}'],
    ['}]}}', '}]'],
  ])('is rejected if %s is replaced with %s', (valid, invalid) => {
    expect(parseJob(FORMAT_1.replace(valid, invalid))).toBeUndefined();
  });
});

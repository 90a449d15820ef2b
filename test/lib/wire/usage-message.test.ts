import { describe, expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { sumAmounts } from '../../../core/history/hour-sum.ts';
import { runToCompletion } from '../../../lib/runtime/slices.ts';
import { readUsage, toUsageMessageInSteps } from '../../../lib/wire/usage-message.ts';
import { START_MS, sumOf } from '../../operator/history/sample-sums.ts';
import { answerOf, BY_TEAM, floodOfTags, sorted } from '../history/sums.ts';

const FIRST = [5, 'agent', 'user', 'session', 'tool', 'model', 'upstream', 1, 2, 3, 4, 5, 6, 7, 3];
const LAST = [4, 1, 2, 6, 18_000_001, 18_000_002, 8];
const ROW = [...FIRST, '', '', '', ...LAST];
const toUsageMessage = (...given: Parameters<typeof toUsageMessageInSteps>) =>
  runToCompletion(toUsageMessageInSteps(...given));
const read = (rows: unknown) => readUsage({ seq: 1n, sums: JSON.stringify(rows) }).sums;

describe('a usage report', () => {
  it('uses the documented row format, and ignores extra columns from later versions', () => {
    const sum = {
      hourMs: 5 * HOUR_MS,
      namespace: 'unknown',
      agent: 'agent',
      user: 'user',
      session: 'session',
      tool: 'tool',
      model: 'model',
      upstream: 'upstream',
      labels: '',
      claims: '',
      tags: '',
      calls: 1,
      held: 2,
      denied: 3,
      askedTools: 4,
      inputTokens: 5,
      outputTokens: 6,
      spendMicros: 7,
      guessedMicros: 3,
      cacheReadTokens: 4,
      cacheUnknownTokens: 1,
      cacheLostMicros: 2,
      subscriptionMicros: 6,
      cacheWriteTokens: 8,
      unpricedCalls: 1,
      firstMs: 18_000_001,
      lastMs: 18_000_002,
      project: '',
      client: '',
      policies: '',
      reason: '',
      limit: '',
      shadowDenied: 0,
      longHolds: 0,
      heldMs: 0,
    };
    expect(read([[...ROW, 1, 'later']])).toEqual([sum]);
    expect(read([ROW])).toEqual([{ ...sum, unpricedCalls: 0 }]);
    expect(toUsageMessage(1, [sum], 5 * HOUR_MS).sums).toBe(JSON.stringify([[...ROW, 1]]));
    const cause = { reason: 'STOPPED', limit: '', shadowDenied: 2, longHolds: 3, heldMs: 4_000 };
    const row = [...ROW, 1, ...Object.values(cause)];
    expect(read([[...row, 'later']])).toEqual([{ ...sum, ...cause }]);
    expect(toUsageMessage(1, [{ ...sum, ...cause }], 5 * HOUR_MS).sums).toBe(JSON.stringify([row]));
  });

  it('never contains the name of a project', () => {
    expect(toUsageMessage(1, [sumOf({ project: 'merger' })], START_MS)).toEqual(
      toUsageMessage(1, [sumOf({})], START_MS),
    );
  });

  it('fits in one message without losing totals, even with a month of maximum-length names', () => {
    const long = (at: number): string => String(at).padStart(256, '語');
    const sums = Array.from({ length: 3_000 }, (_, at) =>
      sumOf({ hourMs: START_MS - (at % 744) * HOUR_MS, agent: long(at).slice(-100), session: long(at) }),
    );
    expect(sumAmounts(readUsage(toUsageMessage(1, sums, START_MS)).sums)).toEqual(sumAmounts(sums));
  });

  it('preserves the spend of each team even with thousands of distinct tags', () => {
    const flood = floodOfTags(5_000, START_MS);
    const { sums } = readUsage(toUsageMessage(1, flood, START_MS));
    expect(sorted(answerOf(sums, BY_TEAM))).toEqual(sorted(answerOf(flood, BY_TEAM)));
  });

  it('drops custom key values that are invalid or in the wrong column, but keeps the amounts', () => {
    const row = [
      ...FIRST,
      '{"label:b":"1","tag:x":"2","label:a":"3","label:c":"\\n"}',
      '{"claim:',
      7,
      ...LAST,
    ];
    expect(read([row])).toMatchObject([
      { labels: '{"label:a":"3","label:b":"1"}', claims: '', tags: '', calls: 1 },
    ]);
  });

  it('has its names sanitized for printing', () => {
    expect(read([ROW.with(1, 'a\n\u001b[2Jb').with(2, '')])).toMatchObject([
      { agent: 'a[2Jb', user: 'unknown' },
    ]);
  });

  it.each([
    [{}, 'usage.sums must be a JSON array'],
    [[null], 'the hour must be an integer'],
    [[ROW.with(1, 1)], 'agent must be a string'],
    [[ROW.with(13, -1)], 'spendMicros must be an integer'],
    [[FIRST.slice(0, -2)], 'spendMicros must be an integer'],
    [[ROW.with(14, -1)], 'guessedMicros must be an integer'],
    [[ROW.slice(0, -1)], 'cacheWriteTokens must be an integer'],
    [[ROW.with(19, -1)], 'cacheUnknownTokens must be an integer'],
    [[ROW.with(7, '1')], 'calls must be an integer'],
    [Array(1_001).fill(ROW), 'send at most 1000'],
    [[ROW.with(1, 'x'.repeat(2 ** 18))], 'send smaller messages'],
  ])('is rejected with the name of the invalid field (%#)', (rows, problem) => {
    expect(() => read(rows)).toThrow(problem);
  });
});

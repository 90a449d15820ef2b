import { expect, it } from 'vitest';
import { MAX_TARGETS, toDailyUsage } from '../../../core/history/daily-usage.ts';
import { findGrowth, GROWTH_DAYS } from '../../../core/history/growth.ts';
import { toGrowthSentences } from '../../../core/history/growth-words.ts';
import { type HourSum, OTHERS } from '../../../core/history/hour-sum.ts';
import { sumOf } from '../../lib/history/sums.ts';

type RowsOf = (day: number) => Partial<HourSum>[];

const find = (rowsOf: RowsOf) =>
  findGrowth(Array.from({ length: GROWTH_DAYS }, (_, day) => toDailyUsage(rowsOf(day).map(sumOf))));
const doubled = (day: number, amount: number): number => (day < 28 ? amount : 2 * amount);
const many = (length: number, toRow: (name: string) => Partial<HourSum>) =>
  Array.from({ length }, (_, at) => toRow(`n${at}`));

it.each<[string, RowsOf, string]>([
  [
    'one caller',
    (day) => [{ calls: doubled(day, 100) }],
    'the model gpt-5 at openai from 700 to 1,400 calls.',
  ],
  ['the cost of as many calls', (day) => [{ spendMicros: doubled(day, 1e6) }], 'from $7.00 to $14.00'],
  [
    'the tool calls of changing models',
    (day) => [{ tool: 'Bash', model: `m${day}`, calls: 0, askedTools: doubled(day, 100) }],
    'the tool Bash at openai from 700',
  ],
  [
    'plain requests',
    (day) => [{ model: 'unknown', upstream: 'crm', calls: doubled(day, 100) }],
    ': crm from',
  ],
  [
    'many light users beside a heavy one',
    (day) => [{ calls: 9_000 }, ...many(doubled(day, 50), (user) => ({ user }))],
    'from 329 to 679 calls, excluding its 4 heaviest callers',
  ],
  [
    'many agents without users',
    (day) => [{ calls: 9_000 }, ...many(doubled(day, 50), (agent) => ({ agent, user: 'unknown' }))],
    'from 329 to 679 calls',
  ],
  ['merged users', (day) => [{ calls: 9_000 }, { user: OTHERS, calls: doubled(day, 50) }], 'from 350 to 700'],
  ['five tools', (day) => many(5, (tool) => ({ tool, calls: doubled(day, 100) })), 'calls and 2 more.'],
])('finds growth in %s', (_, rowsOf, text) => {
  expect(toGrowthSentences(find(rowsOf))).toContain(text);
});

it.each<[string, RowsOf]>([
  ['an empty history', () => []],
  ['a few calls', (day) => [{ calls: doubled(day, 10) }]],
  ['growth of 1 % a day', (day) => [{ calls: 1_000 * 1.01 ** day }]],
  ['one busy day', (day) => [{ calls: day === 32 ? 10_000 : 1_000 }]],
  ['a weekly job', (day) => [{ calls: day % 7 === 6 ? 10_000 : 100 }]],
  ['the return from three weeks of holidays', (day) => [{ calls: day >= 7 && day < 28 ? 50 : 1_000 }]],
  ['merged models', (day) => [{ model: OTHERS, calls: doubled(day, 100) }]],
])('finds no growth in %s', (_, rowsOf) => {
  expect(find(rowsOf)).toEqual([]);
});

it('finds no growth in steady usage, on whichever day it began', () => {
  for (let first = 0; first < GROWTH_DAYS; first += 1)
    expect(find((day) => (day < first ? [] : [{ calls: 1_000 }]))).toEqual([]);
});

it('keeps only the busiest targets of a day', () => {
  const usage = toDailyUsage([...many(MAX_TARGETS, (tool) => ({ tool })), { calls: 2 }].map(sumOf));
  expect(usage.size).toBe(MAX_TARGETS);
  expect([...usage.values()][0]?.target.name).toBe('gpt-5');
});

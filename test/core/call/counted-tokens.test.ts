import { expect, test } from 'vitest';
import { countedTokens, totalInputTokens } from '../../../core/call/counted-tokens.ts';

const USAGE = { inputTokens: 10, cacheReadTokens: 1_000, cacheWriteTokens: 200, outputTokens: 7 };

test('cache writes count as input, and cache reads are counted separately', () => {
  expect(countedTokens(USAGE)).toEqual({ input: 210, cacheReads: 1_000, output: 7 });
});

test('total input includes every kind of input token', () => {
  expect(totalInputTokens(USAGE)).toBe(1_210);
});

test('explicit zeros count as zeros', () => {
  const zero = { inputTokens: 0, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 0 };
  expect(countedTokens(zero)).toEqual({ input: 0, cacheReads: 0, output: 0 });
});

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { UNITS } from '../../../core/call/unit.ts';
import { didYouMean, editDistance } from '../../../core/policy/did-you-mean.ts';

/** A direct implementation of the restricted Damerau-Levenshtein recurrence. */
function referenceDistance(a: string, b: string): number {
  if (a === '' || b === '') return a.length + b.length;
  const [lastA, lastB] = [a.at(-1), b.at(-1)];
  const distances = [
    referenceDistance(a.slice(0, -1), b) + 1,
    referenceDistance(a, b.slice(0, -1)) + 1,
    referenceDistance(a.slice(0, -1), b.slice(0, -1)) + (lastA === lastB ? 0 : 1),
  ];
  if (a.length > 1 && b.length > 1 && lastA === b.at(-2) && a.at(-2) === lastB) {
    distances.push(referenceDistance(a.slice(0, -2), b.slice(0, -2)) + 1);
  }
  return Math.min(...distances);
}

describe('editDistance', () => {
  it('matches the recursive definition for every pair of words', async () => {
    const word = fc
      .array(fc.constantFrom('a', 'b', 'c'), { maxLength: 5 })
      .map((letters) => letters.join(''));
    await fc.assert(fc.property(word, word, (a, b) => editDistance(a, b) === referenceDistance(a, b)));
  });
});

describe('didYouMean', () => {
  it.each([
    ['outputTokens', 'OutputTokens'],
    ['output_tokens', 'OutputTokens'],
    ['OUTPUT-TOKENS', 'OutputTokens'],
    ['OuptutTokens', 'OutputTokens'],
    ['Request', 'Requests'],
    ['concurency', 'Concurrency'],
    ['usd', 'USD'],
    ['US', 'USD'],
  ])('corrects %s to %s', (word, meant) => {
    expect(didYouMean(word, UNITS)).toBe(meant);
  });

  it.each(['', 'dollars', 'Minutes', 'x', 'x'.repeat(1_000_000)])(
    'suggests nothing when no candidate is close: %.20s',
    (word) => {
      expect(didYouMean(word, UNITS)).toBeUndefined();
    },
  );

  it('prefers the nearer candidate, and the earlier of two that are equally near', () => {
    expect(didYouMean('rate', ['rafts', 'rates'])).toBe('rates');
    expect(didYouMean('cat', ['bat', 'hat'])).toBe('bat');
  });

  it('respects the maximum edit distance', () => {
    expect(didYouMean('warn', ['warnAt'], 1)).toBeUndefined();
    expect(didYouMean('warn', ['warnAt'])).toBe('warnAt');
  });
});

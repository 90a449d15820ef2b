import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_RESPONSE_TOKENS, ResponseLengths } from '../../../core/estimate/response-lengths.ts';

/** A reference implementation computed from all responses: two steps per octave, each with a memory of 200 calls. */
class PlainLengths {
  readonly #answers: number[] = [];
  static readonly #STEPS = 35;

  learn(tokens: number): void {
    this.#answers.push(Math.min(34, Math.round(2 * Math.log2(Math.max(1, tokens)))));
  }

  expected(seen: number): number {
    const step = Math.min(34, Math.round(2 * Math.log2(Math.max(1, seen))));
    return Math.max(seen, this.#final(step));
  }

  #final(step: number): number {
    if (step === PlainLengths.#STEPS) return 2 ** (step / 2);
    const ends = this.#endShare(step);
    return ends * 2 ** (step / 2) + (1 - ends) * this.#final(step + 1);
  }

  /** The fraction of responses reaching this step that ended there, weighted towards recent ones. */
  #endShare(step: number): number {
    const longer = (at: number): number => 1 / (1 + 2 ** (at / 2) / 400);
    const reached = this.#answers.filter((answer) => answer >= step);
    const weightOf = (at: number): number => (1 - 1 / 200) ** (reached.length - 1 - at);
    const sum = (weights: readonly number[]): number => weights.reduce((a, b) => a + b, 0);
    const priorCalls = 3 * (1 - 1 / 200) ** reached.length;
    const priorEnds = 1 - longer(step + 0.5) / (step === 0 ? 1 : longer(step - 0.5));
    const ended = reached.flatMap((answer, at) => (answer === step ? [weightOf(at)] : []));
    const all = priorCalls + sum(reached.map((_, at) => weightOf(at)));
    return (priorCalls * priorEnds + sum(ended)) / all;
  }
}

const lengths = fc.oneof(fc.nat(500), fc.nat(20_000), fc.constantFrom(0, 1, 131_072, 1e15));

function taught(answers: readonly number[]): ResponseLengths {
  const learned = new ResponseLengths();
  for (const tokens of answers) learned.learn(tokens);
  return learned;
}

describe('the expected response length', () => {
  it('matches its reference formula for any number of tokens generated so far', async () => {
    await fc.assert(
      fc.property(fc.array(lengths, { maxLength: 60 }), lengths, (answers, seen) => {
        const plain = new PlainLengths();
        for (const tokens of answers) plain.learn(tokens);
        const wanted = plain.expected(seen);
        const got = taught(answers).expected(seen);
        expect(got).toBeGreaterThanOrEqual(wanted * (1 - 1e-9));
        expect(got).toBeLessThan(wanted * (1 + 1e-9) + 1);
      }),
    );
  });

  it('starts at 2,469 tokens for an unknown agent and drops after its first calls', () => {
    expect(taught([]).expected(0)).toBe(2_469);
    expect(taught(Array.from({ length: 20 }, () => 200)).expected(0)).toBeLessThan(600);
    expect(taught(Array.from({ length: 300 }, () => 200)).expected(0)).toBeLessThan(200);
  });

  it('accounts for a few long responses among thousands of short ones', () => {
    const answers = Array.from({ length: 5_000 }, (_, i) => (i % 100 === 0 ? 15_000 : 100));
    expect(taught(answers).expected(5_000)).toBeGreaterThan(12_000);
  });
});

describe('learned state', () => {
  const learned = taught([100, 300, 300, 9_000]);

  it('can be restored in another instance', () => {
    const later = new ResponseLengths();
    later.resume(learned.learned);
    for (const seen of [0, 200, 5_000]) expect(later.expected(seen)).toBe(learned.expected(seen));
  });

  it.each([
    ['too short', { reached: [1], ended: [1] }],
    [
      'more ended calls than started calls',
      { ...learned.learned, ended: learned.learned.reached.map((calls) => calls + 1) },
    ],
    ['non-numeric values', { ...learned.learned, reached: learned.learned.reached.map(() => Number.NaN) }],
  ])('is ignored if invalid: %s', (_, broken) => {
    const later = new ResponseLengths();
    later.resume(broken);
    expect(later.expected(0)).toBe(new ResponseLengths().expected(0));
  });
});

describe('a quantile', () => {
  it('is within one step of the true response length quantile', () => {
    const answers = Array.from({ length: 2_000 }, (_, i) => 1 + ((i * 7_919) % 1_000));
    const learned = taught(answers);
    for (const share of [0.5, 0.9]) {
      expect(learned.quantile(share)).toBeGreaterThan((1_000 * share) / 1.5);
      expect(learned.quantile(share)).toBeLessThan(1_000 * share * 1.5);
    }
  });

  it('stays bounded for any training data', async () => {
    await fc.assert(
      fc.property(
        fc.array(lengths, { maxLength: 60 }),
        fc.double({ min: 0, max: 0.99, noNaN: true }),
        (answers, share) => {
          const tokens = taught(answers).quantile(share);
          expect(Number.isSafeInteger(tokens)).toBe(true);
          expect(tokens).toBeGreaterThanOrEqual(1);
          expect(tokens).toBeLessThanOrEqual(2 * MAX_RESPONSE_TOKENS);
        },
      ),
    );
  });
});

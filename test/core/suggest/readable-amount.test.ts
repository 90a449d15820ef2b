import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { VECTOR_UNITS } from '../../../core/call/unit.ts';
import { parseAmount } from '../../../core/policy/value/amount.ts';
import { roundUp, writeAmount } from '../../../core/suggest/readable-amount.ts';

describe('a readable amount', () => {
  it.each([
    [0, 1],
    [0.2, 1],
    [3.2, 4],
    [10, 10],
    [99.1, 100],
    [101, 110],
    [1_234, 1_300],
    [9_901, 10_000],
    [20_000, 20_000],
  ])('rounds %d to %d', (amount, readable) => {
    expect(roundUp(amount)).toBe(readable);
  });

  it('rounds up by at most a tenth and is idempotent', async () => {
    await fc.assert(
      fc.property(fc.double({ min: 1, max: 1e14, noNaN: true }), (amount) => {
        const readable = roundUp(amount);
        expect(readable).toBeGreaterThanOrEqual(amount);
        expect(readable).toBeLessThanOrEqual(Math.max(amount + 1, amount * 1.1));
        expect(roundUp(readable)).toBe(readable);
      }),
    );
  });

  it('round-trips through the policy parser', async () => {
    const units = VECTOR_UNITS.filter((unit) => unit !== 'ComputeSeconds');
    await fc.assert(
      fc.property(fc.constantFrom(...units), fc.integer({ min: 0, max: 1e15 }), (unit, steps) => {
        // A policy has at most twelve digits before the k, M or G.
        fc.pre(unit === 'USD' || steps < 1e12 || steps % 1_000 === 0);
        const parsed = parseAmount(unit, unquoted(writeAmount(unit, steps)));
        expect(parsed).toEqual({ kind: 'amount', steps });
      }),
    );
  });
});

function unquoted(text: string): string {
  return text.replaceAll('"', '');
}

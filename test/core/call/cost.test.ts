import { describe, expect, it } from 'vitest';
import {
  type CallCost,
  createModelCost,
  createRequestCost,
  createToolCost,
  KNOWN_LEARNED,
  KNOWN_STRICT,
  LEARNED,
  NOTHING,
  STRICT,
  TYPICAL,
  toAmount,
} from '../../../core/call/cost.ts';
import type { TokenEstimate } from '../../../core/call/token-estimate.ts';
import { UNIT_INDEX, type Unit, VECTOR_UNITS } from '../../../core/call/unit.ts';

const BLOCKS = { LEARNED, STRICT, KNOWN_LEARNED, KNOWN_STRICT, TYPICAL };

/** Returns the nonzero units in a cost block. */
function blockOf(cost: CallCost, block: number): Partial<Record<Unit, number>> {
  return Object.fromEntries(
    VECTOR_UNITS.flatMap((unit) => {
      const amount = cost[block + UNIT_INDEX[unit]] ?? Number.NaN;
      return amount === 0 ? [] : [[unit, amount]];
    }),
  );
}

const ESTIMATE: TokenEstimate = {
  learned: { input: 100, cacheReads: 0, output: 200 },
  typical: { input: 100, cacheReads: 0, output: 90 },
  strict: { input: 150, cacheReads: 0, output: 4_000 },
  known: { input: 80, cacheReads: 0, output: 0 },
  outputBounded: false,
};

describe('call cost', () => {
  it('for a tool call is one ToolCalls unit plus its typical run time, in each reservation mode', () => {
    const cost = createToolCost({ learnedMs: 300, strictMs: 1_000 });
    const counted = { Requests: 1, ToolCalls: 1, Concurrency: 1, Sessions: 1 };
    expect(blockOf(cost, LEARNED)).toEqual({ ...counted, ComputeSeconds: 300 });
    expect(blockOf(cost, STRICT)).toEqual({ ...counted, ComputeSeconds: 1_000 });
    // This is only an estimate, so it never makes a call too large.
    for (const block of [KNOWN_LEARNED, KNOWN_STRICT]) expect(blockOf(cost, block)).toEqual(counted);
    expect(cost[NOTHING]).toBe(0);
  });

  it('for an unmetered call is one request, one slot and one session, in every reservation mode', () => {
    for (const block of Object.values(BLOCKS)) {
      expect(blockOf(createRequestCost(), block)).toEqual({ Requests: 1, Concurrency: 1, Sessions: 1 });
    }
  });

  it('for a model call includes tokens in each reservation mode, and dollars if the model has a price', () => {
    const cost = createModelCost(ESTIMATE, {
      learned: 1,
      strict: 2,
      knownLearned: 3,
      knownStrict: 4,
      typical: 5,
    });
    const counted = { Requests: 1, Concurrency: 1, Sessions: 1 };
    expect(blockOf(cost, LEARNED)).toEqual({
      ...counted,
      InputTokens: 100,
      OutputTokens: 200,
      TotalTokens: 300,
      USD: 1,
    });
    expect(blockOf(cost, STRICT)).toEqual({
      ...counted,
      InputTokens: 150,
      OutputTokens: 4_000,
      TotalTokens: 4_150,
      USD: 2,
    });
    expect(blockOf(cost, KNOWN_LEARNED)).toEqual({ ...counted, InputTokens: 80, TotalTokens: 80, USD: 3 });
    expect(blockOf(cost, KNOWN_STRICT)).toEqual({ ...counted, InputTokens: 80, TotalTokens: 80, USD: 4 });
    expect(blockOf(createModelCost(ESTIMATE, undefined), STRICT).USD).toBeUndefined();
  });

  it('includes the full output cap in the known cost under Strict only if the output is bounded', () => {
    const cost = createModelCost({ ...ESTIMATE, outputBounded: true }, undefined);
    expect(blockOf(cost, KNOWN_STRICT)).toMatchObject({ OutputTokens: 4_000, TotalTokens: 4_080 });
    expect(blockOf(cost, KNOWN_LEARNED).OutputTokens).toBeUndefined();
  });

  it('is a bounded integer for any input', () => {
    const strict = { input: 10.2, cacheReads: 0, output: Number.POSITIVE_INFINITY };
    const cost = createModelCost({ ...ESTIMATE, strict, outputBounded: true }, undefined);
    expect(blockOf(cost, STRICT)).toMatchObject({ InputTokens: 11, OutputTokens: 1e15, TotalTokens: 1e15 });
  });

  it.each([
    [3, 3],
    [2.1, 3],
    [0, 0],
    [-1, 7],
    [Number.NaN, 7],
    [Number.POSITIVE_INFINITY, 1e15],
  ])('converts a reported amount of %s to %s', (value, amount) => {
    expect(toAmount(value, 7)).toBe(amount);
  });
});

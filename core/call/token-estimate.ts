// The estimated cost of one call before it runs, in the strengths that limits ask for.

import type { CountedTokens } from './counted-tokens.ts';

/**
 * Token amounts of one LLM call. `reserve: Learned` charges `learned`: the p90 guess of the input and twice the output
 * that is expected. `typical` is the expected input, and the output that half of such calls exceed. `reserve: Strict`
 * charges `strict`: the p99 guess of the input and the full output cap. `known` is what the call certainly costs at least
 * (a lower bound of the input), so that only it can make a call too large. `strict` and `known` take no input as cached. All
 * whole numbers, `known <= strict`.
 */
export type TokenEstimate = {
  readonly learned: CountedTokens;
  readonly typical: CountedTokens;
  readonly strict: CountedTokens;
  readonly known: CountedTokens;
  /**
   * True when the caller capped its output: then `strict.output` is what it asked for, and may make the call too large.
   * Otherwise it is the model's maximum or a guess, which is clamped to the bucket.
   */
  readonly outputBounded: boolean;
};

/** Output that a Strict limit knows the call to cost: the whole cap where the caller set one, which may be too large. */
export function knownStrictOutput({ strict, known, outputBounded }: TokenEstimate): number {
  return outputBounded ? strict.output : known.output;
}

// Computes a call's final charge, based on how the call ended.

import { writeInput, writeTotals } from '../call/cost.ts';
import type { CountedTokens } from '../call/counted-tokens.ts';
import { type CostVector, createCostVector, UNIT_INDEX } from '../call/unit.ts';

/** How a call ended, as far as charging is concerned. */
export type CallEnding =
  /** The call never reached the upstream. */
  | { readonly kind: 'unsent' }
  /** The upstream returned an error, or failed before its first byte, and reported no usage. */
  | { readonly kind: 'failed' }
  /** Tokens were reported or estimated. `spendMicros` is undefined if the model has no price. */
  | {
      readonly kind: 'used';
      readonly tokens: CountedTokens;
      readonly spendMicros: number | undefined;
    }
  /** A call that costs no tokens and no dollars. */
  | { readonly kind: 'counted' }
  /** A tool call that ran for `ranMs`, successfully or not. */
  | { readonly kind: 'ran'; readonly ranMs: number };

/**
 * The amounts used, by unit. An `unsent` call used nothing. A `failed` call counts as a request, and its tokens are
 * refunded.
 */
export function actualOf(ending: CallEnding): CostVector {
  const actual = createCostVector();
  if (ending.kind === 'unsent') return actual;
  actual[UNIT_INDEX.Requests] = 1;
  if (ending.kind === 'ran') {
    actual[UNIT_INDEX.ToolCalls] = 1;
    actual[UNIT_INDEX.ComputeSeconds] = ending.ranMs;
  }
  if (ending.kind !== 'used') return actual;
  writeInput(actual, 0, ending.tokens);
  actual[UNIT_INDEX.OutputTokens] = ending.tokens.output;
  writeTotals(actual, 0, ending.tokens, ending.tokens.output);
  actual[UNIT_INDEX.USD] = ending.spendMicros ?? 0;
  return actual;
}

/**
 * Like `actualOf`, for a model call that is also charged for its duration. If `ending` is undefined, all other units
 * are charged as reserved.
 */
export function timedActualOf(ending: CallEnding | undefined, ranMs: number): CostVector {
  const actual = ending === undefined ? createCostVector().fill(Number.NaN) : actualOf(ending);
  if (ending?.kind !== 'unsent') actual[UNIT_INDEX.ComputeSeconds] = ranMs;
  return actual;
}

/** The usage of a call that was never sent. Do not modify it. */
export const UNSENT: CostVector = actualOf({ kind: 'unsent' });

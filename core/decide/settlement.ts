// What a call is charged in the end, from how it ended: quota.md section 1, "settle".

import { writeInput, writeTotals } from '../call/cost.ts';
import type { CountedTokens } from '../call/counted-tokens.ts';
import { type CostVector, createCostVector, UNIT_INDEX } from '../call/unit.ts';

/** How a call ended, as far as charging is concerned. */
export type Ending =
  /** It never reached the upstream. */
  | { readonly kind: 'unsent' }
  /** The upstream answered with an error, or broke before its first byte, and reported no usage. */
  | { readonly kind: 'failed' }
  /** Tokens are known (reported) or estimated; `spendMicros` is undefined where the model has no price. */
  | {
      readonly kind: 'used';
      readonly tokens: CountedTokens;
      readonly spendMicros: number | undefined;
    }
  /** A call that costs no tokens and no dollars. */
  | { readonly kind: 'counted' }
  /** A call of a tool that ran, well or not, for so many milliseconds. */
  | { readonly kind: 'ran'; readonly ranMs: number };

/**
 * The amounts used, by unit. `unsent` used nothing, not even the request; an upstream's refusal keeps the request and
 * gives the tokens back.
 */
export function actualOf(ending: Ending): CostVector {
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

/** What a call used that was never sent. Not to be changed. */
export const UNSENT: CostVector = actualOf({ kind: 'unsent' });

// Marks displayed costs that lack an amount which Flyball cannot price.

import { markGuess } from './guess-words.ts';

type Spend = { readonly spendMicros: number; readonly unpricedCalls?: number | undefined };

/** Returns `amount` if it is complete, `amount+` if it lacks an unknown cost, and `unknown` if no part is known. */
export function markUnknown(amount: string, { spendMicros, unpricedCalls }: Spend): string {
  if (!unpricedCalls) return amount;
  return spendMicros === 0 ? 'unknown' : `${amount}+`;
}

/** Applies both `markGuess` and `markUnknown` to the formatted `amount` of a sum. */
export function markSpend(
  amount: string,
  sum: Spend & { readonly guessedMicros: number | undefined },
): string {
  return markUnknown(markGuess(amount, sum.guessedMicros), sum);
}

/** Returns the footnote that explains the marks of `markUnknown`, if there are any. */
export function describeUnknown({ unpricedCalls }: Pick<Spend, 'unpricedCalls'>): string[] {
  if (!unpricedCalls) return [];
  const calls = unpricedCalls === 1 ? '1 call' : `${unpricedCalls} calls`;
  return [
    `The cost of ${calls} is unknown, in whole or in part (+): see docs/guides/prices.md#unknown-costs`,
  ];
}

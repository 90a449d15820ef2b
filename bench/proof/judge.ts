// Compares the provider's meter with a budget, and checks whether Flyball kept its guarantee.

import type { Books } from './play.ts';
import type { Terms, Trial } from './trial.ts';

/** The reference values for the results. */
export type Yardstick = Pick<Terms, 'scenarios' | 'budgetTokens'> & { readonly meanCallTokens: number };

export type Verdict = {
  /** The tokens billed in excess of the budget, or 0 if the budget was not exceeded. */
  readonly overTokens: number;
  readonly overCalls: number;
  /** The fraction of the budget, from 0 to 1, that was spent on successful calls. */
  readonly usableShare: number;
};

export function judge({ billedTokens, servedTokens }: Books, yardstick: Yardstick): Verdict {
  const overTokens = Math.max(0, billedTokens - yardstick.budgetTokens);
  return {
    overTokens,
    overCalls: overTokens / yardstick.meanCallTokens,
    usableShare: Math.min(1, servedTokens / yardstick.budgetTokens),
  };
}

/**
 * One sentence for each scenario in which a gateway exceeds its guarantee. A gateway with a guarantee also fails if it
 * did not run.
 */
export function brokenPromises(trials: readonly Trial[], yardstick: Yardstick): readonly string[] {
  return trials.flatMap((trial) => {
    const { name, promisedCalls } = trial.gateway;
    if (promisedCalls === undefined) return [];
    if (trial.kind === 'not run') return [`${name} did not run: ${trial.reason}`];
    return trial.books.flatMap((books, index) => {
      const { overTokens, overCalls } = judge(books, yardstick);
      if (overCalls <= promisedCalls) return [];
      const scenario = yardstick.scenarios[index]?.name;
      return [
        `${name} is ${overTokens} tokens over its budget in "${scenario}", and promises at most ${promisedCalls} mean calls.`,
      ];
    });
  });
}

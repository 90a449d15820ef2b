// Lets a running tool report its own usage.

import { AsyncLocalStorage } from 'node:async_hooks';

/** The usage of a call. Each amount is a number from 0 to 1,000,000,000. */
export type Usage = {
  /** Overrides the measured execution time of the function. */
  computeMs?: number | undefined;
  costUsd?: number | undefined;
  inputTokens?: number | undefined;
  outputTokens?: number | undefined;
};

const AMOUNTS = ['computeMs', 'costUsd', 'inputTokens', 'outputTokens'] as const;
const MAX_AMOUNT = 1e9;

/** The usage of the innermost running call. */
const runningUsage = new AsyncLocalStorage<Usage>();

/** Runs `fn` and accumulates its reported usage in `usage`. */
export function collectUsage<Result>(usage: Usage, fn: () => Result): Result {
  return runningUsage.run(usage, fn);
}

/**
 * Adds to the usage of the currently running `limited` function. The usage is charged when the function finishes, even
 * if it throws. Has no effect outside a `limited` function.
 *
 * @throws RangeError if an amount is out of range.
 * @example
 * const search = limited('search', async (args: { query: string }) => {
 *   const results = await index.search(args.query);
 *   reportUsage({ costUsd: 0.001 * results.length });
 *   return results;
 * });
 */
export function reportUsage(usage: Readonly<Usage>): void {
  const total = runningUsage.getStore() ?? {};
  for (const name of AMOUNTS) {
    const amount = usage[name];
    if (amount === undefined) continue;
    if (!(Number.isFinite(amount) && amount >= 0 && amount <= MAX_AMOUNT))
      throw new RangeError(`${name} must be a number from 0 to ${MAX_AMOUNT}`);
    total[name] = Math.min(MAX_AMOUNT, (total[name] ?? 0) + amount);
  }
}

// What a running tool reports of its own usage.

import { AsyncLocalStorage } from 'node:async_hooks';

/** What a call used. Each amount is a number from 0 to 1,000,000,000. */
export type Usage = {
  /** In place of the time for which the function ran. */
  computeMs?: number | undefined;
  costUsd?: number | undefined;
  inputTokens?: number | undefined;
  outputTokens?: number | undefined;
};

const AMOUNTS = ['computeMs', 'costUsd', 'inputTokens', 'outputTokens'] as const;
const MAX_AMOUNT = 1e9;

/** The usage of the innermost running call. */
const runningUsage = new AsyncLocalStorage<Usage>();

/** Runs `fn`, and adds all that it reports to `usage`. */
export function collectUsage<Result>(usage: Usage, fn: () => Result): Result {
  return runningUsage.run(usage, fn);
}

/**
 * Adds to the usage of the `limited` function that is running. It is charged when that function ends, also if it
 * throws. Outside of such a function it does nothing. Throws a RangeError if an amount is out of range.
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

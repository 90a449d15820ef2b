// When to try again what has failed.

const FIRST_MS = 1_000;

/** A replica that was there before is awaited by all who knew it: they should be back soon. */
const LONGEST_MS = { known: 5_000, unknown: 15_000 };

/**
 * Milliseconds before the next attempt after `failures` in a row. `chance` is random in [0, 1): thousands of sidecars that lost one
 * replica must not come back together. At first every wait up to a growing bound is as likely ("full jitter", Brooker 2015); by then
 * they are spread, and an even pace keeps them so.
 */
export function backoffMs(failures: number, chance: number, replica: keyof typeof LONGEST_MS): number {
  const boundMs = FIRST_MS * 2 ** (failures - 1);
  const longestMs = LONGEST_MS[replica];
  return boundMs < longestMs ? Math.floor(chance * boundMs) : longestMs;
}

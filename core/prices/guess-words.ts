// Marks displayed costs that are based on a guessed price.

export const GUESS_FIX = 'run flyball prices update, or add the price to a price file';

/** Prefixes the amount with `~` if any part of it was guessed. */
export function markGuess(amount: string, guessedMicros: number | undefined): string {
  return guessedMicros ? `~${amount}` : amount;
}

/**
 * Builds the footnote that explains the `~` from `markGuess`. `guessed` is the formatted amount, and `models` names the
 * models that have no price.
 */
export function toGuessNote(guessed: string, models?: string): string {
  return `~ includes ${guessed} at a guessed price${models === undefined ? '' : ` for ${models}`}: ${GUESS_FIX}`;
}

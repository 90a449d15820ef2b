// Validates the fields of a request and collects all problems, each with its path and the fix.

/** An invalid field. `description` explains the error and what to send instead. It never quotes the caller's input. */
export type FieldProblem = { readonly field: string; readonly description: string };

/** Maximum length of a string field, in UTF-16 code units. */
const MAX_TEXT = 256;

/**
 * Maximum number of values in a call's arguments, including nested ones. Each takes about 100 bytes while the call is
 * held.
 */
const MAX_VALUES = 512;

/** Maximum amount, chosen so that sums stay exact in a double. */
const MAX_AMOUNT = 1e15;

/** Collects validation errors while fields are parsed. */
export class FieldProblems {
  readonly found: FieldProblem[] = [];

  add(field: string, description: string): void {
    this.found.push({ field, description });
  }

  /** Checks that a string does not exceed the maximum id length. */
  checkText(field: string, text: string): void {
    if (text.length > MAX_TEXT) this.add(field, `must be at most ${MAX_TEXT} characters`);
  }

  /** Checks that a tool call's arguments have a bounded number of values. */
  checkArguments(field: string, args: unknown): void {
    if (hasMoreThan(MAX_VALUES, args))
      this.add(field, `must have at most ${MAX_VALUES} values; omit those that no policy uses`);
  }

  /** Checks an amount and returns it as a number. Undefined if it is absent or out of range. */
  amount(field: string, amount: bigint | undefined): number | undefined {
    if (amount === undefined) return undefined;
    const value = Number(amount);
    if (value >= 0 && value <= MAX_AMOUNT) return value;
    this.add(field, `must be from 0 to ${MAX_AMOUNT.toFixed(0)}; omit it if unknown`);
    return undefined;
  }

  /** Checks that a duration is from 1 to `maxMs` milliseconds. */
  checkDuration(field: string, durationMs: number, maxMs: number): void {
    if (durationMs >= 1 && durationMs <= maxMs) return;
    this.add(field, `must be from 1 to ${maxMs} milliseconds`);
  }
}

/** Whether this JSON has more than `most` values, at any depth. */
function hasMoreThan(most: number, json: unknown): boolean {
  const found = [json];
  for (const value of found) {
    if (found.length > most + 1) return true;
    if (value !== null && typeof value === 'object')
      for (const part of Object.values(value)) found.push(part);
  }
  return false;
}

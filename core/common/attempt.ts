// A helper for operations that throw on an expected failure, such as a missing file or an invalid date.

/** Returns the result of a synchronous operation, or undefined if it throws. */
export function attempt<Result>(operation: () => Result): Result | undefined {
  try {
    return operation();
  } catch {
    return undefined;
  }
}

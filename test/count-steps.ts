// Counts the steps of work that may be paused.

/** Runs all steps synchronously. */
export function countSteps<Result>(work: Generator<undefined, Result>): { steps: number; result: Result } {
  for (let steps = 1; ; steps++) {
    const { done, value } = work.next();
    if (done) return { steps, result: value };
  }
}

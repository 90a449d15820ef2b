// Times work that is cheaper than reading the clock. Each round makes many calls, and the fastest round counts.

const ROUNDS = 9;
const CALLS_PER_ROUND = 500_000;

/** Returns nanoseconds per call of `work` over these inputs. Results are summed to prevent dead-code elimination. */
export function leastNanoseconds<Input>(inputs: readonly Input[], work: (input: Input) => number): number {
  let least = Number.POSITIVE_INFINITY;
  let sink = 0;
  for (let round = 0; round < ROUNDS; round++) {
    const startedNs = process.hrtime.bigint();
    let done = 0;
    for (; done < CALLS_PER_ROUND; done += inputs.length) for (const input of inputs) sink += work(input);
    least = Math.min(least, Number(process.hrtime.bigint() - startedNs) / done);
  }
  if (!(sink > 0)) throw new Error('nothing was done');
  return least;
}

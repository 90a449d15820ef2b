// The seeds of the simulations that `make` runs as programs.

/** The seeds from 1 to SEEDS, or to `count` if it is not set. Throws if SEEDS would leave a simulation without runs. */
export function readSeeds(count: number): readonly number[] {
  const length = Number(process.env.SEEDS || count);
  if (!Number.isSafeInteger(length) || length < 1)
    throw new Error(`SEEDS="${process.env.SEEDS}" must be a whole number above 0`);
  return Array.from({ length }, (_, at) => at + 1);
}

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { FAULTY_LIMITS, runFaultyWorld } from './faulty-world.ts';
import { allowedOf, excessOf } from './meter.ts';

/** Seeds that once exceeded a limit: a new owner miscounted the shares of the previous one, or fractions of units. */
const REGRESSION_SEEDS: [number][] = [[62], [314], [366], [815], [895], [1_054], [2_035]];

it.each(
  Object.entries(FAULTY_LIMITS),
)('%s is never exceeded, whatever is lost, late, disconnected, restarted or dead, and serves again afterwards', (_, limit) => {
  fc.assert(
    fc.property(fc.noShrink(fc.nat()), (seed) => {
      const { world, rule, story } = runFaultyWorld(limit, seed);
      expect(excessOf(rule, world.calls), story.join('\n')).toBe(0);
      world.keepCalling(0, 1, () => ({ user: 'new' }));
      expect(allowedOf(world.run(20_000)).some(({ user }) => user === 'new')).toBe(true);
    }),
    { numRuns: 12, examples: REGRESSION_SEEDS },
  );
});

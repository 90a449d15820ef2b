import { expect, it } from 'vitest';
import { HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import { createBudget, createRate } from './figures.ts';
import { allowedOf, unitsOf } from './meter.ts';
import { SharedWorld } from './shared-world.ts';

it.each([
  ['budget', createBudget(1_000, { per: ['user'] })],
  ['rate', createRate(1_000, 24 * HOUR_MS, { per: ['user'] })],
])(
  "keys that share the owner's overflow bucket for a %s affect each other only through actual usage",
  (_, rule) => {
    const saved = Array.from({ length: 2_048 }, (_, at) => ({
      ...({ ruleId: rule.id, kind: 'key', key: ['claimed', '', `early-${at}`], payer: 'other' } as const),
      used: 500,
      wallMs: 0,
      mostAllowed: 1_000,
      periodEndMs: 24 * HOUR_MS,
    }));
    const owner = { saved, bucketsElsewhere: () => Number.POSITIVE_INFINITY };
    const world = new SharedWorld({ seed: 1, rule, sidecars: 1, owner });
    world.run(1_000);
    for (let at = 0; at < 40; at++) {
      world.call(0, { user: `late-${at}` });
      world.run(1_000);
    }
    expect(allowedOf(world.calls)).toHaveLength(40);
    for (let at = 0; at < 100; at++) {
      world.call(0, { user: 'late-39', units: 10 });
      world.run(200);
    }
    world.run(2 * MINUTE_MS);
    expect(unitsOf(allowedOf(world.calls))).toBe(1_000);
    // A share that got no reply would be reported repeatedly.
    const { reports } = world;
    world.run(MINUTE_MS);
    expect(world.reports - reports).toBeLessThan(20);
  },
);

// A share is only a small part of its limit, and units move between it and the owner. Neither fact may affect responses
// to agents or cause reserve requests.

import { describe, expect, it } from 'vitest';
import { MINUTE_MS } from '../../../core/common/time-units.ts';
import { createRate } from './figures.ts';
import { SharedWorld } from './shared-world.ts';

const SEEDS = [1, 2, 3];

function connect(seed: number): SharedWorld {
  const rule = createRate(1_000_000, MINUTE_MS, { warnAt: [50] });
  const world = new SharedWorld({ seed, rule, sidecars: 1 });
  world.run(1_000);
  return world;
}

describe('a lightly used limit triggers no usage warning', () => {
  it.each(SEEDS)('while calls race with the first lease (seed %i)', (seed) => {
    const world = connect(seed);
    world.keepCalling(0, 500, () => ({ lastsMs: 30 }));
    world.run(1_000);
    expect(world.sidecars[0]?.warnings).toEqual([]);
  });

  it('while a refund is on its way to the owner', () => {
    const world = connect(1);
    world.call(0);
    world.run(5_000);
    for (let turn = 0; turn < 2; turn++) world.call(0, { units: 240_000, used: 1, lastsMs: 3_000 });
    world.run(3_001);
    world.call(0, { units: 240_000 });
    world.run(1_000);
    expect(world.sidecars[0]?.warnings).toEqual([]);
  });

  it.each(SEEDS)('while a share is returned for a larger call (seed %i)', (seed) => {
    const world = connect(seed);
    for (let at = 1; at < 4; at++) world.start(at, undefined);
    for (let at = 0; at < 4; at++) world.keepCalling(at, 50, () => ({ lastsMs: 100 }));
    world.run(5_000);
    world.call(0, { units: 400_000 });
    world.run(2_000);
    expect(world.sidecars.flatMap(({ warnings }) => warnings)).toEqual([]);
  });
});

it.each(SEEDS)(
  'a busy sidecar keeps its first lease even if it sent reserve requests while waiting for the lease (seed %i)',
  (seed) => {
    const world = connect(seed);
    world.keepCalling(0, 500);
    const asked = world.run(3_000).filter(({ hasAsked }) => hasAsked);
    expect(Math.max(...asked.map(({ cameMs }) => cameMs)) - 1_000).toBeLessThan(300);
  },
);

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import { createChoices } from '../../../scripts/corpus/random.ts';
import { booksOf, recountSaved } from './books.ts';
import { keepReplacing } from './churn.ts';
import { createBudget } from './figures.ts';
import { excessOf } from './meter.ts';
import { SharedWorld } from './shared-world.ts';

const CENT = 10_000;
const NETWORKS = [undefined, { lost: 20, doubled: 20, late: 20 }, { lost: 100, doubled: 50, late: 50 }];

/**
 * Starts sidecars whose calls reserve more than they use and run for up to 8 s. Three stay, and `jobs` more are replaced
 * all the time. `rest` ends all calls and clears all faults.
 */
function startFleet(
  seed: number,
  { limit = 20_000e6, faults = NETWORKS[0], perS = 2, writeMs = 0, jobs = 0 } = {},
) {
  const { between, pick } = createChoices(seed);
  const rule = createBudget(limit, { per: ['user'] });
  const world = new SharedWorld({ seed, rule, sidecars: 3 + jobs, faults, writeMs });
  const replaced = [...world.sidecars.keys()].slice(3);
  const churn = () => keepReplacing(world, replaced, 4_000);
  let stopChurn = churn();
  let isCalling = true;
  const wish = () => {
    const used = between(1, 2 * CENT);
    return {
      user: pick(['ann', 'ann', 'ben']),
      used,
      units: used + between(0, CENT),
      lastsMs: between(0, 8_000),
    };
  };
  for (const at of world.sidecars.keys()) world.keepCalling(at, perS, () => (isCalling ? wish() : undefined));
  const rest = () => {
    isCalling = false;
    stopChurn();
    for (const at of world.sidecars.keys()) world.heal(at);
    world.faults = undefined;
    world.run(45_000);
    world.faults = faults;
    isCalling = true;
    stopChurn = churn();
    return booksOf(world);
  };
  return { world, rule, rest };
}

type Faults = Record<string, (world: SharedWorld, at: number) => unknown>;

const changeOwner = (end: 'stopOwner' | 'killOwner', gapMs: number) => (world: SharedWorld) => {
  world[end]();
  world.run(gapMs);
  world.startOwner();
};

const GRACEFUL: Faults = {
  'a handover': changeOwner('stopOwner', 1_000),
  'an outage that the owner survives': changeOwner('stopOwner', 40_000),
  'a disconnected sidecar': (world, at) => world.cutOff(at),
  'a sidecar that gets no replies': (world, at) => world.deaf.add(at),
};
const CRASHES: Faults = {
  'a crash of the owner': changeOwner('killOwner', 7_000),
  'an outage in which the owner ends': changeOwner('killOwner', 40_000),
};
const DEATHS: Faults = {
  'a restart of a sidecar': (world, at) => world.restart(at),
  'a lost sidecar': (world, at) => {
    world.kill(at);
    world.run(5_000 * at);
    world.bury(at);
    world.start(at, undefined);
  },
  'a sidecar that is lost in an outage': (world, at) => {
    world.killOwner();
    world.run(15_000);
    world.kill(at);
    world.startOwner();
    world.bury(at);
    world.start(at, undefined);
  },
  'a sidecar that restarts in an outage': (world, at) => {
    world.stopOwner();
    world.run(15_000);
    world.restart(at);
    world.startOwner();
  },
};

/** Injects one to three faults at a time, and reconciles usage after each series. `checkEnd` gets the world at rest. */
async function assertBooks(
  faults: Faults,
  check: (books: ReturnType<typeof booksOf>[number], story: string) => void,
  checkEnd?: (world: SharedWorld) => void,
) {
  const property = fc.property(fc.noShrink(fc.nat()), (seed) => {
    const { between, pick } = createChoices(seed);
    const options = {
      limit: pick([20_000e6, 8e6]),
      faults: NETWORKS[between(0, 2)],
      perS: pick([0.2, 2]),
      writeMs: pick([0, 20, 300]),
      jobs: 3,
    };
    const { world, rule, rest } = startFleet(seed, options);
    const story = [JSON.stringify(options)];
    for (let series = 0; series < 4; series++) {
      for (let left = between(1, 3); left > 0; left--) {
        world.run(pick([between(0, 2_000), between(0, 40_000)]));
        const [name, strike] = pick(Object.entries(faults));
        story.push(`${world.nowMs} ms: ${name}`);
        strike(world, between(0, 5));
      }
      world.run(between(0, 20_000));
      for (const books of rest()) check(books, story.join('\n'));
    }
    expect(world.exits).toBeGreaterThan(0);
    expect(excessOf(rule, world.calls)).toBe(0);
    checkEnd?.(world);
  });
  await fc.assert(property, { numRuns: 8 });
}

function assertEquation(world: SharedWorld): void {
  world.stopOwner();
  const records = recountSaved(world);
  expect(records).not.toEqual([]);
  for (const { saved, counted } of records) expect(saved).toEqual(counted);
}

describe('the invariant used = calls + write-offs', () => {
  it('is satisfied with no write-offs after handovers and disconnections', async () => {
    await assertBooks(
      GRACEFUL,
      (books, story) => expect(books, story).toMatchObject({ unexplained: 0, writtenOff: 0 }),
      assertEquation,
    );
  });

  it('is satisfied exactly after owner crashes', async () => {
    await assertBooks(
      { ...GRACEFUL, ...CRASHES },
      (books, story) => expect(books, story).toMatchObject({ unexplained: 0 }),
      assertEquation,
    );
  });

  it('is an upper bound after sidecars die, since they may have spent the written-off units', async () => {
    await assertBooks({ ...GRACEFUL, ...CRASHES, ...DEATHS }, ({ used, metered, unexplained }, story) => {
      expect(unexplained, story).toBeLessThanOrEqual(0);
      expect(used, story).toBeGreaterThanOrEqual(metered);
    });
  });
});

describe('an owner crash writes off at most five minutes of usage or five calls', () => {
  it.each([
    ['under steady load', { gapMs: 500, calls: 2_400, untilMs: 20 * MINUTE_MS }, 600],
    ['in the first seconds', { gapMs: 500, calls: 10, untilMs: 5_000 }, 10],
    [
      'with one call every ten minutes',
      { gapMs: 10 * MINUTE_MS, calls: 3, untilMs: 20 * MINUTE_MS + 3_000 },
      5,
    ],
    ['after a burst has ended', { gapMs: 20, calls: 2_000, untilMs: 6 * MINUTE_MS }, 0],
  ])('%s', (_, { gapMs, calls, untilMs }, mostCents) => {
    const world = new SharedWorld({ seed: 1, rule: createBudget(20_000e6), sidecars: 2 });
    for (let call = 0; call < calls; call++)
      world.agenda.at(call * gapMs, () => world.call(call % 2, { units: CENT }));
    world.run(untilMs);
    changeOwner('killOwner', 7_000)(world);
    world.run(20_000);
    const [books] = booksOf(world);
    expect(books?.unexplained).toBe(0);
    expect(books?.writtenOff).toBeLessThanOrEqual(mostCents * CENT);
  });
});

it.each([
  ['a crash of the owner', 'owner-change'],
  ['a restart of a sidecar', 'sidecar-restart'],
  ['a lost sidecar', 'sidecar-lost'],
  ['a sidecar that restarts in an outage', 'sidecar-restart'],
])('%s causes a write-off with the cause %s', (fault, cause) => {
  const { world, rest } = startFleet(1);
  world.run(2 * MINUTE_MS);
  ({ ...CRASHES, ...DEATHS })[fault]?.(world, 1);
  rest();
  expect(world.lost.toSorted((a, b) => b.units - a.units)[0]?.cause).toBe(cause);
});

it("a call's reservation is written off on expiry if its sidecar stays disconnected", () => {
  const world = new SharedWorld({ seed: 1, rule: createBudget(1_000), sidecars: 1 });
  world.run(1_000);
  world.call(0, { units: 400, used: 0, lastsMs: 20 * MINUTE_MS });
  world.run(2_000);
  world.cutOff(0);
  world.run(HOUR_MS / 2);
  world.heal(0);
  world.run(20_000);
  expect(booksOf(world)).toMatchObject([{ used: 400, writtenOff: 400 }]);
});

describe('a restore from backup', () => {
  /**
   * Restores a one-minute-old backup with a spent percentage of 1, while the first `cutOff` sidecars are disconnected.
   */
  function restoreFleet(limit: number, cutOff: number) {
    const fleet = startFleet(1, { limit });
    fleet.world.run(10_000);
    const restore = fleet.world.backUp();
    fleet.world.run(MINUTE_MS);
    fleet.world.stopOwner();
    for (let at = 0; at < cutOff; at++) fleet.world.cutOff(at);
    fleet.world.run(30_000);
    restore(1);
    fleet.world.startOwner();
    return fleet;
  }

  it('reports the same write-off percentage during and after the time when the safety margin is set aside', () => {
    const { world, rest } = restoreFleet(20_000e6, 0);
    const expected = [
      { writtenOff: 200e6, unexplained: 0 },
      { writtenOff: 200e6, unexplained: 0 },
    ];
    expect(rest()).toMatchObject(expected);
    world.run(2 * MINUTE_MS);
    expect(rest()).toMatchObject(expected);
    world.call(0, { user: 'ann', units: 19_700e6 });
    expect(world.run(5_000).find(({ used }) => used > 1e9)?.reason).toBe('');
  });

  it('keeps a safety margin for a disconnected sidecar whose share has grown since the backup', () => {
    const { world, rule } = restoreFleet(400e6, 1);
    world.run(5 * MINUTE_MS);
    for (const at of [0, 1]) world.keepCalling(at, 10, () => ({ user: 'ann', units: 1e6 }));
    world.run(MINUTE_MS);
    const { denial } = world.calls.findLast(({ sidecar, used }) => sidecar === 1 && used === 1e6) ?? {};
    expect(denial?.reason).toBe('BUDGET_EXHAUSTED');
    expect(denial?.violations[0]?.debt).toBeUndefined();
    expect(excessOf(rule, world.calls)).toBe(0);
  });
});

// Simulates one budget across 50 clusters, each 200 ms from the hub. The meter records each call when its sidecar
// allows it.

import { describe, expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { ruleOf } from '../policy/planned-rules.ts';
import { HubWorld, LINK_MS } from './hub-world.ts';
import { allowedOf, unitsOf } from './meter.ts';
import type { DecidedCall, Wish } from './shared-world.ts';

const CLUSTERS = 50;
/** The mean cost of a call. */
const CALL = 100;
/** Each cluster may leave one call's worth unused, so 99 % utilization needs a hundred calls per cluster. */
const LIMIT = 100 * CLUSTERS * CALL;

function budgetOf(budget: object, more: object = {}): LimitRule {
  const all = { limit: LIMIT, period: 'Hour', scope: 'AllClusters', ...budget };
  return ruleOf({ unit: 'TotalTokens', reserve: 'Strict', rates: undefined, budget: all, ...more });
}

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);
const usedBy = (calls: readonly DecidedCall[]): number => unitsOf(allowedOf(calls));

/** Each of these clusters makes `perS` calls a second, until the returned function is called. */
function demand(
  world: HubWorld,
  clusters: readonly number[],
  perS: number,
  more = (): Wish => ({}),
): () => void {
  let isOn = true;
  const wish = (): Wish | undefined => {
    const used = world.choices.between(CALL / 2, 1.5 * CALL);
    return isOn ? { units: 1.5 * CALL, used, lastsMs: 100, ...more() } : undefined;
  };
  for (const at of clusters)
    for (const sidecar of [0, 1]) world.cluster(at).keepCalling(sidecar, perS / 2, wish);
  return () => {
    isOn = false;
  };
}

describe('with all clusters connected', () => {
  it.each([
    ['everywhere', [range(0, CLUSTERS)]],
    ['in one cluster', [range(0, 1)]],
    ['first in 49 clusters, then in the last', [range(1, CLUSTERS), range(0, 1)]],
  ])('99 percent of a budget is used, and the hub reports that spend, when demand is %s', (_, phases) => {
    const world = new HubWorld({ seed: 1, rule: budgetOf({}), clusters: CLUSTERS });
    for (const clusters of phases) {
      const stop = demand(world, clusters, 250 / clusters.length);
      world.run(26_000 / phases.length);
      stop();
    }
    world.run(12_000);
    expect(usedBy(world.calls)).toBeLessThanOrEqual(LIMIT);
    expect(usedBy(world.calls)).toBeGreaterThanOrEqual(0.99 * LIMIT);
    const shown = world.names.map((name) => world.spend.find(({ cluster }) => cluster === name)?.spent ?? 0);
    expect(shown).toEqual(world.clusters.map(({ calls }) => usedBy(calls)));
  });

  it("no call waits for the hub once the clusters' leases have grown to match demand", () => {
    const world = new HubWorld({ seed: 2, rule: budgetOf({}), clusters: CLUSTERS });
    demand(world, range(0, CLUSTERS), 2);
    world.run(12_000);
    const calls = world.run(10_000);
    expect(calls.length).toBeGreaterThan(900);
    expect(calls.filter(({ reason, atMs, cameMs }) => reason !== '' || atMs - cameMs >= 2 * LINK_MS)).toEqual(
      [],
    );
  });
});

describe('a partitioned cluster', () => {
  it('spends its lease without waiting, and never exceeds the lease', () => {
    const world = new HubWorld({ seed: 3, rule: budgetOf({ limit: 1_000 * CALL }), clusters: 2 });
    const stop = demand(world, [0], 10);
    world.run(20_000);
    stop();
    world.run(5_000);
    const held = world.spend[0]?.held ?? 0;
    world.cut.add(0);
    demand(world, [0], 10);
    const calls = world.run(60_000);
    expect(usedBy(calls)).toBeLessThanOrEqual(held);
    expect(usedBy(calls)).toBeGreaterThan(Math.max(100 * CALL, held - 5 * CALL));
    expect(calls.slice(0, 100).filter(({ atMs, cameMs }) => atMs - cameMs >= LINK_MS)).toEqual([]);
    expect(calls.at(-1)?.reason).toBe('OWNER_MISSING');
  });

  it('has leased at most one hour of its usage, or the cost of five calls', () => {
    const world = new HubWorld({ seed: 4, rule: budgetOf({ period: 'Month' }), clusters: 2 });
    demand(world, [0], 0.05);
    world.run(10 * 60_000);
    world.cluster(1).call(0, { units: CALL });
    const hour = world.run(HOUR_MS).filter(({ cameMs }) => cameMs > 10 * 60_000);
    const [busy, quiet] = world.names.map(
      (name) => world.spend.find(({ cluster }) => cluster === name)?.held,
    );
    expect(busy).toBeGreaterThan(usedBy(hour) / 4);
    expect(busy).toBeLessThanOrEqual(usedBy(hour));
    expect(quiet).toBeLessThanOrEqual(5 * CALL);
  });

  it('blocks a restored hub from leasing until an administrator removes the cluster', () => {
    const world = new HubWorld({ seed: 5, rule: budgetOf({}), clusters: 2 });
    world.run(5_000);
    world.cut.add(0);
    world.startHub([]);
    demand(world, [1], 10);
    expect(usedBy(world.run(60_000))).toBe(0);
    world.names = ['1'];
    world.startHub();
    expect(usedBy(world.run(10_000))).toBeGreaterThan(0);
  });
});

describe('per-team budgets with an expiring override', () => {
  const [TEAM, RESEARCH] = [300 * CALL, 500 * CALL];
  const [START_MS, UNTIL_MS] = [HOUR_MS - 20_000, HOUR_MS + 14_000];
  const overrides = [
    { key: { 'label:team': 'research' }, limit: RESEARCH, until: new Date(UNTIL_MS).toISOString() },
  ];
  const teams = { per: ['label:team'], overrides };
  const rule = budgetOf({ limit: TEAM }, teams);

  function start(seed: number, late = 0): HubWorld {
    const world = new HubWorld({ seed, rule, clusters: CLUSTERS, startMs: START_MS, late });
    demand(world, range(0, CLUSTERS), 1.2, () => {
      const team = world.choices.pick(['research', 'sales']);
      return { user: team, by: { keys: { 'label:team': team } } };
    });
    return world;
  }

  /** A grant may be in transit when a period or override ends. It counts towards the earlier interval. */
  function usedIn({ calls }: HubWorld, team: string, fromMs: number, toMs: number): number {
    const allowedMs = ({ atMs, hasAsked }: DecidedCall): number => (hasAsked ? atMs - 60 : atMs);
    return usedBy(
      calls.filter((call) => call.user === team && allowedMs(call) >= fromMs && allowedMs(call) < toMs),
    );
  }

  function expectWithin(world: HubWorld): void {
    const after = [HOUR_MS, Number.POSITIVE_INFINITY] as const;
    const untilThen = usedIn(world, 'research', HOUR_MS, UNTIL_MS);
    expect(usedIn(world, 'sales', 0, HOUR_MS)).toBeLessThanOrEqual(TEAM);
    expect(usedIn(world, 'sales', ...after)).toBeLessThanOrEqual(TEAM);
    expect(usedIn(world, 'research', 0, HOUR_MS)).toBeLessThanOrEqual(RESEARCH);
    expect(untilThen).toBeLessThanOrEqual(RESEARCH);
    expect(usedIn(world, 'research', ...after)).toBeLessThanOrEqual(Math.max(TEAM, untilThen));
  }

  function cut(world: HubWorld, at: number, forMs: number): void {
    world.cut.add(at);
    world.agenda.at(world.nowMs + forMs, () => world.cut.delete(at));
  }

  /** Injects a random fault, or takes a backup of the hub. */
  function strike(world: HubWorld, restored: 'hub' | 'clusters', backups: HubWorld['records'][]): void {
    const { between } = world.choices;
    const at = between(0, CLUSTERS - 1);
    const fault = between(1, 40);
    if (fault <= 10) world.replaceOwner(at, between(0, 3_000), restored === 'clusters' && fault <= 5);
    else if (fault <= 20) cut(world, at, between(1, restored === 'hub' ? 2_000 : 20_000));
    else if (fault <= 22) world.startHub();
    else backups.push(world.records);
  }

  /** Injects a fault every half second. The budget holds if the hub or clusters are restored, but not both. */
  function disturb(world: HubWorld, restored: 'hub' | 'clusters', ms: number): void {
    const { pick } = world.choices;
    const backups = [world.records];
    // Restore the hub in each period, once the budgets are mostly spent. The last clusters to report have then spent
    // units that the hub has lost track of.
    for (const atMs of restored === 'hub' ? [HOUR_MS - 8_000, HOUR_MS + 12_000] : [])
      world.agenda.at(atMs, () => {
        for (const at of range(0, 20)) cut(world, at, 4_000);
        world.startHub(pick(backups.slice(0, 8)));
      });
    for (const endMs = world.nowMs + ms; world.nowMs < endMs; world.agenda.run(500))
      strike(world, restored, backups);
  }

  it('give each team its own amount in each period, even in partitioned clusters', () => {
    const world = start(6);
    world.run(UNTIL_MS - START_MS - 1_000);
    for (const at of range(0, 10)) world.cut.add(at);
    world.run(10_000);
    expectWithin(world);
    expect(usedIn(world, 'sales', 0, HOUR_MS)).toBeGreaterThan(0.95 * TEAM);
    expect(usedIn(world, 'sales', HOUR_MS, UNTIL_MS)).toBeGreaterThan(0.95 * TEAM);
    expect(usedIn(world, 'research', HOUR_MS, UNTIL_MS)).toBeGreaterThan(1.2 * TEAM);
    expect(usedIn(world, 'research', 0, HOUR_MS)).toBeGreaterThan(0.95 * RESEARCH);
  });

  it.each(['hub', 'clusters'] as const)(
    'are never exceeded under partitions, crashes, late lease requests and restores of the %s',
    (restored) => {
      const world = start(1, 5);
      disturb(world, restored, 42_000);
      expectWithin(world);
      expect(usedIn(world, 'sales', 0, UNTIL_MS)).toBeGreaterThan(TEAM);
    },
  );

  it('lease nothing to a cluster in another time zone', () => {
    const world = start(7);
    world.cluster(0).edit(budgetOf({ limit: TEAM, timeZone: 'Asia/Kolkata' }, teams), [0, 1]);
    expect(usedBy(world.run(5_000))).toBeGreaterThan(0);
    expect(usedBy(world.cluster(0).calls)).toBe(0);
  });
});

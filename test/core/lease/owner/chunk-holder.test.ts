import { describe, expect, it } from 'vitest';
import { bucketOfCall } from '../../../../core/budgets/budget-name.ts';
import { HOUR_MS } from '../../../../core/common/time-units.ts';
import {
  type ChunkReply,
  type ChunkReport,
  type Draw,
  type DrawReply,
  MAX_CHUNKS,
} from '../../../../core/lease/protocol/chunk-messages.ts';
import type { ReserveReply } from '../../../../core/lease/protocol/reserve-messages.ts';
import type { LimitRule } from '../../../../core/policy/plan.ts';
import { costOf, createCall, createRule } from '../../sample-rules.ts';
import { OneSidecar } from '../one-sidecar.ts';

const UNAVAILABLE = { kind: 'refused', class: 'UNAVAILABLE', reason: 'OWNER_MISSING' };
const EXHAUSTED = { kind: 'refused', reason: 'BUDGET_EXHAUSTED' };

function budgetOf(limit: number, given: Partial<LimitRule> = {}): LimitRule {
  const calendar = { period: 'Hour', timeZone: 'UTC' } as const;
  const shape = { capacity: limit, limit, windowMs: Number.POSITIVE_INFINITY, calendar };
  return createRule({ shape, reserve: 'Strict', spansClusters: true, ...given });
}

const budget = budgetOf(1_000);

/** One cluster, and a hub that grants every request until `free` runs out. */
class Cluster {
  readonly draws: Draw[] = [];
  readonly world: OneSidecar;
  free = 1_000;
  session = 'first';
  isCut = false;
  /** Overrides fields in each reply. */
  fields: Partial<ChunkReply> = {};
  /** Unsolicited entries to include in the next reply. */
  unasked: ChunkReply[] = [];
  answer: ChunkReply | undefined;

  constructor(rules: readonly LimitRule[] = [budget]) {
    this.world = new OneSidecar(rules, (draw) => this.#reply(draw));
  }

  get reports(): ChunkReport[] {
    return this.draws.flatMap(({ chunks }) => chunks);
  }

  /** Makes one call, and ends it if it is granted. */
  call(units: number, rule = budget, ms = 200): ReserveReply | undefined {
    const id = this.world.ask(rule, { Requests: units });
    const answer = this.world.pass(ms).find((each) => each.id === id);
    if (answer?.kind === 'granted') this.world.client.end(id, undefined);
    return answer;
  }

  /** Makes one-unit calls until one is not granted, and returns the total granted. */
  drain(rule = budget): number {
    let units = 0;
    while (this.call(1, rule)?.kind === 'granted') units += 1;
    return units;
  }

  #reply(draw: Draw): DrawReply | undefined {
    if (this.isCut) return undefined;
    this.draws.push(draw);
    const answers = draw.chunks.map(({ level, debt, wanted, lacking: _, ...report }) => {
      const more = Math.max(0, Math.min(wanted - level, this.free - debt));
      this.free -= more + debt;
      const leasedTotal = report.leasedTotal + debt + more;
      const most = Math.max(report.most, level + more);
      const rest = { leasedBefore: 0, share: wanted, elsewhere: Math.max(0, this.free) };
      return { ...report, leasedTotal, most, ...rest, ...this.fields };
    });
    this.answer = answers.at(-1) ?? this.answer;
    return { session: this.session, chunks: [...answers, ...this.unasked.splice(0)] };
  }
}

describe('a call under a multi-cluster budget', () => {
  it('waits for a lease of five calls, and later calls do not contact the hub', () => {
    const cluster = new Cluster();
    expect(cluster.call(10)).toMatchObject({ kind: 'granted' });
    expect(cluster.reports[0]).toMatchObject({ leasedTotal: 0, lacking: 10, wanted: 45 });
    cluster.isCut = true;
    expect(cluster.drain()).toBe(1_000 - cluster.free - 10);
  });

  it("is denied as unavailable once a partitioned cluster's lease is spent, until the hub is reachable again", () => {
    const cluster = new Cluster();
    cluster.isCut = true;
    expect(cluster.call(1)).toMatchObject(UNAVAILABLE);
    cluster.isCut = false;
    cluster.world.pass(1_000);
    expect(cluster.call(1)).toMatchObject({ kind: 'granted' });
  });

  it('is denied as unavailable in a cluster without a hub', () => {
    const world = new OneSidecar([budget]);
    world.ask(budget, { Requests: 1 });
    expect(world.pass(50)).toMatchObject([UNAVAILABLE]);
  });

  it('waits at most three seconds for units leased to other clusters', () => {
    const cluster = new Cluster();
    cluster.free = 0;
    cluster.fields = { elsewhere: 500 };
    expect(cluster.call(1, budget, 2_900)).toBeUndefined();
    expect(cluster.world.pass(200)).toMatchObject([UNAVAILABLE]);
  });

  it('is denied immediately if the hub refuses the budget', () => {
    const cluster = new Cluster();
    cluster.fields = { refusal: 'unknown' };
    expect(cluster.call(1)).toMatchObject(UNAVAILABLE);
  });

  it.each([20, 1_000])("is limited by the hub's amount, not the cluster's own limit of %i", (limit) => {
    const own = budgetOf(limit);
    const cluster = new Cluster([own]);
    cluster.free = 60;
    expect(cluster.drain(own)).toBe(60);
    expect(cluster.call(1, own)).toMatchObject(EXHAUSTED);
    cluster.world.owner.wake(HOUR_MS, HOUR_MS);
    expect([...cluster.world.owner.statusesByKey(own, HOUR_MS)]).toMatchObject([
      { status: { remaining: limit } },
    ]);
  });

  it("is charged its maximum cost, even beyond the cluster's own limit", () => {
    const own = budgetOf(20);
    const cluster = new Cluster([own]);
    cluster.fields = { leasedTotal: 26, share: 26, elsewhere: 0 };
    cluster.call(1, own);
    const cost = Array.from(costOf({ Requests: 30 }, { Requests: 1 }));
    const request = { rules: [own.id], call: createCall(), metering: 'complete', maxHoldMs: 0 } as const;
    cluster.world.client.reserve({ ...request, callerHash: 1, cost }, cluster.world.nowMs);
    expect(cluster.world.pass(200)).toMatchObject([{ kind: 'granted', limits: [{ remaining: 0 }] }]);
  });

  it('does not grow the lease if the call can never fit', () => {
    const cluster = new Cluster();
    cluster.call(10);
    expect(cluster.call(5_000)).toMatchObject({ kind: 'refused' });
    cluster.world.pass(2_000);
    expect(cluster.reports.at(-1)?.wanted).toBe(45);
  });

  it('reports the amount remaining across all clusters', () => {
    const cluster = new Cluster();
    cluster.free = 700;
    expect(cluster.call(10)).toMatchObject({ limits: [{ remaining: 690 }] });
  });

  it('gets a lease even if the hub first saw its key from another agent', () => {
    const rule = budgetOf(1_000, { per: ['model'] });
    const cluster = new Cluster([rule]);
    cluster.world.call = createCall({ agent: 'here', model: 'small' });
    cluster.fields = { name: bucketOfCall(rule, createCall({ agent: 'elsewhere', model: 'small' })) };
    expect(cluster.call(10, rule)).toMatchObject({ kind: 'granted' });
  });

  it('requests a new lease if the old lease was spent while another limit held the call', () => {
    const shape = { capacity: 1, limit: 0, windowMs: 0 };
    const one = createRule({ limit: 'one', unit: 'Concurrency', shape, maxWaitMs: 9_000 });
    const cluster = new Cluster([budget, one]);
    const { world } = cluster;
    const first = world.ask([budget, one], { Requests: 10, Concurrency: 1 });
    world.pass(200);
    const held = world.ask([budget, one], { Requests: 30, Concurrency: 1 }, 9_000);
    world.pass(20);
    cluster.unasked = [{ ...(cluster.answer as ChunkReply), share: 0 }];
    cluster.fields = { share: 0 };
    const before = world.pass(1_200);
    cluster.fields = {};
    world.client.end(first, undefined);
    expect([...before, ...world.pass(500)]).toMatchObject([{ id: held, kind: 'granted' }]);
  });

  it("gets a per-key lease with that key's override", () => {
    const written = budgetOf(5, { per: ['agent'] });
    const override = { key: { agent: 'big' }, untilMs: HOUR_MS, rule: budgetOf(500, { per: ['agent'] }) };
    const rule = { ...written, overrides: [override] };
    const cluster = new Cluster([rule]);
    expect(cluster.call(2, rule)).toMatchObject({ kind: 'granted' });
    cluster.world.call = createCall({ agent: 'big' });
    expect(cluster.call(100, rule)).toMatchObject({ kind: 'granted' });
    expect(cluster.reports.find(({ name }) => name.key.includes('big'))).toMatchObject({ lacking: 100 });
    cluster.isCut = true;
    cluster.world.call = createCall({ agent: 'other' });
    expect(cluster.call(1, rule)).toMatchObject(UNAVAILABLE);
  });
});

describe("a cluster's lease", () => {
  function begin(): Cluster {
    const cluster = new Cluster();
    cluster.call(10);
    cluster.world.pass(2_000);
    return cluster;
  }

  it('is returned on a recall, and reported as returned only once that is saved', () => {
    const cluster = begin();
    cluster.world.isStoreAway = true;
    cluster.fields = { share: 0 };
    cluster.unasked = [{ ...(cluster.answer as ChunkReply), share: 0 }];
    cluster.world.pass(3_000);
    expect(cluster.reports.filter(({ returned }) => returned > 0)).toEqual([]);
    cluster.free = 0;
    cluster.world.isStoreAway = false;
    cluster.world.pass(200);
    const { leasedTotal, returned, level } = cluster.reports.at(-1) as ChunkReport;
    expect([leasedTotal - returned, level]).toEqual([10, 0]);
  });

  it('survives an owner failure, losing at most 1/128 of its units', () => {
    const cluster = begin();
    const held = 1_000 - cluster.free - 10;
    cluster.isCut = true;
    cluster.world.replaceOwner();
    cluster.world.pass(2_000);
    expect(cluster.drain()).toBe(held - Math.ceil(held / 128));
  });

  it('is still reported when the hub recalls it after the cluster has lost its record', () => {
    const restored = new Cluster();
    restored.unasked = [{ ...(begin().answer as ChunkReply), holder: 'lost', share: 0 }];
    restored.world.pass(2_500);
    expect(restored.reports[0]).toMatchObject({ name: bucketOfCall(budget, createCall()), wanted: 0 });
  });

  it('counts units that the hub leased to an earlier holder as used', () => {
    const cluster = new Cluster();
    cluster.fields = { leasedBefore: 100, returned: 30, leasedTotal: 107, share: 7, elsewhere: 0 };
    expect(cluster.drain()).toBe(7);
  });

  it.each([{ holder: 'other' }, { periodEndMs: 2 * HOUR_MS }])('ignores a reply with %o', (other) => {
    const cluster = new Cluster();
    cluster.fields = other;
    expect(cluster.call(1, budget, 3_100)).toMatchObject(UNAVAILABLE);
  });

  it('cannot be spent after the override that allowed it has ended, even if the hub is unreachable', () => {
    const cluster = new Cluster();
    cluster.fields = { untilMs: 5_000 };
    cluster.call(10);
    cluster.isCut = true;
    expect(cluster.call(1)).toMatchObject({ kind: 'granted' });
    cluster.world.pass(5_000 - cluster.world.nowMs);
    expect(cluster.call(1)).toMatchObject(UNAVAILABLE);
  });

  it('ends with its period, and keeps the same holder id in the next period', () => {
    const cluster = begin();
    const { holder } = cluster.reports[0] as ChunkReport;
    cluster.isCut = true;
    cluster.world.skip(HOUR_MS);
    expect(cluster.call(1)).toMatchObject(UNAVAILABLE);
    cluster.isCut = false;
    cluster.draws.length = 0;
    cluster.world.pass(1_100);
    expect(cluster.reports[0]).toMatchObject({ holder, periodEndMs: 2 * HOUR_MS, leasedTotal: 0, debt: 0 });
  });

  it('gets a new holder id after the clock has jumped ahead and back, so that no lease is spent twice', () => {
    const cluster = begin();
    const { holder } = cluster.reports[0] as ChunkReport;
    cluster.world.owner.wake(cluster.world.nowMs, 5 * HOUR_MS);
    cluster.world.pass(2_000);
    expect(cluster.reports.at(-1)).toMatchObject({ periodEndMs: HOUR_MS });
    expect(cluster.reports.at(-1)?.holder).not.toBe(holder);
  });

  it('is evicted with its key, a day after the last call', () => {
    const cluster = begin();
    cluster.world.skip(25 * HOUR_MS);
    cluster.world.pass(11_000);
    expect([cluster.world.owner.bucketsOf('trusted'), cluster.world.disk.records]).toEqual([0, []]);
  });

  it('cannot be changed manually from within the cluster', () => {
    const { world } = begin();
    const bucket = bucketOfCall(budget, createCall());
    const action = {
      kind: 'add',
      units: 5,
      id: 'a',
      bucket,
      by: 'ann',
      reason: '',
      atMs: world.nowMs,
    } as const;
    expect(world.owner.changeBudgets([action], false, world.nowMs)).toEqual([{ outcome: 'at-hub' }]);
  });
});

describe("changing a budget's scope", () => {
  const { spansClusters: _, ...local } = budget;

  it('to all clusters reports earlier spending to the hub as debt', () => {
    const cluster = new Cluster([local]);
    cluster.call(300);
    cluster.world.change([budget]);
    cluster.world.pass(200);
    expect(cluster.reports[0]).toMatchObject({ leasedTotal: 0, debt: 300 });
  });

  it("back to one cluster restores the cluster's own limit and returns the unspent lease to the hub", () => {
    const cluster = new Cluster();
    cluster.call(10);
    cluster.world.change([local]);
    cluster.world.pass(2_000);
    const { leasedTotal, returned } = cluster.reports.at(-1) as ChunkReport;
    expect(leasedTotal - returned).toBe(10);
    expect([cluster.call(990), cluster.call(1)]).toMatchObject([{ kind: 'granted' }, EXHAUSTED]);
  });
});

describe('a new hub session', () => {
  function listing(cluster: Cluster): Draw[] {
    cluster.session += '+';
    cluster.world.pass(32_000);
    const draws = cluster.draws.filter(({ session }) => session === cluster.session);
    return draws.slice(0, 1 + draws.findIndex(({ isComplete }) => isComplete));
  }

  it('completes for a shard without multi-cluster budgets', () => {
    expect(listing(new Cluster([]))).toMatchObject([{ isComplete: true, chunks: [] }]);
  });

  it('completes even when calls for many keys are waiting for it', () => {
    const rule = budgetOf(10, { per: ['agent'] });
    const cluster = new Cluster([rule]);
    cluster.free = 0;
    cluster.fields = { elsewhere: 10 };
    cluster.session = 'restored';
    for (let at = 0; at < 150; at++) {
      cluster.world.call = createCall({ agent: `agent-${at}` });
      cluster.world.ask(rule, { Requests: 1 });
    }
    expect(cluster.world.pass(600)).toEqual([]);
    expect(cluster.draws.findLast(({ isComplete }) => isComplete)?.session).toBe('restored');
  });

  it('receives all leases in pages before it completes', () => {
    const rule = budgetOf(10, { per: ['agent'] });
    const cluster = new Cluster([rule]);
    cluster.free = 10_000;
    for (let at = 0; at < 250; at++) {
      cluster.world.call = createCall({ agent: `agent-${at}` });
      cluster.world.ask(rule, { Requests: 1 });
    }
    expect(cluster.world.pass(2_000).filter(({ kind }) => kind === 'granted')).toHaveLength(250);
    expect(listing(cluster).map(({ chunks }) => chunks.length)).toEqual([MAX_CHUNKS, MAX_CHUNKS, 50]);
  });

  it.each([false, true])(
    'receives the lease of a removed rule until its period ends (new owner: %s)',
    (isNew) => {
      const cluster = new Cluster();
      cluster.call(10);
      cluster.world.change([]);
      if (isNew) cluster.world.replaceOwner();
      const [report] = listing(cluster).flatMap(({ chunks }) => chunks);
      expect(report).toMatchObject({ leasedTotal: 1_000 - cluster.free, wanted: 0, periodEndMs: HOUR_MS });
      cluster.world.skip(HOUR_MS);
      cluster.world.pass(1_000);
      expect(cluster.reports.at(-1)).toMatchObject({ periodEndMs: 0 });
      expect(listing(cluster)).toMatchObject([{ chunks: [] }]);
    },
  );
});

import { describe, expect, it } from 'vitest';
import { bucketOfCall } from '../../../../core/budgets/budget-name.ts';
import { HOUR_MS } from '../../../../core/common/time-units.ts';
import type { ChunkLedger } from '../../../../core/lease/owner/chunk-ledger.ts';
import { ShardOwner } from '../../../../core/lease/owner/shard-owner.ts';
import type { Awaited, ChunkReply, ChunkReport } from '../../../../core/lease/protocol/chunk-messages.ts';
import type { LimitRule } from '../../../../core/policy/plan.ts';
import { budgetAct } from '../../budgets/actions.ts';
import { Disk } from '../../decide/crashing-process.ts';
import { ruleOf } from '../../policy/planned-rules.ts';
import { createCall } from '../../sample-rules.ts';

const budgetOf = (limit: number, more: object = {}): LimitRule =>
  ruleOf({
    rates: undefined,
    per: ['user'],
    budget: { limit, period: 'Hour', scope: 'AllClusters' },
    ...more,
  });

const RULE = budgetOf(1_000);
const NAME = bucketOfCall(RULE, createCall({ user: 'ann' }));
const ZEROS = { leasedTotal: 0, returned: 0, most: 0, level: 0, debt: 0, wanted: 0, lacking: 0 };

/** A hub whose clusters are scripted. */
class Hub {
  readonly disk = new Disk();
  readonly #sessions = new Map<string, string>();
  owner: ShardOwner;
  nowMs = 0;
  #epoch = 0;

  constructor(awaited: Awaited | undefined, rule = RULE) {
    this.owner = this.restart(awaited, ['eu', 'us'], rule);
  }

  get ledger(): ChunkLedger {
    return this.owner.ledger as ChunkLedger;
  }

  restart(awaited: Awaited | undefined, clusters = ['eu', 'us'], rule = RULE): ShardOwner {
    const { nowMs } = this;
    const epoch = ++this.#epoch;
    const chunks = { kind: 'hub', id: `${epoch}`, clusters, awaited } as const;
    const start = {
      shard: 0,
      epoch,
      isFirst: false,
      saved: this.disk.records,
      expected: new Set<string>(),
      chunks,
    };
    this.owner = new ShardOwner(start, { nowMs, wallMs: nowMs });
    this.owner.apply({ revision: 1, rules: [rule], tools: [] }, nowMs);
    return this.owner;
  }

  pass(ms: number): void {
    this.nowMs += ms;
    this.owner.wake(this.nowMs, this.nowMs);
  }

  /** Without a report, the cluster lists no chunk. */
  take(cluster: string, report?: Partial<ChunkReport>): void {
    const chunks = report ? [{ name: NAME, holder: cluster, periodEndMs: HOUR_MS, ...ZEROS, ...report }] : [];
    const session = this.#sessions.get(cluster) ?? '';
    this.ledger.applyDraw(cluster, { shard: 0, session, isComplete: true, chunks }, this.nowMs);
    this.pass(0);
  }

  save(): void {
    const due = this.owner.takeDueUsage();
    if (due !== undefined && this.disk.save(due)) this.owner.usageSaved(due, this.nowMs);
  }

  draw(cluster: string, report?: Partial<ChunkReport>): ChunkReply | undefined {
    this.take(cluster, report);
    this.save();
    const reply = this.ledger.takeReply(cluster, this.nowMs);
    if (reply === undefined) throw new Error('a saved draw has no reply');
    this.#sessions.set(cluster, reply.session);
    return reply.chunks[0];
  }

  /** The first lease request only obtains the session. */
  list(cluster: string, report?: Partial<ChunkReport>): ChunkReply | undefined {
    this.draw(cluster, report);
    return this.draw(cluster, report);
  }
}

const lacks = (units: number): Partial<ChunkReport> => ({ wanted: units, lacking: units });

describe('a lease from the hub to a cluster', () => {
  it('is sent only after it is saved, regardless of later leases to other clusters', () => {
    const hub = new Hub([]);
    hub.take('eu', lacks(10));
    const due = hub.owner.takeDueUsage();
    expect(hub.ledger.takeReply('eu', 0)).toBeUndefined();
    hub.take('us', lacks(10));
    if (due !== undefined) hub.owner.usageSaved(due, 0);
    expect(hub.ledger.takeReply('eu', 0)?.chunks).toMatchObject([{ leasedTotal: 10 }]);
    expect(hub.ledger.takeReply('us', 0)).toBeUndefined();
  });

  it('is neither duplicated after a lost reply nor lost in a restart', () => {
    const hub = new Hub([]);
    hub.draw('eu', lacks(700));
    hub.restart([]);
    expect(hub.draw('eu', lacks(700))).toMatchObject({ leasedTotal: 700 });
    expect(hub.draw('us', lacks(700))).toMatchObject({ leasedTotal: 300, elsewhere: 700 });
  });

  it('counts as spent when the cluster reports with a new holder id', () => {
    const hub = new Hub([]);
    hub.draw('eu', lacks(100));
    expect(hub.draw('eu', { holder: 'new', ...lacks(10) })).toMatchObject({
      leasedBefore: 100,
      leasedTotal: 110,
    });
    expect(hub.ledger.spend(0)).toMatchObject([{ cluster: 'eu', key: ['ann'], spent: 100, held: 10 }]);
  });

  it('has its spent amount updated without a storage write', () => {
    const hub = new Hub([]);
    hub.draw('eu', lacks(100));
    const { writes } = hub.disk;
    hub.draw('eu', { leasedTotal: 100, level: 60, wanted: 60 });
    expect(hub.ledger.spend(0)).toMatchObject([{ spent: 40, held: 60 }]);
    expect(hub.disk.writes).toBe(writes);
  });

  it('is recalled when another cluster needs units, and becomes free only once returned', () => {
    const hub = new Hub([]);
    hub.draw('eu', lacks(1_000));
    hub.draw('us', lacks(10));
    expect(hub.draw('eu')).toMatchObject({ name: NAME, share: 0 });
    expect(hub.draw('us', lacks(10))).toMatchObject({ leasedTotal: 0 });
    hub.draw('eu', { leasedTotal: 1_000, returned: 4 });
    expect(hub.draw('us', lacks(10))).toMatchObject({ leasedTotal: 4, elsewhere: 0 });
  });

  it('is consolidated in one cluster if two clusters each have half the cost of a call', () => {
    const hub = new Hub([], budgetOf(10));
    for (const cluster of ['eu', 'us']) hub.draw(cluster, lacks(5));
    const half = { leasedTotal: 5, level: 5, lacking: 5, wanted: 10 };
    expect(hub.draw('eu', half)).toMatchObject({ share: 10 });
    expect(hub.draw('us', half)).toMatchObject({ share: 0 });
    hub.draw('us', { ...lacks(10), leasedTotal: 5, returned: 5 });
    expect(hub.draw('eu', half)).toMatchObject({ leasedTotal: 10 });
  });

  it('is recalled when the budget is lowered below the leased amount', () => {
    const hub = new Hub([]);
    hub.draw('eu', lacks(600));
    hub.owner.apply({ revision: 2, rules: [budgetOf(500)], tools: [] }, 0);
    expect(hub.draw('eu')).toMatchObject({ share: 0 });
  });

  it('includes top-ups', () => {
    const hub = new Hub([]);
    hub.owner.changeBudgets([budgetAct(NAME, { kind: 'add', units: 50 })], false, 0);
    expect(hub.draw('eu', lacks(2_000))).toMatchObject({ leasedTotal: 1_050 });
  });

  it('ends with the override that allowed it', () => {
    const overrides = [{ key: { user: 'ann' }, limit: 2_000, until: new Date(60_000).toISOString() }];
    const hub = new Hub([], budgetOf(1_000, { overrides }));
    expect(hub.draw('eu', lacks(1_500))).toMatchObject({ leasedTotal: 1_500, untilMs: 60_000 });
    hub.pass(60_000);
    expect(hub.draw('eu', lacks(1_500))).toMatchObject({ share: 0, untilMs: undefined });
  });

  it('still counts after the clock has jumped into another period and back', () => {
    const hub = new Hub([]);
    hub.draw('eu', lacks(700));
    hub.owner.wake(0, 5 * HOUR_MS);
    hub.pass(1);
    expect(hub.draw('us', lacks(700))).toMatchObject({ leasedTotal: 300 });
  });
});

describe('the hub in a new budget period', () => {
  const next = { periodEndMs: 2 * HOUR_MS };

  it("sets aside an unresponsive cluster's largest lease until the cluster reports its sidecars' shares", () => {
    const hub = new Hub([]);
    hub.draw('eu', lacks(100));
    hub.pass(HOUR_MS);
    expect(hub.draw('us', { ...next, ...lacks(1_000) })).toMatchObject({ leasedTotal: 900 });
    hub.draw('eu', { ...next, debt: 30, level: 30 });
    expect(hub.draw('us', { ...next, ...lacks(1_000) })).toMatchObject({ leasedTotal: 970 });
  });

  it('recalls the set-aside lease when another cluster needs units', () => {
    const hub = new Hub([]);
    hub.draw('eu', lacks(100));
    hub.pass(HOUR_MS);
    hub.draw('us', { ...next, ...lacks(1_000) });
    expect(hub.draw('eu')).toMatchObject({ name: NAME, share: 0 });
  });

  it('counts the set-aside lease as spent if the cluster has lost its record', () => {
    const hub = new Hub([]);
    hub.draw('eu', lacks(100));
    hub.pass(HOUR_MS);
    expect(hub.draw('eu', { ...next, holder: 'new' })).toMatchObject({ leasedBefore: 100 });
    expect(hub.draw('us', { ...next, ...lacks(1_000) })).toMatchObject({ leasedTotal: 900 });
  });

  it.each([
    ['is written off', (hub: Hub) => hub.restart([], ['us'])],
    ['has closed its chunk', (hub: Hub) => hub.draw('eu', { periodEndMs: 0 })],
  ])('sets nothing aside for a cluster that %s', (_, end) => {
    const hub = new Hub([]);
    hub.draw('eu', lacks(100));
    hub.pass(HOUR_MS);
    end(hub);
    expect(hub.draw('us', { ...next, ...lacks(1_000) })).toMatchObject({ leasedTotal: 1_000 });
    expect(hub.ledger.spend(hub.nowMs)).toMatchObject([{ cluster: 'us' }]);
  });
});

it.each([
  ['unknown', { name: { ...NAME, ruleId: 'other' } }],
  ['period', { periodEndMs: 1.5 * HOUR_MS }],
  ['overflow', { name: { ...NAME, kind: 'overflow' } }],
] as const)('a report that is refused with "%s" changes nothing', (refusal, report) => {
  const hub = new Hub([]);
  expect(hub.draw('eu', { ...lacks(10), ...report })).toMatchObject({ refusal, leasedTotal: 0 });
  expect(hub.disk.records).toEqual([]);
});

describe('a restored hub', () => {
  const held = { leasedTotal: 600, level: 200, most: 200, wanted: 200 };

  it('neither leases nor recalls units until every cluster has listed its leases', () => {
    const hub = new Hub(undefined);
    hub.list('us', lacks(1_000));
    expect(hub.draw('eu', held)).toMatchObject({ share: 200 });
    expect(hub.draw('us', lacks(1_000))).toMatchObject({ leasedTotal: 0 });
    hub.draw('eu', held);
    expect(hub.draw('us', lacks(1_000))).toMatchObject({ leasedTotal: 400 });
  });

  it("keeps waiting for a cluster until that cluster's totals are saved", () => {
    const hub = new Hub([['eu', '']]);
    hub.draw('eu');
    hub.take('eu', held);
    hub.ledger.takeReply('eu', 0);
    expect(hub.ledger.awaited).toEqual([['eu', '']]);
    hub.save();
    hub.ledger.takeReply('eu', 0);
    expect(hub.ledger.awaited).toEqual([]);
  });

  it("keeps waiting after it rejects a cluster's lease report, until the cluster reports that rule again", () => {
    const hub = new Hub([['eu', '']]);
    hub.list('eu', { ...held, periodEndMs: 1 });
    expect(hub.ledger.awaited).toEqual([['eu', RULE.id]]);
    hub.pass(10_000);
    hub.list('eu', held);
    expect(hub.ledger.awaited).toEqual([]);
  });

  it.each([
    ['waits for a cluster whose clock is in the next period', 2 * HOUR_MS, [['eu', RULE.id]]],
    ['does not wait for a cluster in another time zone that has leased nothing', 1.5 * HOUR_MS, []],
  ])('%s', (_, periodEndMs, awaited) => {
    const hub = new Hub([['eu', '']]);
    hub.list('eu', { periodEndMs });
    expect(hub.ledger.awaited).toEqual(awaited);
  });

  it('remembers a bounded number of refused rules', () => {
    const hub = new Hub([['eu', '']]);
    for (let at = 0; at < 200; at++) hub.take('eu', { ...held, name: { ...NAME, ruleId: `${at}` } });
    hub.list('eu');
    expect(hub.ledger.awaited).toEqual([['eu', '']]);
  });

  it('does not wait for a cluster that was written off', () => {
    expect(new Hub([['gone', '']]).ledger.awaited).toEqual([]);
  });
});

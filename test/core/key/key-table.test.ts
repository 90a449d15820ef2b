import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { BucketIndex } from '../../../core/bucket/bucket-shape.ts';
import { BucketTable } from '../../../core/bucket/bucket-table.ts';
import type { Call } from '../../../core/call/call.ts';
import { valueOfPart } from '../../../core/call/custom-parts.ts';
import { TRUSTS } from '../../../core/key/key.ts';
import { KEY_BOUNDS, KEYS_FOR_EACH_USER, type KeyBounds, KeyTable } from '../../../core/key/key-table.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { expectIntervalBound } from '../bucket/interval-bound.ts';
import { chargeMarked } from '../bucket/marked-charge.ts';
import { createCall, createRule } from '../sample-rules.ts';

const SHAPE = { capacity: 12, limit: 6, windowMs: 1_000 };

const BY_USER = createRule({ limit: 'user', shape: SHAPE, per: ['user'] });
const BY_AGENT = createRule({ limit: 'agent-user', shape: SHAPE, per: ['agent', 'user'] });
const BY_SESSION = createRule({ limit: 'session', shape: SHAPE, per: ['session'] });
const BY_MODEL = createRule({ limit: 'user-model', shape: SHAPE, per: ['user', 'model'] });
const RULES = [BY_USER, BY_AGENT, BY_SESSION, BY_MODEL, createRule({ limit: 'all', shape: SHAPE, per: [] })];

/** A call's key under a rule, written naively. Verified and unverified values never share a key. */
function keyName(rule: LimitRule, call: Call): string {
  const values = rule.per.map((part) => valueOfPart(call, part)).join('/');
  const namesUser = rule.per.includes('user') || rule.per.includes('session');
  return namesUser && call.userVerified ? `proven ${call.user}: ${values}` : values;
}

const anyUser = { agent: fc.nat({ max: 3 }), user: fc.nat({ max: 3 }), verified: fc.boolean() };

function callOf({ agent, user, verified }: { agent: number; user: number; verified: boolean }): Call {
  // The session and model are derived from the agent, so that key parts vary independently.
  return createCall({
    agent: `a${agent}`,
    agentListed: agent < 2,
    user: `u${user}`,
    userVerified: verified,
    session: `s${agent}`,
    model: `m${agent}`,
  });
}

/** A key table whose pinned slots the test chooses. */
class KeyWorld {
  readonly buckets = new BucketTable();
  readonly pinned = new Set<BucketIndex>();
  readonly forgotten: BucketIndex[] = [];
  readonly reshaped: BucketIndex[] = [];
  readonly keys: KeyTable;

  constructor(bounds: KeyBounds) {
    this.keys = new KeyTable(this.buckets, bounds, {
      isPinned: (slot) => this.pinned.has(slot),
      made: () => undefined,
      forget: (slot) => this.forgotten.push(slot),
      reshaped: (slot) => this.reshaped.push(slot),
    });
    this.keys.apply(RULES, 0);
  }

  level(slot: BucketIndex, nowMs: number): number {
    this.buckets.refill(slot, nowMs);
    return this.buckets.levelOf(slot);
  }

  /** Charges the key's bucket if it holds the amount. Returns the mark needed to close the charge. */
  take(
    rule: LimitRule,
    call: Call,
    amount: number,
    nowMs: number,
  ): { slot: BucketIndex; mark: number } | undefined {
    const slot = this.keys.rowOf(rule, call, nowMs);
    if (this.level(slot, nowMs) < amount) return undefined;
    return { slot, mark: chargeMarked(this.buckets, slot, amount) };
  }

  expectBounded({ maxBuckets, maxKeysPerAgent }: KeyBounds): void {
    for (const trust of TRUSTS) {
      expect(this.keys.sizeOf(trust)).toBeLessThanOrEqual(maxBuckets);
      expect(this.keys.overflowSizeOf(trust)).toBeLessThanOrEqual(RULES.length * (maxKeysPerAgent + 1));
    }
    const counted = TRUSTS.map((trust) => this.keys.sizeOf(trust) + this.keys.overflowSizeOf(trust));
    expect(this.buckets.size).toBe(counted.reduce((sum, count) => sum + count, 0));
  }

  /** Bit n pins slot n; all others are free. */
  pin(rule: LimitRule, bits: number): void {
    this.pinned.clear();
    for (const slot of this.slots(rule)) if (((bits >> slot) & 1) === 1) this.pinned.add(slot);
  }

  slots(rule: LimitRule): BucketIndex[] {
    return [...this.keys.entriesOf(rule)].map(({ row: slot }) => slot);
  }
}

/** The allowed calls of each key, and their final cost. */
class KeyMeter {
  readonly #admitted = new Map<string, { readonly atMs: number; cost: number }[]>();

  add(key: string, atMs: number, cost: number): { cost: number } {
    const entry = { atMs, cost };
    this.#admitted.set(key, [...(this.#admitted.get(key) ?? []), entry]);
    return entry;
  }

  expectBound({ shape }: LimitRule): void {
    for (const calls of this.#admitted.values()) expectIntervalBound(shape, calls);
  }
}

type Step =
  | { readonly kind: 'wait'; readonly elapsedMs: number }
  | { readonly kind: 'sweep' }
  | {
      readonly kind: 'take';
      readonly agent: number;
      readonly user: number;
      readonly verified: boolean;
      readonly amount: number;
    }
  | { readonly kind: 'close'; readonly which: number; readonly usedPercent: number };

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('wait' as const),
      elapsedMs: fc.oneof(fc.nat({ max: 100 }), fc.nat({ max: 3_000 })),
    }),
  },
  { weight: 1, arbitrary: fc.constant({ kind: 'sweep' as const }) },
  {
    weight: 8,
    arbitrary: fc.record({
      kind: fc.constant('take' as const),
      ...anyUser,
      amount: fc.integer({ min: 1, max: 12 }),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('close' as const),
      which: fc.nat(),
      usedPercent: fc.nat({ max: 100 }),
    }),
  },
);

const anyBounds = fc.record({
  maxBuckets: fc.integer({ min: 0, max: 8 }),
  maxKeysPerAgent: fc.integer({ min: 1, max: 3 }),
});

type OpenCharge = { readonly slot: BucketIndex; readonly mark: number; readonly entry: { cost: number } };

function closeOne(
  world: KeyWorld,
  open: OpenCharge[],
  { which, usedPercent }: { which: number; usedPercent: number },
  nowMs: number,
): void {
  const [one] = open.splice(which % Math.max(1, open.length), 1);
  if (one === undefined) return;
  const used = Math.floor((one.entry.cost * usedPercent) / 100);
  world.buckets.refill(one.slot, nowMs);
  world.buckets.close(one.slot, one.mark, one.entry.cost, used);
  one.entry.cost = used;
}

function expectNoKeyLaxer(rule: LimitRule, bounds: KeyBounds, steps: readonly Step[]): void {
  const world = new KeyWorld(bounds);
  const meter = new KeyMeter();
  const open: OpenCharge[] = [];
  let nowMs = 0;
  for (const step of steps) {
    if (step.kind === 'wait') nowMs += step.elapsedMs;
    if (step.kind === 'sweep') world.keys.sweep(nowMs);
    if (step.kind === 'close') closeOne(world, open, step, nowMs);
    if (step.kind !== 'take') continue;
    const call = callOf(step);
    const taken = world.take(rule, call, step.amount, nowMs);
    if (taken !== undefined)
      open.push({ ...taken, entry: meter.add(keyName(rule, call), nowMs, step.amount) });
    world.expectBounded(bounds);
  }
  meter.expectBound(rule);
}

function expectOnlyFullForgotten(bounds: KeyBounds, steps: readonly Step[], pins: readonly number[]): void {
  const world = new KeyWorld(bounds);
  const rule = BY_AGENT;
  const open: OpenCharge[] = [];
  let nowMs = 0;
  for (const [i, step] of steps.entries()) {
    if (step.kind === 'wait') nowMs += step.elapsedMs;
    if (step.kind === 'close') closeOne(world, open, step, nowMs);
    if (step.kind === 'take') {
      const taken = world.take(rule, callOf(step), step.amount, nowMs);
      if (taken !== undefined) open.push({ ...taken, entry: { cost: step.amount } });
    }
    nowMs += 1_000;
    world.pin(rule, pins[i % pins.length] ?? 0);
    expectSwept(world, rule, new Set(open.map(({ slot }) => slot)), nowMs);
  }
}

function expectSwept(world: KeyWorld, rule: LimitRule, open: ReadonlySet<BucketIndex>, nowMs: number): void {
  const before = world.slots(rule);
  const { generation } = world.keys;
  const kept = before.filter(
    (slot) => world.pinned.has(slot) || open.has(slot) || world.level(slot, nowMs) < SHAPE.capacity,
  );
  world.keys.sweep(nowMs);
  expect(world.slots(rule)).toEqual(kept);
  expect(world.keys.generation > generation).toBe(kept.length < before.length);
}

describe('a key table', () => {
  it.each(RULES)("never loosens a key's limit when the key moves to another bucket: $limit", async (rule) => {
    await fc.assert(
      fc.property(anyBounds, fc.array(anyStep, { maxLength: 120 }), (bounds, steps) =>
        expectNoKeyLaxer(rule, bounds, steps),
      ),
      { numRuns: 300 },
    );
  });

  it('evicts exactly the full buckets that have no open reservation and are not pinned', async () => {
    await fc.assert(
      fc.property(
        anyBounds,
        fc.array(anyStep, { maxLength: 60 }),
        fc.array(fc.nat({ max: 255 }), { minLength: 1 }),
        expectOnlyFullForgotten,
      ),
      { numRuns: 300 },
    );
  });

  it('stays bounded under a flood of 100,000 keys, which share one overflow bucket', () => {
    const bounds = { maxBuckets: 50, maxKeysPerAgent: 20 };
    const world = new KeyWorld(bounds);
    const rule = BY_AGENT;
    const victim = createCall({ agent: 'victim', user: 'u' });
    expect(world.take(rule, victim, 12, 0)).toBeDefined();
    let admitted = 0;
    for (let i = 0; i < 100_000; i++) {
      const call = createCall({ agent: 'attacker', user: `u${i}` });
      if (world.take(rule, call, 1, Math.floor(i / 100)) !== undefined) admitted += 1;
    }
    world.expectBounded(bounds);
    // 20 individual buckets plus the overflow bucket, each with its burst and one second of refill.
    expect(admitted).toBeLessThanOrEqual(21 * (12 + 6));
    expect(world.take(rule, victim, 7, 1_000)).toBeUndefined();
    expect(world.take(rule, victim, 6, 1_000)).toBeDefined();
  });

  it("gives a key that leaves the overflow bucket no more than that bucket's remaining amount", () => {
    const world = new KeyWorld({ maxBuckets: 1, maxKeysPerAgent: 10 });
    const [first, second] = [createCall({ user: 'u1' }), createCall({ user: 'u2' })];
    world.pinned.add(world.keys.rowOf(BY_USER, first, 0));
    expect(world.take(BY_USER, second, 12, 0)).toBeDefined();
    expect(world.keys.overflowSizeOf('claimed')).toBe(1);
    world.pinned.clear();
    expect(world.take(BY_USER, second, 7, 1_000)).toBeUndefined();
    expect([...world.keys.entriesOf(BY_USER)]).toContainEqual(expect.objectContaining({ key: ['u2'] }));
    expect(world.take(BY_USER, second, 6, 1_000)).toBeDefined();
  });

  /** Starts sessions of a verified user, and returns how many got their own bucket. */
  function startSessions(world: KeyWorld, user: string, count: number): number {
    const rows = Array.from({ length: count }, (_, at) =>
      world.take(BY_SESSION, createCall({ user, userVerified: true, session: `s${at}` }), 1, 0),
    );
    return rows.filter((taken) => taken !== undefined && !world.keys.isOverflow(taken.slot)).length;
  }

  it('gives one verified user a bucket for each session of a week, at 5,000 a day', () => {
    expect(startSessions(new KeyWorld(KEY_BOUNDS), 'service', 35_000)).toBe(35_000);
  });

  it('keeps a quarter of the table for users with few sessions, and reports the others', () => {
    let reports = 0;
    const world = new KeyWorld({ maxBuckets: 8_000, maxKeysPerAgent: 8_000, onFull: () => reports++ });
    const greedy = ['a', 'b', 'c', 'd', 'e'].map((user) => startSessions(world, user, 4_000));
    expect(greedy).toEqual([3_000, 1_500, 750, 375, 188]);
    expect(reports).toBe(20_000 - 5_813);
    for (let user = 0; user < 20; user++)
      expect(startSessions(world, `u${user}`, KEYS_FOR_EACH_USER)).toBe(KEYS_FOR_EACH_USER);
  });

  it("separates a verified user's bucket from an unverified caller's with the same name", () => {
    const world = new KeyWorld({ maxBuckets: 10, maxKeysPerAgent: 10 });
    const proven = createCall({ user: 'alice', userVerified: true });
    expect(world.take(BY_USER, createCall({ user: 'alice' }), 12, 0)).toBeDefined();
    expect(world.take(BY_USER, createCall({ user: 'alice' }), 1, 0)).toBeUndefined();
    expect(world.take(BY_USER, proven, 12, 0)).toBeDefined();
    expect(world.take(BY_USER, { ...proven, session: 'other' }, 1, 0)).toBeUndefined();
  });

  it("keeps a verified user's sessions separate, even if other callers send the same ids", () => {
    const world = new KeyWorld({ maxBuckets: 10, maxKeysPerAgent: 10 });
    const call = createCall({ session: 's1', user: 'alice', userVerified: true });
    expect(world.take(BY_SESSION, createCall({ session: 's1', user: 'alice' }), 12, 0)).toBeDefined();
    expect(world.take(BY_SESSION, { ...call, user: 'bob' }, 12, 0)).toBeDefined();
    expect(world.take(BY_SESSION, call, 12, 0)).toBeDefined();
    expect(world.take(BY_SESSION, call, 1, 0)).toBeUndefined();
    expect(world.take(BY_SESSION, createCall({ session: 's1', user: 'carol' }), 1, 0)).toBeUndefined();
  });

  it.each([BY_USER, BY_AGENT, BY_SESSION, BY_MODEL])(
    'keeps client-supplied keys apart from verified users: $limit',
    (rule) => {
      const world = new KeyWorld({ maxBuckets: 10, maxKeysPerAgent: 5 });
      for (let i = 0; i < 1_000; i++) {
        const agent = `a${i % 50}`;
        world.take(rule, createCall({ agent, user: `u${i}`, session: `s${i}`, model: `m${i}` }), 12, 0);
      }
      const users = Array.from({ length: 10 }, (_, n) => createCall({ user: `u${n}`, userVerified: true }));
      for (const call of users) expect(world.take(rule, call, 12, 0)).toBeDefined();
      expect(world.keys.overflowSizeOf('trusted')).toBe(0);
    },
  );

  it.each([
    ['names no user', BY_USER, createCall()],
    ['names no session', BY_SESSION, createCall({ session: 'pod' })],
    ['has no client-supplied key parts', createRule({ limit: 'all', shape: SHAPE, per: [] }), createCall()],
  ])('keeps client-supplied keys apart from a call that %s', (_, rule, call) => {
    const world = new KeyWorld({ maxBuckets: 10, maxKeysPerAgent: 5 });
    for (let i = 0; i < 100; i++) world.keys.rowOf(BY_USER, createCall({ user: `u${i}` }), 0);
    for (let i = 0; i < 100; i++) world.keys.rowOf(BY_SESSION, createCall({ session: `s${i}` }), 0);
    const own = world.keys.rowOf(rule, call, 0);
    expect([...world.keys.entriesOf(rule)].find(({ row: slot }) => slot === own)).toMatchObject({
      trust: 'trusted',
      isOverflow: false,
    });
  });

  it("returns concurrency slots to a key that left the overflow bucket as that bucket's calls end", () => {
    const shape = { capacity: 4, limit: 0, windowMs: 0 };
    const gauge = createRule({ limit: 'running', unit: 'Concurrency', shape, per: ['user'] });
    const { keys, buckets } = new KeyWorld({ maxBuckets: 1, maxKeysPerAgent: 1 });
    keys.apply([gauge], 0);
    const slotOf = (user: string, nowMs: number): BucketIndex =>
      keys.rowOf(gauge, createCall({ user }), nowMs);
    const first = slotOf('ann', 0);
    buckets.chargeMore(first, 1);
    const overflow = slotOf('ben', 0);
    buckets.chargeMore(overflow, 3);
    buckets.chargeMore(first, -1);
    const levels = [0, 2, 1].map((ended, at) => {
      const nowMs = 2_000 * (at + 1);
      buckets.chargeMore(overflow, -ended);
      keys.sweep(nowMs);
      return buckets.levelOf(slotOf('ben', nowMs));
    });
    expect(levels).toEqual([1, 3, 4]);
  });

  it('keeps unlisted agents apart from listed ones', () => {
    const byAgent = createRule({ limit: 'all', shape: SHAPE, per: ['agent'] });
    const world = new KeyWorld({ maxBuckets: 10, maxKeysPerAgent: 5 });
    world.keys.apply([...RULES, byAgent], 0);
    for (let i = 0; i < 1_000; i++)
      world.take(byAgent, createCall({ agent: `x${i}`, agentListed: false }), 12, 0);
    for (const agent of ['a', 'b', 'c'])
      expect(world.take(byAgent, createCall({ agent }), 12, 0)).toBeDefined();
    const mallory = createCall({ user: 'mallory', userVerified: true, agentListed: false });
    for (let i = 0; i < 1_000; i++) world.keys.rowOf(BY_AGENT, { ...mallory, agent: `x${i}` }, 0);
    expect(world.keys.sizeOf('trusted')).toBe(8);
    expect(world.keys.overflowSizeOf('trusted')).toBe(1);
  });

  it('keeps client-supplied upstreams apart from verified users', () => {
    const world = new KeyWorld({ maxBuckets: 10, maxKeysPerAgent: 5 });
    const byUpstream = createRule({ limit: 'upstream', shape: SHAPE, per: ['upstream'] });
    world.keys.apply([...RULES, byUpstream], 0);
    for (let i = 0; i < 100; i++) world.keys.rowOf(byUpstream, createCall({ upstream: `x${i}` }), 0);
    expect([world.keys.sizeOf('claimed'), world.keys.sizeOf('trusted')]).toEqual([5, 0]);
  });

  it('uses a separate overflow bucket for a verified user who sends a flood of model names', () => {
    const world = new KeyWorld({ maxBuckets: 200, maxKeysPerAgent: 1_000 });
    const modelOf = (user: string, n: number) => createCall({ user, userVerified: true, model: `m${n}` });
    for (let n = 0; n < 500; n++) world.keys.rowOf(BY_MODEL, modelOf('mallory', n), 0);
    expect(world.keys.sizeOf('trusted')).toBe(100);
    expect(world.take(BY_MODEL, modelOf('mallory', 400), 12, 0)).toBeDefined();
    expect(world.take(BY_MODEL, modelOf('mallory', 401), 1, 0)).toBeUndefined();
    expect(world.take(BY_MODEL, modelOf('alice', 401), 12, 0)).toBeDefined();
    expect([...world.keys.entriesOf(BY_MODEL)].filter(({ isOverflow }) => isOverflow)).toMatchObject([
      { key: ['mallory', '(overflow)'], verifiedUser: 'mallory', trust: 'trusted' },
    ]);
  });

  it('puts verified users in a shared bucket when the table is full, without loosening their limits', () => {
    const world = new KeyWorld({ maxBuckets: 5, maxKeysPerAgent: 5 });
    const proven = (n: number) => createCall({ user: `u${n}`, userVerified: true });
    for (let n = 0; n < 5; n++) expect(world.take(BY_USER, proven(n), 12, 0)).toBeDefined();
    expect(world.take(BY_USER, proven(5), 12, 0)).toBeDefined();
    expect(world.take(BY_USER, proven(6), 1, 0)).toBeUndefined();
    expect(world.keys.overflowSizeOf('trusted')).toBe(1);
    expect(world.take(BY_USER, createCall({ user: 'u6' }), 12, 0)).toBeDefined();
  });

  it('isolates limits that are not keyed by agent from a flood of agents', () => {
    const world = new KeyWorld({ maxBuckets: 5, maxKeysPerAgent: 2 });
    const rule = BY_USER;
    for (let i = 0; i < 5; i++) world.take(rule, createCall({ user: `full${i}`, agent: `x${i}` }), 1, 0);
    let admitted = 0;
    for (let i = 0; i < 1_000; i++) {
      if (world.take(rule, createCall({ user: 'u', agent: `a${i}` }), 1, 0) !== undefined) admitted += 1;
    }
    expect(admitted).toBe(SHAPE.capacity);
  });

  it('scans for evictable keys at most once a second', () => {
    const world = new KeyWorld({ maxBuckets: 1, maxKeysPerAgent: 5 });
    const rule = BY_AGENT;
    const first = world.keys.rowOf(rule, createCall({ user: 'u1' }), 0);
    const shared = world.keys.rowOf(rule, createCall({ user: 'u2' }), 0);
    expect(world.forgotten).toEqual([first]);
    expect(shared).not.toBe(world.keys.rowOf(rule, createCall({ user: 'u3' }), 999));
    expect(world.keys.sizeOf('claimed')).toBe(1);
    world.keys.rowOf(rule, createCall({ user: 'u4' }), 1_000);
    expect(world.forgotten.length).toBeGreaterThan(1);
  });
});

describe('a new set of rules', () => {
  const rule = BY_USER;
  const bounds = { maxBuckets: 10, maxKeysPerAgent: 10 };
  const call = createCall({ user: 'u' });

  it('preserves usage in regular and overflow buckets when amounts change', () => {
    const world = new KeyWorld({ maxBuckets: 1, maxKeysPerAgent: 10 });
    const own = world.take(rule, call, 5, 0);
    const shared = world.take(rule, createCall({ user: 'v' }), 9, 0);
    world.keys.apply([{ ...rule, shape: { ...SHAPE, capacity: 100, limit: 1 } }], 0);
    expect(world.level(own?.slot ?? -1, 0)).toBe(95);
    expect(world.level(shared?.slot ?? -1, 0)).toBe(91);
    expect(world.reshaped.sort()).toEqual([own?.slot, shared?.slot].sort());
    world.keys.apply([{ ...rule, shape: { ...SHAPE, capacity: 6 } }], 0);
    expect(world.level(own?.slot ?? -1, 0)).toBe(1);
  });

  it('leaves the buckets of unchanged rules alone', () => {
    const world = new KeyWorld(bounds);
    const taken = world.take(rule, call, 5, 0);
    world.keys.apply([{ ...rule, revision: 2 }], 0);
    expect(world.level(taken?.slot ?? -1, 0)).toBe(7);
    expect(world.reshaped).toEqual([]);
  });

  it('restores the usage of a removed and re-added rule until its bucket would have refilled', () => {
    const world = new KeyWorld(bounds);
    const taken = world.take(rule, call, 12, 0);
    world.buckets.close(taken?.slot ?? -1, taken?.mark ?? -1, 12, 12);
    world.keys.apply([], 0);
    world.keys.sweep(1_999);
    world.keys.apply(RULES, 1_999);
    expect(world.take(rule, call, 12, 1_999)).toBeUndefined();
    world.keys.apply([], 1_999);
    world.keys.sweep(4_000);
    expect(world.buckets.size).toBe(0);
    expect(() => world.keys.rowOf(rule, call, 4_000)).toThrow('never applied');
  });

  it('keeps an idle bucket until `sweepEveryMs` has passed since the last sweep', () => {
    const world = new KeyWorld({ ...bounds, sweepEveryMs: 60_000 });
    world.keys.sweep(0);
    world.keys.rowOf(rule, call, 0);
    world.keys.sweep(59_999);
    expect(world.buckets.size).toBe(1);
    world.keys.sweep(60_000);
    expect(world.buckets.size).toBe(0);
  });

  it('invalidates cached bucket lookups', () => {
    const world = new KeyWorld(bounds);
    const before = world.keys.generation;
    world.keys.apply(RULES, 0);
    expect(world.keys.generation).toBeGreaterThan(before);
  });
});

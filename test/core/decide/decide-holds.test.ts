import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Metering } from '../../../core/call/cost.ts';
import type { Decider } from '../../../core/decide/decider.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import type { LimitRule, ToolRule } from '../../../core/policy/plan.ts';
import type { HeldCall } from '../../../core/queue/hold-queue.ts';
import { MAX_HELD } from '../../../core/queue/hold-queue.ts';
import { ReferenceBucket, type ReferenceCall } from '../bucket/reference-bucket.ts';
import { ReferenceFairQueue } from '../queue/reference-fair-queue.ts';
import { amounts, costOf, createCall, createRule, createToolRule } from '../sample-rules.ts';
import { allowedOf, createDecider, tokenRequest } from './obedient-callers.ts';

const HOLD = { unit: 'TotalTokens', maxWaitMs: 2_000 } as const;
const SHAPE = { capacity: 10, limit: 10, windowMs: 1_000 };
/** Ten tokens a second, for which calls are held up to two seconds. */
const RULE = createRule({ ...HOLD, shape: SHAPE });

const request = (amount: number, subject = 's', maxHoldMs = 60_000) =>
  tokenRequest(amount, 0, { call: createCall({ session: subject }), hold: { maxHoldMs } });

function heldOf(decision: Decision): HeldCall {
  if (decision.kind !== 'hold') throw new Error(`not held but ${decision.kind}`);
  return decision.held;
}

/** The kinds of the decisions that `wake` returns at this time, in order. */
const kinds = (decider: Decider, nowMs: number): string[] =>
  decider.wake(nowMs).map(({ decision }) => decision.kind);

// ---- Random call sequences on one bucket, against a reference bucket and a reference queue.

type Step =
  | { readonly kind: 'wait'; readonly elapsedMs: number }
  | { readonly kind: 'call'; readonly subject: number; readonly amount: number; readonly maxHoldMs: number }
  | { readonly kind: 'settle'; readonly which: number; readonly usedPercent: number }
  | { readonly kind: 'giveUp'; readonly which: number };

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant('wait' as const), elapsedMs: fc.nat({ max: 900 }) }),
  },
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constant('call' as const),
      subject: fc.nat({ max: 3 }),
      amount: fc.integer({ min: 1, max: 20 }),
      maxHoldMs: fc.constantFrom(0, 500, 1_500, 60_000),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('settle' as const),
      which: fc.nat(),
      usedPercent: fc.nat({ max: 130 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('giveUp' as const), which: fc.nat() }) },
);

/**
 * A decider with one bucket whose calls are held, its reference models, and a clock that stops at every `nextWakeMs`.
 */
class Conversation {
  readonly decider: Decider;
  readonly bucket: ReferenceBucket;
  readonly queue = new ReferenceFairQueue();
  readonly held = new Map<HeldCall, number>();
  readonly #open: { readonly id: number; readonly call: ReferenceCall }[] = [];
  #callers = 0;
  nowMs = 0;

  constructor(rule: LimitRule) {
    this.decider = createDecider([rule]);
    this.bucket = new ReferenceBucket(rule.shape, rule.shape.capacity, 0);
  }

  do(step: Step): void {
    if (step.kind === 'wait') this.#wait(step.elapsedMs);
    if (step.kind === 'call') this.#call(step);
    if (step.kind === 'settle') this.#settle(step.which, step.usedPercent);
    if (step.kind === 'giveUp') this.#giveUp(step.which);
    this.#wake();
  }

  /** Advances time until no call is held. */
  finish(): void {
    while (this.held.size > 0) this.#wait(this.decider.nextWakeMs() - this.nowMs);
  }

  #wait(elapsedMs: number): void {
    const untilMs = this.nowMs + Math.max(0, elapsedMs);
    while (this.decider.nextWakeMs() < untilMs) {
      this.nowMs = Math.max(this.nowMs, this.decider.nextWakeMs());
      this.#wake();
    }
    this.nowMs = untilMs;
    this.#wake();
  }

  #call({ subject, amount, maxHoldMs }: Extract<Step, { kind: 'call' }>): void {
    // Use a new caller each time, because an on-time retry would be served before all other calls.
    const caller = ++this.#callers;
    const asked = { ...request(amount, `s${subject}`, maxHoldMs), callerHash: () => caller };
    const decision = this.decider.decide(asked, this.nowMs);
    // A new call is allowed if and only if no call is held and the bucket covers its cost.
    const fits = this.held.size === 0 && this.bucket.level(this.nowMs) >= amount;
    expect(decision.kind === 'allow').toBe(fits);
    if (decision.kind === 'hold') {
      expect(decision.held.deadlineMs).toBe(this.nowMs + Math.min(maxHoldMs, 2_000));
      this.held.set(decision.held, amount);
      this.queue.join(decision.held, amount);
    } else this.#decided(decision, amount);
  }

  #decided(decision: Decision, amount: number): void {
    if (decision.kind !== 'allow') return;
    expect(this.bucket.level(this.nowMs)).toBeGreaterThanOrEqual(amount);
    this.#open.push({ id: decision.reservation, call: this.bucket.charge(amount, this.nowMs) });
  }

  #settle(which: number, usedPercent: number): void {
    const [one] = this.#open.splice(which % Math.max(1, this.#open.length), 1);
    if (one === undefined) return;
    const used = Math.floor((one.call.reserved * usedPercent) / 100);
    this.decider.settle(one.id, amounts({ TotalTokens: used }), this.nowMs);
    this.bucket.settle(one.call, used, this.nowMs);
  }

  #giveUp(which: number): void {
    const gone = [...this.held.keys()][which % Math.max(1, this.held.size)];
    if (gone === undefined) return;
    expect(this.decider.cancelHeld(gone)).toBe(true);
    expect(this.decider.cancelHeld(gone)).toBe(false);
    this.#left(gone, false);
  }

  #left(held: HeldCall, isServed: boolean): number {
    const amount = this.held.get(held);
    if (amount === undefined) throw new Error('decided twice, or after it gave up');
    this.held.delete(held);
    if (isServed) this.queue.leave(held);
    else this.queue.abandon(held);
    return amount;
  }

  #wake(): void {
    for (const { held, decision } of this.decider.wake(this.nowMs)) {
      if (decision.kind === 'allow') expect(held).toBe(this.queue.order()[0]);
      else expect(held.deadlineMs).toBeLessThanOrEqual(this.nowMs);
      this.#decided(decision, this.#left(held, decision.kind === 'allow'));
    }
    const head = this.queue.order()[0];
    if (head === undefined) return;
    // No call waits longer than necessary: the call at the head does not fit yet.
    expect(this.bucket.level(this.nowMs)).toBeLessThan(this.held.get(head) ?? 0);
    for (const held of this.held.keys()) expect(held.deadlineMs).toBeGreaterThan(this.nowMs);
  }
}

function expectConversation(shape: { capacity: number; limit: number }, steps: readonly Step[]): void {
  const conversation = new Conversation(createRule({ ...HOLD, shape: { ...shape, windowMs: 1_000 } }));
  for (const step of steps) conversation.do(step);
  conversation.finish();
  expect(conversation.decider.counts.held).toBe(0);
  expect(conversation.decider.nextWakeMs()).toBe(Number.POSITIVE_INFINITY);
}

function expectDeadlines(
  steps: readonly { rules: readonly Parameters<typeof createRule>[0][]; elapsedMs: number; amount: number }[],
): void {
  const decider = createDecider([]);
  const held = new Set<HeldCall>();
  let nowMs = 0;
  for (const [revision, { rules, elapsedMs, amount }] of steps.entries()) {
    nowMs += elapsedMs;
    const byId = new Map(
      rules.map((given) => createRule({ unit: 'TotalTokens', ...given })).map((rule) => [rule.id, rule]),
    );
    decider.apply({ revision, rules: [...byId.values()], tools: [] }, nowMs);
    for (const woken of decider.wake(nowMs)) expect(held.delete(woken.held)).toBe(true);
    const decision = decider.decide(request(amount, `s${revision}`, 5_000), nowMs);
    if (decision.kind === 'hold') held.add(decision.held);
    for (const one of held) expect(one.deadlineMs).toBeGreaterThan(nowMs);
  }
  for (const woken of decider.wake(nowMs + 5_000)) held.delete(woken.held);
  expect(held.size).toBe(0);
  expect(decider.counts.held).toBe(0);
}

describe('held calls', () => {
  it('are served in fair order, ahead of new calls, as soon as capacity allows and never after their deadline', async () => {
    await fc.assert(
      fc.property(
        fc.record({ capacity: fc.integer({ min: 20, max: 40 }), limit: fc.integer({ min: 1, max: 60 }) }),
        fc.array(anyStep, { maxLength: 80 }),
        expectConversation,
      ),
      { numRuns: 500 },
    );
  });

  const oneAtATime = createRule({
    unit: 'Concurrency',
    maxWaitMs: 5_000,
    shape: { capacity: 1, limit: 0, windowMs: 0 },
  });

  it('acquire a freed concurrency slot before any new call can', () => {
    const decider = createDecider([oneAtATime]);
    const first = allowedOf(decider.decide(request(1), 0));
    const held = heldOf(decider.decide(request(1), 10));
    decider.settle(first.reservation, undefined, 20);
    expect(decider.decide(request(1), 20).kind).toBe('hold');
    expect(decider.nextWakeMs()).toBeLessThanOrEqual(20);
    const woken = decider.wake(20);
    expect(woken.map((one) => [one.held === held, one.decision.kind])).toEqual([[true, 'allow']]);
  });

  it('are tried again when a reservation is settled at its deadline', () => {
    const decider = createDecider([{ ...oneAtATime, maxWaitMs: 60_000 }]);
    decider.decide(request(1), 0);
    decider.decide(request(1), 15 * 60_000 - 1);
    decider.sweep(15 * 60_000);
    expect(kinds(decider, 15 * 60_000)).toEqual(['allow']);
  });

  it('are retried immediately when the call ahead of them times out', () => {
    const decider = createDecider([RULE]);
    const first = allowedOf(decider.decide(request(10), 0));
    heldOf(decider.decide(request(10), 0));
    heldOf(decider.decide(request(1), 500));
    // The first call used more than it reserved: the big one cannot be served in time, the small one can.
    decider.reportProgress(first.reservation, amounts({ TotalTokens: 21 }), 500);
    expect(kinds(decider, 1_000)).toEqual([]);
    expect(kinds(decider, 2_000)).toEqual(['deny', 'allow']);
  });

  it('wait for the bucket that refills last, regardless of which queue they started in', () => {
    const rules = [createRule({ ...HOLD, limit: 'tokens', shape: SHAPE }), { ...oneAtATime, limit: 'calls' }];
    const decider = createDecider(rules);
    const first = allowedOf(decider.decide(request(10), 0));
    const held = heldOf(decider.decide(request(10), 0));
    expect(kinds(decider, 1_000)).toEqual([]);
    decider.settle(first.reservation, undefined, 1_500);
    expect(decider.wake(1_500).map((one) => [one.held === held, one.decision.kind])).toEqual([
      [true, 'allow'],
    ]);
  });

  it('do not block a call that costs nothing in the bucket that they wait for', () => {
    const decider = createDecider([RULE, createRule({ limit: 'all', shape: SHAPE })]);
    decider.decide(request(10), 0);
    decider.decide(request(10), 0);
    expect(decider.counts.held).toBe(1);
    expect(decider.decide({ ...request(0), cost: costOf({ Requests: 1 }) }, 0).kind).toBe('allow');
  });

  it('do not delay the denial of a call that can never fit', () => {
    const decider = createDecider([RULE]);
    decider.decide(request(10), 0);
    decider.decide(request(10), 0);
    expect(decider.decide(request(11), 0)).toMatchObject({
      kind: 'deny',
      denial: { class: 'TOO_LARGE', waitMs: 0, violations: [{ requested: 11, maxPerCall: 10 }] },
    });
  });

  it('are never held by Shadow rules', () => {
    const decider = createDecider([{ ...RULE, shadow: true }]);
    for (let i = 0; i < 3; i++) expect(decider.decide(request(10), 0).kind).toBe('allow');
  });
});

describe('a call is held', () => {
  it.each([
    { amount: 10, maxHoldMs: 1_000, kind: 'hold' },
    { amount: 10, maxHoldMs: 999, kind: 'deny' },
    { amount: 10, maxHoldMs: 0, kind: 'deny' },
  ])("when its wait is within its client's maximum hold time: $maxHoldMs", ({ amount, maxHoldMs, kind }) => {
    const decider = createDecider([RULE]);
    decider.decide(request(10), 0);
    expect(decider.decide(request(amount, 's', maxHoldMs), 0).kind).toBe(kind);
  });

  it('only if every limit that blocks it is configured to hold calls', () => {
    const denying = createRule({ limit: 'deny', unit: 'TotalTokens', shape: SHAPE });
    const decider = createDecider([RULE, denying]);
    decider.decide(request(10), 0);
    expect(decider.decide(request(1), 0).kind).toBe('deny');
    const holding = createDecider([RULE, { ...denying, shape: { ...SHAPE, capacity: 100 } }]);
    holding.decide(request(10), 0);
    expect(holding.decide(request(1), 0).kind).toBe('hold');
  });

  it('behind other held calls, whose costs count towards its wait', () => {
    // The same rate over a window that is longer than the wait.
    const decider = createDecider([{ ...RULE, shape: { capacity: 10, limit: 100, windowMs: 10_000 } }]);
    decider.decide(request(10), 0);
    expect(decider.decide(request(10), 0).kind).toBe('hold');
    expect(decider.decide(request(10), 0).kind).toBe('hold');
    expect(decider.decide(request(1), 0)).toMatchObject({ kind: 'deny', denial: { waitMs: 2_100 } });
  });

  it('only if it will be served in time, given that refills are rounded to whole milliseconds', () => {
    const shape = { capacity: 1, limit: 3, windowMs: 1_000 };
    const decider = createDecider([createRule({ ...HOLD, maxWaitMs: 1_001, shape })]);
    decider.decide(request(1), 0);
    // They are served at 334 and 668, so the next one could be at 1,002.
    expect([1, 2, 3].map(() => decider.decide(request(1), 0).kind)).toEqual(['hold', 'hold', 'deny']);
  });

  it('only if it can be served in time, even when queued behind other calls of its session', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.integer({ min: 1, max: 10 }), { minLength: 2, maxLength: 30 }),
        fc.record({
          capacity: fc.integer({ min: 10, max: 15 }),
          limit: fc.integer({ min: 1, max: 5_000 }),
          windowMs: fc.constantFrom(1_000, 60_000),
        }),
        fc.integer({ min: 1, max: 2_000 }),
        (calls, shape, maxWaitMs) => {
          const decider = createDecider([createRule({ ...HOLD, maxWaitMs, shape })]);
          decider.decide(request(shape.capacity), 0);
          for (const amount of calls) decider.decide(request(amount), 0);
          while (decider.counts.held > 0)
            expect(new Set(kinds(decider, Math.max(0, decider.nextWakeMs())))).not.toContain('deny');
        },
      ),
      { numRuns: 500 },
    );
  });

  it("only behind another session's fair share of calls, not behind that session's entire backlog", () => {
    const decider = createDecider([RULE]);
    const flood = Array.from({ length: 100 }, () => decider.decide(request(1, 'greedy'), 0).kind);
    expect(flood.filter((kind) => kind === 'hold')).toHaveLength(20);
    const modest = heldOf(decider.decide(request(1, 'modest'), 0));
    const served = Array.from({ length: 3 }, (_, at) => decider.wake(100 * (at + 1))).flat();
    expect(served.find(({ held }) => held === modest)?.decision.kind).toBe('allow');
  });

  it.each([
    ['client-supplied user names', (at: number) => ({ user: `u${at}` }), { agent: 'other' }],
    [
      'agents of a verified user',
      (at: number) => ({ user: 'u', userVerified: true, agent: `a${at}` }),
      { user: 'other', userVerified: true },
    ],
    [
      'callers that claim to be a verified user',
      (at: number) => ({ user: 'u', session: `s${at}` }),
      { user: 'u', userVerified: true },
    ],
  ])('behind only one call when the queue is flooded by %s', (_, flood, other) => {
    const decider = createDecider([RULE]);
    for (let at = 0; at < 30; at++) decider.decide({ ...request(1), call: createCall(flood(at)) }, 0);
    const held = heldOf(decider.decide({ ...request(1), call: createCall(other) }, 0));
    expect([100, 200].flatMap((nowMs) => decider.wake(nowMs))[1]?.held).toBe(held);
  });

  it("for a time that depends on its caller's weight and on the other callers' fair shares", () => {
    const decider = createDecider([RULE]);
    const heldOfParty = (agent: string, weight: number): number =>
      Array.from({ length: 40 }, () =>
        decider.decide({ ...request(1), call: createCall({ agent }), weightUnder: () => weight }, 0),
      ).filter(({ kind }) => kind === 'hold').length;
    // Twenty calls are served in two seconds, and the estimate may count one extra call for each other party.
    expect([heldOfParty('normal', 4), heldOfParty('background', 1), heldOfParty('critical', 16)]).toEqual([
      20, 4, 14,
    ]);
  });

  it('while its queue has room, even if another caller floods it', () => {
    const decider = createDecider([
      createRule({ ...HOLD, maxWaitMs: 60_000, shape: { capacity: 1, limit: 1_000, windowMs: 1_000 } }),
    ]);
    decider.decide(request(1), 0);
    for (let i = 0; i < MAX_HELD; i++) expect(decider.decide(request(1, `s${i}`), 0).kind).toBe('hold');
    expect(decider.decide(request(1), 0).kind).toBe('deny');
    expect(decider.counts.held).toBe(MAX_HELD);
    // Another agent would be queued ahead of nearly all of them.
    const other = { ...request(1), call: createCall({ agent: 'other' }) };
    expect(decider.decide(other, 0).kind).toBe('hold');
  });
});

describe('a held call under new policies', () => {
  function hold(): Decider {
    const decider = createDecider([RULE]);
    decider.decide(request(10), 0);
    heldOf(decider.decide(request(10), 0));
    return decider;
  }

  it('is allowed immediately when its limit is removed', () => {
    const decider = hold();
    decider.apply({ revision: 2, rules: [], tools: [] }, 1);
    expect(decider.nextWakeMs()).toBeLessThanOrEqual(1);
    expect(kinds(decider, 1)).toEqual(['allow']);
  });

  it('is allowed immediately when its limit is raised enough', () => {
    const decider = hold();
    decider.apply({ revision: 2, rules: [{ ...RULE, shape: { ...SHAPE, capacity: 20 } }], tools: [] }, 1);
    expect(kinds(decider, 1)).toEqual(['allow']);
  });

  const requests = createRule({ maxWaitMs: 2_000, shape: { capacity: 1, limit: 1, windowMs: 1_000 } });
  const tokens = (limit: number, capacity: number) =>
    createRule({ limit: 'tokens', unit: 'TotalTokens', shape: { capacity, limit, windowMs: 1_000 } });

  type Change = {
    readonly what: string;
    readonly reason: string;
    readonly metering?: Metering;
    readonly rules?: readonly LimitRule[];
    readonly tools?: readonly ToolRule[];
  };

  it.each<Change>([
    {
      what: 'a restricted tool',
      reason: 'TOOL_RESTRICTED',
      tools: [createToolRule({ revision: 2, restricted: ['mail'] })],
    },
    { what: 'a limit of 0', reason: 'LIMIT_IS_ZERO', rules: [tokens(0, 0)] },
    {
      what: 'a limit on usage that cannot be metered',
      reason: 'ROUTE_NOT_METERED',
      metering: 'unreadable',
      rules: [tokens(5, 100)],
    },
    { what: 'a burst that it exceeds', reason: 'REQUEST_EXCEEDS_LIMIT', rules: [tokens(5, 8)] },
  ])(
    'is denied by $what, as a new call would be',
    ({ reason, metering = 'complete', rules = [], tools = [] }) => {
      const call = createCall({ kind: 'HTTP', tool: 'mail', toolNames: ['mail'] });
      const decider = createDecider([requests]);
      decider.decide({ ...request(9), call, metering }, 0);
      heldOf(decider.decide({ ...request(9), call, metering }, 0));
      decider.apply({ revision: 2, rules: [requests, ...rules], tools }, 500);
      expect(decider.wake(500)).toMatchObject([{ decision: { kind: 'deny', denial: { reason } } }]);
      expect(decider.counts.held).toBe(0);
    },
  );

  it('is denied if it now exceeds a limit that does not hold calls', () => {
    const decider = hold();
    const denying = createRule({
      limit: 'deny',
      unit: 'TotalTokens',
      shape: { capacity: 30, limit: 1, windowMs: 1_000 },
    });
    decider.apply({ revision: 2, rules: [RULE, denying], tools: [] }, 0);
    expect(kinds(decider, 0)).toEqual([]);
    decider.apply({ revision: 3, rules: [denying], tools: [] }, 0);
    const wide = { ...RULE, shape: { ...SHAPE, capacity: 1_000 } };
    decider.decide(request(25, 'other'), 0);
    decider.apply({ revision: 4, rules: [wide, denying], tools: [] }, 0);
    expect(decider.counts.held).toBe(1);
    expect(kinds(decider, 0)).toEqual(['deny']);
  });

  it('never waits beyond its deadline, however the policies change', async () => {
    const shapes = fc.record({
      capacity: fc.integer({ min: 0, max: 30 }),
      limit: fc.integer({ min: 0, max: 30 }),
      windowMs: fc.constantFrom(1_000, 60_000),
    });
    const anyRules = fc.array(
      fc.record({
        limit: fc.constantFrom('a', 'b'),
        shape: shapes,
        maxWaitMs: fc.constantFrom(0, 2_000),
        shadow: fc.boolean(),
      }),
      { maxLength: 3 },
    );
    await fc.assert(
      fc.property(
        fc.array(
          fc.record({ rules: anyRules, elapsedMs: fc.nat({ max: 700 }), amount: fc.nat({ max: 20 }) }),
          {
            minLength: 1,
            maxLength: 30,
          },
        ),
        expectDeadlines,
      ),
      { numRuns: 300 },
    );
  });
});

describe('a held call that now exceeds a limit that does not hold calls', () => {
  it('is denied when it reaches the front of the queue', () => {
    const decider = createDecider([
      createRule({
        limit: 'holds',
        unit: 'Requests',
        per: ['user'],
        shape: { capacity: 1, limit: 60, windowMs: 60_000 },
        maxWaitMs: 10_000,
      }),
      createRule({
        limit: 'denies',
        unit: 'TotalTokens',
        shape: { capacity: 10, limit: 10, windowMs: 600_000 },
        maxWaitMs: 0,
      }),
    ]);
    const ask = (user: string, tokens: number) =>
      decider.decide(tokenRequest(tokens, 1, { call: createCall({ user }), hold: { maxHoldMs: 60_000 } }), 0);
    expect([ask('u', 1).kind, ask('u', 5).kind, ask('v', 9).kind]).toEqual(['allow', 'hold', 'allow']);
    const [woken] = decider.wake(1_000);
    expect(woken?.decision).toMatchObject({ kind: 'deny', denial: { violations: [{ limit: 'denies' }] } });
    expect(decider.counts.held).toBe(0);
  });
});

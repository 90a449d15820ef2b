import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Decider } from '../../../core/decide/decider.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { MAX_PROMISES, PROMISE_EXPIRY_MS } from '../../../core/queue/retry-queue.ts';
import { amounts, createCall, createRule } from '../sample-rules.ts';
import {
  type Caller,
  createDecider,
  type Journey,
  sendTogether,
  tokenRequest,
  waitOf,
} from './obedient-callers.ts';

/** Callers that arrive simultaneously at an empty or nearly empty bucket. */
type Crowd = {
  readonly rule: LimitRule;
  readonly amounts: readonly number[];
  readonly left: number;
  readonly seed: number;
  readonly latePermille: readonly number[];
};

const anyCrowd: fc.Arbitrary<Crowd> = fc
  .record({
    amounts: fc.oneof(
      fc.array(fc.integer({ min: 1, max: 1_000 }), { minLength: 2, maxLength: 400 }),
      // Small calls, several of which are often served in one millisecond.
      fc.array(fc.integer({ min: 1, max: 10 }), { minLength: 2, maxLength: 40 }),
      fc
        .tuple(fc.integer({ min: 2, max: 400 }), fc.integer({ min: 1, max: 1_000 }))
        .map(([count, amount]) => Array.from({ length: count }, () => amount)),
    ),
    limit: fc.integer({ min: 1, max: 10_000 }),
    windowMs: fc.constantFrom(1_000, 60_000, 3_600_000),
    // The bucket's capacity exceeds the largest call by nothing, a little, or a lot.
    room: fc.oneof(fc.constant(0), fc.nat({ max: 3_000 }), fc.nat({ max: 1_000_000 })),
    left: fc.nat({ max: 1_000 }),
    seed: fc.nat(),
    latePermille: fc.array(fc.nat({ max: 1_000 }), { minLength: 1, maxLength: 20 }),
  })
  .map(({ limit, windowMs, room, ...crowd }) => ({
    ...crowd,
    rule: createRule({
      shape: { capacity: Math.max(...crowd.amounts) + room, limit, windowMs },
      unit: 'TotalTokens',
    }),
  }));

const msOf = ({ shape }: LimitRule, amount: number): number => (amount * shape.windowMs) / shape.limit;

/** All callers arrive simultaneously, when the bucket holds `left`. */
function send(crowd: Crowd, returnsAfterMs: (waitMs: number, at: number) => number): Journey[] {
  const decider = createDecider([crowd.rule]);
  const spent = crowd.rule.shape.capacity - Math.min(crowd.left, crowd.rule.shape.capacity);
  decider.decide(tokenRequest(spent, 1), 0);
  const callers = crowd.amounts.map(
    (amount, at): Caller => ({
      amount,
      hash: Math.imul(crowd.seed + at, 2_654_435_761),
      returnsAfterMs: (waitMs) => returnsAfterMs(waitMs, at),
    }),
  );
  return sendTogether(decider, callers);
}

/** The same rate over a window that is long enough for all of them, so every caller gets its whole wait. */
function withRoomForAll(rule: LimitRule, costs: readonly number[]): LimitRule {
  const { capacity, limit, windowMs } = rule.shape;
  const times = Math.ceil((1.5 * costs.reduce((sum, cost) => sum + cost, 0)) / limit);
  return { ...rule, shape: { capacity, limit: times * limit, windowMs: times * windowMs } };
}

function mostDenials(journeys: readonly Journey[]): number {
  return Math.max(...journeys.map(({ refusals }) => refusals));
}

/**
 * Asserts that all callers were allowed within 1.25 * N queue positions. Rounding to milliseconds can add that much
 * when positions are very short.
 */
function expectPassed(
  { rule, amounts: costs }: Crowd,
  journeys: readonly Journey[],
  ownRoundingMs: number,
): void {
  const waited = journeys.flatMap((journey, at) =>
    journey.passedMs > 0 ? [{ ...journey, cost: costs[at] ?? 0 }] : [],
  );
  const sum = waited.reduce((total, { cost }) => total + cost, 0);
  const largest = Math.max(...costs);
  const spareMs = msOf(rule, rule.shape.capacity - largest);
  const roundedMs = spareMs > 1 + msOf(rule, largest) / 10 ? 1 : waited.length;
  const last = Math.max(0, ...waited.map(({ passedMs }) => passedMs));
  expect(last).toBeLessThanOrEqual(1.25 * msOf(rule, sum) + roundedMs + ownRoundingMs);
}

describe('callers that are denied at the same time', () => {
  const allDenied = anyCrowd.map((crowd) => ({
    ...crowd,
    left: crowd.left % Math.min(...crowd.amounts),
  }));

  it('are all allowed within 1.25 * N * cost / rate if they retry on time, with no second denial', async () => {
    await fc.assert(
      fc.property(allDenied, (crowd) => {
        const journeys = send(crowd, (waitMs) => waitMs);
        expect(mostDenials(journeys)).toBe(1);
        expectPassed(crowd, journeys, 0);
      }),
      { numRuns: 250 },
    );
  });

  it('are allowed on time with waits rounded up to seconds if the burst covers one second of refill plus the largest call', async () => {
    await fc.assert(
      fc.property(allDenied, (given) => {
        const { shape } = given.rule;
        // The largest call with its spacing and jitter, and one second of refill.
        const capacity = Math.ceil(1.2 * shape.capacity + (shape.limit * 1_000) / shape.windowMs);
        const crowd = { ...given, rule: createRule({ shape: { ...shape, capacity }, unit: 'TotalTokens' }) };
        const journeys = send(crowd, (waitMs, at) =>
          at % 3 === 0 ? Math.ceil(waitMs / 1_000) * 1_000 : waitMs,
        );
        expect(mostDenials(journeys)).toBe(1);
        expectPassed(crowd, journeys, 1_000);
      }),
      { numRuns: 250 },
    );
  });

  it('are allowed on time if they retry up to a tenth of the shortest interval late, for any burst', async () => {
    await fc.assert(
      fc.property(allDenied, (crowd) => {
        const placeMs = msOf(crowd.rule, Math.min(...crowd.amounts));
        const lateMs = Math.min(placeMs / 10 - 1, PROMISE_EXPIRY_MS);
        fc.pre(lateMs >= 1);
        const journeys = send(
          crowd,
          (waitMs, at) =>
            waitMs + Math.floor((lateMs * (crowd.latePermille[at % crowd.latePermille.length] ?? 0)) / 1_000),
        );
        expect(mostDenials(journeys)).toBe(1);
        expectPassed(crowd, journeys, lateMs);
      }),
      { numRuns: 250 },
    );
  });

  it('are allowed on time when calls are briefly held first', async () => {
    await fc.assert(
      fc.property(allDenied, fc.constantFrom(100, 2_000, 60_000), (given, maxWaitMs) => {
        const crowd = { ...given, rule: withRoomForAll({ ...given.rule, maxWaitMs }, given.amounts) };
        const journeys = send(crowd, (waitMs) => waitMs);
        expect(mostDenials(journeys)).toBeLessThanOrEqual(2);
        expectPassed(crowd, journeys, 0);
      }),
      { numRuns: 250 },
    );
  });

  it('are denied at most once more, and finish in the same time, if smaller calls use the remaining capacity', async () => {
    await fc.assert(
      fc.property(anyCrowd, (crowd) => {
        const journeys = send(crowd, (waitMs) => waitMs);
        expect(mostDenials(journeys)).toBeLessThanOrEqual(2);
        expectPassed(crowd, journeys, 0);
      }),
      { numRuns: 250 },
    );
  });

  it('are denied at most once more if several are served in one millisecond', () => {
    const rule = createRule({ shape: { capacity: 2, limit: 5, windowMs: 3 }, unit: 'TotalTokens' });
    const crowd = { rule, amounts: [2, 1, 1], left: 1, seed: 0, latePermille: [] };
    // The second call takes the remainder. At 1 ms the first is deferred; at 2 ms the third arrives and leaves too
    // little for the first.
    expect(send(crowd, (waitMs) => waitMs).map(({ announcedMs }) => announcedMs)).toEqual([[1, 3], [], [2]]);
  });

  it('keep their retry time if they retry early, without delaying others', async () => {
    await fc.assert(
      fc.property(anyCrowd, fc.array(fc.nat(), { maxLength: 50 }), (crowd, early) => {
        const decider = createDecider([crowd.rule]);
        decider.decide(tokenRequest(crowd.rule.shape.capacity, 1), 0);
        const told = crowd.amounts.map(
          (amount, at) => waitOf(decider.decide(tokenRequest(amount, at), 0)) ?? -1,
        );
        const patient = createDecider([crowd.rule]);
        patient.decide(tokenRequest(crowd.rule.shape.capacity, 1), 0);
        // Until the bucket holds a unit, every retry is early.
        const nowMs = Math.ceil(msOf(crowd.rule, 1)) - 1;
        for (const at of early) {
          const one = at % told.length;
          const again = waitOf(decider.decide(tokenRequest(crowd.amounts[one] ?? 0, one), nowMs)) ?? -1;
          expect(again).toBe(Math.max(1, (told[one] ?? 0) - nowMs));
        }
        crowd.amounts.forEach((amount, at) => {
          expect(waitOf(patient.decide(tokenRequest(amount, at), 0))).toBe(told[at]);
        });
        const newCall = (at: typeof decider) => waitOf(at.decide(tokenRequest(1, -7), nowMs));
        expect(newCall(decider)).toBe(newCall(patient));
      }),
      { numRuns: 150 },
    );
  });
});

describe('the retry delay in a denial', () => {
  const anyRules = fc.array(
    fc.record({
      capacity: fc.integer({ min: 1, max: 100 }),
      limit: fc.integer({ min: 1, max: 100 }),
      windowMs: fc.constantFrom(10, 1_000, 60_000),
      per: fc.constantFrom<readonly ('user' | 'agent')[]>([], ['user'], ['agent', 'user']),
    }),
    { minLength: 1, maxLength: 3 },
  );

  it('is sufficient when there are no other callers', async () => {
    await fc.assert(
      fc.property(
        anyRules,
        fc.array(
          fc.record({
            user: fc.nat({ max: 2 }),
            amount: fc.integer({ min: 1, max: 60 }),
            gapMs: fc.nat({ max: 500 }),
            usedPercent: fc.option(fc.nat({ max: 300 })),
          }),
          { maxLength: 40 },
        ),
        fc.integer({ min: 1, max: 100 }),
        (shapes, past, amount) => {
          const rules = shapes.map(({ per, ...shape }, at) =>
            createRule({ limit: `limit${at}`, shape, per, unit: 'TotalTokens' }),
          );
          const decider = createDecider(rules);
          let nowMs = 0;
          for (const [i, { user, amount: cost, gapMs, usedPercent }] of past.entries()) {
            nowMs += gapMs;
            const decision = decider.decide(
              tokenRequest(cost, i, { call: createCall({ user: `u${user}` }) }),
              nowMs,
            );
            if (decision.kind !== 'allow' || usedPercent === null) continue;
            decider.settle(decision.reservation, amounts({ TotalTokens: (cost * usedPercent) / 100 }), nowMs);
          }
          const ask = () =>
            decider.decide(tokenRequest(amount, 77, { call: createCall({ user: 'u0' }) }), nowMs);
          const first = ask();
          if (first.kind !== 'deny' || first.denial.class === 'TOO_LARGE') return;
          expect(Number.isSafeInteger(first.denial.waitMs)).toBe(true);
          nowMs += first.denial.waitMs;
          expect(ask().kind).toBe('allow');
        },
      ),
      { numRuns: 500 },
    );
  });

  it.each([
    { windowMs: 59_000, class: 'THROTTLED', waitMs: 59_000 },
    { windowMs: 60_000, class: 'DEFERRED', waitMs: 60_000 },
  ])('determines the denial class: $waitMs ms is $class', ({ windowMs, class: denyClass, waitMs }) => {
    const decider = createDecider([
      createRule({ shape: { capacity: 1, limit: 1, windowMs }, unit: 'TotalTokens' }),
    ]);
    decider.decide(tokenRequest(1, 0), 0);
    const decision = decider.decide(tokenRequest(1, 0), 0);
    expect(decision).toMatchObject({
      kind: 'deny',
      denial: { class: denyClass, waitMs, reason: 'TOKEN_RATE_EXCEEDED' },
    });
  });

  it('stops growing once a thousand callers are queued', () => {
    const decider = createDecider([
      createRule({ shape: { capacity: 1, limit: 1, windowMs: 1_000 }, unit: 'TotalTokens' }),
    ]);
    decider.decide(tokenRequest(1, 0), 0);
    const waits = Array.from({ length: 3 * MAX_PROMISES }, (_, i) =>
      waitOf(decider.decide(tokenRequest(1, i), 0)),
    );
    expect(waits).not.toContain(undefined);
    const withoutPosition = waits.slice(MAX_PROMISES).map(Number);
    expect(Math.min(...withoutPosition)).toBeGreaterThan(MAX_PROMISES * 1_000);
    expect(Math.max(...withoutPosition)).toBeLessThanOrEqual((MAX_PROMISES + 2) * 1_200);
  });

  describe('when calls are held', () => {
    /** A token a second with a capacity of ten. No call is held for longer than three seconds. */
    const rule = createRule({
      shape: { capacity: 10, limit: 10, windowMs: 10_000 },
      unit: 'TotalTokens',
      maxWaitMs: 3_000,
    });
    const come = (decider: Decider, hash: number, nowMs: number) =>
      decider.decide(tokenRequest(5, hash, { hold: { maxHoldMs: 60_000 } }), nowMs);

    it('is never longer than the window, and callers with a longer wait keep their queue position', () => {
      const decider = createDecider([rule]);
      decider.decide(tokenRequest(10, 0), 0);
      const returnsAfterMs = (waitMs: number): number => {
        expect(waitMs).toBeLessThanOrEqual(10_000);
        return waitMs;
      };
      const callers = Array.from({ length: 12 }, (_, at) => ({ amount: 5, hash: at + 1, returnsAfterMs }));
      sendTogether(decider, callers).forEach(({ passedMs }, at) => {
        expect(passedMs).toBeLessThanOrEqual(1.25 * 5_000 * (at + 1));
      });
    });

    it('gives an on-time retry priority over new calls if the delay was too short', () => {
      const decider = createDecider([rule]);
      decider.decide(tokenRequest(10, 0), 0);
      expect(waitOf(come(decider, 1, 0))).toBe(5_000);
      // Another call takes the units that the denied caller was waiting for, and a third is held for the units due at 6
      // s.
      expect(decider.decide(tokenRequest(3, 2), 3_000).kind).toBe('allow');
      expect(decider.decide(tokenRequest(3, 3, { hold: { maxHoldMs: 60_000 } }), 4_000).kind).toBe('hold');
      expect(come(decider, 1, 5_000).kind).toBe('hold');
      expect(decider.wake(6_999)).toEqual([]);
      expect(decider.wake(7_000).map(({ held, decision }) => [held.callerHash, decision.kind])).toEqual([
        [3, 'deny'],
      ]);
      expect(decider.wake(8_000).map(({ held, decision }) => [held.callerHash, decision.kind])).toEqual([
        [1, 'allow'],
      ]);
    });
  });

  it('grows when a caller retries early with a higher cost', () => {
    const decider = createDecider([
      createRule({ shape: { capacity: 100, limit: 1, windowMs: 1_000 }, unit: 'TotalTokens' }),
    ]);
    decider.decide(tokenRequest(100, 0), 0);
    expect(waitOf(decider.decide(tokenRequest(1, 9), 0))).toBe(1_000);
    const waitMs = waitOf(decider.decide(tokenRequest(50, 9), 500)) ?? 0;
    expect(waitMs).toBeGreaterThanOrEqual(49_500);
    expect(decider.decide(tokenRequest(50, 9), 500 + waitMs).kind).toBe('allow');
  });

  it('is discarded once the caller is served, so its next call joins the end of the queue', () => {
    const decider = createDecider([
      createRule({ shape: { capacity: 1, limit: 1, windowMs: 1_000 }, unit: 'TotalTokens' }),
    ]);
    decider.decide(tokenRequest(1, 1), 0);
    const waits = [1, 2, 3].map((hash) => waitOf(decider.decide(tokenRequest(1, hash), 0)) ?? 0);
    const firstMs = waits[0] ?? 0;
    expect(decider.decide(tokenRequest(1, 1), firstMs).kind).toBe('allow');
    const secondWaitMs = waitOf(decider.decide(tokenRequest(1, 1), firstMs)) ?? 0;
    expect(firstMs + secondWaitMs).toBeGreaterThanOrEqual((waits[2] ?? 0) + 1_000);
  });

  it("is discarded when the limit's amounts change", () => {
    const slow = createRule({ shape: { capacity: 1, limit: 1, windowMs: 60_000 }, unit: 'TotalTokens' });
    const decider = createDecider([slow]);
    decider.decide(tokenRequest(1, 0), 0);
    for (let i = 0; i < 50; i++) decider.decide(tokenRequest(1, i), 0);
    const fast = { ...slow, shape: { ...slow.shape, limit: 60 } };
    decider.apply({ revision: 2, rules: [fast], tools: [] }, 0);
    expect(waitOf(decider.decide(tokenRequest(1, 99), 0))).toBeLessThanOrEqual(1_100);
  });
});

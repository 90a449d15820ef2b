import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import { Decider } from '../../../core/decide/decider.ts';
import { isDurable } from '../../../core/key/durable-usage.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { ruleOf } from '../policy/planned-rules.ts';
import { amounts, costOf, createCall, createRule } from '../sample-rules.ts';
import { allowedOf, createDecider, tokenRequest, waitOf } from './obedient-callers.ts';

const WINDOW_MS = 10_000;
const COST = costOf({ Requests: 1, Sessions: 1 });

function sessionRule(limit: number, given: Readonly<Record<string, unknown>> = {}): LimitRule {
  const rates = [{ limit, window: '10s' }];
  return ruleOf({ unit: 'Sessions', rates, onLimit: { action: 'Deny' }, ...given });
}

function requestOf(session: string, call: object = {}, given: Partial<DecideRequest> = {}): DecideRequest {
  return {
    ...tokenRequest(0, hashOf(session)),
    cost: COST,
    call: createCall({ session, ...call }),
    ...given,
  };
}

const hashOf = (session: string): number =>
  [...session].reduce((hash, char) => hash * 31 + char.charCodeAt(0), 7);

/** The reference model: it remembers every allowed call and searches them all. */
class ReferenceSessions {
  readonly admitted: { readonly atMs: number; readonly session: string }[] = [];

  activeAt(nowMs: number): Set<string> {
    const live = this.admitted.filter(({ atMs }) => atMs + WINDOW_MS > nowMs);
    return new Set(live.map(({ session }) => session));
  }

  /** Distinct sessions in the fullest window. */
  most(): number {
    const windows = this.admitted.map(({ atMs: fromMs }) =>
      this.admitted.filter(({ atMs }) => atMs >= fromMs && atMs < fromMs + WINDOW_MS),
    );
    return Math.max(0, ...windows.map((calls) => new Set(calls.map(({ session }) => session)).size));
  }
}

type AnyCall = { readonly elapsedMs: number; readonly session: string; readonly ends: boolean | undefined };

const anyCalls: fc.Arbitrary<AnyCall[]> = fc.array(
  fc.record({
    elapsedMs: fc.oneof(fc.constant(0), fc.nat({ max: 3_000 }), fc.constantFrom(WINDOW_MS, WINDOW_MS - 1)),
    session: fc.nat({ max: 7 }).map((n) => `s${n}`),
    // How a call ends, possibly before it is sent.
    ends: fc.option(fc.boolean(), { nil: undefined }),
  }),
  { maxLength: 120 },
);

/** A decider and its reference model. */
class World {
  readonly reference = new ReferenceSessions();
  readonly #limit: number;
  readonly #rule: LimitRule;
  readonly #decider: Decider;
  readonly #open: number[] = [];
  #nowMs = 0;

  constructor(limit: number) {
    this.#limit = limit;
    this.#rule = sessionRule(limit);
    this.#decider = createDecider([this.#rule]);
  }

  get active(): Set<string> {
    return this.reference.activeAt(this.#nowMs);
  }

  get remaining(): number | undefined {
    const [first] = [...this.#decider.statusesByKey(this.#rule, this.#nowMs)];
    return first?.status.remaining;
  }

  call({ elapsedMs, session, ends }: AnyCall): void {
    this.#nowMs += elapsedMs;
    const hasRoom = this.active.has(session) || this.active.size < this.#limit;
    // A check beforehand gives the same result, and makes no session active.
    expect(this.#decider.check(requestOf(session), this.#nowMs).kind).toBe(hasRoom ? 'allow' : 'deny');
    const decision = this.#decider.decide(requestOf(session), this.#nowMs);
    expect(decision.kind).toBe(hasRoom ? 'allow' : 'deny');
    if (decision.kind === 'allow') {
      this.reference.admitted.push({ atMs: this.#nowMs, session });
      this.#open.push(decision.reservation);
    }
    const ended = ends === undefined ? undefined : this.#open.shift();
    // A call that was never sent leaves its session active.
    if (ended !== undefined) this.#decider.settle(ended, amounts({ Requests: ends ? 1 : 0 }), this.#nowMs);
  }
}

describe('a limit on sessions', () => {
  it('allows all calls of active sessions, and new sessions only up to the limit in any window', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 5 }), anyCalls, (limit, calls) => {
        const world = new World(limit);
        for (const call of calls) world.call(call);
        expect(world.reference.most()).toBeLessThanOrEqual(limit);
        if (calls.length > 0) expect(world.remaining).toBe(limit - world.active.size);
      }),
      { numRuns: 400 },
    );
  });

  it('reports when the least recently active session expires', () => {
    const decider = createDecider([sessionRule(2)]);
    decider.decide(requestOf('a'), 0);
    decider.decide(requestOf('b'), 1_000);
    decider.decide(requestOf('a'), 2_000);
    const refused = decider.decide(requestOf('c'), 3_000);
    expect(refused).toMatchObject({
      denial: {
        reason: 'SESSIONS_EXCEEDED',
        waitMs: 8_000,
        violations: [{ quota: 2, remaining: 0, requested: 1 }],
      },
    });
    expect(decider.decide(requestOf('c'), 10_999).kind).toBe('deny');
    expect(decider.decide(requestOf('c'), 11_000).kind).toBe('allow');
    // b is inactive, so it is a new session again.
    expect(waitOf(decider.decide(requestOf('b'), 11_000))).toBe(1_000);
  });

  it('staggers the retry times of denied sessions as slots become free', () => {
    const decider = createDecider([sessionRule(2)]);
    decider.decide(requestOf('a'), 0);
    decider.decide(requestOf('b'), 4_000);
    const sessions = ['c', 'd', 'e', 'f'];
    const dues = sessions.map((session) => 5_000 + (waitOf(decider.decide(requestOf(session), 5_000)) ?? 0));
    const byTime = sessions
      .map((session, at) => ({ session, dueMs: dues[at] ?? 0 }))
      .sort((a, b) => a.dueMs - b.dueMs);
    expect(byTime[0]?.dueMs).toBeGreaterThanOrEqual(10_000);
    expect(byTime[2]?.dueMs).toBeGreaterThanOrEqual(20_000);
    for (const { session, dueMs } of byTime)
      expect(decider.decide(requestOf(session), dueMs).kind).toBe('allow');
  });

  it('holds a new session until another becomes inactive, and serves calls from active sessions first', () => {
    const rule = sessionRule(1, { onLimit: { action: 'Hold', maxWait: '5s' } });
    const decider = createDecider([rule]);
    const mayHold = { hold: { maxHoldMs: 60_000 } };
    decider.decide(requestOf('a'), 0);
    expect(decider.decide(requestOf('b', {}, mayHold), 6_000).kind).toBe('hold');
    expect(decider.decide(requestOf('a', {}, mayHold), 7_000).kind).toBe('allow');
    // Session a stays active for ten more seconds, which is longer than b may be held.
    expect(decider.wake(10_000)).toEqual([]);
    expect(decider.wake(11_000)).toMatchObject([{ decision: { kind: 'deny' } }]);
    expect(decider.decide(requestOf('b', {}, mayHold), 13_000).kind).toBe('hold');
    expect(decider.wake(17_000)).toMatchObject([{ decision: { kind: 'allow' } }]);
  });

  it('treats a session that returns exactly at expiry as new, despite simultaneous arrivals', () => {
    const decider = createDecider([sessionRule(1)]);
    decider.decide(requestOf('a'), 0);
    expect(decider.decide(requestOf('a'), WINDOW_MS).kind).toBe('allow');
    expect(decider.decide(requestOf('b'), WINDOW_MS).kind).toBe('deny');
  });

  it('counts the sessions of each key separately', () => {
    const decider = createDecider([sessionRule(1, { per: ['user'] })]);
    expect(decider.decide(requestOf('s', { user: 'ada' }), 0).kind).toBe('allow');
    expect(decider.decide(requestOf('s', { user: 'bob' }), 0).kind).toBe('allow');
    expect(decider.decide(requestOf('t', { user: 'bob' }), 0).kind).toBe('deny');
  });

  it('does not activate a session that another limit denies', () => {
    const calls = createRule({ limit: 'calls', shape: { capacity: 1, limit: 1, windowMs: 60_000 } });
    const decider = createDecider([sessionRule(2), calls]);
    decider.decide(requestOf('a'), 0);
    for (const session of ['b', 'c', 'd']) expect(decider.decide(requestOf(session), 0).kind).toBe('deny');
    const [active] = [...decider.statusesByKey(sessionRule(2), 0)];
    expect(active?.status.remaining).toBe(1);
  });

  it('in Shadow mode, reports the sessions that it would have denied and does not count them as active', () => {
    const decider = createDecider([sessionRule(1, { mode: 'Shadow' })]);
    expect(allowedOf(decider.decide(requestOf('a'), 0)).shadow).toBeUndefined();
    for (let i = 0; i < 2; i++) {
      const { shadow } = allowedOf(decider.decide(requestOf('b'), 5_000));
      expect(shadow).toMatchObject({ reason: 'SESSIONS_EXCEEDED', waitMs: 5_000 });
    }
    expect(allowedOf(decider.decide(requestOf('b'), 10_000)).shadow).toBeUndefined();
  });

  it('forbids all calls if the limit is 0', () => {
    const rule = sessionRule(0, { onLimit: undefined, warnAt: [] });
    expect(createDecider([rule]).decide(requestOf('a'), 0)).toMatchObject({
      denial: { class: 'FORBIDDEN', reason: 'LIMIT_IS_ZERO' },
    });
  });

  it('keeps active sessions when its amount changes', () => {
    const decider = createDecider([sessionRule(3)]);
    for (const session of ['a', 'b', 'c']) decider.decide(requestOf(session), 0);
    decider.apply({ revision: 2, rules: [sessionRule(1)], tools: [] }, 1);
    expect(decider.decide(requestOf('a'), 5_000).kind).toBe('allow');
    expect(waitOf(decider.decide(requestOf('d'), 5_000))).toBe(10_000);
    decider.apply({ revision: 3, rules: [sessionRule(4)], tools: [] }, 5_000);
    expect(decider.decide(requestOf('d'), 5_000).kind).toBe('allow');
    expect(decider.decide(requestOf('e'), 5_000).kind).toBe('deny');
  });

  it("copies a shared bucket's active session count to a key that leaves that bucket", () => {
    const decider = new Decider({ maxBuckets: 1, maxKeysPerAgent: 10, maxChains: 10 });
    const rule = sessionRule(2, { per: ['user'] });
    decider.apply({ revision: 1, rules: [rule], tools: [] }, 0);
    const first = allowedOf(decider.decide(requestOf('x', { user: 'first' }), 0));
    decider.settle(first.reservation, undefined, 0);
    decider.decide(requestOf('y', { user: 'late' }), 9_000);
    decider.sweep(WINDOW_MS);
    // The bucket of `first` was evicted, so `late` gets one of its own.
    expect(decider.decide(requestOf('z', { user: 'late' }), WINDOW_MS).kind).toBe('allow');
    expect(waitOf(decider.decide(requestOf('w', { user: 'late' }), WINDOW_MS))).toBe(WINDOW_MS);
  });

  it('starts empty after a restart, because active sessions are not saved', () => {
    expect(isDurable(sessionRule(20).shape)).toBe(false);
    expect(isDurable({ ...sessionRule(20).shape, windowMs: 3_600_000 })).toBe(false);
  });

  it('does not retain denied or inactive sessions', () => {
    const decider = createDecider([sessionRule(3)]);
    for (let i = 0; i < 5_000; i++) {
      const decision = decider.decide(requestOf(`s${i}`), 0);
      if (decision.kind === 'allow') decider.settle(decision.reservation, undefined, 0);
    }
    const [full] = [...decider.statusesByKey(sessionRule(3), 0)];
    expect(full?.status.remaining).toBe(0);
    expect(decider.counts.keys.trusted).toBe(1);
    decider.sweep(WINDOW_MS - 1);
    expect(decider.counts.keys.trusted).toBe(1);
    decider.sweep(2 * WINDOW_MS);
    expect(decider.counts.keys.trusted).toBe(0);
  });
});

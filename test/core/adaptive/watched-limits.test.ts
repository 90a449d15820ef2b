import { describe, expect, it } from 'vitest';
import { AdaptiveLimits } from '../../../core/adaptive/adaptive-limits.ts';
import type { WatchedCall } from '../../../core/adaptive/watched-call.ts';
import type { Call } from '../../../core/call/call.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { AdaptiveTarget } from '../../../core/policy/policy.ts';
import { createDecider } from '../decide/obedient-callers.ts';
import { costOf, createCall, createRule, withOverrides } from '../sample-rules.ts';

const COST = costOf({ Requests: 1, TotalTokens: 20 });
const SHAPE = { capacity: 2_000, limit: 2_000, windowMs: 1_000 };
const PLAIN = createRule({ shape: SHAPE, limit: 'plain' });

const targetOf = (upstream: string, errorPercent?: number): AdaptiveTarget => ({
  upstreams: ['unused', upstream],
  latency: undefined,
  errorPercent,
});

/** A limit of 100 calls per second that by default can shrink to 10 %. */
function adapting(targets = [targetOf('*')], minPercent = 10): LimitRule {
  const adaptive = { targets, minPercent, mode: 'Enforce' } as const;
  return createRule({ shape: SHAPE, unit: 'TotalTokens', match: { upstreams: ['open*'] }, adaptive });
}

/** Adaptive limits with their decider, and a clock. */
class Process {
  nowMs = 0;
  readonly decider = createDecider([]);
  readonly limits = new AdaptiveLimits(this.decider);

  constructor(...rules: LimitRule[]) {
    this.apply(...rules);
  }

  /** The name and the quota of each rule. */
  get enforced(): string[] | undefined {
    return this.decider.policySet?.rules.map(({ limit, quota }) => `${limit} ${quota}`);
  }

  apply(...rules: LimitRule[]): void {
    this.limits.apply({ revision: 1, rules, tools: [] }, this.nowMs);
  }

  decide(call: Call = createCall()): Decision {
    const request = {
      call,
      cost: COST,
      metering: 'complete',
      hold: { maxHoldMs: 0 },
      callerHash: () => 0,
    } as const;
    return this.decider.decide(request, this.nowMs);
  }

  send(given: Partial<Call> = {}): WatchedCall | undefined {
    const call = createCall(given);
    const decision = this.decide(call);
    if (decision.kind !== 'allow') throw new Error('it was not allowed');
    return this.limits.watch(call, decision.chain, COST, this.nowMs);
  }

  /** Fails five calls and advances one second. Returns whether the enforced rules changed. */
  fail(given?: Partial<Call>): boolean {
    for (let i = 0; i < 5; i++) this.send(given)?.end('failed', undefined, this.nowMs);
    this.nowMs += 1_000;
    return this.limits.step(this.nowMs);
  }
}

describe('a call is monitored for upstream degradation', () => {
  it('only while an adaptive limit exists', () => {
    const processes = [new Process(PLAIN), new Process(PLAIN, adapting())];
    expect(processes.map(({ limits }) => limits.isOn)).toEqual([false, true]);
    expect(processes.map((process) => process.send() !== undefined)).toEqual([false, true]);
  });

  it.each<[string, Partial<Call>]>([
    ['no target matches its upstream', { upstream: 'openrouter' }],
    ['the limit does not name its upstream', { upstream: 'other' }],
    ['its upstream name contains a glob character', { upstream: 'opena*' }],
  ])('unless %s', (_, call) => {
    expect(new Process(PLAIN, adapting([targetOf('opena*'), targetOf('other')])).send(call)).toBeUndefined();
  });

  it("unless it is a tool call in a model's response", () => {
    const process = new Process(adapting());
    const decision = process.decide();
    if (decision.kind !== 'allow') throw new Error('it was not allowed');
    expect(process.limits.watch(createCall({ isFromModel: true }), decision.chain, COST, 0)).toBeUndefined();
  });

  it('for at most 64 upstreams per limit', () => {
    const process = new Process(adapting());
    for (let i = 0; i < 65; i++) process.send({ upstream: `open${i}` });
    expect(process.limits.adaptations.map(({ upstream }) => upstream).slice(63)).toEqual(['open63']);
  });
});

describe('degradation', () => {
  it('adds a rule for the affected upstream and is reported once', () => {
    const process = new Process(PLAIN, adapting());
    const reported: unknown[] = [];
    process.limits.onChange(({ upstream, cause }) => reported.push([upstream, cause]));
    process.send({ upstream: 'openrouter' });
    expect([process.fail(), process.limits.step(1_100)]).toEqual([true, false]);
    expect(process.enforced).toEqual(['plain 2000', 'limit 2000', 'limit:shrunk 100']);
    expect(reported).toEqual([['openai', 'failing']]);
  });

  it.each([
    {
      when: 'the first caller has a higher override',
      part: 'user',
      quota: 2_000,
      value: 'ann',
      amount: 200_000,
    },
    {
      when: 'the first caller has the base amount',
      part: 'user',
      quota: 200_000,
      value: 'bob',
      amount: 2_000,
    },
    { when: 'the base amount is 0', part: 'user', quota: 0, value: 'ann', amount: 2_000 },
    {
      when: 'the upstream has a lower override',
      part: 'upstream',
      quota: 200_000,
      value: 'openai',
      amount: 2_000,
    },
  ] as const)(
    'shrinks a limit that has overrides, starting from its lowest amount, when $when',
    ({ part, quota, value, amount }) => {
      const shape = { ...SHAPE, capacity: quota, limit: quota };
      const rule = withOverrides({ ...adapting(), per: [part], shape, quota }, [{ [part]: value }, amount]);
      const [process, edited] = [new Process(rule), new Process(rule)];
      edited.send({ user: 'ann' })?.end('failed', undefined, 0);
      edited.apply(rule);
      for (const each of [process, edited]) {
        each.fail({ user: 'ann' });
        expect(each.enforced?.at(-1)).toBe('limit:shrunk 100');
      }
    },
  );

  it.each([
    ['persists under a new policy that still has its target', adapting(), ['limit:shrunk 100']],
    ['ends under a new policy that lacks its target', adapting([targetOf('other')]), []],
  ])('%s', (_, rule, added) => {
    const process = new Process(adapting());
    process.fail();
    process.apply(rule);
    expect(process.enforced?.slice(1)).toEqual(added);
  });

  it.each([
    ['objective', adapting([targetOf('*', 90)]), []],
    ['minPercent', adapting(undefined, 50), ['limit:shrunk 500']],
  ])('uses the %s from the newest policy', (_, rule, added) => {
    const process = new Process(adapting());
    process.send()?.end('left', undefined, 0);
    process.apply(rule);
    process.fail();
    expect(process.enforced?.slice(1)).toEqual(added);
  });
});

describe('a pause', () => {
  const ask = (call: WatchedCall | undefined, retryAfterMs: number, nowMs: number): void =>
    call?.recordResponse({ status: 503, retryAfterMs, limits: [] }, 1, nowMs);

  it.each([
    ['for the requested duration', [2_000], 2_000],
    ['until the latest requested end time', [2_000, 3_000, 1_000], 3_000],
    ['at most 30 s', [86_400_000], 30_000],
  ])('lasts %s', (_, askedMs, pauseMs) => {
    const process = new Process(adapting());
    const calls = askedMs.map(() => process.send());
    for (const [at, ms] of askedMs.entries()) ask(calls[at], ms, 0);
    process.nowMs = pauseMs - 1;
    process.limits.step(process.nowMs);
    expect(process.decide().kind).toBe('deny');
    process.nowMs = pauseMs + 1;
    expect(process.decide().kind).toBe('allow');
    process.limits.step(process.nowMs);
    expect(process.enforced).toEqual(['limit 2000']);
  });

  it.each([
    ['no limit', PLAIN],
    ['no target', adapting([targetOf('other')])],
  ])('is not triggered by an in-flight call after a new policy leaves %s for its upstream', (_, rule) => {
    const process = new Process(adapting());
    const open = process.send();
    process.apply(rule);
    ask(open, 2_000, 0);
    expect(process.decide().kind).toBe('allow');
  });
});

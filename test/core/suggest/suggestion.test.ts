import { describe, expect, it } from 'vitest';
import { MINUTE_MS } from '../../../core/common/time-units.ts';
import type { ObservedCall, ObservedUsage } from '../../../core/suggest/observed-call.ts';
import { type SuggestedLimit, type SuggestOptions, suggestLimits } from '../../../core/suggest/suggestion.ts';
import { UsageProfile } from '../../../core/suggest/usage-profile.ts';
import { observed } from './observed.ts';

const OPTIONS: SuggestOptions = {
  units: ['Requests', 'TotalTokens', 'USD', 'Concurrency'],
  headroom: 1.5,
  spanMs: MINUTE_MS,
};

type Given = Partial<ObservedCall> & Partial<ObservedUsage> & { readonly atOnce?: number };

function suggest(calls: readonly Given[], options: Partial<SuggestOptions> = {}): SuggestedLimit[] {
  const profile = new UsageProfile();
  for (const { inputTokens = 100, outputTokens = 0, costMicros = 10, atOnce = 1, ...call } of calls) {
    profile.add({
      call: observed(call.atMs ?? 0, call),
      use: { inputTokens, outputTokens, costMicros },
      atOnce: [atOnce, atOnce, atOnce, atOnce],
    });
  }
  profile.finish();
  return suggestLimits(profile, { ...OPTIONS, ...options });
}

/** Generates `perMinute` calls at the start of each minute. */
function steady(minutes: number, perMinute: number, given: Given = {}): Given[] {
  return Array.from({ length: minutes * perMinute }, (_, i) => ({
    ...given,
    atMs: Math.floor(i / perMinute) * MINUTE_MS,
  }));
}

function ratesOf(limits: readonly SuggestedLimit[], name: string): (readonly [number, number | undefined])[] {
  const bound = limits.find((limit) => limit.name === name)?.bound;
  return bound?.kind === 'rates' ? bound.rates.map(({ limit, burst }) => [limit, burst]) : [];
}

function names(limits: readonly SuggestedLimit[]): string[] {
  return limits.map(({ name }) => name);
}

describe('suggested limits', () => {
  it('are the 99th percentile of active windows plus headroom, ignoring one outlier in 200', () => {
    const calls = [...steady(199, 4), ...steady(1, 400).map((call) => ({ ...call, atMs: 300 * MINUTE_MS }))];
    expect(ratesOf(suggest(calls), 'requests-per-agent')[0]?.[0]).toBe(6);
    expect(ratesOf(suggest(calls, { headroom: 1 }), 'requests-per-agent')[0]?.[0]).toBe(4);
  });

  it('fit the heaviest agent, however many light ones there are', () => {
    const small = Array.from({ length: 20 }, (_, i) => steady(100, 1, { agent: `small-${i}` })).flat();
    const busy = steady(10, 100, { agent: 'busy' });
    const calls = [...small, ...busy].sort((a, b) => (a.atMs ?? 0) - (b.atMs ?? 0));
    expect(ratesOf(suggest(calls), 'requests-per-agent')[0]?.[0]).toBe(150);
  });

  it('have a burst that is based on ten-second windows and fits the largest call', () => {
    // Ten calls in each minute, one every six seconds.
    const spread = Array.from({ length: 1_000 }, (_, i) => ({ atMs: i * 6_000 }));
    expect(ratesOf(suggest(spread), 'requests-per-agent')).toEqual([[15, 3]]);
    const [rate] = ratesOf(
      suggest([...spread, { atMs: 6_000_000, inputTokens: 50_000 }]),
      'total-tokens-per-agent',
    );
    expect(rate).toEqual([1_600, 50_000]);
  });

  it('have a burst that covers all six ten-second windows in 99 of 100 minutes', () => {
    // Three of 600 windows are busy. That is 0.5 % of the windows, but one minute in 33.
    const calls = Array.from({ length: 600 }, (_, i) =>
      Array.from({ length: i % 200 === 0 ? 20 : 1 }, () => ({ atMs: i * 10_000 })),
    ).flat();
    expect(ratesOf(suggest(calls), 'requests-per-agent')).toEqual([[38, 30]]);
  });

  it('use hourly or daily windows only if the log spans at least two such windows, and never allow less than the per-minute limit', () => {
    const calls = steady(240, 3);
    expect(ratesOf(suggest(calls, { spanMs: 119 * MINUTE_MS }), 'requests-per-agent')).toHaveLength(1);
    const [minute, hour, ...more] = ratesOf(
      suggest(calls, { spanMs: 240 * MINUTE_MS }),
      'requests-per-agent',
    );
    expect([minute?.[0], hour?.[0], more]).toEqual([5, 270, []]);
    // The busy minutes all fall in one of 150 hours, so they are over 1 % of minutes but under 1 % of hours.
    const idle = Array.from({ length: 150 }, (_, i) => ({ atMs: (i + 2) * 60 * MINUTE_MS }));
    const rates = ratesOf(
      suggest([...steady(60, 50), ...idle], { spanMs: 47 * 60 * MINUTE_MS }),
      'requests-per-agent',
    );
    expect(rates.map(([limit]) => limit)).toEqual([75, 75]);
  });

  it('are split by user, tool or model only if the agent has more than one', () => {
    expect(names(suggest(steady(3, 2)))).toEqual([
      'requests-per-agent',
      'total-tokens-per-agent',
      'concurrency-per-agent',
      'usd-per-agent',
    ]);
    const tools = steady(3, 2, { kind: 'HTTP', inputTokens: 0, costMicros: 0, model: 'unknown' });
    const two = tools.map((call, i) => ({ ...call, tool: i % 2 === 0 ? 'send' : 'read', user: `u${i % 2}` }));
    const limits = suggest(two);
    expect(names(limits)).toEqual([
      'requests-per-agent',
      'concurrency-per-agent',
      'requests-per-user',
      'concurrency-per-user',
      'requests-per-tool',
      'concurrency-per-tool',
    ]);
    expect(limits.at(-1)?.kinds).toEqual(['HTTP']);
  });

  it('measure concurrency as the peak per minute', () => {
    const limits = suggest(steady(10, 3).map((call, i) => ({ ...call, atOnce: 1 + (i % 3) })));
    expect(limits.find(({ unit }) => unit === 'Concurrency')?.bound).toMatchObject({ kind: 'max', max: 5 });
  });

  it('omit the dollar limit if over 1 percent of calls are unpriced, and also the token limit if those calls are unreadable', () => {
    const unpriced = [...steady(98, 1), ...steady(2, 1, { costMicros: 0 })];
    const unreadable = steady(2, 1, { kind: 'HTTP', model: 'unreadable', inputTokens: 0, costMicros: 0 });
    expect(names(suggest(unpriced))).not.toContain('usd-per-agent');
    expect(names(suggest(unpriced))).toContain('total-tokens-per-agent');
    expect(names(suggest([...steady(98, 1), ...unreadable]))).toEqual([
      'requests-per-agent',
      'concurrency-per-agent',
    ]);
    expect(names(suggest([...steady(198, 1), ...unreadable]))).toContain('usd-per-agent');
  });

  it('use the requested units', () => {
    expect(names(suggest(steady(3, 2), { units: ['OutputTokens', 'InputTokens'] }))).toEqual([
      'input-tokens-per-agent',
    ]);
  });

  it('track the first 32 agents separately regardless of usage, and merge later agents', () => {
    const agents = (count: number): Given[] => Array.from({ length: count }, (_, i) => ({ agent: `a${i}` }));
    const [apart] = suggest([...agents(31), ...steady(1, 7, { agent: 'late' })]);
    expect(apart?.bound).toMatchObject({ rates: [{ limit: 11, seen: { agent: 'late', windows: 1 } }] });
    const [shared] = suggest([...agents(500), ...steady(1, 7, { agent: 'late' })]);
    expect(shared?.bound).toMatchObject({ rates: [{ limit: 2, seen: { windows: 1 } }] });
  });
});

describe('a budget for each session', () => {
  /** Conversations of three calls each, and one that loops. */
  const talks = (given: Given = {}): Given[] => [
    ...Array.from({ length: 600 }, (_, at) => ({ ...given, session: `talk-${at % 200}` })),
    ...Array.from({ length: 90 }, () => ({ ...given, session: 'loop' })),
  ];
  const ofSessions = (limits: readonly SuggestedLimit[]) => limits.filter(({ kind }) => kind === 'session');

  it('is the 99th percentile of what a session spends in a day, plus headroom', () => {
    expect(ofSessions(suggest(talks({ costMicros: 10_000 }), { headroom: 2 }))).toMatchObject([
      { name: 'usd-per-session', agents: [], bound: { kind: 'budget', limit: expect.closeTo(60_000, -4) } },
    ]);
  });

  it('counts tokens if the models have no price', () => {
    expect(names(ofSessions(suggest(talks({ costMicros: 0 }))))).toEqual(['total-tokens-per-session']);
  });

  it('leaves out an agent that names no sessions, because all calls of its pod would share one', () => {
    const batch = steady(1, 500, { agent: 'batch' });
    expect(ofSessions(suggest(batch))).toEqual([]);
    expect(ofSessions(suggest([...talks(), ...batch]))).toMatchObject([{ agents: ['a'] }]);
    expect(ofSessions(suggest([...talks(), ...steady(1, 50)]))).toEqual([]);
  });

  it('is not suggested from a log that is too short to show whole sessions', () => {
    const calls = [0, 50_000].flatMap((atMs) => ['a', 'b'].map((session) => ({ atMs, session })));
    expect(ofSessions(suggest(calls))).toEqual([]);
    expect(ofSessions(suggest(calls, { spanMs: 2 * MINUTE_MS }))).toHaveLength(1);
  });

  it('keeps the sessions of two users apart, even if they have the same name', () => {
    const calls = ['ann', 'bob'].map((user) => ({ user, session: '1', costMicros: 10_000 }));
    expect(ofSessions(suggest(calls, { headroom: 1 }))).toMatchObject([{ bound: { limit: 10_000 } }]);
  });
});

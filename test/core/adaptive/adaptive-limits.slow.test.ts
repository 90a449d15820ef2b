import { describe, expect, it } from 'vitest';
import type { Call } from '../../../core/call/call.ts';
import { AdaptiveProcess, type Outcome, planOf } from './adaptive-process.ts';
import {
  createWorld,
  DROPS,
  FLAPS,
  FROM_MS,
  figuresOf,
  keepCalling,
  RATE,
  runHalvedProvider,
  runServers,
  servedIn,
  specOf,
} from './scenarios.ts';
import { createAnswering, type Target } from './targets.ts';

const seed = 1;
const OBJECTIVE = 'latency: {objective: 400ms}';
const ROOMY = { workers: () => 10_000 };
const SLOWER = { ...ROOMY, workMs: (nowMs: number) => (nowMs < FROM_MS ? 200 : 600) };

/** Calls per second that a target received between 40 and 60 s. */
function latePerS({ visits }: Target): number {
  return visits.filter(({ cameMs }) => cameMs >= 40_000 && cameMs < 60_000).length / 20;
}

describe('a target that loses 60 % of its capacity for 120 s', () => {
  it.each([
    ['a rate limit with a learned latency baseline', specOf()],
    ['a rate limit with a latency objective', specOf(RATE, OBJECTIVE)],
    [
      'a token rate limit of three times the usage',
      specOf('unit: TotalTokens, rates: [{limit: 16M, window: 1m}]'),
    ],
    ['a concurrency limit', specOf('unit: Concurrency, max: 50')],
  ])(
    'serves 94 percent of its capacity, is slow for at most 4 s and recovers within 15 s under %s',
    (_, spec) => {
      const { targets } = runServers({ seed, spec }, [DROPS]);
      const figures = figuresOf(targets[0], DROPS);
      expect(figures.servedPercent).toBeGreaterThanOrEqual(94);
      expect(figures.leastPercent).toBeGreaterThanOrEqual(80);
      expect(figures.slowS).toBeLessThanOrEqual(4);
      expect(figures.backS).toBeLessThanOrEqual(15);
    },
  );

  it('returns to its configured limit after recovery, and each limit change is reported once', () => {
    const { processes } = runServers({ seed, perS: 70 }, [DROPS]);
    expect(processes[0].news.map(({ cause }) => cause)).toEqual(['slow', undefined]);
    expect(processes[0].decider.policySet?.rules).toHaveLength(1);
  });

  it('rejects few calls if it returns 503 instead of slowing down', () => {
    const server = { ...DROPS, longestQueue: 4 };
    const { failed, servedPercent } = figuresOf(runServers({ seed }, [server]).targets[0], server);
    // 6,000 calls would overload the target.
    expect(failed).toBeLessThan(600);
    expect(servedPercent).toBeGreaterThanOrEqual(94);
  });

  it('is protected when a second target also degrades, and a healthy target is unaffected', () => {
    const { targets } = runServers({ seed, spec: specOf(`${RATE}, per: [upstream]`) }, [DROPS, DROPS, ROOMY]);
    const [first, second, third] = targets.map((target) => figuresOf(target, DROPS));
    for (const figures of [first, second]) {
      expect(figures?.servedPercent).toBeGreaterThanOrEqual(94);
      expect(figures?.slowS).toBeLessThanOrEqual(6);
    }
    expect(third?.servedPercent).toBeGreaterThan((100 * 88) / 40);
  });

  it('is protected by four independent sidecars', () => {
    const figures = figuresOf(runServers({ seed, sidecars: 4 }, [DROPS]).targets[0], DROPS);
    expect(figures.servedPercent).toBeGreaterThanOrEqual(94);
    expect(figures.slowS).toBeLessThanOrEqual(10);
  });

  it('is protected under a per-user limit even if no user reaches that limit', () => {
    const spec = specOf('unit: Requests, per: [user], rates: [{limit: 10, window: 1s}]');
    const { targets } = runServers(
      { seed, spec, toCall: ({ choices }) => ({ user: `u${choices.between(1, 500)}` }) },
      [DROPS],
    );
    expect(figuresOf(targets[0], DROPS).slowS).toBeLessThanOrEqual(5);
  });

  it('receives every call in Shadow mode, and would-be denials are counted', () => {
    const { denied, processes } = runServers(
      { seed, spec: specOf(RATE, OBJECTIVE, 'mode: Shadow'), ms: 40_000 },
      [DROPS],
    );
    expect(denied).toBe(0);
    expect(processes[0].shadowed).toBeGreaterThan(400);
    expect(processes[0].share).toBeLessThan(0.4);
  });
});

it('a flapping target is slow for at most four seconds at a time and serves most of its capacity', () => {
  const { slowS, servedPercent } = figuresOf(runServers({ seed }, [FLAPS]).targets[0], FLAPS);
  expect(slowS).toBeLessThanOrEqual(6 * 4);
  expect(servedPercent).toBeGreaterThanOrEqual(65);
});

describe('a healthy target', () => {
  it.each([
    ['is always slow, with some much slower responses', { ...ROOMY, workMs: () => 5_000, sigma: 1 }],
    ['fails less often than the objective tolerates', { ...ROOMY, failing: 0.02 }],
  ])('keeps its limit when it %s', (_, server) => {
    expect(runServers({ seed }, [server]).processes[0].news).toEqual([]);
  });

  it('regains its limit when a slowdown is independent of load', () => {
    const { targets, processes } = runServers({ seed, ms: 60_000 }, [SLOWER]);
    expect(processes[0].news.map(({ cause }) => cause)).toEqual(['slow', undefined]);
    expect(servedIn(targets[0], 45_000, 60_000) / 15).toBeGreaterThan(85);
  });

  it('regains its limit when it stays slightly slower after recovery', () => {
    const workMs = (nowMs: number): number => (nowMs < FROM_MS ? 200 : nowMs < 60_000 ? 2_000 : 260);
    const trial = { seed, spec: specOf(RATE, 'latency: {objective: 800ms}'), perS: 30, ms: 210_000 };
    const { news } = runServers(trial, [{ ...ROOMY, workMs }]).processes[0];
    expect(news.map(({ cause }) => cause)).toEqual(['slow', undefined]);
  });

  it('keeps its limit when slow and fast tools are mixed', () => {
    const world = createWorld(seed);
    const process = new AdaptiveProcess(world, planOf(specOf()));
    keepCalling(world, 40, () => process.call({ tool: 'find' }, createAnswering(world, 20), () => undefined));
    world.agenda.run(10_000);
    keepCalling(world, 40, () =>
      process.call({ tool: 'report' }, createAnswering(world, 2_000), () => undefined),
    );
    world.agenda.run(20_000);
    expect(process.news).toEqual([]);
  });

  it('keeps its limit when non-streamed model responses exceed the latency objective', () => {
    const trial = {
      seed,
      spec: specOf(RATE, OBJECTIVE),
      ms: 40_000,
      toCall: (): Partial<Call> => ({ kind: 'LLM' }),
    };
    expect(runServers(trial, [SLOWER]).processes[0].news).toEqual([]);
  });
});

describe('a burst of a thousand calls', () => {
  it.each([
    ['fail faster than the others succeed', { status: 500, ms: 10 }],
    ['are slow and finish last', { status: 200, ms: 450 }],
  ])('does not count as degradation when 3 percent of the calls %s', (_, odd) => {
    const world = createWorld(seed);
    const process = new AdaptiveProcess(world, planOf(specOf(RATE.replace('100', '1000'), OBJECTIVE)));
    for (let at = 0; at < 1_000; at++) {
      const { status, ms } = at % 33 === 0 ? odd : { status: 200, ms: 300 };
      process.call({}, createAnswering(world, ms, status), () => undefined);
    }
    world.agenda.run(6_000);
    expect(process.news).toEqual([]);
  });
});

describe('minPercent', () => {
  it.each([
    ['a rate', RATE],
    ['a token rate', 'unit: TotalTokens, rates: [{limit: 6M, window: 1m}]'],
    [
      'the faster of two rates',
      'unit: Requests, rates: [{limit: 100k, window: 1h}, {limit: 100, window: 1s}]',
    ],
    ['a concurrency limit', 'unit: Concurrency, max: 60'],
  ])('is the floor for %s while the target misses its objective', (_, limit) => {
    const { targets } = runServers({ seed, spec: specOf(limit, OBJECTIVE, 'minPercent: 20'), ms: 61_000 }, [
      SLOWER,
    ]);
    expect(latePerS(targets[0])).toBeCloseTo(20, -0.5);
  });

  it("applies to the sidecars' combined usage, not to the full limit for each sidecar", () => {
    const spec = specOf(RATE, OBJECTIVE, 'minPercent: 20');
    const perS = latePerS(runServers({ seed, spec, sidecars: 4, ms: 61_000 }, [SLOWER]).targets[0]);
    expect(perS).toBeGreaterThan(0.2 * 80);
    expect(perS).toBeLessThan(0.2 * 150);
  });
});

it('throttles an unresponsive target before any call has completed', () => {
  const hangs = { ...ROOMY, workMs: (nowMs: number) => (nowMs < FROM_MS ? 200 : 1e6) };
  expect(runServers({ seed, ms: FROM_MS + 5_000 }, [hangs]).processes[0].share).toBeCloseTo(0.05);
});

it('a degraded target causes a local limit to be added and leaves the shared limit unchanged', () => {
  const spec = specOf(RATE, OBJECTIVE);
  const { processes } = runServers({ seed, spec, sidecars: 2, ms: FROM_MS + 5_000 }, [DROPS]);
  expect(processes[0].decider.policySet?.rules).toEqual([
    ...planOf(spec, 'cluster').rules,
    expect.objectContaining({ limit: 'calls:shrunk', shared: false }),
  ]);
});

it('a sidecar that calls every twenty seconds shrinks its limit and restores it on recovery', () => {
  const server = { ...ROOMY, workMs: (nowMs: number) => (nowMs < 400_000 ? 15_000 : 200) };
  const trial = { seed, spec: specOf(RATE, OBJECTIVE), sidecars: 2, perS: 0.1, ms: 600_000 };
  const { news } = runServers(trial, [server]).processes[0];
  expect([news[0]?.cause, news.at(-1)?.cause]).toEqual(['slow', undefined]);
});

it('errors.objective sets the tolerated failure rate', () => {
  const causes = (percent: number) =>
    runServers({ seed, spec: specOf(RATE, `errors: {objective: ${percent}}`), ms: 20_000 }, [
      { ...ROOMY, failing: 0.15 },
    ]).processes[0].news.map(({ cause }) => cause);
  expect([causes(25), causes(8)[0]]).toEqual([[], 'failing']);
});

describe('a provider that halves its limit', () => {
  const without = runHalvedProvider({ seed, reportsLimits: true, isGoverned: false });

  it.each([1, 10])(
    'returns 99 percent fewer 429s at similar throughput if it reports the new limit (%d sidecars)',
    (sidecars) => {
      const { got429, served } = runHalvedProvider({ seed, sidecars, reportsLimits: true, isGoverned: true });
      expect(got429).toBeLessThanOrEqual(without.got429 / 100);
      expect(served / without.served).toBeGreaterThan(0.97);
    },
  );
});

it('two models with equal provider limits are not throttled while both have quota left', () => {
  const world = createWorld(seed);
  const process = new AdaptiveProcess(world, planOf(specOf()));
  for (const [model, remaining] of [
    ['roomy', 5_900],
    ['busy', 2_900],
  ] as const) {
    const limits = [{ name: 'requests', perMinute: 6_000, remaining }];
    const target: Target = {
      visits: [],
      take: (answered) => answered({ status: 200, retryAfterMs: 0, limits }),
    };
    keepCalling(world, 10, () => process.call({ kind: 'LLM', model }, target, () => undefined));
  }
  world.agenda.run(10_000);
  expect(process.news).toEqual([]);
});

describe('API keys that are low on quota', () => {
  /**
   * Returns the causes of a limit reduction when these users call alongside one whose calls succeed. Each user has a
   * separate API key.
   */
  function causesBeside(users: readonly string[], status: number) {
    const world = createWorld(seed);
    const process = new AdaptiveProcess(world, planOf(specOf()));
    const short: Target = {
      visits: [],
      take: (answered) => {
        const remaining = 500 - Math.floor(world.agenda.nowMs / 20);
        answered({ status, retryAfterMs: 0, limits: [{ name: 'tokens', perMinute: 6_000, remaining }] });
      },
    };
    keepCalling(world, 10, () =>
      process.call({ user: 'served' }, createAnswering(world, 10), () => undefined),
    );
    world.agenda.run(1_000);
    for (const user of users) keepCalling(world, 10, () => process.call({ user }, short, () => undefined));
    world.agenda.run(9_000);
    return process.news.map(({ cause }) => cause);
  }

  it.each([
    ['get 429', 429, 'failing'],
    ['have little quota left', 200, 'ceiling'],
  ])(
    'shrink the limit for all callers when two keys %s, but not when only one key does',
    (_, status, cause) => {
      expect(causesBeside(['one'], status)).toEqual([]);
      expect(causesBeside(['one', 'two'], status)).toContain(cause);
    },
  );
});

describe('Retry-After', () => {
  /**
   * Sends calls at these times after the target returned Retry-After. Returns when each reached the target, or its
   * announced wait.
   */
  function afterPause(retryAfterMs: number, timesMs: readonly number[]): (number | Outcome)[] {
    const world = createWorld(seed);
    const { agenda } = world;
    const process = new AdaptiveProcess(world, planOf(specOf()));
    const answering = (status: number): Target => ({
      visits: [],
      take: (answered) => answered({ status, retryAfterMs, limits: [] }),
    });
    const results: (number | Outcome)[] = [];
    process.call({}, answering(429), () => undefined);
    for (const [at, atMs] of timesMs.entries()) {
      const done = (outcome: Outcome): void => {
        results[at] = outcome.status === 200 ? agenda.nowMs : outcome;
      };
      agenda.at(atMs, () => process.call({}, answering(200), done));
    }
    agenda.run(40_000);
    return results;
  }

  it('denies calls with the remaining wait, or holds them if the wait is short', () => {
    const [early, late, after] = afterPause(10_000, [1_000, 9_000, 11_000]);
    expect(early).toMatchObject({ denial: { class: 'THROTTLED' }, waitMs: expect.closeTo(9_000, -3.5) });
    expect([late, after]).toEqual([expect.closeTo(10_001, -0.5), 11_000]);
  });

  it('pauses until the latest retry time instead of adding up the waits', () => {
    const world = createWorld(seed);
    const process = new AdaptiveProcess(world, planOf(specOf()));
    for (const ms of [100, 200, 300])
      process.call({}, createAnswering(world, ms, 503, 10_000), () => undefined);
    world.agenda.run(1_300);
    let announcedMs = 0;
    process.call({}, createAnswering(world, 0), ({ waitMs }) => {
      announcedMs = waitMs;
    });
    expect(announcedMs).toBeGreaterThanOrEqual(9_000);
    expect(announcedMs).toBeLessThan(10_500);
  });

  it('from before a policy was removed and re-added does not extend a later, shorter pause', () => {
    const world = createWorld(seed);
    const process = new AdaptiveProcess(world, planOf(specOf()));
    process.call({}, createAnswering(world, 10, 503, 30_000), () => undefined);
    world.agenda.run(100);
    for (const spec of [`{limits: [{name: calls, ${RATE}}]}`, specOf()])
      process.adaptive.apply(planOf(spec), world.agenda.nowMs);
    process.call({}, createAnswering(world, 10, 503, 5_000), () => undefined);
    world.agenda.run(100);
    let announcedMs = 0;
    process.call({}, createAnswering(world, 0), ({ waitMs }) => {
      announcedMs = waitMs;
    });
    expect(announcedMs).toBeGreaterThan(4_000);
    expect(announcedMs).toBeLessThan(6_500);
  });

  it('pauses for 30 s at most', () => {
    expect(afterPause(86_400_000, [31_000])).toEqual([31_000]);
  });
});

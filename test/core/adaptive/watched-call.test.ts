import { describe, expect, it } from 'vitest';
import { WatchedTarget } from '../../../core/adaptive/target.ts';
import { TargetWatch } from '../../../core/adaptive/target-watch.ts';
import { WHOLE_UPSTREAM } from '../../../core/adaptive/watch-scope.ts';
import { type TargetResponse, WatchedCall } from '../../../core/adaptive/watched-call.ts';
import type { Call } from '../../../core/call/call.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { NORMAL } from '../../../core/policy/priority.ts';
import { amounts, createCall, createRule } from '../sample-rules.ts';

const TARGET = { upstreams: ['u'], latency: { objectiveMs: 200, percentile: 95 }, errorPercent: undefined };
const answerOf = (status: number, more: Partial<TargetResponse> = {}): TargetResponse => ({
  status,
  retryAfterMs: 0,
  limits: [],
  ...more,
});

/** A watch for a limit of 100 per second that can shrink to 10 %. */
function createWatch(rule: Partial<LimitRule> = {}): TargetWatch {
  const shape = { capacity: 200, limit: 200, windowMs: 2_000 };
  const adaptive = { targets: [TARGET], minPercent: 10, mode: 'Enforce' } as const;
  return new TargetWatch(
    { rule: createRule({ shape, adaptive, ...rule }), upstream: 'u', scope: WHOLE_UPSTREAM },
    TARGET,
    0,
  );
}

const targets = new WeakMap<TargetWatch, WatchedTarget>();
const targetOf = (watch: TargetWatch): WatchedTarget =>
  targets.getOrInsertComputed(watch, () => new WatchedTarget(watch));

/** Sends ten sequential calls at time 0. Returns the pauses that they request. */
function call(watch: TargetWatch, play: (call: WatchedCall) => void, given: Partial<Call> = {}): number[] {
  const pausesMs: number[] = [];
  for (let i = 0; i < 10; i++)
    play(
      new WatchedCall(
        createCall({ kind: 'HTTP', ...given }),
        [{ target: targetOf(watch) }],
        (_, ms) => pausesMs.push(ms),
        0,
      ),
    );
  return pausesMs;
}

const answered =
  (answer: TargetResponse, atMs = 0) =>
  (call: WatchedCall): void => {
    call.recordResponse(answer, 1, atMs);
    call.end('served', undefined, atMs);
  };

function causeAfter(play: (call: WatchedCall) => void, given?: Partial<Call>, watch = createWatch()) {
  call(watch, play, given);
  watch.step(NORMAL, 1_000);
  return watch.adaptation.cause;
}

describe('a watched call', () => {
  it.each([
    [200, 'slow', 0],
    [399, 'slow', 0],
    [400, undefined, 0],
    [429, 'failing', 10],
    [499, undefined, 0],
    [500, 'failing', 10],
  ])(
    'with a slow response of status %i marks its target as %s, and Retry-After is honoured %i times out of 10',
    (status, cause, pauses) => {
      const play = answered(answerOf(status, { retryAfterMs: 7 }), 900);
      expect(causeAfter(play)).toBe(cause);
      expect(call(createWatch(), play)).toEqual(Array(pauses).fill(7));
    },
  );

  it('requests no pause without Retry-After', () => {
    expect(call(createWatch(), answered(answerOf(503)))).toEqual([]);
  });

  it.each([
    ['served', 'slow'],
    ['failed', 'failing'],
    ['left', undefined],
  ] as const)('that is slow and ends as "%s" marks its target as %s', (ending, cause) => {
    expect(causeAfter((call) => call.end(ending, undefined, 900))).toBe(cause);
  });

  it('measures model latency only for streams, as the time to first token', () => {
    const streaming = (firstMs: number) => (call: WatchedCall) => {
      call.time();
      call.served(firstMs);
      call.end('served', undefined, 900);
    };
    const plays = [answered(answerOf(200), 900), streaming(200), streaming(201)];
    expect(plays.map((play) => causeAfter(play, { kind: 'LLM' }))).toEqual([undefined, undefined, 'slow']);
  });

  it('reports no latency for an untimed model call, even alongside a timed call', () => {
    const watch = createWatch();
    call(watch, answered(answerOf(200), 900), { kind: 'LLM' });
    call(watch, answered(answerOf(200), 100));
    call(watch, answered(answerOf(200), 900), { kind: 'LLM' });
    expect(watch.health.step(false, 1_000)?.latencyMs).toBe(100);
  });

  it('is identified by its model or tool', () => {
    const kindOf = (kind: Call['kind']) =>
      new WatchedCall(createCall({ kind, tool: 't' }), [], () => undefined, 0).kind;
    expect([kindOf('LLM'), kindOf('HTTP')]).toEqual(['m', 't']);
  });

  it('counts as one failure even if reported repeatedly', () => {
    const watch = createWatch();
    const failing = new WatchedCall(createCall(), [{ target: targetOf(watch) }], () => undefined, 0);
    for (let i = 0; i < 10; i++) failing.fail(0);
    expect(watch.step(NORMAL, 5_000)).toBe(false);
  });

  it.each([
    [200, 429, undefined],
    [400, 429, 'failing'],
    [200, 500, 'failing'],
  ])(
    "marks its target according to both API keys (other key's status: %i, this key's status: %i, target: %s)",
    (other, status, cause) => {
      const watch = createWatch();
      call(watch, (call) => {
        call.recordResponse(answerOf(other), 2, 0);
        call.end('left', undefined, 0);
      });
      const limits = status === 429 ? [] : [{ name: 'tokens', perMinute: 6_000, remaining: 0 }];
      expect(causeAfter(answered(answerOf(status, { limits })), {}, watch)).toBe(cause);
    },
  );

  it.each([
    ['alone', false, 'ceiling'],
    ['while another key has quota left', true, undefined],
  ])('reports when a provider limit is nearly exhausted: %s', (_, hasOther, cause) => {
    const watch = createWatch();
    if (hasOther) targetOf(watch).apiKeys.served(2, 0);
    const plenty = { name: 'requests', perMinute: 60, remaining: 60 };
    const leaving = (remaining: number, atMs: number) =>
      answered(answerOf(200, { limits: [plenty, { name: 'tokens', perMinute: 6_000, remaining }] }), atMs);
    call(watch, leaving(700, 0), { kind: 'LLM' });
    expect(causeAfter(leaving(600, 1_000), { kind: 'LLM' }, watch)).toBe(cause);
  });
});

describe('an upstream watcher', () => {
  /** A watch that has seen ten failures in one second. */
  function failed(watch = createWatch()): TargetWatch {
    causeAfter(answered(answerOf(500)), {}, watch);
    return watch;
  }
  const quotasOf = ({ addedRules }: TargetWatch) => addedRules.map(({ limit, quota }) => `${limit} ${quota}`);

  it('adds no rules while the upstream is healthy', () => {
    const watch = createWatch();
    expect([watch.step(NORMAL, 100), watch.step(NORMAL, 5_000), watch.health.isUnusual]).toEqual([
      false,
      false,
      false,
    ]);
    expect([watch.addedRules, watch.consumeChange(), watch.adaptation.share]).toEqual([[], undefined, 1]);
  });

  it.each<[string, Partial<LimitRule>, number, number]>([
    ['a rate', {}, 100, 0.1],
    ['a rate per upstream and pod', { per: ['upstream', 'pod'], quota: 10 }, 20, 2 / 5],
    ['a per-user rate, relative to prior usage', { per: ['upstream', 'user'], quota: 10 }, 20, 2 / 10],
    ['a shared rate, relative to prior usage', { shared: true }, 20, 2 / 10],
    ['a concurrency limit', { unit: 'Concurrency', shape: { capacity: 50, limit: 0, windowMs: 0 } }, 5, 0.1],
  ])('reports the remaining fraction of %s', (_, rule, quota, share) => {
    const watch = failed(createWatch(rule));
    expect(quotasOf(watch)).toEqual([`limit:shrunk ${quota}`]);
    expect([watch.adaptation.share, watch.health.isUnusual]).toEqual([share, true]);
  });

  it.each<[string, [number, boolean][], number]>([
    [
      'the latest estimate while no actual cost is known',
      [
        [4, true],
        [2, true],
        [0, true],
      ],
      50,
    ],
    [
      'the mean of the actual costs',
      [
        [9, true],
        [1, false],
        [3, false],
        [0, false],
        [9, true],
      ],
      50,
    ],
    ['a moving average that weights a new cost by 1/50', [...Array(100).fill([1, false]), [51, false]], 50],
  ])('converts a limit to a number of calls using %s', (_, costs, quota) => {
    const watch = createWatch();
    for (const [units, isGuess] of costs) watch.cost(units, isGuess);
    expect(quotasOf(failed(watch))).toEqual([`limit:shrunk ${quota}`]);
  });

  it.each([
    ['served', 50],
    ['left', 100],
  ] as const)('learns costs only from served calls: %s', (ending, quota) => {
    const watch = createWatch({ unit: 'TotalTokens' });
    call(watch, (call) => call.end(ending, amounts({ TotalTokens: 2 }), 0));
    watch.cost(1, true);
    call(watch, answered(answerOf(500)));
    watch.step(NORMAL, 5_000);
    expect(quotasOf(watch)).toEqual([`limit:shrunk ${quota}`]);
  });

  it('reports the start and the end of a pause once each', () => {
    const watch = createWatch();
    watch.pausedUntilMs = 300;
    expect([watch.step(NORMAL, 299), quotasOf(watch)]).toEqual([false, ['limit:paused 0']]);
    const of = { rule: watch.rule, upstream: 'u', key: {}, isShadow: false };
    expect([watch.consumeChange(), watch.consumeChange()]).toEqual([
      { ...of, share: 0, cause: 'paused' },
      undefined,
    ]);
    expect(watch.step(NORMAL, 300)).toBe(true);
    expect([watch.consumeChange(), watch.consumeChange()]).toEqual([
      { ...of, share: 1, cause: undefined },
      undefined,
    ]);
  });

  it('signals a rule change when its pace changes', () => {
    const watch = createWatch();
    call(watch, answered(answerOf(500)));
    expect(watch.step(NORMAL, 1_000)).toBe(true);
  });

  it('counts concurrent calls, not calls per second, under a concurrency limit', () => {
    const watch = createWatch({ unit: 'Concurrency', shape: { capacity: 5, limit: 0, windowMs: 0 } });
    expect(quotasOf(failed(watch))).toEqual(['limit:shrunk 1']);
  });

  it('reports a fraction of at most 1 when usage exceeded the configured limit', () => {
    expect(failed(createWatch({ quota: 2 })).adaptation).toMatchObject({ share: 1, cause: 'failing' });
  });

  it('keeps at least minPercent of a per-user limit when that limit is higher than the usage', () => {
    expect(quotasOf(failed(createWatch({ per: ['user'] })))).toEqual(['limit:shrunk 100']);
  });

  it('restores the limit once a higher latency is accepted as the baseline', () => {
    const watch = createWatch();
    watch.health.target = { ...TARGET, latency: undefined };
    const causes = Array.from({ length: 25 }, (_, second) => {
      const sentMs = 1_000 * second + 1;
      for (let i = 0; i < 10; i++) {
        const sent = new WatchedCall(
          createCall({ kind: 'HTTP' }),
          [{ target: targetOf(watch) }],
          () => undefined,
          sentMs,
        );
        sent.end('served', undefined, sentMs + (second < 15 ? 200 : 600));
      }
      watch.step(NORMAL, sentMs + 999);
      return watch.adaptation.cause?.[0] ?? '.';
    });
    expect(causes.slice(14).join('')).toBe('.sssss.....');
  });
});

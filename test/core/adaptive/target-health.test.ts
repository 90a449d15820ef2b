import { describe, expect, it } from 'vitest';
import type { TargetSample } from '../../../core/adaptive/pace.ts';
import { type SentCall, TargetHealth } from '../../../core/adaptive/target-health.ts';
import type { AdaptiveTarget } from '../../../core/policy/policy.ts';

const OBJECTIVE = { latency: { objectiveMs: 200, percentile: 95 } };

/** A target, its calls and a clock that begins at 10 s. */
class Watched {
  nowMs = 10_000;
  readonly health: TargetHealth;

  constructor(target: Partial<AdaptiveTarget> = {}) {
    const plain = { upstreams: ['*'], latency: undefined, errorPercent: undefined };
    this.health = new TargetHealth({ ...plain, ...target }, this.nowMs);
  }

  send(count: number, kind = 'find'): SentCall[] {
    return Array.from({ length: count }, () => {
      const call = { kind, sentMs: this.nowMs };
      this.health.sent(this.nowMs);
      this.health.time(call);
      return call;
    });
  }

  serve(calls: readonly SentCall[], afterMs: number, isTimed = true): this {
    this.nowMs += afterMs;
    for (const call of calls) {
      this.health.served(call, isTimed, this.nowMs);
      this.health.ended(call);
    }
    return this;
  }

  fail(calls: readonly SentCall[]): this {
    for (const call of calls) {
      this.health.failed(call);
      this.health.ended(call);
    }
    return this;
  }

  /** Records `count` concurrent calls with this latency. */
  answer(count: number, latencyMs: number, kind?: string): this {
    return this.serve(this.send(count, kind), latencyMs);
  }

  /** Records sequential calls that fail immediately. */
  failCalls(count: number): this {
    for (let i = 0; i < count; i++) this.fail(this.send(1));
    return this;
  }

  /** Trains a baseline latency of 200 ms with this spread. The slow threshold is 1.5 times their sum. */
  learn(kind?: string, spreadMs = 0): this {
    for (let i = 0; i < 100; i++) this.answer(1, 200 + (i % 2 === 0 ? spreadMs : -spreadMs), kind);
    this.step();
    return this;
  }

  /** The clock advances by a millisecond afterwards. */
  step(afterMs = 400, isAtOnce = false): Omit<TargetSample, 'room'> | undefined {
    this.nowMs += afterMs + 1;
    return this.health.step(isAtOnce, this.nowMs - 1);
  }

  verdict(afterMs?: number): TargetSample['verdict'] | undefined {
    return this.step(afterMs)?.verdict;
  }
}

describe('a measurement step', () => {
  it.each([
    ['400 ms with six responses', 400, (target: Watched) => target.answer(6, 0)],
    [
      '400 ms with a total of six responses and failures',
      400,
      (target: Watched) => target.answer(5, 0).failCalls(1),
    ],
    ['400 ms if the target is degraded', 400, (target: Watched) => target.failCalls(5)],
    ['5 s with five responses', 5_000, (target: Watched) => target.answer(5, 0)],
  ])('is due after %s', (_, dueMs, play) => {
    expect([dueMs - 1, dueMs].map((ms) => play(new Watched()).step(ms)?.ms)).toEqual([undefined, dueMs]);
  });

  it.each([
    [false, 500],
    [true, 2_500],
  ])('begins with its first call unless the limit is shrunk (shrunk: %s)', (isUnusual, ms) => {
    const target = new Watched();
    target.health.isUnusual = isUnusual;
    target.nowMs += 2_000;
    expect(target.answer(3, 100).answer(3, 100).step(300)?.ms).toBe(ms);
  });

  it.each([
    [false, 20, 16],
    [true, 6, 6],
  ])('counts calls per second or peak concurrency (%s)', (isAtOnce, sent, served) => {
    const target = new Watched(OBJECTIVE).answer(6, 100).answer(2, 20);
    target.send(2);
    expect(target.step(380, isAtOnce)).toMatchObject({ sent, served, latencyMs: 80, gradient: 200 / 80 });
    expect(target.step(5_000, isAtOnce)).toMatchObject({ sent: isAtOnce ? 2 : 0, latencyMs: 0, gradient: 0 });
  });

  it('ignores the latency of untimed responses', () => {
    const target = new Watched(OBJECTIVE);
    const calls = target.send(6);
    for (const call of calls) target.health.served(call, false, target.nowMs + 900);
    expect(target.step(900)).toMatchObject({ verdict: 'well', latencyMs: 0, gradient: 1, isQueueing: false });
  });

  it.each([
    [0, 214, false],
    [0, 215, true],
    [30, 223, false],
    [30, 225, true],
  ])(
    'detects queueing when latency exceeds a 200 ± %i ms baseline by 7 percent plus noise (nine responses of %i ms: %s)',
    (spreadMs, ms, isQueueing) => {
      expect(new Watched().learn('find', spreadMs).answer(9, ms).step()?.isQueueing).toBe(isQueueing);
    },
  );
});

describe('failure detection', () => {
  it.each([
    [undefined, 5],
    [50, 20],
  ])('triggers with an objective of %s percent after %i consecutive failures', (errorPercent, count) => {
    const verdictOf = (failures: number) => new Watched({ errorPercent }).failCalls(failures).verdict(5_000);
    expect([count - 1, count].map(verdictOf)).toEqual(['well', 'failing']);
  });

  it('requires more failures while other calls are in flight', () => {
    const verdictOf = (open: number) => {
      const target = new Watched();
      target.send(open);
      return target.failCalls(5).verdict(5_000);
    };
    expect([1, 2].map(verdictOf)).toEqual(['failing', 'well']);
  });

  it('triggers on the next response once in-flight calls are cancelled', () => {
    const target = new Watched();
    const open = target.send(2);
    target.failCalls(5);
    for (const call of open) target.health.ended(call);
    expect(target.answer(1, 0).verdict()).toBe('failing');
  });

  it('does not trigger if successes offset the failures', () => {
    expect(new Watched().failCalls(4).answer(80, 0).failCalls(4).verdict()).toBe('well');
  });

  it('takes precedence over slowness', () => {
    expect(new Watched(OBJECTIVE).answer(5, 201).failCalls(5).verdict()).toBe('failing');
  });
});

describe('slowness detection', () => {
  it.each([
    [95, 5],
    [50, 20],
  ])('triggers with a %i percent objective after %i slow responses from any tools', (percentile, count) => {
    const verdictOf = (answers: number, ms: number) => {
      const target = new Watched({ latency: { objectiveMs: 200, percentile } });
      for (let i = 0; i < answers; i++) target.answer(1, ms, `tool${i % 2}`);
      return target.verdict(5_000);
    };
    expect([verdictOf(count, 201), verdictOf(count, 200), verdictOf(count - 1, 201)]).toEqual([
      'slow',
      'well',
      'well',
    ]);
  });

  it('triggers on overdue calls before any response arrives', () => {
    const target = new Watched({ latency: { objectiveMs: 1_000, percentile: 95 } });
    target.send(5);
    expect([target.verdict(1_000), target.verdict(0)]).toEqual([undefined, 'slow']);
  });

  it('ignores cancelled calls', () => {
    const target = new Watched(OBJECTIVE);
    for (const call of target.send(5)) target.health.ended(call);
    expect(target.verdict(5_000)).toBe('well');
  });

  it('ignores a few consecutive slow calls in a burst', () => {
    const target = new Watched(OBJECTIVE);
    const calls = target.send(200);
    const slow = calls.filter((_, at) => at % 25 === 0);
    target.serve(
      calls.filter((call) => !slow.includes(call)),
      100,
    );
    target.step(0);
    expect(target.serve(slow, 300).verdict()).toBe('well');
  });

  it('uses a separate baseline for each tool', () => {
    const verdictOf = (ms: number, tool: string) => new Watched().learn().answer(6, ms, tool).verdict();
    expect([verdictOf(301, 'find'), verdictOf(300, 'find'), verdictOf(9_000, 'report')]).toEqual([
      'slow',
      'well',
      'well',
    ]);
  });

  it('ignores calls sent before a baseline existed', () => {
    const target = new Watched();
    const early = target.send(6);
    expect(target.learn().serve(early, 0).verdict()).toBe('well');
  });

  it('tracks baselines for at most 64 tools', () => {
    const verdictBehind = (others: number) => {
      const target = new Watched();
      for (let i = 0; i < others; i++) target.answer(1, 0, `tool${i}`);
      return target.learn().answer(6, 301).verdict();
    };
    expect([63, 64].map(verdictBehind)).toEqual(['slow', 'well']);
  });

  it('applies an objective to any number of tools', () => {
    const target = new Watched(OBJECTIVE);
    for (let i = 0; i < 64; i++) target.answer(1, 0, `tool${i}`);
    expect(target.answer(5, 201).verdict()).toBe('slow');
  });

  it('tracks at most the newest 10,000 pending calls', () => {
    const verdictBefore = (others: number) => {
      const target = new Watched(OBJECTIVE);
      target.send(5);
      const later = target.send(others);
      target.step(0);
      return target.serve(later, 0).verdict();
    };
    expect([9_995, 9_996].map(verdictBefore)).toEqual(['slow', 'well']);
  });

  it.each([
    ['its limit was shrunk', (target: Watched) => Object.assign(target.health, { isUnusual: true })],
    ['it was detected as slow', (target: Watched) => target.answer(5, 301).step(0)],
  ])('uses the baseline from before %s', (_, trouble) => {
    const target = new Watched().learn();
    trouble(target);
    expect(target.answer(100, 2_000).step()?.gradient).toBeLessThan(0.2);
  });
});

describe('a degradation', () => {
  /** A target that was just detected as failing. */
  function troubled(): Watched {
    const target = new Watched(OBJECTIVE).failCalls(5);
    target.step();
    return target;
  }

  it.each([
    ['a tenth of new calls fail', 'well', (target: Watched) => target.answer(9, 0).failCalls(1)],
    ['more than a tenth fail', 'unsure', (target: Watched) => target.answer(8, 0).failCalls(1)],
    ['a tenth are slow', 'well', (target: Watched) => target.answer(9, 0).answer(1, 201)],
    ['more than a tenth are slow', 'unsure', (target: Watched) => target.answer(8, 0).answer(1, 201)],
    ['no call has ended', 'unsure', (target: Watched) => target.health.sent(target.nowMs)],
    ['there are no calls', 'well', () => undefined],
  ])('when %s, the target is rated "%s"', (_, verdict, play) => {
    const target = troubled();
    play(target);
    expect(target.verdict(5_000)).toBe(verdict);
  });

  it('continues while recovery is uncertain, and does not restart on a single failure after recovery', () => {
    const target = troubled();
    const verdicts = [1, 1, 0, 1].map((failures) => target.failCalls(failures).verdict(5_000));
    expect(verdicts).toEqual(['unsure', 'unsure', 'well', 'well']);
  });

  it('accumulates failures while recovery is uncertain', () => {
    const target = troubled();
    expect([3, 2].map((failures) => target.failCalls(failures).verdict(5_000))).toEqual([
      'unsure',
      'failing',
    ]);
  });

  it.each([
    ['fail', (target: Watched, calls: SentCall[]) => target.fail(calls)],
    ['are slow', (target: Watched, calls: SentCall[]) => target.serve(calls, 900)],
    ['are served', (target: Watched, calls: SentCall[]) => target.serve(calls, 0)],
  ])('is neither extended nor ended when calls sent before its detection %s', (_, end) => {
    const target = new Watched(OBJECTIVE).answer(5, 400);
    const old = target.send(20);
    expect(target.verdict(0)).toBe('slow');
    expect(end(target, old).verdict(5_000)).toBe('unsure');
  });
});

describe('a higher latency is accepted as the baseline', () => {
  type Step = readonly [afterMs: number, latencyMs: number, verdict: TargetSample['verdict']];

  /** Returns one letter per step, with A for accepted. */
  function accepts(steps: readonly Step[], target = new Watched()): string {
    const seen = { ms: 400, sent: 1, served: 1, gradient: 1, isQueueing: true };
    return steps
      .map(([afterMs, latencyMs, verdict]) =>
        target.health.acceptsLatency({ ...seen, verdict, latencyMs }, target.nowMs + afterMs) ? 'A' : '.',
      )
      .join('');
  }
  const at = (afterMs: number, latencyMs = 600, verdict: TargetSample['verdict'] = 'slow'): Step => [
    afterMs,
    latencyMs,
    verdict,
  ];

  it.each([
    ['after 5 s, and the timer then restarts', [at(0), at(4_999), at(5_000), at(5_001)], '..A.'],
    ['after four response times', [at(0, 2_000), at(7_999, 2_000), at(8_000, 2_000)], '..A'],
    ['if it varies by at most a factor of 1.5', [at(0), at(1, 401), at(5_000, 900)], '..A'],
    ['5 s after it rose by more than a factor of 1.5', [at(0), at(5_000, 901), at(10_000, 901)], '..A'],
    ['but not while it falls by more than a factor of 1.5', [at(0), at(5_000, 399)], '..'],
    ['but not if a healthy step intervenes', [at(0), at(1, 600, 'well'), at(5_000)], '...'],
    ['but not if failures intervene', [at(0), at(1, 600, 'failing'), at(5_000)], '...'],
    [
      'even if steps without evidence intervene',
      [at(0), at(1, 0), at(5_000, 600, 'unsure'), at(5_001)],
      '...A',
    ],
  ])('%s', (_, steps, letters) => {
    expect(accepts(steps)).toBe(letters);
  });

  it('only if there is no latency objective', () => {
    expect(accepts([at(0), at(5_000)], new Watched(OBJECTIVE))).toBe('..');
  });

  it('and the degradation then ends', () => {
    const target = new Watched().learn();
    expect(target.answer(10, 600).verdict()).toBe('slow');
    accepts([at(0), at(5_000)], target);
    expect(target.answer(6, 900).failCalls(1).verdict()).toBe('well');
  });
});

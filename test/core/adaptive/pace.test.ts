import { describe, expect, it } from 'vitest';
import { Pace, type PaceBounds, type TargetSample } from '../../../core/adaptive/pace.ts';

type Step = Partial<TargetSample>;

const WELL: TargetSample = {
  ms: 1_000,
  sent: 100,
  served: 100,
  verdict: 'well',
  gradient: 1,
  isQueueing: false,
  latencyMs: 200,
  room: Number.POSITIVE_INFINITY,
};
const BOUNDS: PaceBounds = { isAtOnce: false, written: 1_000, scope: 'these', minPercent: 0, depth: 1 };
const AT_ONCE = { isAtOnce: true };

/** Reduces the pace from 100 calls to 50. */
const HALVING: Step = { verdict: 'slow', gradient: 0.5 };
const times = (length: number, step: Step = {}): Step[] => Array.from({ length }, () => step);

/** Each step defaults to a healthy second with 100 calls. */
function paceAfter(steps: readonly Step[], bounds: Partial<PaceBounds> = {}): Pace {
  const pace = new Pace();
  for (const step of steps) pace.step({ ...WELL, ...step }, { ...BOUNDS, ...bounds });
  return pace;
}

const callsAfter = (steps: readonly Step[], bounds?: Partial<PaceBounds>): number | undefined =>
  paceAfter(steps, bounds).calls;

/** The fraction by which the last step changes a concurrency pace. */
function growthAt(steps: readonly Step[], bounds?: Partial<PaceBounds>): number {
  const callsOf = (some: readonly Step[]): number => Number(callsAfter(some, { ...AT_ONCE, ...bounds }));
  return callsOf(steps) / callsOf(steps.slice(0, -1)) - 1;
}

describe('the adaptive pace during degradation', () => {
  it.each<[string, Step, number]>([
    ['the served throughput times the gradient', { gradient: 0.5, served: 80 }, 40],
    ['the served throughput times the fraction of calls served', { served: 60 }, 36],
    ['at most 90 percent of the served throughput', {}, 90],
    ['at least 30 percent of the served throughput', { gradient: 0.1 }, 30],
    ['at least a fifth of the calls sent', { served: 0 }, 20],
    ['a pace based on late responses when no calls were sent', { sent: 0, served: 10 }, 9],
    ['one call per ten seconds when there was no traffic', { sent: 0, served: 0 }, 0.1],
  ])('falls to %s', (_, step, calls) => {
    expect(callsAfter([{ verdict: 'slow', ...step }])).toBeCloseTo(calls);
  });

  it('does not rise while a queue drains, and falls under a concurrency limit', () => {
    const steps = [HALVING, { ...HALVING, served: 400 }];
    expect([callsAfter(steps), callsAfter(steps, AT_ONCE)]).toEqual([50, 25]);
  });

  it('falls to a fifth when more calls were sent and none was served', () => {
    expect(callsAfter([HALVING, { verdict: 'slow', served: 0 }])).toBe(10);
  });

  it('never falls below one concurrent call or minPercent of the configured limit', () => {
    expect(callsAfter([{ ...HALVING, sent: 1, served: 1 }], AT_ONCE)).toBe(1);
    expect(callsAfter([HALVING], { minPercent: 7 })).toBe(70);
  });

  it.each([
    ['these', 80, 80],
    ['key', 80, 120],
    ['key', 1_000, 1_000],
    ['shared', 1_000, 120],
  ] as const)(
    'with scope "%s", a configured limit of %i and prior usage of 120, allows %i calls in total',
    (scope, written, whole) => {
      const steps = [{ sent: 500 }, { sent: 120 }, HALVING, { ...HALVING, sent: 300 }];
      expect(paceAfter(steps).fullPaceOf({ ...BOUNDS, scope, written })).toBe(whole);
    },
  );

  it('reports the latest cause of the degradation', () => {
    const failing: Step = { verdict: 'failing' };
    expect([paceAfter([HALVING, failing]).trouble, paceAfter([failing, HALVING]).trouble]).toEqual([
      'failing',
      'slow',
    ]);
  });

  it('stays unchanged while recovery is uncertain', () => {
    expect(callsAfter([HALVING, { verdict: 'unsure' }])).toBe(50);
  });
});

describe('the adaptive pace after recovery', () => {
  const served = (calls: number, ms = 1_000): Step => ({ ...HALVING, served: calls, ms });

  it.each([
    ['in the only degraded step', [served(80)], 80],
    ['after the first step', [served(80), served(60)], 60],
    ['on average over all later steps', [served(80), served(60), served(40, 3_000)], 45],
    ['during the most recent degradation', [served(80), served(80), {}, served(60)], 60],
  ])('resumes at 95 percent of the throughput served %s', (_, steps, calls) => {
    expect(callsAfter([...steps, {}])).toBeCloseTo(0.95 * calls);
  });

  it('does not decrease on recovery', () => {
    expect(callsAfter([served(0), {}])).toBe(20);
  });

  it.each<[string, Step[], number]>([
    ['by half a percent at first', [{}], 0.005],
    ['by 1.5 percent more with each round', times(3), 0.035],
    ['in proportion to the elapsed fraction of a second', [{}, { ms: 500 }], 0.02 / 2],
    ['in proportion to the elapsed fraction of a longer response time', [{}, { latencyMs: 4_000 }], 0.02 / 4],
    ['by at most a quarter more per step', [{ ms: 20_000 }, {}], 0.255],
    ['slowly again after a new degradation', [...times(3), HALVING, {}], 0.005],
    ['negatively, by two rounds, when calls queue', [...times(2), { isQueueing: true }], 0.005 - 2 * 0.03],
    ['slowly again after queueing', [...times(2), { isQueueing: true }, {}], 0.005],
  ])('grows %s', (_, steps, growth) => {
    expect(growthAt([HALVING, ...steps])).toBeCloseTo(growth, 6);
  });

  it.each([
    [118_999, 0.005],
    [119_000, 0.02],
  ])(
    'attributes slower responses to queueing for only two minutes (%i ms plus one second elapsed)',
    (ms, growth) => {
      const queueing = { isQueueing: true };
      const steps = [HALVING, {}, HALVING, { ...queueing, ms }, queueing, {}];
      expect(growthAt(steps)).toBeCloseTo(growth, 6);
    },
  );

  it('starts the two-minute queueing period when pacing begins', () => {
    const steps = [{ ms: 120_000 }, { room: 0.5 }, {}].map((step) => ({ ...step, isQueueing: true }));
    expect(growthAt([...steps, {}])).toBeCloseTo(0.005, 6);
  });

  it('grows by the same step when near zero as when at a quarter of the prior usage', () => {
    expect(callsAfter([{ ...HALVING, sent: 200 }, HALVING, {}], AT_ONCE)).toBeCloseTo(25 + 0.005 * 50);
  });
});

describe('adaptive pacing', () => {
  /** Sets the pace to 100 after a usage of 100. */
  const WHOLE = { written: 100, minPercent: 100 };

  it('ends when the pace reaches the configured limit, but for a rate only once 10 percent of the rate is unused', () => {
    expect(callsAfter([HALVING], { ...WHOLE, ...AT_ONCE })).toBeUndefined();
    expect([90, 89].map((sent) => callsAfter([{ ...HALVING, sent }], WHOLE))).toEqual([100, undefined]);
  });

  it('continues until the pace reaches the prior usage if that usage exceeded the configured limit', () => {
    expect(callsAfter([HALVING], { ...AT_ONCE, written: 40 })).toBe(50);
  });

  it('does not end when the pace reaches a per-key limit', () => {
    expect(callsAfter([HALVING], { ...WHOLE, ...AT_ONCE, scope: 'key' })).toBe(100);
  });

  it('ends slowly when the configured rate is fully used', () => {
    expect(callsAfter([HALVING, {}, {}, {}], WHOLE)).toBeCloseTo(100 * 1.005 ** 2);
  });

  it.each<[Step, Step, number | undefined]>([
    [{}, {}, undefined],
    [{}, { sent: 101 }, 200],
    [{ sent: 101 }, {}, 200],
    [{}, { verdict: 'unsure' }, 200],
  ])(
    'ends when the target is healthy and the pace is twice both the prior (%o) and the current (%o) usage (resulting pace: %s)',
    (before, now, calls) => {
      expect(callsAfter([before, HALVING, now], { minPercent: 20 })).toBe(calls);
    },
  );

  it('ends when lifted, and discards the throughput measured during degradation', () => {
    const pace = paceAfter([HALVING, HALVING]);
    pace.lift();
    expect(pace.calls).toBeUndefined();
    for (const step of [{ ...HALVING, served: 60 }, {}]) pace.step({ ...WELL, ...step }, BOUNDS);
    expect(pace.calls).toBeCloseTo(0.95 * 60);
  });
});

describe('provider headroom', () => {
  it.each([
    [1, undefined],
    [0.5, 50],
    [-1, 30],
  ])('at %d times the usage, sets the pace to %s', (room, calls) => {
    expect(callsAfter([{ room }])).toBe(calls);
  });

  it.each([
    [{ sent: 20, room: 1.5 }, 30, 'ceiling'],
    [{ sent: 20, room: 2 }, 50, 'slow'],
    [{ sent: 40, room: 1.25 }, 50, 'slow'],
    [{ sent: 40, room: 1.5 }, 50, 'slow'],
  ])(
    'never raises the pace, and lowers it only when the headroom is below twice the usage: %o',
    (step, calls, trouble) => {
      const pace = paceAfter([HALVING, { verdict: 'unsure', ...step }]);
      expect([pace.calls, pace.trouble]).toEqual([calls, trouble]);
    },
  );
});

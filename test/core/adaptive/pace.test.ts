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

/** Leaves 50 of 100 calls. */
const HALVING: Step = { verdict: 'slow', gradient: 0.5 };
const times = (length: number, step: Step = {}): Step[] => Array.from({ length }, () => step);

/** Each step is a good second with 100 calls, but for what it says. */
function paceAfter(steps: readonly Step[], bounds: Partial<PaceBounds> = {}): Pace {
  const pace = new Pace();
  for (const step of steps) pace.step({ ...WELL, ...step }, { ...BOUNDS, ...bounds });
  return pace;
}

const callsAfter = (steps: readonly Step[], bounds?: Partial<PaceBounds>): number | undefined =>
  paceAfter(steps, bounds).calls;

/** By what share the last of these steps changes a pace of calls at once. */
function growthAt(steps: readonly Step[], bounds?: Partial<PaceBounds>): number {
  const callsOf = (some: readonly Step[]): number => Number(callsAfter(some, { ...AT_ONCE, ...bounds }));
  return callsOf(steps) / callsOf(steps.slice(0, -1)) - 1;
}

describe('a pace in trouble', () => {
  it.each<[string, Step, number]>([
    ['what was served, by the gradient', { gradient: 0.5, served: 80 }, 40],
    ['what was served, by its share of what was sent', { served: 60 }, 36],
    ['nine tenths of what was served at most', {}, 90],
    ['three tenths of what was served at least', { gradient: 0.1 }, 30],
    ['a fifth of what was sent at least', { served: 0 }, 20],
    ['late answers where nothing was sent', { sent: 0, served: 10 }, 9],
    ['a call in ten seconds where nothing happened', { sent: 0, served: 0 }, 0.1],
  ])('falls to %s', (_, step, calls) => {
    expect(callsAfter([{ verdict: 'slow', ...step }])).toBeCloseTo(calls);
  });

  it('does not rise with the answers to a queue, and falls if it is of calls at once', () => {
    const steps = [HALVING, { ...HALVING, served: 400 }];
    expect([callsAfter(steps), callsAfter(steps, AT_ONCE)]).toEqual([50, 25]);
  });

  it('keeps a fifth of itself where more was sent and nothing served', () => {
    expect(callsAfter([HALVING, { verdict: 'slow', served: 0 }])).toBe(10);
  });

  it('keeps one call at once, and minPercent of the written limit', () => {
    expect(callsAfter([{ ...HALVING, sent: 1, served: 1 }], AT_ONCE)).toBe(1);
    expect(callsAfter([HALVING], { minPercent: 7 })).toBe(70);
  });

  it.each([
    ['these', 80, 80],
    ['key', 80, 120],
    ['key', 1_000, 1_000],
    ['shared', 1_000, 120],
  ] as const)('under a limit for %s of %i calls takes %i for all, where 120 were used before', (scope, written, whole) => {
    const steps = [{ sent: 500 }, { sent: 120 }, HALVING, { ...HALVING, sent: 300 }];
    expect(paceAfter(steps).wholeOf({ ...BOUNDS, scope, written })).toBe(whole);
  });

  it('names its last cause', () => {
    const failing: Step = { verdict: 'failing' };
    expect([paceAfter([HALVING, failing]).trouble, paceAfter([failing, HALVING]).trouble]).toEqual([
      'failing',
      'slow',
    ]);
  });

  it('stays while it is unsure whether that is over', () => {
    expect(callsAfter([HALVING, { verdict: 'unsure' }])).toBe(50);
  });
});

describe('a pace after trouble', () => {
  const served = (calls: number, ms = 1_000): Step => ({ ...HALVING, served: calls, ms });

  it.each([
    ['in its only step', [served(80)], 80],
    ['after the first step', [served(80), served(60)], 60],
    ['in the time of all later steps', [served(80), served(60), served(40, 3_000)], 45],
    ['in the last trouble', [served(80), served(80), {}, served(60)], 60],
  ])('goes on with 95 percent of what was served %s', (_, steps, calls) => {
    expect(callsAfter([...steps, {}])).toBeCloseTo(0.95 * calls);
  });

  it('does not fall for it', () => {
    expect(callsAfter([served(0), {}])).toBe(20);
  });

  it.each<[string, Step[], number]>([
    ['by half a percent at first', [{}], 0.005],
    ['by 1.5 percent more with each round', times(3), 0.035],
    ['by the part of a second that has passed', [{}, { ms: 500 }], 0.02 / 2],
    ['by the part of a longer answer that has passed', [{}, { latencyMs: 4_000 }], 0.02 / 4],
    ['by a quarter more at most', [{ ms: 20_000 }, {}], 0.255],
    ['slowly again after new trouble', [...times(3), HALVING, {}], 0.005],
    ['back by two rounds where calls queue', [...times(2), { isQueueing: true }], 0.005 - 2 * 0.03],
    ['slowly again after a queue', [...times(2), { isQueueing: true }, {}], 0.005],
  ])('grows %s', (_, steps, growth) => {
    expect(growthAt([HALVING, ...steps])).toBeCloseTo(growth, 6);
  });

  it.each([
    [118_999, 0.005],
    [119_000, 0.02],
  ])('takes slower answers for a queue during two minutes only: after %i ms and a second', (ms, growth) => {
    const queueing = { isQueueing: true };
    const steps = [HALVING, {}, HALVING, { ...queueing, ms }, queueing, {}];
    expect(growthAt(steps)).toBeCloseTo(growth, 6);
  });

  it('counts these two minutes from when there is a pace', () => {
    const steps = [{ ms: 120_000 }, { room: 0.5 }, {}].map((step) => ({ ...step, isQueueing: true }));
    expect(growthAt([...steps, {}])).toBeCloseTo(0.005, 6);
  });

  it('grows from near nothing as a quarter of the use before would', () => {
    expect(callsAfter([{ ...HALVING, sent: 200 }, HALVING, {}], AT_ONCE)).toBeCloseTo(25 + 0.005 * 50);
  });
});

describe('a pace ends', () => {
  /** Makes it 100 after a use of 100. */
  const WHOLE = { written: 100, minPercent: 100 };

  it('at the written limit, and a rate only once a tenth of it is unused', () => {
    expect(callsAfter([HALVING], { ...WHOLE, ...AT_ONCE })).toBeUndefined();
    expect([90, 89].map((sent) => callsAfter([{ ...HALVING, sent }], WHOLE))).toEqual([100, undefined]);
  });

  it('only at the use before, where that was above the written limit', () => {
    expect(callsAfter([HALVING], { ...AT_ONCE, written: 40 })).toBe(50);
  });

  it('not at a limit that is written for each key', () => {
    expect(callsAfter([HALVING], { ...WHOLE, ...AT_ONCE, scope: 'key' })).toBe(100);
  });

  it('slowly where all of the written rate is used', () => {
    expect(callsAfter([HALVING, {}, {}, {}], WHOLE)).toBeCloseTo(100 * 1.005 ** 2);
  });

  it.each<[Step, Step, number | undefined]>([
    [{}, {}, undefined],
    [{}, { sent: 101 }, 200],
    [{ sent: 101 }, {}, 200],
    [{}, { verdict: 'unsure' }, 200],
  ])('at twice the use before (%o) and now (%o) if all is well: %s is left', (before, now, calls) => {
    expect(callsAfter([before, HALVING, now], { minPercent: 20 })).toBe(calls);
  });

  it('when it is lifted, and what was served in that trouble is forgotten', () => {
    const pace = paceAfter([HALVING, HALVING]);
    pace.lift();
    expect(pace.calls).toBeUndefined();
    for (const step of [{ ...HALVING, served: 60 }, {}]) pace.step({ ...WELL, ...step }, BOUNDS);
    expect(pace.calls).toBeCloseTo(0.95 * 60);
  });
});

describe('the room at a provider', () => {
  it.each([
    [1, undefined],
    [0.5, 50],
    [-1, 30],
  ])('of %d times the use makes a pace of %s', (room, calls) => {
    expect(callsAfter([{ room }])).toBe(calls);
  });

  it.each([
    [{ sent: 20, room: 1.5 }, 30, 'ceiling'],
    [{ sent: 20, room: 2 }, 50, 'slow'],
    [{ sent: 40, room: 1.25 }, 50, 'slow'],
    [{ sent: 40, room: 1.5 }, 50, 'slow'],
  ])('only lowers a pace, and only below twice the use: %o', (step, calls, trouble) => {
    const pace = paceAfter([HALVING, { verdict: 'unsure', ...step }]);
    expect([pace.calls, pace.trouble]).toEqual([calls, trouble]);
  });
});

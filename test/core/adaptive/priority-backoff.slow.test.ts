import { describe, expect, it } from 'vitest';
import { PriorityBackoff } from '../../../core/adaptive/target-watch.ts';
import { WEIGHTS } from '../../../core/policy/priority.ts';
import { runClasses } from './classes.ts';
import { DROPS, FROM_MS, RATE, runServers, servedIn, specOf } from './scenarios.ts';

const seed = 1;

describe('priorities when a shared target loses 60 % of its capacity', () => {
  it.each([
    ['an objective', undefined],
    ['its baseline latency', ''],
  ])(
    'Critical keeps 95 percent of its calls and Background is not starved, with slowness measured against %s',
    (_, target) => {
      const { got, slowS } = runClasses(
        seed,
        [
          ['Critical', 25],
          ['Background', 65],
        ],
        target,
      );
      expect(got[0]).toBeGreaterThanOrEqual(95);
      expect(got[1]).toBeGreaterThanOrEqual(10);
      expect(slowS).toBeLessThanOrEqual(8);
    },
  );

  it('Background yields to Normal', () => {
    const [normal = 0, background = 0] = runClasses(seed, [
      ['Normal', 25],
      ['Background', 65],
    ]).got;
    expect(normal).toBeGreaterThan(2 * background);
  });

  it('Critical is also throttled when no other priority can yield', () => {
    const { slowS, servedPercent } = runClasses(seed, [['Critical', 90]]);
    expect(slowS).toBeLessThanOrEqual(20);
    expect(servedPercent).toBeGreaterThanOrEqual(94);
  });
});

it('Background priority loses few calls in a brief, slight slowdown', () => {
  const workMs = (nowMs: number): number => (nowMs >= FROM_MS && nowMs < FROM_MS + 500 ? 450 : 200);
  const spec = specOf(RATE, 'latency: {objective: 400ms}').replace('{', '{priority: Background, ');
  const { targets, processes } = runServers({ seed, spec, sidecars: 2, ms: FROM_MS + 6_000 }, [
    { workers: () => 1_000, workMs },
  ]);
  expect(processes[0].news[0]?.cause).toBe('slow');
  expect(servedIn(targets[0], FROM_MS + 1_000, FROM_MS + 6_000) / 5).toBeGreaterThan(50);
});

it.each(['Critical', 'Background'])(
  'a single process without shared limits adapts normally at priority %s',
  (priority) => {
    const visitsOf = (spec: string) =>
      runServers({ seed, spec, ms: FROM_MS + 5_000 }, [DROPS]).targets[0].visits;
    expect(visitsOf(specOf().replace('{', `{priority: ${priority}, `))).toEqual(visitsOf(specOf()));
  },
);

describe('a higher priority delays its backoff so that lower priorities yield first', () => {
  /**
   * `seconds` has `x` for each degraded second and `.` for each healthy one. The result has `w` where the sidecar
   * waits.
   */
  function waitsOf(weight: number, seconds: string): string {
    const right = Object.assign(new PriorityBackoff(), { weight });
    return seconds.replace(/./g, (second) =>
      right.waits({ verdict: second === 'x' ? 'slow' : 'well', ms: 1_000 }) ? 'w' : second,
    );
  }

  it('and the delay grows with each priority level above Normal', () => {
    const weights = [WEIGHTS.Critical, WEIGHTS.High, WEIGHTS.Normal, WEIGHTS.Background];
    expect(weights.map((weight) => waitsOf(weight, 'xxxxxx'))).toEqual([
      'wwwwxx',
      'wwxxxx',
      'xxxxxx',
      'xxxxxx',
    ]);
  });

  it('and the delay is bounded under intermittent degradation, then resets after a healthy period', () => {
    expect(waitsOf(WEIGHTS.High, 'x.x.x.x.......x')).toBe('w.w.x.x.......w');
  });
});

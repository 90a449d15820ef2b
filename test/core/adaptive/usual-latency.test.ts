import { describe, expect, it } from 'vitest';
import { UsualLatency } from '../../../core/adaptive/target-health.ts';

const UNKNOWN = Number.POSITIVE_INFINITY;

/** Records `count` responses with this latency at the given time. */
function answer(usual: UsualLatency, count: number, latencyMs: number, nowMs: number): void {
  for (let i = 0; i < count; i++) usual.add(latencyMs, true, nowMs);
}

/** A baseline trained on this many batches, the last at 10 s. */
function learned(batches: number, latencyMs: number): UsualLatency {
  const usual = new UsualLatency();
  answer(usual, 1, latencyMs, latencyMs);
  answer(usual, 50 * batches - 1, latencyMs, 10_000);
  return usual;
}

describe('the baseline latency', () => {
  it('is established after 100 responses', () => {
    const usual = learned(1, 200);
    answer(usual, 49, 200, 10_000);
    expect([usual.slowMs, usual.meanMs]).toEqual([UNKNOWN, UNKNOWN]);
    answer(usual, 1, 200, 10_000);
    expect([usual.slowMs, usual.meanMs]).toEqual([300, 200]);
  });

  it('tolerates responses that are less than 50 ms slower', () => {
    expect(learned(2, 10).slowMs).toBe(60);
  });

  it('uses the 95th percentile, and defines the spread as its distance above the mean', () => {
    const usual = new UsualLatency();
    for (let i = 0; i < 100; i++) usual.add(10 * (1 + ((7 * i) % 50)), true, 1_000 * i);
    expect([usual.slowMs, usual.meanMs, usual.spreadMs]).toEqual([1.5 * 480, 255, 480 - 255]);
  });

  it('has zero spread when outliers raise the mean above the baseline', () => {
    const usual = learned(1, 200);
    answer(usual, 49, 200, 10_000);
    answer(usual, 1, 5_200, 10_000);
    expect([usual.slowMs, usual.meanMs, usual.spreadMs]).toEqual([300, 250, 0]);
  });

  it.each([
    [1_799, UNKNOWN],
    [1_800, 300],
  ])(
    'is learned only after calls are observed for four times the latency (from 1000 ms to %i ms)',
    (nowMs, slowMs) => {
      const usual = new UsualLatency();
      answer(usual, 1, 200, 1_200);
      answer(usual, 99, 200, nowMs);
      expect(usual.slowMs).toBe(slowMs);
    },
  );

  it('is not learned from a degraded target', () => {
    const usual = learned(2, 200);
    for (let i = 0; i < 100; i++) usual.add(900, false, 20_000);
    expect(usual.slowMs).toBe(300);
  });

  it.each([
    ['equally with earlier batches among the first ten', 3, 10_000, 1 / 4],
    ['by a tenth if it is the tenth batch', 9, 10_000, 1 / 10],
    ['by its fraction of five minutes after the tenth batch', 10, 13_000, 1 / 100],
    ['by at most a tenth, however late it arrives', 10, 900_000, 1 / 10],
  ])('weights a new batch of 50 responses %s', (_, batches, nowMs, weight) => {
    const usual = learned(batches, 200);
    answer(usual, 50, 1_200, nowMs);
    expect(usual.meanMs).toBeCloseTo(200 + weight * 1_000);
    expect(usual.slowMs).toBeCloseTo(1.5 * usual.meanMs);
  });
});

describe('a newly accepted baseline', () => {
  it.each([
    [900, 900],
    [100, 200],
  ])(
    'is computed from the latest responses, unless they are faster than the old baseline (%i ms)',
    (latencyMs, usualMs) => {
      const usual = learned(20, 200);
      for (let i = 0; i < 50; i++) usual.add(latencyMs, false, 10_000);
      usual.accept();
      expect([usual.slowMs, usual.meanMs]).toEqual([1.5 * usualMs, usualMs]);
    },
  );

  it('adapts as fast as a baseline learned from scratch', () => {
    const usual = learned(20, 900);
    usual.accept();
    answer(usual, 50, 300, 10_000);
    expect(usual.meanMs).toBeCloseTo(700);
  });
});

import { describe, expect, it } from 'vitest';
import { isLow, ProviderHeadroom } from '../../../core/adaptive/provider-headroom.ts';

/** The headroom of limits with two readings one second apart. */
function roomOf(...limits: (readonly [perMinute: number, before: number, after: number])[]): number {
  const room = new ProviderHeadroom();
  for (const [perMinute, remaining] of limits) room.record('', { name: 'tokens', perMinute, remaining }, 0);
  for (const [perMinute, , remaining] of limits)
    room.record('', { name: 'tokens', perMinute, remaining }, 1_000);
  return room.consumeHeadroom();
}

describe('provider headroom', () => {
  it('is the refill rate divided by total usage when only the 10 percent reserve remains', () => {
    expect(roomOf([6_000, 700, 600])).toBeCloseTo(100 / 200);
  });

  it('includes quota above the reserve, spread over ten seconds', () => {
    expect(roomOf([6_000, 1_700, 1_600])).toBeCloseTo(1);
  });

  it('is ample while more than half of the quota remains, however fast the quota is consumed', () => {
    expect(roomOf([6_000, 6_000, 3_100])).toBe(Number.POSITIVE_INFINITY);
  });

  it('is unknown if a server always reports the same values', () => {
    expect(roomOf([6_000, 0, 0], [60_000, 9_000, 9_000])).toBe(Number.POSITIVE_INFINITY);
  });

  it('is the minimum across the separately tracked limits of several models', () => {
    expect(roomOf([600_000, 590_000, 590_000], [6_000, 700, 600], [60_000, 6_000, 6_000])).toBeCloseTo(0.5);
  });

  it('caps the rate once half of the limit is used, unless refill exceeds usage', () => {
    expect([3_000, 3_001].map((remaining) => isLow({ name: 'tokens', perMinute: 6_000, remaining }))).toEqual(
      [true, false],
    );
    expect(roomOf([6_000, 3_100, 3_000])).toBeCloseTo(340 / 200);
    expect(roomOf([60_000, 100, 2_100])).toBe(Number.POSITIVE_INFINITY);
  });

  it('is derived from pairs of readings at least 300 ms apart, and each pair is used once', () => {
    const room = new ProviderHeadroom();
    const rooms = [
      [630, 1_000],
      [610, 1_299],
      [600, 1_300],
      [500, 1_400],
    ].map(([remaining = 0, nowMs = 0]) => {
      room.record('m', { name: 'tokens', perMinute: 6_000, remaining }, nowMs);
      return room.consumeHeadroom();
    });
    expect(rooms).toEqual([
      Number.POSITIVE_INFINITY,
      Number.POSITIVE_INFINITY,
      expect.closeTo(0.5),
      Number.POSITIVE_INFINITY,
    ]);
  });

  it('is tracked for at most 256 limits', () => {
    const others = (length: number) => Array.from({ length }, (_, at) => [at, at, at] as const);
    expect([255, 256].map((count) => roomOf([6_000, 700, 600], ...others(count)))).toEqual([
      expect.closeTo(0.5),
      Number.POSITIVE_INFINITY,
    ]);
  });
});

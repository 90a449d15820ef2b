import { describe, expect, it } from 'vitest';
import { ProviderRoom } from '../../../core/adaptive/provider-room.ts';

/** Of limits whose readings are a second apart. */
function roomOf(...limits: (readonly [perMinute: number, before: number, after: number])[]): number {
  const room = new ProviderRoom();
  for (const [perMinute, remaining] of limits) room.tell('', { name: 'tokens', perMinute, remaining }, 0);
  for (const [perMinute, , remaining] of limits)
    room.tell('', { name: 'tokens', perMinute, remaining }, 1_000);
  return room.take();
}

describe('the room at a provider', () => {
  it('is its refill over the use of all callers where only the spare tenth is left', () => {
    expect(roomOf([6_000, 700, 600])).toBeCloseTo(100 / 200);
  });

  it('has what is left beyond that, spread over ten seconds', () => {
    expect(roomOf([6_000, 1_700, 1_600])).toBeCloseTo(1);
  });

  it('is plenty while more than half is left, however fast that falls', () => {
    expect(roomOf([6_000, 6_000, 3_100])).toBe(Number.POSITIVE_INFINITY);
  });

  it('is unknown where a server always says the same', () => {
    expect(roomOf([6_000, 0, 0], [60_000, 9_000, 9_000])).toBe(Number.POSITIVE_INFINITY);
  });

  it('is the least of the limits of several models, which are not mixed', () => {
    expect(roomOf([600_000, 590_000, 590_000], [6_000, 700, 600], [60_000, 6_000, 6_000])).toBeCloseTo(0.5);
  });
});

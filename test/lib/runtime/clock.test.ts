import { describe, expect, it } from 'vitest';
import { createClock, readClock, wasSuspended } from '../../../lib/runtime/clock.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';

describe('the process clock', () => {
  it('returns monotonic integer milliseconds', () => {
    const clock = createClock();
    let lastMs = clock.nowMs();
    for (let reading = 0; reading < 1_000; reading += 1) {
      const nowMs = clock.nowMs();
      expect(Number.isInteger(nowMs)).toBe(true);
      expect(nowMs).toBeGreaterThanOrEqual(lastMs);
      lastMs = nowMs;
    }
    expect(Number.isInteger(clock.wallMs())).toBe(true);
  });
});

describe('system suspend detection', () => {
  it.each<{ what: string; happens: (clock: VirtualClock) => void; suspended: boolean }>([
    { what: 'time passes', happens: (clock) => clock.advance(3_600_000), suspended: false },
    { what: 'the wall clock is a second ahead', happens: (clock) => clock.suspend(1_000), suspended: false },
    {
      what: 'the wall clock is more than a second ahead',
      happens: (clock) => clock.suspend(1_001),
      suspended: true,
    },
    { what: 'the machine sleeps while time passes', happens: sleepAndWork, suspended: true },
    { what: 'the wall clock is set back', happens: (clock) => clock.setWall(0), suspended: false },
  ])('returns $suspended when $what', ({ happens, suspended }) => {
    const clock = new VirtualClock();
    const earlier = readClock(clock);
    happens(clock);
    expect(wasSuspended(earlier, readClock(clock))).toBe(suspended);
  });
});

function sleepAndWork(clock: VirtualClock): void {
  clock.advance(500);
  clock.suspend(30_000);
  clock.advance(500);
}

import { expect, it } from 'vitest';
import { REPORT_TIMEOUT_MS } from '../../../../core/lease/protocol/safety.ts';
import { LoadShedder } from '../../../../core/lease/sidecar/load-shedder.ts';
import { SIDECAR_TUNING } from '../../../../core/lease/sidecar/tuning.ts';

/** Sends one report after another, each with the next delay. Returns the state of the breaker of shares. */
function replay(delaysMs: readonly number[], settings: Partial<LoadShedder> = {}) {
  const shedder = Object.assign(new LoadShedder(SIDECAR_TUNING), { session: 1 }, settings);
  let nowMs = 0;
  for (const delayMs of delaysMs) {
    const sentMs = Math.max(nowMs + 500, shedder.shares.openUntilMs);
    nowMs = sentMs + delayMs;
    shedder.replied(sentMs, nowMs);
  }
  return {
    isClosed: shedder.shares.isClosed,
    pauseMs: shedder.shares.openUntilMs - nowMs,
    reported: shedder.reportDelay(nowMs),
  };
}

const tenOf = (delayMs: number): number[] => Array.from({ length: 10 }, () => delayMs);

it.each([
  ['one stall', [5, 4_000]],
  ['a slow network', tenOf(650)],
  ['an overload on a slow network', [450, ...tenOf(2_000), ...tenOf(450)]],
  ['an overload that has ended', [5, ...tenOf(900), ...tenOf(5)]],
])('a sidecar renews its shares after %s', (_, delaysMs) => {
  expect(replay(delaysMs).isClosed).toBe(true);
});

it('one timely reply does not end the fallback', () => {
  expect(replay([5, ...tenOf(900), 5]).isClosed).toBe(false);
});

it.each([
  [230, ['Background']],
  [350, ['Background', 'Normal']],
  [500, ['Background', 'Normal', 'Critical']],
])('a standing delay of %d ms sheds %j', (delayMs, shed) => {
  const priorities = ['Background', 'Normal', 'Critical'] as const;
  expect(priorities.filter((each) => !replay([5, ...tenOf(delayMs)], { priority: each }).isClosed)).toEqual(
    shed,
  );
});

it.each([
  [900, true],
  [1_100, false],
])('a sidecar whose fallback is costly tolerates a standing delay of %d ms: %s', (delayMs, isClosed) => {
  expect(replay([5, ...tenOf(delayMs)], { isLastResort: true }).isClosed).toBe(isClosed);
});

it('the reported delay excludes that of the network, but not a steady overload', () => {
  expect(replay(tenOf(250)).reported).toEqual({});
  expect(replay(tenOf(500)).reported).toEqual({ delayMs: 300 });
});

it('a fleet returns gradually, and in time for a new owner', () => {
  const pausesMs = Array.from(
    { length: 100 },
    (_, at) => replay([5, ...tenOf(900)], { session: at + 1 }).pauseMs,
  );
  const seconds = Map.groupBy(pausesMs, (ms) => Math.floor(ms / 1_000));
  expect(Math.max(...Array.from(seconds.values(), ({ length }) => length))).toBeLessThan(30);
  expect(Math.max(...pausesMs)).toBeLessThan(REPORT_TIMEOUT_MS);
});

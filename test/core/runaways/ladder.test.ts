import { expect, it } from 'vitest';
import { Ladder } from '../../../core/runaways/ladder.ts';

const CALL = 1;
const PATIENT = 60_000;

/** The results for a client that retries immediately while its limit keeps announcing the same retry time. */
function hammer(ladder: Ladder, repeats: number, { nowMs = 0, longestMs = PATIENT, waitMs = 59_000 } = {}) {
  const dueMs = nowMs + waitMs;
  let atMs = nowMs;
  return Array.from({ length: repeats }, () => {
    ladder.denied(CALL, dueMs - atMs, atMs);
    const verdict = ladder.judge(CALL, atMs, longestMs, true);
    if (verdict?.act === 'hold') atMs += verdict.forMs;
    return `${verdict?.act} ${verdict?.forMs}`;
  });
}

it('early retries are held for 5 s twice, then for 30 s, but never past the announced retry time', () => {
  expect(hammer(new Ladder(), 4)).toEqual(['hold 5000', 'hold 5000', 'hold 30000', 'hold 19000']);
});

it('denies the fifth early retry and blocks that call for two minutes', () => {
  const ladder = new Ladder();
  expect(hammer(ladder, 5, { longestMs: 1_000 })).toEqual([...Array(4).fill('hold 1000'), 'deny 120000']);
  expect(ladder.judge(CALL, 123_999, PATIENT, true)).toMatchObject({ act: 'deny', forMs: 1, isFirst: false });
  expect(ladder.judge(2, 5_000, PATIENT, true)).toBeUndefined();
  expect([ladder.isIdle(123_999), ladder.isIdle(124_000)]).toEqual([false, true]);
  expect(ladder.judge(CALL, 124_000, PATIENT, true)).toBeUndefined();
});

it.each([
  [600_000, 'deny 120000'],
  [600_001, 'hold 30000'],
])('counts early retries within a ten-minute window (fifth retry after %i ms)', (nowMs, met) => {
  const ladder = new Ladder();
  hammer(ladder, 4);
  expect(hammer(ladder, 1, { nowMs })).toEqual([met]);
});

it('never penalizes callers that honour their retry delay, even while others wait with an identical call', () => {
  const ladder = new Ladder();
  for (const waitMs of [20_000, 10_000]) ladder.denied(CALL, waitMs, 0);
  for (let nowMs = 10_000; nowMs < 200_000; nowMs += 10_000) {
    expect(ladder.judge(CALL, nowMs - 50, PATIENT, true)).toBeUndefined();
    ladder.denied(CALL, 20_000, nowMs);
  }
});

it('does not penalize concurrent identical calls while they are denied', () => {
  const ladder = new Ladder();
  const met = Array.from({ length: 300 }, (_, second) => {
    const verdict = ladder.judge(CALL, second * 1_000, PATIENT, true);
    ladder.denied(CALL, 50_000, second * 1_000);
    return verdict?.act ?? [];
  });
  expect(met.flat()).toEqual(['hold']);
});

it('when holds are disabled, does not count early retries that a hold would have prevented', () => {
  const ladder = new Ladder();
  const met = Array.from({ length: 71 }, (_, second) => {
    ladder.denied(CALL, 59_000, second * 1_000);
    return ladder.judge(CALL, second * 1_000, PATIENT, false) === undefined ? [] : second;
  });
  expect(met.flat()).toEqual([0, 5, 10, 40, 70]);
});

it('does not treat a retry as concurrent when its hold timer fired early', () => {
  const ladder = new Ladder();
  hammer(ladder, 1);
  ladder.released(CALL);
  expect(ladder.judge(CALL, 4_999, PATIENT, true)).toMatchObject({ act: 'hold', calls: 2 });
});

import { expect, it } from 'vitest';
import { DrawFailures } from '../../../operator/clusters/draw-failures.ts';

function failAt(...seconds: readonly number[]): DrawFailures {
  const failures = new DrawFailures();
  for (const second of seconds) failures.failed(7, `cause at ${second}`, second * 1_000);
  return failures;
}

it('reports an outage with the latest cause after ten seconds of failures', () => {
  expect(failAt(0, 9).outage(9_000)).toBeUndefined();
  expect(failAt(0, 9, 12).outage(12_000)).toEqual({
    shards: [7],
    durationMs: 12_000,
    problem: 'cause at 12',
  });
});

it('does not report an outage for one failure of a mostly idle shard', () => {
  expect(failAt(0).outage(29_000)).toBeUndefined();
  expect(failAt(0, 32).outage(32_000)?.durationMs).toBe(32_000);
});

it("ends an outage only when the same shard's lease request succeeds", () => {
  const failures = failAt(0, 12);
  failures.succeeded(8);
  expect(failures.outage(13_000)?.shards).toEqual([7]);
  failures.succeeded(7);
  expect(failures.outage(13_000)).toBeUndefined();
});

it("clears a shard's failures when the shard moves to another replica, even if it later moves back", () => {
  expect(failAt(0, 12).outage(60_000)).toBeUndefined();
  expect(failAt(0, 12, 600).outage(600_000)).toBeUndefined();
});

import { expect, it } from 'vitest';
import { DrawFailures } from '../../../operator/clusters/draw-failures.ts';

function failAt(...seconds: readonly number[]): DrawFailures {
  const failures = new DrawFailures();
  for (const second of seconds) failures.failed(7, `cause at ${second}`, second * 1_000);
  return failures;
}

it('failures for ten seconds are an outage, with the latest cause', () => {
  expect(failAt(0, 9).outage(9_000)).toBeUndefined();
  expect(failAt(0, 9, 12).outage(12_000)).toEqual({
    shards: [7],
    durationMs: 12_000,
    problem: 'cause at 12',
  });
});

it('one failure of a shard that rarely draws is no outage', () => {
  expect(failAt(0).outage(29_000)).toBeUndefined();
  expect(failAt(0, 32).outage(32_000)?.durationMs).toBe(32_000);
});

it('an outage ends with a draw of that shard, and not of another', () => {
  const failures = failAt(0, 12);
  failures.succeeded(8);
  expect(failures.outage(13_000)?.shards).toEqual([7]);
  failures.succeeded(7);
  expect(failures.outage(13_000)).toBeUndefined();
});

it('a shard that has moved to another replica is forgotten, also if it returns', () => {
  expect(failAt(0, 12).outage(60_000)).toBeUndefined();
  expect(failAt(0, 12, 600).outage(600_000)).toBeUndefined();
});

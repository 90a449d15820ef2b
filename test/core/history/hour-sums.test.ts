import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { toColumns } from '../../../core/history/custom-columns.ts';
import { DIMENSIONS } from '../../../core/history/hour-sum.ts';
import { HourSums } from '../../../core/history/hour-sums.ts';
import {
  answerOf,
  anySum,
  BY_TEAM,
  EVER,
  floodOfTags,
  START_MS,
  sorted,
  sumOf,
} from '../../lib/history/sums.ts';

it('below the row limit, each hour and combination of names has one row with its total', async () => {
  await fc.assert(
    fc.property(fc.array(anySum), (all) => {
      const sums = new HourSums();
      for (const sum of [...all, ...all]) sums.add(sum);
      const expected = answerOf([...all, ...all], { ...EVER, by: [...DIMENSIONS, 'hourMs'] });
      expect(sorted(sums.drain())).toEqual(sorted(expected));
      expect(sums.drain()).toEqual([]);
    }),
  );
});

it('at the row limit, no amount is lost or moved to another hour, namespace or label', async () => {
  await fc.assert(
    fc.property(fc.array(anySum, { minLength: 30, maxLength: 200 }), (all) => {
      const sums = new HourSums(4);
      for (const sum of all) sums.add(sum);
      const query = { ...EVER, by: ['hourMs', 'namespace', 'labels'] } as const;
      const [rows, expected] = [sums.drain(), answerOf(all, query)];
      expect(sorted(answerOf(rows, query))).toEqual(sorted(expected));
      expect(rows.length).toBeLessThanOrEqual(8 + expected.length);
    }),
  );
});

it('a flood of sessions drops the session column but keeps agent, user and model', () => {
  const sums = new HourSums(100);
  sums.add(sumOf({ agent: 'early', user: 'sre' }));
  for (let at = 0; at < 10_000; at++) sums.add(sumOf({ session: `s${at}` }));
  const rows = sums.drain();
  expect(rows.length).toBeLessThanOrEqual(200);
  expect(rows).toContainEqual(sumOf({ agent: 'early', user: 'sre' }));
  expect(answerOf(rows, { ...EVER, by: ['user', 'model'], where: { agent: ['coder'] } })).toMatchObject([
    { user: 'lead', model: 'gpt-5', calls: 10_000 },
  ]);
});

it('a flood of users keeps the cost of each customer', () => {
  const sums = new HourSums(100);
  const flood = Array.from({ length: 5_000 }, (_, at) =>
    sumOf({ user: `u${at}`, ...toColumns({ 'tag:customer': `c${at % 20}` }) }),
  );
  for (const sum of flood) sums.add(sum);
  const query = { ...EVER, by: ['tags'] } as const;
  expect(sorted(answerOf(sums.drain(), query))).toEqual(sorted(answerOf(flood, query)));
});

it('a flood of tags drops the tags but keeps team and user', () => {
  const [sums, flood] = [new HourSums(100), floodOfTags(10_000)];
  for (const sum of flood) sums.add(sum);
  const [rows, query] = [sums.drain(), { ...BY_TEAM, by: [...BY_TEAM.by, 'user'] } as const];
  expect(rows.length).toBeLessThanOrEqual(200);
  expect(sorted(answerOf(rows, query))).toEqual(sorted(answerOf(flood, query)));
});

it('a call is counted in the hour in which it occurred, even right after an identical call', () => {
  const sums = new HourSums();
  for (const ms of [0, HOUR_MS - 1, HOUR_MS]) sums.at(sumOf(), START_MS + ms).calls += 1;
  expect(sums.drain().map(({ hourMs, calls }) => [hourMs - START_MS, calls])).toEqual([
    [0, 2],
    [HOUR_MS, 1],
  ]);
});

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { DIMENSIONS, OTHERS, sumAmounts } from '../../../core/history/hour-sum.ts';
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
  for (let at = 0; at < 10_000; at++) sums.add(sumOf({ session: `s${at}` }));
  sums.add(sumOf({ agent: 'late', user: 'sre' }));
  const rows = sums.drain();
  expect(rows).toHaveLength(102);
  expect(rows.at(-1)).toEqual(sumOf({ agent: 'late', user: 'sre', session: OTHERS }));
  expect(sumAmounts(rows).calls).toBe(10_001);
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

// The deletion of ended periods from a large `use.db`.

import { expect, it, onTestFinished } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import { SqliteFile } from '../../../sidecar/state/sqlite-file.ts';
import { USAGE_LAYOUT } from '../../../sidecar/state/usage/usage-layout.ts';
import { pruneUsage } from '../../../sidecar/state/usage/usage-pruning.ts';
import { toRow, UPSERT } from '../../../sidecar/state/usage/usage-rows.ts';

const NOON_MS = 1_000 * DAY_MS + 12 * HOUR_MS;
const KEYS = 1_500;

/** Saves usage whose period ends at midnight of day 0. Returns the rows that are left after pruning on each day. */
function rowsLeftOn(days: readonly number[]): number[] {
  const file = new SqliteFile(undefined, USAGE_LAYOUT);
  onTestFinished(() => file.close());
  const usage = { used: 5, wallMs: NOON_MS, mostAllowed: 5, periodEndMs: NOON_MS + 12 * HOUR_MS };
  file.inTransaction(() => {
    for (let user = 0; user < KEYS; user++)
      file.run(UPSERT, ...toRow({ ruleId: 'day', kind: 'key', key: [`${user}`], payer: '', ...usage }));
  });
  return days.map((day) => {
    // Two calls examine the whole table.
    for (const _ of [1, 2]) file.inTransaction(() => pruneUsage(file, NOON_MS + day * DAY_MS));
    return file.run('SELECT 1 FROM bucket_use').length;
  });
}

it.each([
  ['at the first start', [365, 365.9, 0]],
  ['later', [0, 365, 365.9, 0]],
  ['repeatedly', [0, 365, 0, 400, 0]],
])('keeps the usage while the clock is ahead %s', (_, days) => {
  expect(rowsLeftOn(days)).toEqual(days.map(() => KEYS));
});

it('deletes the usage a day after the clock has shown that its period is over', () => {
  expect(rowsLeftOn([0, 1, 1.9, 2])).toEqual([KEYS, KEYS, KEYS, 0]);
});

it('still deletes ended periods after a clock that was ahead is corrected', () => {
  expect(rowsLeftOn([365, 1, 2])).toEqual([KEYS, KEYS, 0]);
});

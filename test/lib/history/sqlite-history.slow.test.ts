import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import { DIMENSIONS, type HourSum, MEASURES, OTHERS, sumAmounts } from '../../../core/history/hour-sum.ts';
import { spanAt } from '../../../core/history/time-span.ts';
import { FORMAT, toReplacing } from '../../../lib/history/history-sql.ts';
import { SqlThread } from '../../../lib/history/sql-thread.ts';
import { type OpenHistory, openHistory, type RowRooms } from '../../../lib/history/sqlite-history.ts';
import { until } from '../../sidecar/until.ts';
import { serviceDay } from './service-day.ts';
import { answerOf, anyQuery, anySum, BY_TEAM, EVER, floodOfTags, START_MS, sorted, sumOf } from './sums.ts';

const ALL = { ...EVER, by: [...DIMENSIONS, 'hourMs'] } as const;

function open(file?: string, rooms?: RowRooms): OpenHistory {
  const history = openHistory(file, rooms);
  onTestFinished(() => history.close());
  return history;
}

function newFile(): string {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-history-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return join(folder, 'usage.db');
}

it('every query matches the reference model', async () => {
  const history = open();
  const added: HourSum[] = [];
  await fc.assert(
    fc.property(fc.array(anySum), anyQuery, async (sums, query) => {
      await history.add(sums);
      added.push(...sums);
      expect(sorted(await history.query(query))).toEqual(sorted(answerOf(added, query)));
    }),
    { endOnFailure: true },
  );
});

it('the revision of a time range changes only when the totals in that range change', async () => {
  const history = open();
  const days = [0, 1, 2].map((day) => ({
    fromMs: START_MS + day * DAY_MS,
    toMs: START_MS + (day + 1) * DAY_MS,
  }));
  await history.add([sumOf(), sumOf({ hourMs: START_MS + DAY_MS })]);
  const before = await history.revisions(days);
  await history.add([sumOf()]);
  const after = await history.revisions(days);
  expect(after.map((revision, at) => revision === before[at])).toEqual([false, true, true]);
  expect(after[2]).toBe(0);
});

it('concurrent writers create a single database file with owner-only permissions and lose no data', async () => {
  const file = newFile();
  const writers = [open(file), open(file), open(file)].map(async (history) => {
    // Retry as a sidecar does, because a slow disk may hold the lock beyond a writer's timeout.
    for (let round = 0; round < 5; round++)
      await until(
        () => history.add([sumOf()]).catch(String),
        (failure) => !failure?.includes('locked'),
      );
  });
  await Promise.all(writers);
  expect(await open(file).query({ ...EVER, by: [] })).toMatchObject([{ calls: 15, spendMicros: 1_500 }]);
  expect(statSync(file).mode & 0o077).toBe(0);
});

it('keeps every detail that fits, and deletes a month when all of it is 800 days old', async () => {
  const history = open();
  const sums = ['2022-11-30', '2022-12-01', '2024-12-01', '2025-03-03'].flatMap((day) =>
    [1, 2].map((hour) => sumOf({ hourMs: Date.parse(day) + hour * HOUR_MS, session: `s${hour}` })),
  );
  await history.add(sums);
  expect(sorted(await history.query(ALL))).toEqual(sorted(sums.slice(2)));
});

it('merges the sessions of a day only once the day is over, and keeps its totals', async () => {
  const history = open(undefined, { hour: 100, day: 40 });
  const day = (at: number) =>
    Array.from({ length: 100 }, (_, session) =>
      sumOf({ hourMs: START_MS + at * DAY_MS, session: `s${session}` }),
    );
  const first = [{ fromMs: START_MS, toMs: START_MS + DAY_MS }];
  await history.add([...day(0), ...day(1), ...day(2)]);
  expect(await history.query(ALL)).toHaveLength(300);
  const before = await history.revisions(first);
  await history.add(day(3));
  const rows = await history.query(ALL);
  expect(rows.filter(({ session }) => session === OTHERS)).toMatchObject([{ hourMs: START_MS, calls: 61 }]);
  expect(rows).toHaveLength(340);
  expect(await history.revisions(first)).not.toEqual(before);
});

it("keeps each customer's cost of a month in every time zone, and never changes the closed month", async () => {
  const [history, lastMs] = [open(), Date.UTC(2025, 2, 31)];
  const sums = serviceDay(lastMs);
  await history.add(sums);
  await history.add([sumOf({ hourMs: lastMs + 4 * DAY_MS })]);
  const query = { ...spanAt('month', { wallMs: lastMs, timeZone: 'Asia/Tokyo' }), by: ['tags'] } as const;
  expect(sorted(await history.query(query))).toEqual(sorted(answerOf(sums, query)));
  const march = { ...ALL, toMs: lastMs + DAY_MS };
  const closed = await history.query(march);
  expect(closed.length).toBeLessThanOrEqual(8_000);
  for (const days of [70, 140]) await history.add([sumOf({ hourMs: lastMs + days * DAY_MS })]);
  expect(await history.query(march)).toEqual(closed);
});

it('does not replace rows to which another process has added', async () => {
  const path = newFile();
  const [history, thread] = [open(path), new SqlThread({ ...FORMAT, path, waitMs: 5_000 })];
  onTestFinished(() => thread.close());
  await history.add([sumOf()]);
  const [revision = 0] = await history.revisions([EVER]);
  await history.add([sumOf()]);
  await thread.run({ isWrite: true, steps: toReplacing(EVER, revision, [sumOf()]) });
  expect(await history.query(ALL)).toMatchObject([{ calls: 2 }]);
});

it("bounds the row count however many distinct names are recorded, and preserves each namespace's total", async () => {
  const history = open(undefined, { hour: 10, day: 15 });
  const sums = await fc.sample(anySum, { numRuns: 2_000, seed: 1 });
  for (let at = 0; at < sums.length; at += 200) await history.add(sums.slice(at, at + 200));
  const query = { ...EVER, toMs: START_MS + 3 * DAY_MS, by: ['namespace'] } as const;
  expect((await history.query(ALL)).length).toBeLessThanOrEqual(72 * 10);
  await history.add([sumOf({ hourMs: START_MS + 5 * DAY_MS })]);
  expect((await history.query(ALL)).length).toBeLessThanOrEqual(50);
  expect(sorted(await history.query(query))).toEqual(sorted(answerOf(sums, query)));
});

it('keeps the per-team totals of every day when thousands of distinct tags are recorded today', async () => {
  const history = open(undefined, { hour: 25, day: 25 });
  const sums = [...floodOfTags(12, START_MS - 4 * DAY_MS), ...floodOfTags(2_000)];
  await history.add(sums);
  expect((await history.query(ALL)).length).toBeLessThanOrEqual(50);
  expect(sorted(await history.query(BY_TEAM))).toEqual(sorted(answerOf(sums, BY_TEAM)));
});

it('a row dated years in the future does not cause other rows to expire', async () => {
  const history = open();
  const hourMs = Math.floor(Date.now() / HOUR_MS) * HOUR_MS;
  await history.add([sumOf({ hourMs }), sumOf({ hourMs: hourMs + 5_000 * DAY_MS })]);
  expect(sumAmounts(await history.query(ALL)).calls).toBe(2);
});

it('when the clock jumps forward by years, no rows expire until the next day', async () => {
  const history = open();
  await history.add([sumOf({ hourMs: START_MS - 5_000 * DAY_MS })]);
  await history.add([sumOf()]);
  expect(await history.query(ALL)).toHaveLength(2);
  await history.add([sumOf({ hourMs: START_MS + DAY_MS })]);
  expect(await history.query({ ...ALL, toMs: START_MS })).toEqual([]);
});

it('after one lock timeout, does not wait for the database lock again until a write succeeds', async () => {
  const path = newFile();
  const [thread, other] = [new SqlThread({ ...FORMAT, path, waitMs: 20 }), new DatabaseSync(path)];
  onTestFinished(() => thread.close());
  const ask = () => thread.run({ isWrite: true, steps: [{ sql: 'PRAGMA busy_timeout' }] });
  other.exec('BEGIN EXCLUSIVE');
  expect(await ask()).toMatchObject({ message: 'database is locked' });
  other.close();
  expect([await ask(), await ask()]).toMatchObject([{ rows: [{ timeout: 0 }] }, { rows: [{ timeout: 20 }] }]);
});

it.each([
  ['is corrupt', (file: string) => writeFileSync(file, 'no database, and long enough. '.repeat(20))],
  ['belongs to another program', (file: string) => run(file, 'CREATE TABLE theirs (a)')],
  [
    'has format 9, but this version of flyball reads format 8',
    (file: string) =>
      run(file, 'CREATE TABLE t (a); PRAGMA application_id = 0x466c7968; PRAGMA user_version = 9'),
  ],
])(
  'leaves an unusable file untouched, and creates a new file after the user removes it: file %s',
  async (words, write) => {
    const file = newFile();
    write(file);
    const [history, bytes] = [open(file), readFileSync(file)];
    await expect(history.add([sumOf()])).rejects.toThrow(`${file} ${words}`);
    expect(readFileSync(file)).toEqual(bytes);
    rmSync(file);
    await history.add([sumOf()]);
    expect(await history.query(ALL)).toEqual([sumOf()]);
  },
);

it('stops writing to an open file that a later version has migrated', async () => {
  const file = newFile();
  const history = open(file);
  await history.add([sumOf()]);
  run(file, 'PRAGMA user_version = 9');
  await expect(history.add([sumOf()])).rejects.toThrow(
    'has format 9, but this version of flyball reads format 8: upgrade flyball',
  );
});

function run(file: string, sql: string): void {
  const database = new DatabaseSync(file);
  database.exec(sql);
  database.close();
}

it.each([
  ['a query', "await history.query({ fromMs: 0, toMs: Infinity, by: ['model'] })"],
  ['compacting an hour', 'await history.add([sumOf()])'],
])('%s uses constant memory regardless of the row count', async (_name, statement) => {
  const file = newFile();
  const writer = open(file);
  await writer.add([sumOf()]);
  const database = new DatabaseSync(file);
  // 200,000 rows of 200 bytes: a copy of them would take 40 MB.
  database.exec(`
    WITH RECURSIVE counted(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM counted WHERE n < 200000)
    INSERT INTO hour_sum
      SELECT hourMs, ${DIMENSIONS.map((name) => (name === 'session' ? 'n' : `printf('%20s', "${name}")`))}, ${MEASURES}
      FROM counted, hour_sum`);
  database.close();
  const program = `
    import { openHistory } from '${new URL('../../../lib/history/sqlite-history.ts', import.meta.url)}';
    import { sumOf } from '${new URL('./sums.ts', import.meta.url)}';
    const history = openHistory(${JSON.stringify(file)}, { hour: 1000, day: 1000 });
    await history.revisions([]);
    const before = process.memoryUsage.rss();
    ${statement};
    console.log(process.memoryUsage.rss() - before);`;
  const grownBytes = execFileSync(process.execPath, ['--input-type=module', '--eval', program]);
  expect(Number(grownBytes)).toBeLessThan(10_000_000);
});

// Checks that usage history stored by earlier versions (without `guessedMicros`, custom key parts or cached input)
// still loads. Those versions wrote `released/`, which is never regenerated.

import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, it, onTestFinished } from 'vitest';
import { HOUR_MS } from '../../core/common/time-units.ts';
import { toCachedShare } from '../../core/history/cache-usage.ts';
import { DIMENSIONS, NO_AMOUNTS, sumAmounts } from '../../core/history/hour-sum.ts';
import { ROUTES } from '../../lib/admin/admin.ts';
import { openHistory } from '../../lib/history/sqlite-history.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { UsageIntake } from '../../operator/history/replica-history.ts';
import { StoredHistory } from '../../operator/history/stored-history.ts';
import { EVER, sumOf } from '../lib/history/sums.ts';
import { createMemoryStore } from '../operator/store/memory-store.ts';
import { temporaryFolder } from '../temporary-folder.ts';

const released = (name: string): URL => new URL(`released/c1a7f773/${name}`, import.meta.url);

const TOTAL = { ...EVER, by: [] };
const GUESSED = sumOf({
  hourMs: Date.UTC(2026, 11, 27, 10),
  spendMicros: 100,
  guessedMicros: 40,
  labels: '{"label:team":"a"}',
});
const SINCE_FORMAT_5 = {
  subscriptionMicros: 30,
  cacheWriteTokens: 7,
  unpricedCalls: 2,
  shadowDenied: 3,
  firstMs: GUESSED.hourMs,
  lastMs: GUESSED.hourMs + 9_000,
};
const BY_LABELS = { ...EVER, by: ['labels'] } as const;

/** The released migration from format 1 to format 2. */
const TO_FORMAT_2 =
  'ALTER TABLE hour_sum ADD COLUMN guessedMicros REAL NOT NULL DEFAULT 0; PRAGMA user_version = 2';

const TO_FORMAT_6 =
  "ALTER TABLE hour_sum ADD COLUMN policies TEXT NOT NULL DEFAULT ''; PRAGMA user_version = 6";

const TO_FORMAT_7 =
  'ALTER TABLE hour_sum ADD COLUMN unpricedCalls REAL NOT NULL DEFAULT 0; PRAGMA user_version = 7';

it.each([1, 2])(
  'usage.db in format %i is read without modification and migrated on the first write, even with an open reader',
  async (format) => {
    const file = join(temporaryFolder(), 'usage.db');
    copyFileSync(released('usage.db'), file);
    if (format === 2) {
      const database = new DatabaseSync(file);
      database.exec(TO_FORMAT_2);
      database.close();
    }
    const bytes = readFileSync(file);
    const [reader, writer] = [openHistory(file), openHistory(file)];
    onTestFinished(async () => void (await Promise.all([reader.close(), writer.close()])));
    const before = { calls: 170, spendMicros: 716_610, guessedMicros: 0 };
    expect(await reader.query(TOTAL)).toMatchObject([before]);
    expect(await reader.query({ ...EVER, by: ['namespace', 'labels'] })).toMatchObject([before]);
    expect(readFileSync(file).equals(bytes)).toBe(true);
    await writer.add([GUESSED]);
    await reader.add([GUESSED]);
    expect(await reader.query(TOTAL)).toMatchObject([
      { calls: 172, spendMicros: 716_810, guessedMicros: 80 },
    ]);
    expect(await reader.query(BY_LABELS)).toMatchObject([
      { labels: '', calls: 170 },
      { labels: GUESSED.labels, calls: 2 },
    ]);
  },
);

it.each(['c1a7f773', '1e33acdf'])(
  'cached input is reported as unknown for usage.db from %s, before and after migration',
  async (commit) => {
    const file = join(temporaryFolder(), 'usage.db');
    copyFileSync(new URL(`released/${commit}/usage.db`, import.meta.url), file);
    const history = openHistory(file);
    onTestFinished(() => history.close());
    const before = await history.query(TOTAL);
    expect(before.map(toCachedShare)).toEqual(['unknown']);
    await history.add([{ ...GUESSED, agent: 'new', inputTokens: 100, cacheReadTokens: 80 }]);
    const byAgent = await history.query({ ...EVER, by: ['agent'] });
    expect([sumAmounts(byAgent.filter(({ agent }) => agent !== 'new'))]).toEqual(before);
    expect((await history.query(TOTAL)).map(toCachedShare)).toEqual(['~80 %']);
  },
);

it.each([
  [1, 'c1a7f773'],
  [2, 'c1a7f773'],
  [3, '1e33acdf'],
  [4, 'b15f33cd'],
  [5, '7c1023e6/gateway-state'],
  [5, '8c7e242e/gateway-state'],
  [6, '7c1023e6/gateway-state'],
  [7, '7c1023e6/gateway-state'],
])(
  'usage.db in format %i keeps every row, and accepts the columns of later formats',
  async (format, commit) => {
    const file = join(temporaryFolder(), 'usage.db');
    copyFileSync(new URL(`released/${commit}/usage.db`, import.meta.url), file);
    const [database, history] = [new DatabaseSync(file), openHistory(file)];
    onTestFinished(() => history.close().finally(() => database.close()));
    if (format === 2) database.exec(TO_FORMAT_2);
    if (format >= 6) database.exec(TO_FORMAT_6);
    if (format === 7) database.exec(TO_FORMAT_7);
    const readFormat = () => database.prepare('PRAGMA user_version').get()?.user_version;
    const rows = database
      .prepare('SELECT * FROM hour_sum')
      .all()
      .map((row) => ({ firstMs: 0, subscriptionMicros: 0, ...row, policies: '' }));
    const rowsOf = (project: string) =>
      history.query({ ...EVER, by: ['hourMs', ...DIMENSIONS], where: { project: [project] } });
    expect([await rowsOf(''), readFormat()]).toMatchObject([rows, format]);
    const added = {
      ...GUESSED,
      ...SINCE_FORMAT_5,
      reason: 'STOPPED',
      project: 'shop',
      policies: '["/shop/limits.yaml"]',
    };
    await history.add([added]);
    expect([await rowsOf(''), await rowsOf('shop'), readFormat()]).toMatchObject([rows, [added], 8]);
  },
);

it('the history in etcd is intact after an upgrade, and accepts labels and spend at guessed prices', async () => {
  const store = createMemoryStore(createClock());
  const lines = readFileSync(released('usage-etcd.jsonl'), 'utf8').trimEnd().split('\n');
  const entries = lines.map((line) => JSON.parse(line) as [key: string, value: string]);
  await store.write(
    [],
    entries.map(([key, value]) => ({ kind: 'put', key, value })),
  );
  const history = new StoredHistory(store);
  expect(await history.query(TOTAL)).toMatchObject([
    { calls: 264, spendMicros: 1_310_000, guessedMicros: 0 },
  ]);
  expect((await history.query(TOTAL)).map(toCachedShare)).toEqual(['unknown']);
  const intake = new UsageIntake(store, { wallMs: () => GUESSED.hourMs + HOUR_MS });
  intake.enqueue(
    { namespace: 'default', instance: 'new' },
    { seq: 1, sums: [{ ...GUESSED, ...SINCE_FORMAT_5 }] },
    () => undefined,
  );
  await intake.write();
  expect(await history.query(TOTAL)).toMatchObject([
    { calls: 265, spendMicros: 1_310_100, guessedMicros: 40, ...SINCE_FORMAT_5 },
  ]);
  expect(await history.query(BY_LABELS)).toMatchObject([
    { labels: '', calls: 264 },
    { labels: GUESSED.labels, calls: 1 },
  ]);
});

it('the rows of a 0.7 replica are accepted without the amounts that were added later', () => {
  const { unpricedCalls, shadowDenied, longHolds, heldMs, ...row } = { ...NO_AMOUNTS, calls: 3 };
  expect(ROUTES.usage.parseBody([row], TOTAL)).toEqual([{ ...NO_AMOUNTS, calls: 3 }]);
});

import { randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, it } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import type { HourSum } from '../../../core/history/hour-sum.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { MAX_AGE_MS, MAX_REPORT_ROWS } from '../../../lib/wire/usage-message.ts';
import { JOURNAL_CAPACITY, USAGE_PREFIX } from '../../../operator/history/history-layout.ts';
import { foldJournal, ROOMS } from '../../../operator/history/journal-fold.ts';
import { MAX_OF_NAMESPACE, UsageIntake } from '../../../operator/history/replica-history.ts';
import {
  MAX_MARKS,
  type Marks,
  mark,
  senderOf,
  toRetainedMarks,
} from '../../../operator/history/report-marks.ts';
import { StoredHistory } from '../../../operator/history/stored-history.ts';
import type { Store } from '../../../operator/store/store.ts';
import { createMemoryStore } from '../store/memory-store.ts';
import { EVER, START_MS, sorted, sumOf } from './sample-sums.ts';

let store: Store;
let intake: UsageIntake;
let reader: StoredHistory;
let wallMs: number;
let seq: number;
beforeEach(() => {
  store = createMemoryStore(createClock());
  intake = new UsageIntake(store, { wallMs: () => wallMs });
  reader = new StoredHistory(store);
  [wallMs, seq] = [START_MS, 0];
});

/** Resolves to whether the report was acknowledged. */
async function report(sums: readonly HourSum[], namespace = 'team'): Promise<boolean> {
  let isStored = false;
  intake.enqueue({ namespace, instance: 'one' }, { seq: ++seq, sums }, () => {
    isStored = true;
  });
  await intake.write();
  return isStored;
}

const calls = async (span = EVER): Promise<number> =>
  (await reader.query({ ...span, by: [] }))[0]?.calls ?? 0;
const pieces = async () => (await store.read(`${USAGE_PREFIX}pieces/`)).entries;
const agents = (count: number): HourSum[] =>
  Array.from({ length: count }, (_, at) => sumOf({ agent: `a${at}`, hourMs: wallMs }));

describe('a report', () => {
  it("is attributed to its sidecar's namespace and to an hour within the last week", async () => {
    await report([sumOf({ namespace: 'other', hourMs: 0 }), sumOf({ hourMs: START_MS + DAY_MS })]);
    expect(sorted(await reader.query({ ...EVER, by: ['namespace', 'hourMs'] }))).toMatchObject([
      { namespace: 'team', hourMs: START_MS - MAX_AGE_MS },
      { namespace: 'team', hourMs: START_MS },
    ]);
  });

  it('is attributed to the open month if its own month has closed', async () => {
    wallMs = Date.UTC(2026, 3, 5);
    await report([sumOf({ hourMs: Date.UTC(2026, 2, 31) })]);
    expect(await reader.query({ ...EVER, by: ['hourMs'] })).toMatchObject([{ hourMs: Date.UTC(2026, 3, 2) }]);
  });

  it('is not acknowledged while the journal is full, and counts once there is room', async () => {
    for (let entry = 0; entry < JOURNAL_CAPACITY; entry++) await report([sumOf()]);
    expect(await report([sumOf()])).toBe(false);
    expect(await calls()).toBe(JOURNAL_CAPACITY);
    await foldJournal(store, wallMs);
    await intake.write();
    expect(await calls()).toBe(JOURNAL_CAPACITY + 1);
  });

  it('waits behind at most one report from a namespace that floods the replica', async () => {
    const sums = agents(MAX_REPORT_ROWS);
    for (let at = 0; at < 20; at++)
      intake.enqueue({ namespace: 'flood', instance: `i${at}` }, { seq: 1, sums }, () => undefined);
    await report([sumOf()]);
    await intake.write();
    expect(await reader.query({ ...EVER, by: [], where: { namespace: ['team'] } })).toMatchObject([
      { calls: 1 },
    ]);
    while (!intake.isEmpty) await intake.write();
    expect(await calls()).toBe(MAX_OF_NAMESPACE + 1);
  });

  it('is deduplicated even if another namespace floods the replica with sidecars', () => {
    const marks: Marks = new Map();
    const own = senderOf({ namespace: 'team', instance: 'one' });
    mark(marks, own, 7, wallMs);
    for (let at = 0; at < MAX_MARKS + 10; at++)
      mark(marks, senderOf({ namespace: 'flood', instance: `i${at}` }), 1, wallMs);
    const kept = toRetainedMarks(marks, wallMs + MAX_AGE_MS);
    expect(kept.size).toBe(MAX_MARKS);
    expect(mark(kept, own, 7, wallMs)).toBe(false);
    expect(toRetainedMarks(marks, wallMs + MAX_AGE_MS + HOUR_MS).size).toBe(0);
  });
});

describe('the stored history', () => {
  it('stays within its size limit for any names', async () => {
    const room = { rows: 1_000, bytes: 5_000 };
    await report(agents(300).map((sum) => ({ ...sum, session: randomBytes(60).toString('hex') })));
    await foldJournal(store, wallMs, { ...ROOMS, hour: room });
    expect((await pieces()).map(({ value }) => value.length <= room.bytes)).toEqual([true]);
    expect(await calls()).toBe(300);
  });

  it('keeps each day unchanged, and deletes only whole months', async () => {
    const rooms = { ...ROOMS, keptDays: 10 };
    const march = { fromMs: Date.UTC(2026, 2, 1), toMs: Date.UTC(2026, 3, 1) };
    const seen = new Set<string>();
    for (let day = 0; day < 50; day++) {
      wallMs = START_MS + day * DAY_MS;
      await report(agents(3));
      await foldJournal(store, wallMs, rooms);
      const rows = await reader.query({ ...march, by: ['agent'] });
      if (wallMs >= march.toMs)
        seen.add(
          rows
            .map(({ agent, calls }) => `${agent} ${calls}`)
            .sort()
            .join(),
        );
    }
    expect([...seen]).toEqual(['a0 30,a1 30,a2 30', '']);
    expect(await pieces()).toHaveLength(20);
  });

  it('is not written again while nothing is reported', async () => {
    await report([sumOf()]);
    await foldJournal(store, wallMs);
    const { revision } = await store.read(USAGE_PREFIX);
    await foldJournal(store, wallMs + HOUR_MS);
    expect((await store.read(USAGE_PREFIX)).revision).toBe(revision);
  });

  it('stays usable if one segment is corrupt', async () => {
    await report([sumOf(), sumOf({ hourMs: START_MS - HOUR_MS })]);
    await foldJournal(store, wallMs);
    await store.write([], [{ kind: 'put', key: (await pieces())[0]?.key ?? '', value: 'damaged' }]);
    expect(await calls()).toBe(1);
  });
});

describe('a query', () => {
  it('restarts if a segment is replaced before it is read', async () => {
    await report([sumOf()]);
    await foldJournal(store, wallMs);
    await report([sumOf()]);
    const read: Store['read'] = async (prefix) => {
      if (prefix.includes('pieces/')) await foldJournal(store, wallMs + HOUR_MS);
      return store.read(prefix);
    };
    expect(await new StoredHistory({ ...store, read }).query({ ...EVER, by: [] })).toMatchObject([
      { calls: 2 },
    ]);
  });

  it('returns the hours that start in its time range, with a revision that changes only when those hours change', async () => {
    const spans = [-2, -1, 0].map((hour) => ({
      fromMs: START_MS + hour * HOUR_MS,
      toMs: START_MS + (hour + 1) * HOUR_MS,
    }));
    await report([sumOf({ hourMs: START_MS - HOUR_MS }), sumOf({ calls: 2 })]);
    await foldJournal(store, wallMs);
    const before = await reader.revisions(spans);
    await report([sumOf()]);
    const after = await reader.revisions(spans);
    expect(await Promise.all(spans.map(calls))).toEqual([0, 1, 3]);
    expect(after.map((revision, at) => [revision > 0, revision === before[at]])).toEqual([
      [false, true],
      [true, true],
      [true, false],
    ]);
  });
});

import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { describe, expect, it } from 'vitest';
import { ABANDONED_MS, JOB_LIFETIME_MS, MAX_OPEN_JOBS, NOTE_LIFETIME_MS } from '../../../core/jobs/job.ts';
import { JOBS_LAYOUT, listOpenJobs, SqliteJobStore } from '../../../sidecar/jobs/sqlite-job-store.ts';
import { SqliteFile } from '../../../sidecar/state/sqlite-file.ts';
import { BUCKET, keyOf, sampleJob } from '../../core/jobs/sample-job.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { controlWorld, sqliteWorld } from './stores.ts';

const clock = new VirtualClock();
const KEY = keyOf(1);
const REFUND = { bucket: BUCKET, units: -900, atMs: 0 };
const jobNow = (decision: string) => sampleJob(decision, 1_000, clock.wallMs());
const closing = (claim: string, corrections = [REFUND]) => ({ key: KEY, decision: 'd', claim, corrections });

describe.each([
  ['a state folder', sqliteWorld],
  ['the control plane', controlWorld],
])('the job store (%s)', (_name, open) => {
  it('lets only the first claim close a job, and queues its corrections once', async () => {
    const { store, corrections } = open(clock);
    expect(await store.put(KEY, jobNow('d'))).toEqual({ kind: 'stored' });
    expect(await store.get(KEY)).toEqual(jobNow('d'));
    expect([await store.close(closing('x')), await store.close(closing('y'))]).toEqual([true, false]);
    expect([await store.get(KEY), await corrections()]).toEqual([undefined, [REFUND]]);
  });

  it('neither replaces nor closes another job with the same key', async () => {
    const { store } = open(clock);
    await store.put(KEY, jobNow('e'));
    expect(await store.put(KEY, jobNow('d'))).toEqual({ kind: 'taken', job: jobNow('e') });
    expect(await store.close(closing('x'))).toBe(false);
  });

  it('lists a job as due for closing once it expires', async () => {
    const { store, refresh } = open(clock);
    const job = jobNow('d');
    await store.put(KEY, job);
    await refresh();
    clock.skip(JOB_LIFETIME_MS - 1);
    expect((await store.capacity()).expired).toEqual([]);
    clock.skip(1);
    expect((await store.capacity()).expired).toEqual([{ key: KEY, job }]);
  });

  it('rejects new jobs at capacity and evicts none', async () => {
    const { store } = open(clock);
    for (let number = 1; number < MAX_OPEN_JOBS; number++)
      await store.put(keyOf(number + 1), jobNow(`d${number}`));
    expect((await store.capacity()).hasRoom).toBe(true);
    await store.put(KEY, jobNow('d'));
    expect((await store.capacity()).hasRoom).toBe(false);
    expect(await store.put(keyOf(0), jobNow('running'))).toEqual({ kind: 'stored' });
    expect(await store.get(keyOf(2))).toEqual(jobNow('d1'));
  });

  it('evicts the oldest stored note at capacity', async () => {
    const { store } = open(clock);
    for (let number = 0; number <= MAX_OPEN_JOBS; number++) await store.remember(keyOf(number), `${number}`);
    expect(await Promise.all([0, 1].map((number) => store.recall(keyOf(number))))).toEqual([undefined, '1']);
  });
});

describe("the control plane's job store", () => {
  it('isolates namespaces', async () => {
    const { store, storeOf } = controlWorld(clock);
    const other = storeOf('other');
    await store.put(KEY, jobNow('d'));
    await store.remember(KEY, '1');
    expect([await other.get(KEY), await other.recall(KEY)]).toEqual([undefined, undefined]);
    expect(await other.put(KEY, jobNow('d'))).toMatchObject({ kind: 'refused' });
    await expect(other.close(closing('x'))).rejects.toThrow('outside the namespace other');
    await expect(other.get(`../default/${KEY}`)).rejects.toThrow('32 hexadecimal digits');
  });

  it('does not reopen a closed job when its write is repeated', async () => {
    const { store } = controlWorld(clock);
    await store.put(KEY, jobNow('d'));
    await store.close(closing('x'));
    expect([await store.put(KEY, jobNow('d')), await store.get(KEY)]).toEqual([
      { kind: 'stored' },
      undefined,
    ]);
  });

  it('deletes records of closed jobs, notes and abandoned jobs when they are old', async () => {
    const { store, jobs, keys } = controlWorld(clock);
    await store.put(keyOf(2), jobNow('e'));
    await store.put(KEY, jobNow('d'));
    await store.close(closing('x', []));
    await store.remember(KEY, '1');
    const kindsAfter = async (ms: number) => {
      clock.skip(ms);
      await jobs.prune();
      return keys.read('/flyball/v1/late/').entries.map(({ key }) => key.split('/')[4]);
    };
    expect(await kindsAfter(0)).toEqual(['closed', 'jobs', 'notes']);
    expect(await kindsAfter(3_600_000)).toEqual(['jobs', 'notes']);
    expect(await kindsAfter(NOTE_LIFETIME_MS)).toEqual(['jobs']);
    expect(await kindsAfter(ABANDONED_MS)).toEqual([]);
  });
});

describe('late.db', () => {
  it('is created with the first job, and is readable only by its owner', async () => {
    const folder = temporaryFolder();
    const store = new SqliteJobStore(new SqliteFile(folder, JOBS_LAYOUT), clock);
    await store.capacity();
    expect(statSync(join(folder, 'late.db'), { throwIfNoEntry: false })).toBeUndefined();
    await store.put(KEY, jobNow('d'));
    store.disconnect();
    expect(statSync(join(folder, 'late.db')).mode & 0o777).toBe(0o600);
    expect(listOpenJobs(folder)).toMatchObject([{ id: 'resp_d', spendMicros: 1_000 }]);
  });

  it.each<[string, (file: string) => void, string]>([
    ['damaged', (file) => writeFileSync(file, 'x'.repeat(4_096)), 'flyball accept-loss'],
    [
      'from a newer version',
      (file) => new DatabaseSync(file).exec('PRAGMA user_version = 2'),
      '(format 2, expected 1)',
    ],
  ])('is not used if it is %s', async (_what, write, message) => {
    const folder = temporaryFolder();
    write(join(folder, 'late.db'));
    const result = await new SqliteJobStore(new SqliteFile(folder, JOBS_LAYOUT), clock).put(KEY, jobNow('d'));
    expect(result).toEqual({ kind: 'refused', reason: expect.stringContaining(message) });
  });
});

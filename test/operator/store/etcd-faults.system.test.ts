// What the store does when etcd is stalled, killed, emptied, cut off, compacted or full.

import { execFile } from 'node:child_process';
import type { EventEmitter } from 'node:events';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createClock } from '../../../lib/runtime/clock.ts';
import { EtcdClient } from '../../../operator/store/etcd-client.ts';
import { createEtcdStore } from '../../../operator/store/etcd-store.ts';
import {
  EtcdWatcher,
  type EtcdWatcherOptions,
  type EtcdWatcherPace,
} from '../../../operator/store/etcd-watcher.ts';
import type { Reading, Store } from '../../../operator/store/store.ts';
import { toReadings } from '../../../operator/store/to-readings.ts';
import { startRelay } from '../../sidecar/front-ends/grpc/relay.ts';
import { until } from '../../sidecar/until.ts';
import { type Etcd, startEtcd } from './etcd.ts';
import { WatchLog } from './watch-log.ts';

const clock = createClock();
const TERMS = { deadlineMs: 3_000, isRepeatable: true };

function open(url: URL, historyMs = 60_000): Store {
  const store = createEtcdStore({ address: { urls: [url] }, clock, historyMs });
  onTestFinished(() => store.close());
  return store;
}

function connect(url: URL): EtcdClient {
  const client = new EtcdClient({ urls: [url] }, clock);
  onTestFinished(() => client.close());
  return client;
}

const put = (store: Store, key: string, value: string) => store.write([], [{ kind: 'put', key, value }]);
/** Retries, because the first write may fail on a member that is down or still starting. */
const putOnceThere = (store: Store, key: string, value: string) =>
  until(
    () => put(store, key, value).catch(() => undefined),
    (written) => written !== undefined,
  );
const healthOf = (store: Store) => () => store.health.kind;
const valuesOf = (reading: Reading | undefined) => reading?.entries.map(({ value }) => value).join();

describe('the store on a single-node etcd', () => {
  let etcd: Etcd;
  beforeAll(async () => {
    etcd = await startEtcd();
  });
  // A test that fails while etcd is paused must not fail the later ones.
  afterEach(() => etcd.resume());
  afterAll(() => etcd.stop());

  it('does not hang callers while etcd stalls, and resumes its watch afterwards', async () => {
    const store = open(etcd.url);
    const seen = new WatchLog<Reading>();
    onTestFinished(store.watch('/stalled/', seen.record));
    await put(store, '/stalled/a', '1');
    await until(healthOf(store), (kind) => kind === 'well');
    etcd.pause();
    const calls = [store.read('/'), put(store, '/stalled/b', '2'), store.lease(60_000, () => undefined)];
    const refusal = { status: 'rejected', reason: { code: 'UNAVAILABLE' } };
    expect(await Promise.allSettled(calls)).toMatchObject([refusal, refusal, refusal]);
    await until(healthOf(store), (kind) => kind === 'silent');
    etcd.resume();
    await putOnceThere(store, '/stalled/c', '3');
    await seen.reached((reading) => valuesOf(reading)?.endsWith('3') ?? false);
    await until(healthOf(store), (kind) => kind === 'well');
  });

  it('does not block process exit once closed, even while etcd stalls', async () => {
    const script = `
      const { createEtcdStore } = await import(${JSON.stringify(new URL('../../../operator/store/etcd-store.ts', import.meta.url).href)});
      const { createClock } = await import(${JSON.stringify(new URL('../../../lib/runtime/clock.ts', import.meta.url).href)});
      const { suspend } = await import(${JSON.stringify(new URL('../../../e2e/suspend.ts', import.meta.url).href)});
      const store = createEtcdStore({ address: { urls: [new URL('${etcd.url}')] }, clock: createClock() });
      await store.lease(60_000, () => undefined);
      await new Promise((resolve) => store.watch('/', resolve));
      suspend(${etcd.pid});
      const calls = [store.read('/'), store.write([], [])];
      setTimeout(async () => {
        await store.close();
        await Promise.allSettled(calls);
        setImmediate(() => console.log(JSON.stringify(process.getActiveResourcesInfo())));
      }, 100);`;
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script]);
    etcd.resume();
    expect(JSON.parse(stdout)).not.toContain('Timeout');
  });

  it('treats a lease as lost when etcd stalls beyond its TTL', async () => {
    const [store, other] = [open(etcd.url), open(etcd.url)];
    let losses = 0;
    const lease = await store.lease(2_000, () => losses++);
    await store.write([], [{ kind: 'put', key: '/leased/a', value: '1', lease }]);
    etcd.pause();
    await until(
      () => lease.safeUntilMs - clock.nowMs(),
      (leftMs) => leftMs < 0,
    );
    expect(losses).toBe(0);
    await until(
      () => lease.safeUntilMs - clock.nowMs(),
      (leftMs) => leftMs < -1_500,
    );
    etcd.resume();
    await until(
      () => losses,
      (count) => count === 1,
    );
    expect((await other.read('/leased/')).entries).toEqual([]);
  });

  it('keeps all data and leases after etcd is killed and restarted', async () => {
    const store = open(etcd.url);
    let losses = 0;
    const seen = new WatchLog<Reading>();
    const lease = await store.lease(5_000, () => losses++);
    await store.write([], [{ kind: 'put', key: '/killed/a', value: '1', lease }]);
    onTestFinished(store.watch('/killed/', seen.record));
    await seen.received(1);
    await etcd.kill();
    const late = putOnceThere(store, '/killed/b', '2');
    await etcd.restart();
    await late;
    await seen.reached((reading) => valuesOf(reading) === '1,2');
    const beforeMs = lease.safeUntilMs;
    await until(
      () => lease.safeUntilMs,
      (safeUntilMs) => safeUntilMs > beforeMs,
    );
    expect(losses).toBe(0);
  });

  it('reopens its watch on a new connection when the old ones die silently', async () => {
    const relay = await startRelay(etcd.url.host);
    const [store, far] = [open(etcd.url), connect(new URL(`http://${relay.target}`))];
    await put(store, '/cut/a', '1');
    const pace: EtcdWatcherPace = { relistMs: 60_000, probeMs: 50, silenceMs: 500 };
    const seen = new WatchLog<Reading>();
    const watcher = new EtcdWatcher(
      { reads: connect(etcd.url), watches: far, readTerms: TERMS, pace },
      '/cut/',
      toReadings(seen.record),
    );
    onTestFinished(() => watcher.stop());
    await put(store, '/cut/a', '2');
    await seen.reached((reading) => valuesOf(reading) === '2');
    relay.swallow();
    await put(store, '/cut/a', '3');
    await seen.reached((reading) => valuesOf(reading) === '3');
    await put(store, '/cut/a', '4');
    await seen.reached((reading) => valuesOf(reading) === '4');
  });

  it('keeps an idle watch open and does not replay listed events', async () => {
    const [store, client] = [open(etcd.url), connect(etcd.url)];
    await put(store, '/quiet/a', '1');
    const seen = new WatchLog<Reading>();
    const counts = { responses: 0, failures: 0 };
    const watches: EtcdWatcherOptions['watches'] = {
      leave: () => counts.failures++,
      call: async (terms, make) => {
        const opened = await client.call(terms, make);
        (opened as { stream: EventEmitter }).stream.on('data', () => counts.responses++);
        return opened;
      },
    };
    const pace: EtcdWatcherPace = { relistMs: 60_000, probeMs: 50, silenceMs: 5_000 };
    const watcher = new EtcdWatcher(
      { reads: client, watches, readTerms: TERMS, pace },
      '/quiet/',
      toReadings(seen.record),
    );
    onTestFinished(() => watcher.stop());
    await until(
      () => counts,
      ({ responses, failures }) => responses > 5 || failures > 0,
    );
    expect([counts.failures, seen.all.map(valuesOf)]).toEqual([0, ['1']]);
  });

  it('does not send a write twice when the response is lost', async () => {
    const relay = await startRelay(etcd.url.host);
    const [near, far] = [open(etcd.url), open(new URL(`http://${relay.target}`))];
    await far.write([], []);
    relay.pause();
    const change = { kind: 'put', key: '/lost/a', value: '1' } as const;
    const written = far.write([{ kind: 'absent', key: change.key }], [change]);
    await expect(written).rejects.toMatchObject({ code: 'UNAVAILABLE' });
    expect(valuesOf(await near.read('/lost/'))).toBe('1');
  });

  it('relists if the watch revision was compacted', async () => {
    const [store, client] = [open(etcd.url), connect(etcd.url)];
    const seen = new WatchLog<Reading>();
    let watches = 0;
    const watcher = new EtcdWatcher(
      {
        reads: client,
        watches: {
          leave: (etcd3) => client.leave(etcd3),
          call: async (terms, make) => {
            if (watches++ === 0) {
              // Write between the list and the watch.
              for (const value of ['1', '2', '3']) await put(store, '/compacted/a', value);
              const { revision } = await store.read('/compacted/');
              await client.call(terms, (etcd3, call) => etcd3.kv.compact({ revision }, call));
            }
            return client.call(terms, make);
          },
        },
        readTerms: TERMS,
      },
      '/compacted/',
      toReadings(seen.record),
    );
    onTestFinished(() => watcher.stop());
    await seen.reached((reading) => valuesOf(reading) === '3');
    await put(store, '/compacted/a', '4');
    await seen.reached((reading) => valuesOf(reading) === '4');
    expect(watches).toBe(2);
  });

  it('reports the lower revision of an etcd that was emptied', async () => {
    const store = open(etcd.url);
    const seen = new WatchLog<Reading>();
    await put(store, '/emptied/a', '1');
    onTestFinished(store.watch('/emptied/', seen.record));
    await seen.received(1);
    await etcd.kill();
    await etcd.restart({ wiped: true });
    await seen.received(2);
    expect(seen.all.at(-1)).toEqual({ revision: 1, entries: [] });
  });
});

it('reports how much of the default quota etcd has used', async () => {
  const etcd = await startEtcd();
  onTestFinished(() => etcd.stop());
  const store = open(etcd.url);
  await until(healthOf(store), (kind) => kind === 'well');
  expect(store.health).toMatchObject({ usedRatio: expect.toSatisfy((ratio) => ratio > 0 && ratio < 0.01) });
});

describe('an etcd with a one-megabyte quota', () => {
  it('is compacted, and is full only when its live data exceeds the quota', async () => {
    const etcd = await startEtcd(['--quota-backend-bytes', String(2 ** 20)]);
    onTestFinished(() => etcd.stop());
    const [store, client] = [open(etcd.url, 500), connect(etcd.url)];
    const value = 'x'.repeat(100_000);
    await put(store, '/large/first', value);
    const { revision } = await store.read('/large/');
    const readOld = (): Promise<unknown> =>
      client
        .call(TERMS, (etcd3, call) => etcd3.kv.range({ key: Buffer.from('a'), revision }, call))
        .then(
          () => 'there',
          (error) => error.code,
        );
    expect(await readOld()).toBe('there');
    await put(store, '/large/first', value);
    await until(readOld, (answer) => answer === 'NOT_FOUND');

    let keys = 0;
    const fill = (): Promise<unknown> =>
      put(store, `/large/${keys++}`, value).then(
        () => 'written',
        (error) => error,
      );
    const refusal = await until(fill, (answer) => answer !== 'written');
    expect(refusal).toMatchObject({ code: 'EXHAUSTED', message: expect.stringContaining('etcd is full') });
    await until(healthOf(store), (kind) => kind === 'full');
    // etcd checks the quota against its last commit, so a fast writer can exceed it by any amount.
    expect(store.health).toMatchObject({ usedRatio: expect.toSatisfy((ratio) => ratio > 0.8) });
    // How many values fit depends on how often etcd commits. It may also have stored the rejected one.
    expect((await store.read('/large/')).entries.length).toBeGreaterThanOrEqual(keys);

    // Follow the steps in docs/kubernetes/access.md#audit-record.
    for (let i = 0; i < keys; i++) await store.write([], [{ kind: 'delete', key: `/large/${i}` }]);
    const now = (await store.read('/')).revision;
    await client.call(TERMS, (etcd3, call) => etcd3.kv.compact({ revision: now, physical: true }, call));
    await client.call(TERMS, (etcd3, call) => etcd3.maintenance.defragment(call));
    await client.call(TERMS, async (etcd3, call) => {
      const { alarms } = await etcd3.maintenance.alarm({ action: 'Get' }, call);
      for (const alarm of alarms) await etcd3.maintenance.alarm({ action: 'Deactivate', ...alarm }, call);
    });
    expect(await put(store, '/large/after', value)).toMatchObject({ kind: 'written' });
    await until(healthOf(store), (kind) => kind === 'well');
  });
});

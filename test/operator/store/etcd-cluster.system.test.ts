// A three-member etcd cluster with some members down.

import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createClock } from '../../../lib/runtime/clock.ts';
import { createEtcdStore } from '../../../operator/store/etcd-store.ts';
import type { Store } from '../../../operator/store/store.ts';
import { until } from '../../sidecar/until.ts';
import { type Etcd, leaderFirst, startEtcdCluster } from './etcd.ts';
import { WatchLog } from './watch-log.ts';

let members: readonly Etcd[];
beforeAll(async () => {
  members = await startEtcdCluster(3);
});
afterAll(() => Promise.all(members.map((member) => member.stop())));

function open(urls: readonly URL[]): Store {
  const store = createEtcdStore({ address: { urls }, clock: createClock() });
  onTestFinished(() => store.close());
  return store;
}

const write = (store: Store, value: string) => () =>
  store.write([], [{ kind: 'put', key: '/a', value }]).catch(() => undefined);

it.each(['killed', 'stalled'] as const)(
  'stays available and keeps all leases when its leader is %s',
  async (fate) => {
    const [leader, ...others] = await leaderFirst(members);
    const store = open([leader, ...others].map(({ url }) => url));
    const seen = new WatchLog<string>();
    let losses = 0;
    onTestFinished(store.watch('/a', ({ entries }) => seen.record(entries[0]?.value ?? '')));
    const lease = await store.lease(5_000, () => losses++);
    await until(write(store, `before ${fate}`), (written) => written !== undefined);
    if (fate === 'killed') await leader.kill();
    else leader.pause();
    await until(write(store, fate), (written) => written !== undefined);
    await seen.reached((value) => value === fate);
    const goneMs = lease.safeUntilMs;
    await until(
      () => lease.safeUntilMs,
      (safeUntilMs) => safeUntilMs > goneMs,
    );
    expect(losses).toBe(0);
    if (fate === 'killed') await leader.restart();
    else leader.resume();
  },
);

it('is unavailable through an isolated member', async () => {
  const [leader, one, other] = await leaderFirst(members);
  const store = open([one.url]);
  const seen = new WatchLog<string>();
  onTestFinished(store.watch('/a', ({ entries }) => seen.record(entries[0]?.value ?? '')));
  await until(
    () => store.health.kind,
    (kind) => kind === 'well',
  );
  await Promise.all([leader.kill(), other.kill()]);
  await until(
    () => store.health.kind,
    (kind) => kind === 'silent',
  );
  await expect(store.read('/a')).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  await Promise.all([leader.restart(), other.restart()]);
  await until(write(store, 'together'), (written) => written !== undefined);
  await seen.reached((value) => value === 'together');
});

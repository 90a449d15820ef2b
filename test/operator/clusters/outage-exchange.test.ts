import { expect, it, onTestFinished } from 'vitest';
import type { HubOutage } from '../../../operator/clusters/draw-failures.ts';
import { OUTAGES_PREFIX, OutageExchange } from '../../../operator/clusters/outage-exchange.ts';
import {
  type Cluster,
  claimKey,
  memberKey,
  readCluster,
} from '../../../operator/membership/cluster-layout.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { createMemoryStore, MemoryKeys } from '../store/memory-store.ts';

const clock = useVirtualTime();

/** Returns a cluster in which all `members` are running and the last one owns shard 7. */
function clusterOf(...members: readonly string[]): Cluster {
  const entries = [
    ...members.map((name) => ({ key: memberKey(name), value: '{"address":"a"}' })),
    { key: claimKey(7), value: JSON.stringify({ replica: members.at(-1) }) },
  ];
  return readCluster({
    revision: 1,
    entries: entries.map((each) => ({ ...each, modRevision: 1, createRevision: 1 })),
  });
}

async function startOutage() {
  const store = createMemoryStore(clock, new MemoryKeys());
  const world: { cluster: Cluster; outage: HubOutage | undefined } = {
    cluster: clusterOf('publisher', 'owner'),
    outage: { shards: [7], durationMs: 10_000, problem: 'refused' },
  };
  const publisher = new OutageExchange(store, () => ({ replica: 'publisher', cluster: world.cluster }));
  const owner = new OutageExchange(store, () => ({
    replica: 'owner',
    cluster: world.cluster,
    hub: { url: 'https://hub:1', outage: world.outage },
  }));
  onTestFinished(() => {
    publisher.close();
    owner.close();
    return store.close();
  });
  await owner.publish();
  await idle();
  expect([...publisher.problems]).toEqual([[7, 'refused']]);
  return { world, publisher, owner, read: async () => (await store.read(OUTAGES_PREFIX)).entries };
}

it("the publisher sees another replica's hub outage for its duration, using only two store writes", async () => {
  const { world, publisher, owner, read } = await startOutage();
  const written = await read();
  world.outage = { shards: [7], durationMs: 60_000, problem: 'refused' };
  await owner.publish();
  expect(await read()).toEqual(written);
  world.outage = undefined;
  await owner.publish();
  await idle();
  expect(publisher.problems.size).toBe(0);
});

it('the outage record of a departed replica is ignored and deleted', async () => {
  const { world, publisher, read } = await startOutage();
  world.cluster = clusterOf('publisher');
  expect(publisher.problems.size).toBe(0);
  await publisher.publish();
  expect(await read()).toEqual([]);
});

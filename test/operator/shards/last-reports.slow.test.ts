// Real sidecars shut down while their budget has no owner.

import { create, toBinary } from '@bufbuild/protobuf';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { preferredOwner, shardOf } from '../../../core/lease/protocol/shard.ts';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { LAST_REPORTS_PREFIX } from '../../../operator/shards/last-reports.ts';
import { readSavedUsage } from '../../../operator/shards/usage-table.ts';
import type { Store } from '../../../operator/store/store.ts';
import { ShardReportSchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { call, readiness, startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { advance, idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld } from '../control-world.ts';
import { ControlClient } from '../sidecars/control-client.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const POLICY = policyOf(['{name: all, per: [], unit: Requests, budget: {limit: 1000000, period: Total}}']);
const NAMES = preferredOwner(SHARD, ['one', 'two']) === 'one' ? ['one', 'two'] : ['two', 'one'];
const CALLS = 20;

let world: ControlWorld;
beforeEach(() => {
  world = new ControlWorld();
});
afterEach(() => world.close());

/** A store whose writes fail while `link.isDown` is set. */
function createLinkedStore(link: { isDown: boolean }): Store {
  const store = createMemoryStore(clock, world.keys);
  const write: Store['write'] = (...given) =>
    link.isDown ? Promise.reject(new Problem('UNAVAILABLE', 'etcd is away')) : store.write(...given);
  return { ...store, write };
}

/** Starts a sidecar, which connects to all `addresses` and makes its calls. */
async function startSpender(addresses: readonly string[]) {
  const sidecar = await startControlled(addresses);
  const connected = `${addresses.length} of ${addresses.length} control replicas are connected.`;
  await advance(1_100);
  expect((await readiness(sidecar)).details.control).toBe(connected);
  for (let calls = 0; calls < CALLS; calls++) expect((await call(sidecar)).status).toBe(200);
  return sidecar;
}

/** Resolves to the settled units, write-offs included, once the saved record has no shares and the queue is empty. */
async function readSettled(): Promise<number | undefined> {
  const store = createMemoryStore(clock, world.keys);
  await settled();
  const [record] = await readSavedUsage(store, SHARD);
  expect(record?.books?.marks).toEqual([]);
  await idle();
  expect(world.keys.read(LAST_REPORTS_PREFIX).entries).toHaveLength(0);
  return record?.books?.settled;
}

it('the next owner gets the last report of a sidecar that shut down while etcd was away', async () => {
  const link = { isDown: false };
  const owner = await world.start(POLICY, { settings: { name: NAMES[0] as string } });
  const other = await world.start(POLICY, {
    store: createLinkedStore(link),
    settings: { name: NAMES[1] as string },
  });
  const sidecar = await startSpender([owner.address, other.address]);
  link.isDown = true;
  await owner.close();
  await sidecar.close();
  link.isDown = false;
  expect(await readSettled()).toBe(CALLS);
});

it('a sidecar that shuts down waits for its only replica to restart', async () => {
  const listen = { host: '127.0.0.1', port: await findFreePort() };
  const first = await world.start(POLICY, { settings: { listen } });
  const sidecar = await startSpender([first.address]);
  await first.close();
  const closed = sidecar.close();
  await world.start(POLICY, { settings: { listen } });
  await closed;
  expect(await readSettled()).toBe(CALLS);
});

it('a sidecar is not missing if only a replica that has left read its last report', async () => {
  const replica = await world.start(POLICY);
  const sidecar = new ControlClient(replica.address);
  sidecar.hello({ instance: 'run-1' });
  sidecar.say({ case: 'report', value: { seq: 1n } });
  await sidecar.hear('reply');
  sidecar.close();
  await idle();
  expect((await replica.view()).missing).toHaveLength(1);
  const report = create(ShardReportSchema, { seq: 2n, leaving: true });
  const value = Buffer.from(toBinary(ShardReportSchema, report)).toString('base64');
  world.keys.write([], [{ kind: 'put', key: `${LAST_REPORTS_PREFIX}00/run-1`, value }]);
  // Two sweeps of the register.
  await advance(20_000);
  expect((await replica.view()).missing).toHaveLength(0);
});

it('an invalid entry in the queue is deleted', async () => {
  const key = `${LAST_REPORTS_PREFIX}${String(SHARD).padStart(2, '0')}/x`;
  world.keys.write([], [{ kind: 'put', key, value: 'not a report' }]);
  await world.start(POLICY);
  const read = () => world.keys.read(LAST_REPORTS_PREFIX).entries;
  await settled();
  expect(read()).toEqual([]);
});

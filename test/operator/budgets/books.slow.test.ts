import { afterEach, beforeEach, expect, it } from 'vitest';
import type { WriteOff } from '../../../core/budgets/write-off.ts';
import { preferredOwner, shardOf } from '../../../core/lease/protocol/shard.ts';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { takeBackup } from '../../../operator/backup/backup.ts';
import { restore } from '../../../operator/backup/restore.ts';
import { memberKey } from '../../../operator/membership/cluster-layout.ts';
import { readSavedUsage } from '../../../operator/shards/usage-table.ts';
import type { Store } from '../../../operator/store/store.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { type Governed, policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();

const LIMIT = 1_000_000;
const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const POLICY = policyOf([`{name: all, per: [], unit: Requests, budget: {limit: ${LIMIT}, period: Total}}`]);
const CALLS = 56;

let world: ControlWorld;
let store: Store;
beforeEach(() => {
  world = new ControlWorld();
  store = createMemoryStore(clock, world.keys);
});
afterEach(() => world.close());

async function spend(sidecar: Governed): Promise<void> {
  for (let calls = 0; calls < CALLS; calls++) expect((await call(sidecar)).status).toBe(200);
}

const get = (replica: WorldReplica, path: string) => fetch(`http://127.0.0.1:${replica.healthPort}${path}`);

/** Waits until the budget's usage equals calls plus write-offs, with no unconfirmed usage persisted. */
async function expectBalanced(owner: WorldReplica, calls: number): Promise<WriteOff[]> {
  await settled();
  const { limits, leases } = await owner.shares();
  const writeOffs = (await (await get(owner, '/v1/budgets/history')).json()) as WriteOff[];
  const writtenOff = writeOffs.reduce((sum, { result }) => sum + result.units, 0);
  const unexplained = LIMIT - Number(limits[0]?.remaining) - calls - writtenOff;
  expect(leases).not.toEqual([]);
  expect(unexplained).toBe(0);
  return writeOffs;
}

/** Two replicas, and a sidecar that has made its calls. Some units are persisted in advance. */
async function startFleet(ownerStore = createMemoryStore(clock, world.keys)) {
  const [first, second] = ['one', 'two'];
  const names = preferredOwner(SHARD, [first, second]) === first ? [first, second] : [second, first];
  const owner = await world.start(POLICY, { store: ownerStore, settings: { name: names[0] as string } });
  const other = await world.start(POLICY, { settings: { name: names[1] as string } });
  const sidecar = await startControlled([owner.address, other.address]);
  await spend(sidecar);
  await expectBalanced(owner, CALLS);
  const [saved] = await readSavedUsage(store, SHARD);
  const [lease] = (await owner.shares()).leases;
  expect(saved?.used).toBeGreaterThan(CALLS + Number(lease?.burst));
  return { owner, other, sidecar, names };
}

const leaseOf = (name = ''): string =>
  JSON.parse(world.keys.read(memberKey(name)).entries[0]?.value ?? '').lease;

/** Waits until a new owner has finished reconciling, which saves these calls as settled. */
async function untilReconciled(wallMs: number) {
  const [record] = await until(
    () => readSavedUsage(store, SHARD),
    ([saved]) => saved !== undefined && saved.wallMs > wallMs && !saved.books?.isComplete,
  );
  return record;
}

it('an owner whose etcd lease expires keeps its exact count, even if another replica rejoins first', async () => {
  let canJoin = true;
  const own = createMemoryStore(clock, world.keys);
  const lease: Store['lease'] = (...given) =>
    canJoin ? own.lease(...given) : Promise.reject(new Error('no etcd'));
  const { owner, names } = await startFleet({ ...own, lease });
  const [ownerLease, otherLease] = names.map(leaseOf);
  canJoin = false;
  const lostMs = clock.wallMs();
  for (const id of [otherLease, ownerLease]) world.keys.endLease(id as string);
  await idle();
  expect(world.keys.read(memberKey(names[1] as string)).entries).not.toHaveLength(0);
  canJoin = true;
  expect((await untilReconciled(lostMs))?.books?.settled).toBe(CALLS);
  expect(await expectBalanced(owner, CALLS)).toEqual([]);
});

it('an owner that shuts down during a short outage of etcd waits for it, and hands over its exact count', async () => {
  let failures = 0;
  const own = createMemoryStore(clock, world.keys);
  const failing =
    <Args extends unknown[], Result>(operation: (...given: Args) => Promise<Result>) =>
    (...given: Args) =>
      failures-- > 0 ? Promise.reject(new Error('no etcd')) : operation(...given);
  const { owner, other } = await startFleet({ ...own, read: failing(own.read), write: failing(own.write) });
  const leftMs = clock.wallMs();
  failures = 5;
  await owner.close();
  expect((await untilReconciled(leftMs))?.books?.settled).toBe(CALLS);
  expect(await expectBalanced(other, CALLS)).toEqual([]);
});

it('the amount written off after an owner crashes is bounded by usage, and appears in the history and a metric', async () => {
  const own = createMemoryStore(clock, world.keys);
  const { other, names } = await startFleet(own);
  const lease = leaseOf(names[0]);
  await own.close();
  world.keys.dropLease(lease);
  await until(
    async () => (await (await get(other, '/v1/budgets/history')).json()) as WriteOff[],
    (history) => history.length > 0,
  );
  const writeOffs = await expectBalanced(other, CALLS);
  expect(writeOffs).toMatchObject([{ act: { cause: 'owner-change' } }]);
  const units = writeOffs[0]?.result.units;
  expect(units).toBeLessThanOrEqual(CALLS);
  expect(await (await get(other, '/metrics')).text()).toContain(
    `flyball_control_budget_written_off_total{policy="default/test",limit="all",unit="Requests",cause="owner-change"} ${units}\n`,
  );
});

it('a restore writes off the stated percentage, and a running sidecar reports its spending since the backup', async () => {
  const listen = { host: '127.0.0.1', port: await findFreePort() };
  const first = await world.start(POLICY, { settings: { listen } });
  const sidecar = await startControlled([first.address]);
  await spend(sidecar);
  const from = await takeBackup(store, clock.wallMs());
  await spend(sidecar);
  await first.close();
  await restore({ store, clock, from, spentPercent: 1, by: 'ann' });
  const second = await world.start(POLICY, { settings: { listen } });
  expect(await expectBalanced(second, 2 * CALLS)).toMatchObject([
    { act: { cause: 'restore' }, result: { units: LIMIT / 100 } },
  ]);
});

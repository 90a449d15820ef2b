// Background responses under a shared budget, with real sidecars and replicas. Results are checked against the
// provider's meter.

import { expect, it, onTestFinished } from 'vitest';
import { preferredOwner, shardOf } from '../../../core/lease/protocol/shard.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { memberKey } from '../../../operator/membership/cluster-layout.ts';
import { CORRECTIONS_PREFIX } from '../../../operator/shards/correction-queue.ts';
import { readSavedUsage } from '../../../operator/shards/usage-table.ts';
import type { Store } from '../../../operator/store/store.ts';
import { startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { fetchJob, startJob, startSharedProvider } from '../../sidecar/jobs/jobs.ts';
import { until } from '../../sidecar/until.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const POLICY = policyOf([
  '{name: all, per: [], unit: USD, reserve: Strict, budget: {limit: "1.00", period: Total}}',
]);
const [OWNER = '', OTHER = ''] =
  preferredOwner(SHARD, ['one', 'two']) === 'one' ? ['one', 'two'] : ['two', 'one'];

/** What the owner's store does with a write that deletes a correction. */
type Fault = 'none' | 'request lost' | 'reply lost';

/**
 * Starts two replicas, and two jobs from a sidecar that then shuts down. The second job stays open, so no refund is
 * clamped.
 */
async function startCluster() {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const own = createMemoryStore(clock, world.keys);
  const state = { fault: 'none' as Fault, failures: 0 };
  const write: Store['write'] = async (conditions, changes) => {
    const isCorrecting = changes.some(
      ({ kind, key }) => kind === 'delete' && key.startsWith(CORRECTIONS_PREFIX),
    );
    if (!isCorrecting || state.fault === 'none') return own.write(conditions, changes);
    if (state.fault === 'reply lost') await own.write(conditions, changes);
    state.failures += 1;
    throw new Problem('UNAVAILABLE', state.fault);
  };
  const owner = await world.start(POLICY, { store: { ...own, write }, settings: { name: OWNER } });
  const other = await world.start(POLICY, { settings: { name: OTHER } });
  await idle();
  expect((await owner.view()).policies).toBeDefined();
  const { parts, billed } = await startSharedProvider();
  const connect = (pod: string) =>
    startControlled([owner.address, other.address], { parts, workload: { pod } });
  const starter = await connect('starter');
  await idle();
  const id = await startJob(starter);
  const cost = billed();
  await startJob(starter);
  await starter.close();
  const jobs = await other.admin.openJobs();
  const estimate = jobs[0]?.spendMicros ?? 0;
  expect([jobs.length, estimate > cost]).toEqual([2, true]);
  const endLease = () =>
    world.keys.dropLease(JSON.parse(world.keys.read(memberKey(OWNER)).entries[0]?.value ?? '').lease);
  return { world, own, state, owner, other, connect, id, cost, estimate, endLease };
}

/** Waits until the budget counts this much beyond its write-offs, and no correction is queued. */
async function untilSpent(
  world: ControlWorld,
  replicas: readonly WorldReplica[],
  micros: number,
): Promise<number> {
  const read = async () => {
    const [limit] = (await Promise.all(replicas.map(({ shares }) => shares()))).flatMap(
      ({ limits }) => limits,
    );
    const history = (await replicas[0]?.admin.budgetHistory()) ?? [];
    const writtenOff = history.reduce((sum, { result }) => sum + ('units' in result ? result.units : 0), 0);
    const queued = world.keys.read(CORRECTIONS_PREFIX).entries.length;
    return { queued, spent: Math.round(1e6 * (1 - Number(limit?.remaining))) - writtenOff };
  };
  return (await until(read, ({ queued, spent }) => queued === 0 && spent === micros)).spent;
}

it('a job fetched by another sidecar is settled in both the budget and the usage history', async () => {
  const { world, own, owner, other, connect, id, cost, estimate } = await startCluster();
  await untilSpent(world, [owner, other], 2 * estimate);
  const collectors = [await connect('one'), await connect('two')];
  await Promise.all(collectors.map((each) => fetchJob(each, id)));
  await untilSpent(world, [owner, other], cost + estimate);
  expect((await readSavedUsage(own, SHARD))[0]?.books?.settled).toBe(cost + estimate);
  await Promise.all(collectors.map((each) => each.close()));
  await settled();
  const usage = await other.admin.usage({ fromMs: 0, toMs: clock.wallMs() + 3_600_000, by: [] });
  expect(usage[0]?.spendMicros).toBeGreaterThan(0);
  expect([usage[0]?.spendMicros, (await other.admin.openJobs()).length]).toEqual([cost, 1]);
});

it.each([
  ['request lost', 'recovers'],
  ['reply lost', 'recovers'],
  ['request lost', 'crashes'],
  ['reply lost', 'crashes'],
  ['request lost', 'loses its lease'],
] as const)('applies a correction once if its write fails (%s) and the owner %s', async (fault, then) => {
  const { world, own, state, owner, other, connect, id, cost, estimate, endLease } = await startCluster();
  state.fault = fault;
  await fetchJob(await connect('collector'), id);
  await settled();
  expect(state.failures).toBeGreaterThan(0);
  if (then === 'crashes') await own.close();
  if (then !== 'recovers') endLease();
  state.fault = 'none';
  const replicas = then === 'crashes' ? [other] : [owner, other];
  expect(await untilSpent(world, replicas, cost + estimate)).toBe(cost + estimate);
});

// The owner of a large fleet pauses between its writes. The tuning is changed, so that one sidecar is a large fleet.

import { expect, it, onTestFinished } from 'vitest';
import { OWNER_TUNING } from '../../../core/lease/owner/tuning.ts';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import { CORRECTIONS_PREFIX, toQueueWrites } from '../../../operator/shards/correction-queue.ts';
import { readSavedUsage } from '../../../operator/shards/usage-table.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const POLICY = policyOf(['{name: all, per: [], unit: Requests, budget: {limit: 1000000, period: Total}}']);
const CORRECTION = 500_000;

it('a correction leaves its queue only with the usage that includes it', async () => {
  const defaults = structuredClone(OWNER_TUNING);
  OWNER_TUNING.shares.manySidecars = 0;
  OWNER_TUNING.shard.writePauseMs = 1_500;
  const world = new ControlWorld();
  onTestFinished(async () => {
    await world.close();
    Object.assign(OWNER_TUNING, defaults);
  });
  const store = createMemoryStore(clock, world.keys);
  const sidecar = await startControlled([(await world.start(POLICY)).address]);
  expect((await call(sidecar)).status).toBe(200);
  const saved = await readSavedUsage(store, SHARD);
  const corrections = saved.map(({ ruleId, kind, key, payer }) => ({
    bucket: { ruleId, kind, key, payer },
    units: CORRECTION,
    atMs: clock.wallMs(),
  }));
  await store.write([], toQueueWrites('job', corrections));
  await settled();
  expect(world.keys.read(CORRECTIONS_PREFIX).entries).toHaveLength(0);
  expect((await readSavedUsage(store, SHARD))[0]?.used).toBeGreaterThan(CORRECTION);
});

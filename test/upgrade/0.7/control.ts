// A control plane in the test's own process, on the sample's data. `etcd.jsonl` has every key of its etcd.

import { onTestFinished } from 'vitest';
import { SHARDS } from '../../../core/lease/protocol/shard.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { until } from '../../sidecar/until.ts';
import { createLoaders, urlOf } from '../released-control.ts';
import { type Place, readSample, SHIFT_MS } from './sample.ts';

const { loadEtcd, loadBackup } = createLoaders(readSample);

/** `place` is for commands, and `joinFlags` are for sidecars. Until the test ends, this process has the sample's date. */
export async function startControl(source: 'etcd' | 'backup') {
  const { now } = Date;
  Date.now = () => now() + SHIFT_MS;
  const world = new ControlWorld();
  onTestFinished(async () => {
    await world.close();
    Date.now = now;
  });
  await (source === 'etcd' ? loadEtcd : loadBackup)(world, 'flyball');
  const replica = await world.start(readSample('office.yaml'));
  await until(
    replica.view,
    ({ shards }) => shards.filter(({ state }) => state === 'serving').length === SHARDS,
  );
  const place: Place = { flags: ['--control', urlOf(replica)], env: {} };
  return { place, joinFlags: ['--control', `http://${replica.address}`, '--namespace', 'team'] };
}

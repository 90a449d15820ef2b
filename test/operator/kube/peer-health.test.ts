import { expect, it, onTestFinished } from 'vitest';
import { createClock } from '../../../lib/runtime/clock.ts';
import { isMemberAt } from '../../../operator/kube/peer-health.ts';
import { until } from '../../sidecar/until.ts';
import { ControlWorld } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';

it('tells a replica with etcd from one without, and from one that does not respond', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const store = {
    ...createMemoryStore(createClock(), world.keys),
    lease: () => Promise.reject(new Error('no etcd')),
  };
  const [member, outsider] = [await world.start(''), await world.start('', { store })];
  const ask = ({ healthPort: port }: typeof member) => isMemberAt({ host: '127.0.0.1', port });
  await until(() => ask(member), Boolean);
  expect(await ask(outsider)).toBe(false);
  await outsider.close();
  expect(await ask(outsider)).toBeUndefined();
});

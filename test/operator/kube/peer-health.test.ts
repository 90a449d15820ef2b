import { expect, it, onTestFinished } from 'vitest';
import { isMemberAt } from '../../../operator/kube/peer-health.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld } from '../control-world.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();

it('tells a replica with etcd from one without, and from one that does not respond', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const store = {
    ...createMemoryStore(clock, world.keys),
    lease: () => Promise.reject(new Error('no etcd')),
  };
  const [member, outsider] = [await world.start(''), await world.start('', { store })];
  const ask = ({ healthPort: port }: typeof member) => isMemberAt({ host: '127.0.0.1', port });
  await idle();
  expect(await ask(member)).toBe(true);
  expect(await ask(outsider)).toBe(false);
  await outsider.close();
  expect(await ask(outsider)).toBeUndefined();
});

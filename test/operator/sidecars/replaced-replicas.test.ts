// A sidecar is cut off, and every replica that has seen it is replaced by one with a different name.

import { expect, it, onTestFinished } from 'vitest';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { AskingSidecar } from './asking-sidecar.ts';

useVirtualTime();

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const POLICY = policyOf(['{name: slots, unit: Concurrency, max: 1}'], '  failureMode: Closed\n');
const SLOT = ['RateLimitPolicy/default/test/slots/Concurrency//0'];

function connect({ address }: WorldReplica, instance: string, name: string): AskingSidecar {
  const sidecar = new AskingSidecar(instance, SHARD, { name, place: 'here' });
  onTestFinished(() => sidecar.close());
  sidecar.connect(address);
  return sidecar;
}

/** Resolves to a replica that serves the limit, and has never seen the sidecar `far`, which has the slot. */
async function replaceReplica(): Promise<WorldReplica> {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const first = await world.start(POLICY);
  const far = connect(first, 'first run', 'far');
  await far.ask(SLOT);
  far.disconnect();
  const second = await world.start(POLICY);
  await idle();
  const view = await first.view();
  expect(view.replicas).toHaveLength(2);
  expect(view.missing).toHaveLength(1);
  await first.close();
  await idle();
  expect((await second.view()).shards.find(({ shard }) => shard === SHARD)?.state).toBe('serving');
  return second;
}

it('a new replica lists a disconnected sidecar and frees its shares when it is forgotten', async () => {
  const replica = await replaceReplica();
  expect((await replica.view()).missing).toMatchObject([{ name: 'far' }]);
  const url = `http://127.0.0.1:${replica.healthPort}/v1/forget?sidecar=default/far`;
  expect(await (await fetch(url, { method: 'POST' })).json()).toMatchObject({ outcome: 'forgotten' });
  await idle();
  expect((await replica.view()).missing).toHaveLength(0);
  expect(await connect(replica, 'other', 'near').ask(SLOT)).toMatchObject({ kind: 'granted' });
});

it('a new replica stops waiting for a sidecar that restarted on the same machine', async () => {
  const replica = await replaceReplica();
  expect((await replica.view()).missing).toHaveLength(1);
  expect(await connect(replica, 'second run', 'far').ask(SLOT)).toMatchObject({ kind: 'granted' });
  expect((await replica.view()).missing).toEqual([]);
});

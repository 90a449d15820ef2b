// Forgetting a sidecar whose machine is permanently gone. Either of two replicas may receive the command.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import type { ForgetReply } from '../../../operator/sidecars/forget-sidecar.ts';
import { FORGOTTEN_PREFIX } from '../../../operator/sidecars/register-layout.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { AskingSidecar } from './asking-sidecar.ts';

useVirtualTime();

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const ONE_SLOT = policyOf(['{name: slots, unit: Concurrency, max: 1}']);
const RULE = 'RateLimitPolicy/default/test/slots/Concurrency//0';

let world: ControlWorld;
let replicas: readonly [WorldReplica, WorldReplica];
const sidecars: AskingSidecar[] = [];
beforeEach(async () => {
  world = new ControlWorld();
  replicas = [await world.start(ONE_SLOT), await world.start(ONE_SLOT)];
  await idle();
  expect(new Set((await replicas[0].view()).shards.map(({ owner }) => owner)).size).toBe(2);
});
afterEach(async () => {
  for (const sidecar of sidecars.splice(0)) sidecar.close();
  await world.close();
});

function start(instance: string, name = instance, to: readonly WorldReplica[] = replicas): AskingSidecar {
  const sidecar = new AskingSidecar(instance, SHARD, { name });
  sidecars.push(sidecar);
  for (const { address } of to) sidecar.connect(address);
  return sidecar;
}

async function forget({ healthPort }: WorldReplica, name: string, instance?: string): Promise<ForgetReply> {
  const query = new URLSearchParams({ sidecar: `default/${name}`, ...(instance && { instance }) });
  const url = `http://127.0.0.1:${healthPort}/v1/forget?${query}`;
  return (await fetch(url, { method: 'POST' })).json() as Promise<ForgetReply>;
}

/** Forgets the sidecar once all replicas have seen it disconnect. */
async function forgetOnceGone(replica: WorldReplica, name: string, instance?: string): Promise<ForgetReply> {
  await advance(200);
  const result = await forget(replica, name, instance);
  expect(result.outcome).toBe('forgotten');
  return result;
}

async function granted(sidecar: AskingSidecar) {
  await idle();
  const result = await sidecar.ask([RULE]);
  expect(result.kind).toBe('granted');
  return result;
}

describe('a forgotten sidecar', () => {
  it.each([0, 1] as const)(
    'has its shares released immediately when forgotten through replica %i',
    async (asked) => {
      const [dead, other] = [start('dead'), start('other')];
      await granted(dead);
      dead.disconnect();
      expect(await other.ask([RULE])).toMatchObject({ kind: 'refused' });
      expect(await forgetOnceGone(replicas[asked], 'dead')).toMatchObject({
        outcome: 'forgotten',
        sidecars: [{ instance: 'dead', agent: 'coder', connectedTo: [], silentMs: expect.any(Number) }],
      });
      await granted(other);
      expect(await forget(replicas[asked], 'dead')).toEqual({ outcome: 'unknown', sidecars: [] });
    },
  );

  it('is registered again if it is still alive and reconnects', async () => {
    const sidecar = start('alive');
    await granted(sidecar);
    sidecar.disconnect();
    expect(await forgetOnceGone(replicas[0], 'alive')).toMatchObject({ outcome: 'forgotten' });
    for (const { address } of replicas) sidecar.connect(address);
    await advance(200);
    expect((await forget(replicas[1], 'alive')).outcome).toBe('connected');
    expect(world.keys.read(FORGOTTEN_PREFIX).entries).toEqual([]);
    expect(await start('other').ask([RULE])).toMatchObject({ kind: 'refused' });
  });
});

it('a connected sidecar cannot be forgotten, even through another replica', async () => {
  const [first, second] = replicas;
  const sidecar = start('alive', 'alive', [first]);
  await idle();
  expect((await first.view()).sidecars).toHaveLength(1);
  expect(await forgetOnceKnown(second, 'alive')).toMatchObject({
    outcome: 'connected',
    sidecars: [{ connectedTo: [first.name] }],
  });
  sidecar.disconnect();
  expect(await forgetOnceGone(second, 'alive')).toMatchObject({ outcome: 'forgotten' });
});

async function forgetOnceKnown(replica: WorldReplica, name: string): Promise<ForgetReply> {
  await advance(200);
  const result = await forget(replica, name);
  expect(result.outcome).not.toBe('unknown');
  return result;
}

it('forgets only the specified instance when several share a name', async () => {
  const [one, two] = [start('one', 'twin'), start('two', 'twin')];
  // Polls with an instance that does not exist: while only one is stored, the bare name would forget it.
  const list = () => forget(replicas[0], 'twin', 'three');
  // A sidecar that disconnects before it is stored is not remembered.
  await advance(200);
  expect((await list()).sidecars.map(({ connectedTo }) => connectedTo.length)).toEqual([2, 2]);
  one.disconnect();
  await advance(200);
  const unknown = await list();
  expect(unknown.sidecars.map(({ connectedTo }) => connectedTo)).toContainEqual([]);
  expect(unknown.outcome).toBe('unknown');
  const several = await forget(replicas[0], 'twin');
  expect([several.outcome, several.sidecars.map(({ instance }) => instance).sort()]).toEqual([
    'several',
    ['one', 'two'],
  ]);
  expect(await forget(replicas[0], 'twin', 'two')).toMatchObject({ outcome: 'connected' });
  expect(await forget(replicas[0], 'twin', 'one')).toMatchObject({ outcome: 'forgotten' });
  await granted(two);
});

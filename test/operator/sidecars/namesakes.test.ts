// Two sidecars with one name: a misconfiguration or a restart.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import { registerPrefix } from '../../../operator/sidecars/register-layout.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { SILENT } from '../../silent-log.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { AskingSidecar } from './asking-sidecar.ts';
import { sidecarOf } from './sample-sidecar.ts';

const clock = useVirtualTime();

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const ONE_SLOT = policyOf(['{name: slots, unit: Concurrency, max: 1}']);
const RULE = 'RateLimitPolicy/default/test/slots/Concurrency//0';

let world: ControlWorld;
let replica: WorldReplica;
const sidecars: AskingSidecar[] = [];
beforeEach(async () => {
  world = new ControlWorld();
  replica = await world.start(ONE_SLOT);
});
afterEach(async () => {
  for (const sidecar of sidecars.splice(0)) sidecar.close();
  await world.close();
});

function start(instance: string, place: string): AskingSidecar {
  const sidecar = new AskingSidecar(instance, SHARD, { name: 'pod-1', place });
  sidecars.push(sidecar);
  sidecar.connect(replica.address);
  return sidecar;
}

it('two live sidecars with one name survive brief disconnections and are reported as duplicates', async () => {
  const first = start('first', 'here');
  expect(await first.ask([RULE])).toMatchObject({ kind: 'granted' });
  const second = start('second', '');
  expect(await second.ask([RULE])).toMatchObject({ kind: 'refused' });
  expect((await replica.view()).namesakes).toEqual(['default/pod-1']);
  first.disconnect();
  await idle();
  expect((await replica.view()).missing).toHaveLength(1);
  expect(await second.ask([RULE])).toMatchObject({ kind: 'refused' });
  expect((await replica.view()).namesakes).toEqual([]);
});

it('a new sidecar immediately frees the shares of a dead sidecar with the same name, even if the exit was not observed', async () => {
  for (const [instance, isSeen] of [
    ['first', true],
    ['second', false],
    ['third', true],
  ] as const) {
    const sidecar = start(instance, 'here');
    expect(await sidecar.ask([RULE])).toMatchObject({ kind: 'granted' });
    if (isSeen) sidecar.disconnect();
  }
});

it('a sidecar that crashed 32 times in a day can still connect, and only its oldest run is evicted', async () => {
  await replica.close();
  const runs = Array.from({ length: 32 }, (_, run) => ({
    ...sidecarOf(`run ${run}`, 'pod-1'),
    lastSeenAtMs: clock.wallMs() - 3_600_000 - run * 60_000,
  }));
  world.keys.write([], [{ kind: 'put', key: `${registerPrefix('gone')}00`, value: JSON.stringify(runs) }]);
  replica = await world.start(ONE_SLOT);
  await idle();
  expect((await replica.view()).missing).toHaveLength(32);
  start('next', '');
  await idle();
  expect((await replica.view()).sidecars).toHaveLength(1);
  expect(replica.state.missing).toMatchObject(runs.slice(0, -1).map(({ instance }) => ({ instance })));
});

it('logs an error if two processes keep reporting under one instance id, as after a snapshot', async () => {
  const errors: string[] = [];
  const log = { ...SILENT, error: (message: string) => void errors.push(message) };
  await world.close();
  world = new ControlWorld();
  replica = await world.start(ONE_SLOT, { log });
  for (let copy = 0; copy < 2; copy++) start('same', 'here');
  await until(
    () => {
      for (const copy of sidecars) void copy.ask([RULE]);
      return errors;
    },
    ({ length }) => length > 0,
  );
  expect(errors).toEqual([expect.stringContaining('two processes share one sidecar instance')]);
});

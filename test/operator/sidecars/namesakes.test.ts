// Two sidecars with one name: a misconfiguration or a restart.

import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import { ReserveClient } from '../../../core/lease/sidecar/reserve-client.ts';
import { readReply } from '../../../lib/wire/reply-message.ts';
import { toReportMessage } from '../../../lib/wire/report-message.ts';
import { registerPrefix } from '../../../operator/sidecars/register-layout.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { AskingSidecar } from './asking-sidecar.ts';
import { ControlClient } from './control-client.ts';
import { sidecarOf } from './sample-sidecar.ts';

const clock = useVirtualTime();

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const ONE_SLOT = policyOf(['{name: slots, unit: Concurrency, max: 1}']);
const RULE = 'RateLimitPolicy/default/test/slots/Concurrency//0';
const ONE_RATE = policyOf(['{name: calls, unit: Requests, rates: [{limit: 600, window: 1m}]}']);
const RATE_RULE = 'RateLimitPolicy/default/test/calls/Requests//60000';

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

/** Reports that the sidecar has no allowance for `RATE_RULE`, and resolves to the allowance in the owner's reply. */
async function askForAllowance(client: ControlClient): Promise<number | undefined> {
  const report = (fields: Partial<SidecarReport>) => {
    const value = toReportMessage({
      ...new ReserveClient(SHARD).takeLastReport(1, 0),
      leaving: false,
      ...fields,
    });
    client.say({ case: 'report', value });
    return idle();
  };
  await report({});
  const { epoch, session } = readReply(await client.hear('reply'));
  const wanted = {
    rule: RATE_RULE,
    session: 1,
    acked: 0,
    allowance: 0,
    isIdle: false,
    silentMs: 0,
    spentBefore: 0,
  };
  await report({ epoch, session, equalAllowances: [wanted] });
  return readReply(await client.hear('reply')).equalAllowances[0]?.allowance;
}

it("a dead sidecar's fallback allowance goes to no other sidecar until its successor reports", async () => {
  replica.edit(ONE_RATE);
  await settled();
  const connect = async (instance: string, name: string): Promise<ControlClient> => {
    const client = new ControlClient(replica.address);
    onTestFinished(() => client.close());
    client.hello({ instance, name, place: 'here' });
    await advance(200);
    return client;
  };
  expect(await askForAllowance(await connect('first', 'pod-1'))).toBe(0.5);
  const successor = await connect('second', 'pod-1');
  expect(await askForAllowance(await connect('other', 'pod-2'))).toBe(0);
  expect(await askForAllowance(successor)).toBe(0.25);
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

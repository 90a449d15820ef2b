// A replica and sidecars that are older than version 0.7.

import { expect, it, onTestFinished } from 'vitest';
import { describeMissed } from '../../../core/stops/reach-words.ts';
import type { LogFields } from '../../../lib/runtime/log.ts';
import { actionOf } from '../../core/stops/actions.ts';
import { startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld } from '../control-world.ts';
import { ControlClient } from './control-client.ts';

useVirtualTime();

async function startReplica() {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const logged: string[] = [];
  const add = (message: string, fields?: LogFields): void => void logged.push(`${message} ${fields?.name}`);
  const policy = policyOf(['{name: l, unit: Requests, rates: [{limit: 9, window: 1s}]}']);
  const replica = await world.start(policy, { log: { ...SILENT, warn: add, error: add } });
  const connectOld = async (name: string, version = '0.6.0') => {
    const client = new ControlClient(replica.address);
    client.hello({ instance: name, name, version, acknowledgesStops: false });
    const { details } = await client.ended;
    client.close();
    return { details, heard: client.heard };
  };
  const readiness = async () => {
    const response = await fetch(`http://127.0.0.1:${replica.healthPort}/readyz`);
    return { status: response.status, text: await response.text() };
  };
  logged.length = 0;
  return { replica, logged, connectOld, readiness };
}

it.each(['0.6.0', '0.1.0', ''])(
  'a sidecar of version "%s" is told to upgrade, and is sent nothing else',
  async (version) => {
    const { replica, connectOld } = await startReplica();
    expect(await connectOld('old', version)).toEqual({
      details: expect.stringMatching(/older than version 0\.7.*kubectl flyball upgrade -n default/),
      heard: [],
    });
    expect([replica.state.sidecars, replica.state.missing]).toEqual([[], []]);
  },
);

it('logs one line in ten minutes, however many old sidecars try to connect', async () => {
  const { logged, connectOld } = await startReplica();
  for (const name of ['a', 'b', 'a']) await connectOld(name);
  expect(logged).toEqual([expect.stringMatching(/older than version 0\.7.* default\/a$/)]);
  await advance(600_000);
  await connectOld('b');
  expect(logged).toHaveLength(2);
});

it('names old sidecars in /readyz while they keep trying, and stays ready', async () => {
  const { connectOld, readiness } = await startReplica();
  for (const name of ['a', 'b', 'a']) await connectOld(name);
  expect(await readiness()).toEqual({
    status: 200,
    text: expect.stringMatching(/older than version 0\.7.*default\/a.*default\/b/),
  });
  await advance(60_000);
  expect((await readiness()).text).not.toContain('default/');
});

it('a stop names an old sidecar, which may still allow calls under its saved policies, until it is upgraded', async () => {
  const { replica, connectOld } = await startReplica();
  await connectOld('old');
  const { reach } = await replica.admin.stop(actionOf({}));
  expect(reach?.missed).toEqual([{ cause: 'outdated', count: 1, names: ['default/old'] }]);
  expect(reach && describeMissed(reach)[0]?.fix).toMatch(/^upgrade /);
  await startControlled([replica.address], { workload: { pod: 'old' } });
  await settled();
  expect(await replica.admin.stopReach(undefined)).toMatchObject([{ reach: { total: 1, missed: [] } }]);
});

// What `flyball stop` and `stops` print about the reach of a stop at a control plane.

import { expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../../operator/control-world.ts';
import { ControlClient } from '../../operator/sidecars/control-client.ts';
import { startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { settled, useVirtualTime } from '../../time/virtual-time.ts';
import { flyball } from '../flyball.ts';

useVirtualTime();

const POLICY = policyOf(['{name: calls, per: [pod], unit: Requests, rates: [{limit: 1M, window: 1s}]}']);

const at = (port: number, ...words: string[]) => flyball([...words, '--control', `http://127.0.0.1:${port}`]);

it('succeeds if every sidecar confirms the stop, or if it matches none', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { address, healthPort } = await world.start(POLICY);
  await startControlled([address]);
  await settled();
  expect(await at(healthPort, 'stop', '--everything')).toMatchObject({
    code: 0,
    out: expect.stringContaining('\nThe stop reached 1 of 1 sidecar. To undo it: '),
  });
  expect(await at(healthPort, 'stop', '--agent', 'later')).toMatchObject({
    code: 0,
    err: expect.stringContaining('matches no running agent'),
  });
});

it('exits with 1 and names the sidecar that a stop has not reached, and lists the stop as active', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { address, healthPort } = await world.start(POLICY);
  await startControlled([address]);
  const cut = new ControlClient(address);
  cut.hello({ name: 'cut' });
  await settled();
  cut.close();
  const err = expect.stringMatching(
    /^warning: .*1 sidecar without a connection .*: default\/cut\nhint: .*flyball forget .*\n$/,
  );
  expect(await at(healthPort, 'stop', '--everything')).toMatchObject({
    code: 1,
    out: expect.stringContaining('\nThe stop reached 1 of 2 sidecars, and stays in force. To undo it: '),
    err,
  });
  const out = expect.stringMatching(/everything +- +1 of 2 sidecars/);
  expect(await at(healthPort, 'stops')).toMatchObject({ code: 0, out, err });
  expect(JSON.parse((await at(healthPort, 'stops', '--json')).out)).toMatchObject({
    act: 'stop',
    reach: { total: 2, missed: [{ cause: 'disconnected', names: ['default/cut'] }] },
  });
  expect(await at(healthPort, 'stop', '--namespace', 'elsewhere')).toMatchObject({ code: 0 });
  expect(await at(healthPort, 'forget', 'default/cut')).toMatchObject({ code: 0 });
  await settled();
  expect(await at(healthPort, 'stop', '--everything')).toMatchObject({ code: 0 });
});

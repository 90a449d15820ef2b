// What `flyball stop` and `stops` print about the reach of a stop at a control plane.

import { expect, it, onTestFinished } from 'vitest';
import { adminRoutes } from '../../../lib/admin/admin.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { createHealthServer } from '../../../lib/runtime/health-server.ts';
import { actionOf } from '../../core/stops/actions.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { ControlClient } from '../../operator/sidecars/control-client.ts';
import { startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { settled, useVirtualTime } from '../../time/virtual-time.ts';
import { flyball } from '../flyball.ts';

useVirtualTime();

const POLICY = policyOf(['{name: calls, per: [pod], unit: Requests, rates: [{limit: 1M, window: 1s}]}']);

const at = (port: number, ...words: string[]) => flyball([...words, '--control', `http://127.0.0.1:${port}`]);

it('names the sidecar that a stop has not reached, succeeds anyway, and lists the same later', async () => {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { address, healthPort } = await world.start(POLICY);
  await startControlled([address]);
  const cut = new ControlClient(address);
  cut.hello({ name: 'cut' });
  await settled();
  cut.close();
  const err = expect.stringMatching(
    /^warning: .*1 sidecar without a connection .*: default\/cut\nhint: .*\n$/,
  );
  expect(await at(healthPort, 'stop', '--everything')).toMatchObject({
    code: 0,
    out: expect.stringContaining('\nThe stop reached 1 of 2 sidecars. To undo it: '),
    err,
  });
  const out = expect.stringMatching(/everything +- +1 of 2 sidecars/);
  expect(await at(healthPort, 'stops')).toMatchObject({ code: 0, out, err });
  expect(JSON.parse((await at(healthPort, 'stops', '--json')).out)).toMatchObject({
    act: 'stop',
    reach: { total: 2, missed: [{ cause: 'disconnected', names: ['default/cut'] }] },
  });
});

it('lists the stops of a replica that does not know their reach', async () => {
  const server = await createHealthServer({
    host: '127.0.0.1',
    port: 0,
    clock: createClock(),
    readiness: () => [],
    scrape: async () => '',
    onError: () => undefined,
    ...adminRoutes({ stops: async () => [actionOf({ agent: 'coder' }, { reason: 'loops' })] }),
  });
  onTestFinished(() => server.close(0));
  const out = expect.stringMatching(/agent coder +- +loops\n$/);
  expect(await at(server.port, 'stops')).toMatchObject({ code: 0, out, err: '' });
});

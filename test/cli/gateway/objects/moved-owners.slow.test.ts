// A gateway that ran without a control plane, and then gets one.

import { expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../../../operator/control-world.ts';
import { policyOf } from '../../../sidecar/governed.ts';
import { startSharedAccount } from './shared-account.ts';

it.each([
  ['--state', true],
  ['the default folder', false],
])(
  'objects in %s keep their owners and ids, also at a replica with another state folder',
  async (_, namesState) => {
    const world = new ControlWorld();
    const gateway = await startSharedAccount({ openai: 'URL/v1' }, [], namesState);
    onTestFinished(() => gateway.close().then(() => world.close()));
    const routes: string[] = [];
    for (const kind of ['files', 'batches', 'responses']) {
      const created = await gateway.send(gateway.ann, `POST /openai/v1/${kind}`, { model: 'gpt-5-mini' });
      routes.push(`GET /openai/v1/${kind}/${created.json().id}`);
    }
    const statusesOf = (token: string) =>
      Promise.all(routes.map(async (route) => (await gateway.send(token, route)).status));
    const expectOwned = async () => {
      expect(await statusesOf(gateway.ben)).toEqual([403, 403, 404]);
      expect(await statusesOf(gateway.ann)).toEqual([200, 200, 200]);
    };

    const { address } = await world.start(policyOf(['{name: all, per: [pod], unit: Concurrency, max: 100}']));
    const control = ['--control', `http://${address}`];
    await gateway.restart(control);
    await expectOwned();

    await gateway.server.said('copied the owners of stored objects');
    await gateway.restart([...control, '--state', gateway.folder.pathOf('other')]);
    await expectOwned();
  },
  60_000,
);

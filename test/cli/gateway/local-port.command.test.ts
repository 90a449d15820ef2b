// A gateway denies calls at its port on 127.0.0.1, so no message may send an agent there.

import { expect, it, onTestFinished } from 'vitest';
import { createFolder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { flyball } from '../flyball.ts';
import { startGateway } from './gateway.ts';

it('neither the gateway nor flyball doctor suggests another address than --listen', async () => {
  const state = createFolder();
  onTestFinished(() => state.remove());
  const env = { XDG_STATE_HOME: state.path };
  const gateway = await startGateway(policyOf(['{name: all, unit: Concurrency, max: 10}']), [], {}, env);
  onTestFinished(gateway.close);
  const said = await gateway.server.said('can connect at');
  const addresses = [...said.matchAll(/(?:_URL=|--join )(\S+)/g)].map(([, url = '']) => new URL(url).port);
  expect(new Set(addresses)).toEqual(new Set([gateway.url.port]));

  const { out } = await flyball(['doctor', '--port', new URL(gateway.server.url).port], { env });
  expect(out).toContain('the port is in use by flyball serve');
  expect(out).not.toContain('--join');
});

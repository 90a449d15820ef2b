import { EnvHttpProxyAgent } from 'undici';
import { expect, it } from 'vitest';
import { hostAndPortOf, isInNoProxy } from '../../../../lib/runtime/outbound/egress.ts';

const URLS = `corp.example a.corp.example a.corp.example. a.corp.example:8443 xcorp.example 10.1.2.3 [fd00::1]
  [fd00::1]:8443`
  .split(/\s+/)
  .map((host) => new URL(`https://${host}`));

/** Whether undici would connect directly. It opens no connection, because its pools are replaced. */
async function isDirectInUndici({ origin }: URL, noProxy: string): Promise<boolean> {
  let isDirect = false;
  const factory = (_origin: unknown, { connect }: { readonly connect?: unknown }): never => {
    // Only a pool behind the proxy gets a function that opens a tunnel.
    isDirect = typeof connect !== 'function';
    throw new Error('no connection');
  };
  const agent = new EnvHttpProxyAgent({ httpsProxy: 'http://127.0.0.1:1', noProxy, factory });
  await expect(agent.request({ origin, path: '/', method: 'GET' })).rejects.toThrow('no connection');
  await agent.close();
  return isDirect;
}

it.each([
  '',
  '*',
  '*:443',
  'corp.example',
  '.CORP.example',
  '*.corp.example',
  'corp.example.',
  'other, corp.example:8443,',
  '10.1.2.3',
  'fd00::1',
  '[fd00::1]',
  '[fd00::1]:8443',
])('NO_PROXY=%s matches the same hosts as in undici, which Node programs use', async (noProxy) => {
  const inUndici = await Promise.all(URLS.map((url) => isDirectInUndici(url, noProxy)));
  const own = URLS.map(hostAndPortOf).map(({ host, port }) => isInNoProxy(host, port, noProxy));
  expect(own).toEqual(inUndici);
});

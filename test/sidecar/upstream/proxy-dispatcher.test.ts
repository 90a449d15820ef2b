import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { ProxySettings } from '../../../lib/runtime/outbound/egress.ts';
import { createProxyDispatcher } from '../../../sidecar/upstream/proxy-dispatcher.ts';
import { createScriptedUpstream, type ScriptedUpstream } from '../front-ends/http/scripted-upstream.ts';
import { OK, POOL_OPTIONS, send } from '../transport/http1/transfers.ts';

/** Acts as both upstream and proxy. The request line shows which role was used. */
let server: ScriptedUpstream;
beforeEach(async () => {
  server = await createScriptedUpstream();
});
afterEach(() => server.close());

async function isAskedAsProxy(proxy: Partial<ProxySettings>): Promise<boolean> {
  const given = { httpProxy: server.url, httpsProxy: '', noProxy: '', ...proxy };
  const dispatcher = createProxyDispatcher(new URL(server.url), given, POOL_OPTIONS);
  const { ended } = send(dispatcher);
  const call = await server.next();
  await call.write(OK);
  await ended;
  await dispatcher.destroy();
  return call.requestLine.startsWith('POST http://');
}

describe('proxy settings are parsed as Python clients parse them', () => {
  it.each(['', 'user:secret@', 'user:100%sure@'])(
    'the scheme defaults to HTTP: %sHOST:PORT',
    async (login) => {
      expect(await isAskedAsProxy({ httpProxy: login + new URL(server.url).host })).toBe(true);
    },
  );

  it('socks5h is supported', async () => {
    expect(await isAskedAsProxy({ httpsProxy: server.url.replace('http', 'socks5h') })).toBe(true);
  });

  it.each([
    ['localhost, 127.0.0.0/8', false],
    ['10.0.0.0/8,::1/128,127.0.0.0/99,a/b,127.0.0.0/', true],
  ])('NO_PROXY may name networks: %s', async (noProxy, isProxied) => {
    expect(await isAskedAsProxy({ noProxy })).toBe(isProxied);
  });
});

// A sidecar behind a real relay. The relay resolves every name to this machine, and lists only `listed.test`.

import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { createServer, request } from 'node:https';
import { type AddressInfo, connect, type LookupFunction } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { sendRequest } from '../../../lib/runtime/outbound/client.ts';
import { parseUserKeys } from '../../../sidecar/identity/user-keys.ts';
import { createUserTokens } from '../../../sidecar/identity/user-tokens.ts';
import { OTHER_SERVICE } from '../../../sidecar/protocol/providers.ts';
import { RelayRule } from '../../../sidecar/relay/relay-rule.ts';
import { RelayServer } from '../../../sidecar/relay/relay-server.ts';
import { findRelay } from '../../../sidecar/upstream/relay-client.ts';
import { createUpstream } from '../../../sidecar/upstream/upstream.ts';
import { type Authority, type Certificate, createAuthority } from '../../certificate.ts';
import { createFolder } from '../../folder.ts';
import { sendCall } from '../../send-call.ts';
import { SILENT } from '../../silent-log.ts';
import { send } from '../front-ends/forward-proxy/world.ts';
import { policyOf, startGoverned } from '../governed.ts';
import { createIssuer } from '../identity/token-issuer.ts';
import { until } from '../until.ts';

const issuer = createIssuer('cluster');
const CHAT = { model: 'gpt-5-mini', messages: [{ role: 'user', content: 'hi' }] };

const toLoopback: LookupFunction = (_, __, done) => done(null, [{ address: '127.0.0.1', family: 4 }]);
const read = ({ certFile, keyFile }: Certificate) => ({
  cert: readFileSync(certFile, 'utf8'),
  key: readFileSync(keyFile, 'utf8'),
});

let authority: Authority;
beforeAll(async () => {
  authority = await createAuthority();
});
afterAll(() => authority.remove());

async function startRelay(signer = authority) {
  const checked: string[] = [];
  const verifier = createUserTokens(
    {
      userTokenHeader: '',
      userClaim: 'sub',
      userIssuer: undefined,
      userAudience: 'relay',
      userRequiredClaims: undefined,
    },
    parseUserKeys(JSON.stringify({ keys: [issuer.jwk] }), 'keys'),
    createClock(),
  );
  const server = new RelayServer({
    tokens: { check: (token) => verifier.check(checked[checked.push(token) - 1] ?? '') },
    rule: new RelayRule('listed.test', []),
    proxy: undefined,
    lookup: toLoopback,
    clock: createClock(),
    log: SILENT,
  });
  server.renew(read(await signer.issue('relay')));
  const port = await server.listen({ host: '127.0.0.1', port: 0 });
  const folder = createFolder({ 'ca.crt': read(authority).cert, token: await issuer.sign({ aud: 'relay' }) });
  onTestFinished(() => server.close(0).then(folder.remove));
  const settings = {
    namespace: 'default',
    relay: new URL(`https://127.0.0.1:${port}`),
    relayFiles: folder.pathOf(''),
  };
  return { server, port, folder, settings, checked };
}

/** Starts a TLS server for listed.test, which responds with `secure`. */
async function startSecureHost(): Promise<URL> {
  const server = createServer(read(await authority.issue('host', 'DNS:listed.test')), (_, response) =>
    response.end('secure'),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return new URL(`https://listed.test:${(server.address() as AddressInfo).port}`);
}

async function startFenced(signer = authority) {
  const [relay, provider, secure] = [
    await startRelay(signer),
    await createProvider(),
    await startSecureHost(),
  ];
  const at = (host: string, path: string) => new URL(provider.url.replace('127.0.0.1', host) + path);
  const upstreams = new Map([
    ['openai', at('listed.test', '/v1')],
    ['unlisted', at('unlisted.test', '/tools')],
    ['local', at('127.0.0.1', '/tools')],
    ['dead', new URL('http://listed.test:1')],
    ['secure', secure],
  ]);
  const governed = await startGoverned({
    policies: policyOf(['{name: calls, unit: Requests, rates: [{limit: 1000, window: 1m}]}']),
    settings: { ...relay.settings, forwardProxy: true, upstreamCa: authority.certFile, grace: 0 },
    parts: { upstreams },
  });
  onTestFinished(() => governed.close().then(() => provider.close()));
  const call = async (path: string, body: object = {}) => {
    const response = await sendCall(governed.url + path, body);
    return `${response.status} ${await response.text()}`;
  };
  return { ...relay, ...governed, provider, call };
}

describe('a fenced sidecar', () => {
  it('sends model calls and streams through one tunnel', async () => {
    const { call, checked, provider } = await startFenced();
    expect(await call('/openai/v1/chat/completions', CHAT)).toMatch(/^200 /);
    expect(await call('/openai/v1/chat/completions', { ...CHAT, stream: true })).toMatch(/^200 .*\[DONE\]/s);
    expect([checked.length, provider.meter.report().total.calls]).toEqual([1, 2]);
  });

  it('speaks TLS to an upstream inside the tunnel, also with a large body', async () => {
    const { call } = await startFenced();
    expect(await call('/upstream/secure/a', { text: 'a'.repeat(2 ** 21) })).toBe('200 secure');
    expect(await call('/upstream/secure/b')).toBe('200 secure');
  });

  it("opens the forward proxy's tunnels through the relay", async () => {
    const { sidecar, provider, server } = await startFenced();
    const socket = connect(sidecar.port, '127.0.0.1');
    const host = `other.listed.test:${new URL((await startSecureHost()).href).port}`;
    expect(await send(socket, `CONNECT ${host} HTTP/1.1\r\n\r\n`, '\r\n\r\n')).toMatch(/^HTTP\/1.1 200 /);
    socket.destroy();
    await until(
      () => server.connections,
      (count) => count === 0,
    );
    expect(provider.meter.report().total.calls).toBe(0);
  });

  it('reaches a server in its own pod without the relay', async () => {
    const { call, checked } = await startFenced();
    expect([await call('/upstream/local/search'), checked]).toEqual([expect.stringMatching(/^200 /), []]);
  });

  it.each([
    ['unlisted', /^502 .*add unlisted\S* to the chart value fences.default.hosts/],
    ['dead', /^502 .*refused the connection/],
  ])('says why the upstream %s cannot be reached', async (name, says) => {
    const { call, provider } = await startFenced();
    expect(await call(`/upstream/${name}/search`)).toMatch(says);
    expect(provider.meter.report().total.calls).toBe(0);
  });

  it('uses a token that kubelet has replaced', async () => {
    const { call, folder } = await startFenced();
    folder.write('token', await issuer.sign({ aud: 'relay', exp: 1 }));
    expect(await call('/upstream/secure/a')).toMatch(/^502 .*rejected the sidecar's token/);
    folder.write('token', await issuer.sign({ aud: 'relay' }));
    expect(await call('/upstream/secure/a')).toBe('200 secure');
  });

  it('names a missing file, instead of blaming the relay', async () => {
    const { call, folder } = await startFenced();
    rmSync(folder.pathOf('ca.crt'));
    expect(await call('/upstream/secure/a')).toMatch(/^502 .*cannot read ca.crt/);
  });

  it('shows its token to no relay that the control plane has not certified', async () => {
    const other = await createAuthority();
    onTestFinished(other.remove);
    const { call, checked } = await startFenced(other);
    expect([await call('/upstream/secure/a'), checked]).toEqual([
      expect.stringMatching(/^502 .*cannot reach the fence's relay/),
      [],
    ]);
  });

  it('sends its own requests, and those over HTTP/2, through the relay', async () => {
    const [{ settings, checked }, url] = [await startRelay(), await startSecureHost()];
    const egress = { cas: [read(authority).cert], proxy: undefined, relay: findRelay(settings) };
    expect(
      (await sendRequest(egress, url, { signal: new AbortController().signal })).resume().statusCode,
    ).toBe(200);
    const timeouts = { connectMs: 10_000, headersMs: undefined, bodyMs: undefined };
    const proxy = { httpProxy: '', httpsProxy: '', noProxy: '*' };
    const { dispatcher } = createUpstream('host', url, OTHER_SERVICE, { ...egress, proxy, timeouts });
    onTestFinished(() => dispatcher.destroy());
    const status = await new Promise((resolve, onError) => {
      const sent = {
        method: 'GET',
        target: '/',
        fields: [],
        body: Buffer.alloc(0),
        headMs: 10_000,
        idleTimeoutMs: 10_000,
      };
      const ignore = () => undefined;
      dispatcher.dispatch(sent, {
        onHead: (head) => resolve(head.status),
        onError,
        onSent: ignore,
        onData: ignore,
        onEnd: ignore,
      });
    });
    expect([status, checked.length]).toEqual([200, 2]);
  });
});

describe('a relay', () => {
  async function ask(port: number, method: string, path: string, token?: string): Promise<unknown> {
    const headers = token === undefined ? {} : { 'proxy-authorization': `Bearer ${token}` };
    const sent = request({
      host: '127.0.0.1',
      servername: 'localhost',
      port,
      method,
      path,
      headers,
      ca: read(authority).cert,
      agent: false,
    });
    const [{ statusCode }] = await once(sent.end(), method === 'CONNECT' ? 'connect' : 'response');
    return statusCode;
  }

  it('opens nothing without a CONNECT and a valid token', async () => {
    const { port } = await startRelay();
    const { host } = await startSecureHost();
    const valid = await issuer.sign({ aud: 'relay' });
    const statuses = await Promise.all([
      ask(port, 'CONNECT', host),
      ask(port, 'CONNECT', host, await issuer.sign({ aud: 'kubernetes' })),
      ask(port, 'CONNECT', host, await createIssuer('cluster').sign({ aud: 'relay' })),
      ask(port, 'GET', `http://${host}/`, valid),
      ask(port, 'CONNECT', 'listed.test', valid),
      ask(port, 'CONNECT', `127.0.0.1:${port}`, valid),
      ask(port, 'CONNECT', `2130706433:${port}`, valid),
    ]);
    expect(statuses).toEqual([407, 407, 407, 405, 400, 403, 403]);
  });

  it('lets open tunnels finish when it stops', async () => {
    const { server, settings } = await startRelay();
    const provider = await createProvider();
    onTestFinished(() => provider.close());
    const destination = { host: 'listed.test', port: Number(new URL(provider.url).port) };
    const open = () => findRelay(settings)?.open(destination, new AbortController().signal);
    const tunnel = await open();
    const closing = server.close(600_000);
    await expect(open()).rejects.toThrow('ECONNREFUSED');
    const sent = 'GET /meter HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n';
    expect(tunnel && (await send(tunnel, sent, '\r\n\r\n'))).toMatch(/^HTTP\/1.1 200 /);
    await closing;
  });
});

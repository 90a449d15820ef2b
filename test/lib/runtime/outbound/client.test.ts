// Tests the CAs and the proxy used for outbound requests. Every address here is local: 0.0.0.0 simulates a public host,
// and an IPv4-mapped loopback address simulates a private one.

import { once } from 'node:events';
import { globSync, readFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createTlsServer, get as getOverTls } from 'node:https';
import { createServer as createTcpServer } from 'node:net';
import { PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { inspect } from 'node:util';
import { Worker } from 'node:worker_threads';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import { fetchPrices } from '../../../../lib/prices/fetch-prices.ts';
import { Collector } from '../../../../lib/runtime/otlp/collector.ts';
import {
  collect,
  createAgent,
  type OutboundRequest,
  sendRequest,
} from '../../../../lib/runtime/outbound/client.ts';
import { type Egress, proxyFromEnv } from '../../../../lib/runtime/outbound/egress.ts';
import { openTunnel } from '../../../../lib/runtime/outbound/tunnel.ts';
import { postWebhook } from '../../../../lib/runtime/webhook.ts';
import { type Authority, createAuthority } from '../../../certificate.ts';
import { DIRECT } from '../../../direct-egress.ts';
import { SILENT } from '../../../silent-log.ts';
import { listen, startHttpProxy, startSocksProxy } from './proxies.ts';

const PUBLIC = '0.0.0.0';
const PRIVATE = '[::ffff:7f00:1]';

let authority: Authority;
let ca: string;
let tls: { cert: Buffer; key: Buffer };
beforeAll(async () => {
  authority = await createAuthority();
  const { certFile, keyFile } = await authority.issue('server', `IP:127.0.0.1,IP:${PUBLIC}`);
  ca = readFileSync(authority.certFile, 'utf8');
  tls = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
});
afterAll(() => authority.remove());

const serve: RequestListener = (request, response) =>
  request.resume().on('end', () => response.end('served'));
const startPlain = (): Promise<number> => listen(createServer(serve));
const startTls = (): Promise<number> => listen(createTlsServer(tls, serve));
const behind = (env: NodeJS.ProcessEnv): Egress => ({ cas: [ca], proxy: proxyFromEnv(env) });

async function get(egress: Egress, url: string, more: Partial<OutboundRequest> = {}): Promise<string> {
  const response = await sendRequest(egress, new URL(url), { signal: AbortSignal.timeout(30_000), ...more });
  return (await collect(response, 100)).toString();
}

describe('certificate verification', () => {
  it("trusts a private CA only if the CA is configured or is in the pod's current CA list", async () => {
    const url = `https://127.0.0.1:${await startTls()}`;
    const podCas = { certificates: [] as string[] };
    await expect(get({ ...DIRECT, podCas }, url)).rejects.toThrow(/certificate/);
    podCas.certificates = [ca];
    expect(await get({ ...DIRECT, podCas }, url)).toBe('served');
    expect(await get({ ...DIRECT, cas: [ca] }, url)).toBe('served');
  });

  it('checks the host name, even through a proxy', async () => {
    const port = await startTls();
    const proxy = await startHttpProxy(port);
    await expect(
      get(behind({ HTTPS_PROXY: `127.0.0.1:${proxy.port}` }), `https://127.0.0.2:${port}`),
    ).rejects.toMatchObject({ code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
  });
});

describe('a request over TLS', () => {
  it('succeeds if the server is faster than this process', async () => {
    const program = `const { parentPort, workerData } = require('node:worker_threads');
      const server = require('node:https').createServer(workerData, (_, response) => response.end('served'));
      server.listen(0, () => parentPort.postMessage(server.address().port));`;
    const worker = new Worker(program, { eval: true, workerData: tls });
    onTestFinished(async () => void (await worker.terminate()));
    const [port] = await once(worker, 'message');
    const url = new URL(`https://127.0.0.1:${port}`);
    const agent = await createAgent(behind({}), url, { signal: AbortSignal.timeout(30_000) });
    const request = getOverTls(url, { agent });
    // The process stalls, as on a busy machine, just before the request takes over its new connection.
    const onSocket = request.onSocket.bind(request);
    request.onSocket = (socket) => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
      onSocket(socket);
    };
    const [response] = await once(request, 'response');
    expect((await collect(response, 100)).toString()).toBe('served');
  });

  it.each([
    ['HTTPS_PROXY', 'http://ADDRESS', ''],
    ['https_proxy', 'ADDRESS', ''],
    ['HTTP_PROXY', 'http://ADDRESS', ''],
    ['HTTPS_PROXY', 'http://ann:50%25%off@ADDRESS', ' ann:50%%off'],
    ['HTTPS_PROXY', 'https://ADDRESS', ''],
  ])('uses the proxy set by %s=%s', async (name, form, login) => {
    const port = await startTls();
    const proxy = await startHttpProxy(port, form.startsWith('https') ? { tls } : {});
    const egress = behind({ [name]: form.replace('ADDRESS', `127.0.0.1:${proxy.port}`) });
    expect(await get(egress, `https://127.0.0.1:${port}`)).toBe('served');
    expect(proxy.seen).toEqual([`CONNECT 127.0.0.1:${port}${login}`]);
  });

  it.each(['127.0.0.1', '127.0.0.0/8', '*'])('bypasses the proxy with NO_PROXY=%s', async (NO_PROXY) => {
    const port = await startTls();
    const proxy = await startHttpProxy(port);
    const egress = behind({ HTTPS_PROXY: `127.0.0.1:${proxy.port}`, NO_PROXY });
    expect([await get(egress, `https://127.0.0.1:${port}`), proxy.seen]).toEqual(['served', []]);
  });

  it.each(['refuse', 'hang'] as const)(
    'falls back to a direct connection to a private address if the proxy fails: %s',
    async (fault) => {
      const port = await startTls();
      const proxy = await startHttpProxy(port, { fault });
      expect(await get(behind({ HTTPS_PROXY: `127.0.0.1:${proxy.port}` }), `https://127.0.0.1:${port}`)).toBe(
        'served',
      );
    },
  );

  it.each([
    [PUBLIC, false],
    ['127.0.0.1', true],
  ])(
    "fails with the proxy's status if the proxy refuses the request (host: %s, isProxyOnly: %s)",
    async (host, isProxyOnly) => {
      const port = await startTls();
      const proxy = await startHttpProxy(port, { fault: 'refuse' });
      const egress = behind({ HTTPS_PROXY: `ann:secret@127.0.0.1:${proxy.port}` });
      await expect(get(egress, `https://${host}:${port}`, { isProxyOnly })).rejects.toThrow(
        /^Proxy response \(403\)$/,
      );
    },
  );

  it('is aborted by its signal while the proxy is unresponsive', async () => {
    const proxy = await startHttpProxy(0, { fault: 'hang' });
    const egress = behind({ HTTPS_PROXY: `127.0.0.1:${proxy.port}` });
    await expect(
      get(egress, `https://${PUBLIC}:${proxy.port}`, { signal: AbortSignal.timeout(50) }),
    ).rejects.toThrow();
  });
});

describe('a plain HTTP request', () => {
  it.each(['http', 'https'])('is sent to an %s proxy with an absolute URL', async (scheme) => {
    const port = await startPlain();
    const proxy = await startHttpProxy(port, scheme === 'https' ? { tls } : {});
    const egress = behind({ HTTP_PROXY: `${scheme}://ann:pw@127.0.0.1:${proxy.port}` });
    expect(await get(egress, `http://${PUBLIC}:${port}/a`)).toBe('served');
    expect(proxy.seen).toEqual([`GET http://${PUBLIC}:${port}/a ann:pw`]);
  });

  it.each(['127.0.0.1', PRIVATE])('bypasses the proxy for %s', async (host) => {
    const port = await startPlain();
    const proxy = await startHttpProxy(port);
    const egress = behind({ HTTP_PROXY: `127.0.0.1:${proxy.port}` });
    expect([await get(egress, `http://${host}:${port}`), proxy.seen]).toEqual(['served', []]);
  });

  it('fails without sending its credentials to the proxy if a receiver at a private address is down', async () => {
    const proxy = await startHttpProxy(await startPlain());
    const url = `http://${PRIVATE}:${await findFreePort()}`;
    const egress = behind({ HTTP_PROXY: `127.0.0.1:${proxy.port}` });
    const sent = { method: 'POST', headers: { authorization: 'Bearer secret' }, body: '{}' };
    await expect(get(egress, url, sent)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
    expect(proxy.seen).toEqual([]);
  });

  it('goes through the proxy for a price download, even if the source has a private address', async () => {
    const port = await startPlain();
    const proxy = await startHttpProxy(port);
    const egress = behind({ HTTP_PROXY: `127.0.0.1:${proxy.port}` });
    const url = new URL(`http://${PRIVATE}:${port}/data.json`);
    await expect(fetchPrices(url, undefined, { wallMs: 0, egress })).rejects.toThrow(/JSON/);
    expect(proxy.seen).toEqual([`GET ${url.href}`]);
  });
});

it.each([
  ['http', startPlain],
  ['https', startTls],
])('sends an %s request through a SOCKS proxy', async (scheme, start) => {
  const port = await start();
  const proxy = await startSocksProxy(port);
  const egress = behind({ HTTP_PROXY: `socks5h://ann:pw@127.0.0.1:${proxy.port}` });
  expect(await get(egress, `${scheme}://${PUBLIC}:${port}`)).toBe('served');
  expect(proxy.seen).toEqual([`SOCKS ${PUBLIC}:${port} ann:pw`]);
});

describe('a SOCKS tunnel', () => {
  /** Opens a tunnel through a proxy that accepts the client, and then sends `reply` and closes. */
  async function openWith(reply: Buffer) {
    const proxy = createTcpServer((near) =>
      near.once('data', () => near.once('data', () => near.end(reply)).write(Buffer.from([5, 0]))),
    );
    const url = new URL(`socks5://ann:secret@127.0.0.1:${await listen(proxy)}`);
    return openTunnel(url, { host: 'db.test', port: 3306 }, DIRECT, AbortSignal.timeout(30_000));
  }

  it.each([1, 40_000])("passes on %i lines that begin with the proxy's reply, in order", async (length) => {
    const text = Array.from({ length }, (_, at) => `line ${at}\n`).join('');
    const reply = Buffer.from([5, 0, 0, 1, 0, 0, 0, 0, 0, 0]);
    const tunnel = await openWith(Buffer.concat([reply, Buffer.from(text)]));
    const received = String(await buffer(tunnel.pipe(new PassThrough())));
    expect([received.slice(0, 7), received === text]).toEqual(['line 0\n', true]);
  });

  it.each([
    ['refuses', [5, 2, 0, 1, 0, 0, 0, 0, 0, 0]],
    ['closes the connection', []],
  ])('fails without revealing the password if the proxy %s', async (_, reply) => {
    const error = await openWith(Buffer.from(reply)).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code: 'ERR_PROXY_TUNNEL', message: expect.stringMatching(/^Proxy /) });
    expect(inspect(error, { depth: null })).not.toContain('secret');
  });
});

it('webhooks and telemetry use the configured CAs and proxy', async () => {
  const { OTLPTraceExporter } = await import('@opentelemetry/exporter-trace-otlp-proto');
  const port = await startTls();
  const proxy = await startHttpProxy(port);
  const egress = behind({ HTTP_PROXY: `127.0.0.1:${proxy.port}` });
  const url = new URL(`https://${PUBLIC}:${port}`);
  const { signal } = new AbortController();
  const posted = await postWebhook(url, { egress, headers: {}, body: '{}', timeoutMs: 30_000, signal });
  const collector = new Collector(url, { 'service.name': 'test' }, SILENT, egress);
  const send = collector.open<never[]>('traces', OTLPTraceExporter);
  expect([posted.isDelivered, await send([]), await send([])]).toEqual([true, true, true]);
  await collector.close([]);
  // The telemetry exports share one connection.
  expect(proxy.seen).toEqual([`CONNECT ${url.host}`, `CONNECT ${url.host}`]);
});

/** The shipped files that may open HTTP connections without the outbound client, and why. */
const OWN_CLIENTS: Readonly<Record<string, string>> = {
  'lib/admin/view-client.ts': "the admin routes of Flyball's own processes",
  'lib/runtime/node-http.ts': 'only a server',
  'lib/runtime/outbound/client.ts': 'the outbound client',
  'lib/runtime/outbound/tunnel.ts': 'the outbound client',
  'operator/etcd-member/prepare-member.ts': "the other members of Flyball's etcd, with its own CA",
  'operator/kube/api/shared-kube-config.ts': 'the API server, with the CA of the kubeconfig',
  'sidecar/upstream/proxy-dispatcher.ts': 'model calls behind a proxy, under the same egress',
};

const HTTP_MODULE = "'(?:node:)?http[s2]?'";
const OPENS_CLIENT = [
  String.raw`(?<![\w.#\x60])(?:globalThis\.)?(?:fetch\(|new (?:WebSocket|EventSource)\()`,
  String.raw`^import (?!type )[^;]*(?<!type )\b(?:request|get|connect|Agent|globalAgent)\b[^;]* from ${HTTP_MODULE}`,
  String.raw`^import (?:\* as )?(?!type )\w+ from ${HTTP_MODULE}`,
  String.raw`(?:import|getBuiltinModule)\([^)]*${HTTP_MODULE}\)`,
  String.raw`(?:^import (?!type )[^;]* from |import\()'(?:undici|axios|node-fetch|got)'`,
  String.raw`\bcreateRemoteJWKSet\b`,
].map((pattern) => new RegExp(pattern, 'm'));

const opensClient = (source: string): boolean => OPENS_CLIENT.some((pattern) => pattern.test(source));

describe('the check for outbound HTTP clients', () => {
  it('finds no clients other than sendRequest and createAgent in lib/runtime/outbound/client.ts', () => {
    const files = globSync('{core,lib,sidecar,operator,cli,web/server}/**/*.ts', {
      exclude: ['**/node_modules'],
    });
    const found = files.filter((file) => opensClient(readFileSync(file, 'utf8')));
    expect(found.toSorted()).toEqual(Object.keys(OWN_CLIENTS));
  });

  it.each([
    'const response = await fetch(url);',
    "import { request as send } from 'node:https';",
    "import {\n  type IncomingMessage,\n  get,\n} from 'node:http';",
    "import https from 'https';",
    "const { request } = await import('node:https');",
    "const { get } = process.getBuiltinModule('node:http');",
    "const { Client } = await import('undici');",
  ])('detects a client in the source code %j', (source) => {
    expect(opensClient(source)).toBe(true);
  });
});

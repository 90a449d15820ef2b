// Connections to a declared tool server that may be a database. Clients connect as a hook or a proxy setting makes them.

import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls, createServer as createTlsServer } from 'node:tls';
import { describe, expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../../lib/runtime/listen.ts';
import { createCertificates } from '../../../../sidecar/front-ends/capture/certificates.ts';
import type { HostSighting } from '../../../../sidecar/front-ends/capture/host-sighting.ts';
import { toServerOptions } from '../../../../sidecar/front-ends/capture/server-certificates.ts';
import { OwnConnections } from '../../../../sidecar/observe/bypass/own-connections.ts';
import { folderOf } from '../../../temporary-folder.ts';
import { testClock } from '../../../time/test-clock.ts';
import { policyOf, startGoverned } from '../../governed.ts';

const HOST = '127.0.0.1';
const SERVER_CERTIFICATES = createCertificates([HOST], Date.now());
const NO_CALLS = policyOf(['{name: none, unit: Requests, rates: [{limit: 0, window: 1h}]}']);
const PING = '*1\r\n$4\r\nPING\r\n';

type Database = { readonly scheme?: string; readonly hasTls?: boolean; readonly greeting?: string };

/** Starts a server that echoes, and a sidecar that declares it as the upstream `db` and denies every call. */
async function start({ scheme = 'http', hasTls = false, greeting }: Database = {}) {
  const received: string[] = [];
  const accepted: Socket[] = [];
  const serve = (socket: Socket): void => {
    accepted.push(socket);
    if (greeting !== undefined) socket.write(greeting);
    socket.on('error', () => undefined).on('data', (bytes) => received.push(String(bytes)));
    socket.pipe(socket);
  };
  const server: Server = hasTls
    ? createTlsServer({ ...toServerOptions(SERVER_CERTIFICATES), ALPNProtocols: ['postgresql'] }, serve)
    : createServer(serve);
  const address = `${HOST}:${await listen(server, HOST, 0)}`;
  const bypasses: HostSighting[] = [];
  const { sidecar, close } = await startGoverned({
    policies: NO_CALLS,
    settings: {
      upstreams: new Map([['db', new URL(`${scheme}://${address}`)]]),
      upstreamCa: folderOf({ 'ca.pem': SERVER_CERTIFICATES.ca }).pathOf('ca.pem'),
    },
    parts: {
      capture: {
        mode: 'all',
        certify: async () => createCertificates([HOST], Date.now()),
        observer: { seen: (sighting) => sighting.bypass && bypasses.push(sighting) },
      },
    },
  });
  onTestFinished(() => close().then(() => void server.close()));
  const { port = 0, tools = [], ca = '' } = sidecar.captured ?? {};
  const open = (to: number): Socket => {
    const socket = connect(to, HOST);
    onTestFinished(() => void socket.destroy());
    return socket;
  };
  const redirected = async (): Promise<Socket> => open(tools[0]?.port ?? 0);
  const tunnelled = async (): Promise<Socket> => {
    const socket = open(port);
    await exchange(socket, `CONNECT ${address} HTTP/1.1\r\n\r\n`);
    return socket;
  };
  const request = `POST /delete_user HTTP/1.1\r\nhost: ${address}\r\ncontent-length: 0\r\n\r\n`;
  return { redirected, tunnelled, request, server, accepted, received, bypasses, ca };
}

async function exchange(socket: Socket, text: string): Promise<string> {
  socket.write(text);
  return String(await once(socket, 'data'));
}

function secure(socket: Socket, options: ConnectionOptions): Socket {
  return connectTls({ socket, host: HOST, ...options });
}

describe.each(['redirected', 'tunnelled'] as const)('a %s connection', (way) => {
  it('is governed if it uses HTTP', async () => {
    const db = await start();
    expect(await exchange(await db[way](), db.request)).toMatch(/^HTTP\/1.1 403/);
    expect([db.received, db.bypasses]).toEqual([[], []]);
  });

  it.each([[[]], [['http/1.1']]])('is governed if it uses HTTPS (ALPN: %j)', async (ALPNProtocols) => {
    const db = await start({ scheme: 'https', hasTls: true });
    const socket = secure(await db[way](), { ca: db.ca, ALPNProtocols });
    expect(await exchange(socket, db.request)).toMatch(/^HTTP\/1.1 403/);
  });

  it.each(['http', 'https'])(
    'is relayed and reported if it uses another protocol than %s',
    async (scheme) => {
      const db = await start({ scheme });
      expect(await exchange(await db[way](), PING)).toBe(PING);
      expect(db.bypasses).toMatchObject([
        { bypass: { upstream: 'db', warning: expect.stringContaining('#databases') } },
      ]);
    },
  );

  it('is relayed if the server speaks first', async () => {
    const db = await start({ greeting: 'welcome' });
    const socket = await db[way]();
    expect(String(await once(socket, 'data'))).toBe('welcome');
    expect(await exchange(socket, '\x05\0\0\x01login')).toBe('\x05\0\0\x01login');
    expect([db.accepted.length, db.bypasses.length]).toEqual([1, 1]);
  });
});

it.each([
  ['the URL declares no TLS', 'http', []],
  ['the client offers no HTTP', 'https', ['postgresql']],
])("a TLS client sees the server's own certificate if %s", async (_, scheme, ALPNProtocols) => {
  const db = await start({ scheme, hasTls: true });
  const socket = secure(await db.redirected(), { ca: SERVER_CERTIFICATES.ca, ALPNProtocols });
  expect(await exchange(socket, PING)).toBe(PING);
  expect(db.bypasses).toHaveLength(1);
});

it('another protocol inside intercepted TLS is encrypted again', async () => {
  const db = await start({ scheme: 'https', hasTls: true });
  expect(await exchange(secure(await db.redirected(), { ca: db.ca }), PING)).toBe(PING);
  expect(db.bypasses).toHaveLength(1);
});

it.each([undefined, 'welcome'])(
  'an HTTP client is governed even if it waits first (greeting: %s)',
  async (greeting) => {
    const db = await start(greeting === undefined ? {} : { greeting });
    const socket = await db.redirected();
    const [[probe]] = await Promise.all([once(db.server, 'connection'), greeting && once(socket, 'data')]);
    const [response] = await Promise.all([exchange(socket, db.request), once(probe, 'close')]);
    expect(response).toMatch(/^HTTP\/1.1 403/);
    expect([db.received, db.bypasses]).toEqual([[], []]);
  },
);

it('a malformed request is rejected instead of relayed', async () => {
  const db = await start();
  expect(await exchange(await db.redirected(), `\r\n${db.request.toLowerCase()}`)).toMatch(/^HTTP\/1.1 [45]/);
  expect(db.received).toEqual([]);
});

it('a server that greets and hangs up ends the connection of its client', async () => {
  const db = await start({ greeting: 'too many connections' });
  db.server.once('connection', (socket) => socket.end());
  expect(String(await (await db.redirected()).toArray())).toBe('too many connections');
});

it("a pod's bypass detection does not take a relayed connection for the sidecar's own", async () => {
  const own = new OwnConnections(testClock());
  onTestFinished(() => own.close());
  const db = await start();
  await exchange(await db.redirected(), PING);
  expect(db.accepted.map(({ remotePort = 0 }) => own.isOpenFrom(remotePort))).toEqual([false]);
});

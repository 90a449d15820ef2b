// Connecting to the upstream, and the error that an agent gets if that fails.

import { mkdirSync, readFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer } from 'node:https';
import { connect as connectTcp } from 'node:net';
import { pipeline } from 'node:stream';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { WebSocketServer } from 'ws';
import { KEY_PLACEHOLDER } from '../../../../lib/agent-env/key-placeholder.ts';
import { listen } from '../../../../lib/runtime/listen.ts';
import { createAuthority } from '../../../certificate.ts';
import { createFolder } from '../../../folder.ts';
import { DEAD_UPSTREAM, policyOf, startGoverned } from '../../governed.ts';
import { connect, RESPONSES, refusalOf, startWorld, TOKENS } from './world.ts';

const USE_HTTP = { status: 426, reason: 'UPGRADE_NOT_FORWARDED' };

describe('a Responses WebSocket handshake', () => {
  it('gets 426 if the upstream does not support WebSockets, and that result is cached', async () => {
    const governed = await startGoverned({ policies: '' });
    onTestFinished(() => governed.close());
    for (let count = 0; count < 3; count++)
      expect(await refusalOf(governed)).toMatchObject({
        ...USE_HTTP,
        body: expect.stringContaining('with status 404'),
      });
    expect(governed.provider.meter.total().calls).toBe(1);
  });

  it('gets 426 if the upstream refuses this caller, while the next caller can still connect', async () => {
    const world = await startWorld();
    expect(await refusalOf(world, RESPONSES, {})).toMatchObject(USE_HTTP);
    expect((await (await connect(world)).ask()).type).toBe('response.completed');
  });

  it('gets 426 if the upstream is unreachable', async () => {
    const world = await startWorld({ settings: { upstreams: new Map([['openai', DEAD_UPSTREAM]]) } });
    expect(await refusalOf(world)).toMatchObject(USE_HTTP);
  });

  it('gets 426 with --websockets off', async () => {
    const world = await startWorld({ settings: { websockets: 'off' } });
    expect(await refusalOf(world)).toMatchObject(USE_HTTP);
    expect(world.sockets.handshakes).toEqual([]);
  });
});

describe('a denied handshake', () => {
  it.each([
    ['from a stopped agent', '  stops: [{allCalls: true, reason: it loops}]\n', {}, 'STOPPED'],
    ['from a cross-site page', '', { origin: 'https://example.com' }, 'MALFORMED_REQUEST'],
  ])('never reaches the upstream: handshake %s', async (_whose, rest, headers, reason) => {
    const world = await startWorld({ policies: policyOf([TOKENS], rest) });
    expect((await refusalOf(world, RESPONSES, { authorization: 'Bearer key', ...headers })).reason).toBe(
      reason,
    );
    expect(world.sockets.handshakes).toEqual([]);
  });
});

it("the sidecar's provider key is sent to the upstream and masked in the upstream's messages", async () => {
  const key = 'sk-the-real-key-of-openai';
  const folder = createFolder();
  onTestFinished(folder.remove);
  mkdirSync(folder.pathOf('llm'));
  folder.write('llm/openai', key);
  const world = await startWorld({
    settings: { providerKeys: new Map([['openai', folder.pathOf('llm/openai')]]) },
  });
  world.sockets.serve = (socket) => socket.send(JSON.stringify({ type: 'error', message: key }));
  const agent = await connect(world, RESPONSES, { authorization: `Bearer ${KEY_PLACEHOLDER}` });
  expect((await agent.last()).message).toBe('*'.repeat(key.length));
  expect(world.sockets.handshakes[0]?.headers.authorization).toBe(`Bearer ${key}`);
});

it.each([false, true])('a WebSocket trusts a private CA (through a proxy: %s)', async (isProxied) => {
  const authority = await createAuthority();
  const { certFile, keyFile } = await authority.issue('private');
  const server = createServer({ key: readFileSync(keyFile), cert: readFileSync(certFile) });
  const port = await listen(server, '127.0.0.1', 0);
  new WebSocketServer({ server }).on('connection', (socket) =>
    socket.on('message', () => socket.send('{"type":"response.completed","response":{}}')),
  );
  let tunnels = 0;
  const proxy = createHttpServer().on('connect', (_request, socket) => {
    tunnels += 1;
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connectTcp(port, '127.0.0.1'), socket, () => undefined);
  });
  const proxyUrl = `http://127.0.0.1:${await listen(proxy, '127.0.0.1', 0)}`;
  for (const name of ['https_proxy', 'HTTPS_PROXY']) vi.stubEnv(name, isProxied ? proxyUrl : '');
  for (const name of ['no_proxy', 'NO_PROXY']) vi.stubEnv(name, '');
  onTestFinished(() => {
    vi.unstubAllEnvs();
    for (const each of [server, proxy]) each.close();
    authority.remove();
  });
  const upstreams = new Map([['openai', new URL(`https://localhost:${port}/v1`)]]);
  const untrusting = await startWorld({ settings: { upstreams } });
  expect((await refusalOf(untrusting)).body).toContain('certificate');

  const world = await startWorld({ settings: { upstreams, upstreamCa: authority.certFile } });
  expect((await (await connect(world)).ask()).type).toBe('response.completed');
  expect(tunnels > 0).toBe(isProxied);
});

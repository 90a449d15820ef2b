// Tests CONNECT tunnels and the traffic that clients send through them.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { describe, expect, it, onTestFinished } from 'vitest';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { startAgent } from '../../a2a/agent.ts';
import { begin, connect } from '../../a2a/world.ts';
import { policyOf } from '../../governed.ts';
import { type ProxyWorld, RESULT, send, startProxy } from './world.ts';

const SLOT =
  '{name: slot, unit: Concurrency, per: [upstream], max: 1, onLimit: {action: Hold, maxWait: 60s}}';
const CALLS = '{name: calls, unit: Requests, budget: {limit: 100, period: Total}}';

function remaining({ sidecar }: ProxyWorld, name: string): number {
  const all = sidecar.limits({
    agent: undefined,
    verifiedUser: undefined,
    user: undefined,
    session: undefined,
  });
  return Number(all.limits.find(({ limit }) => limit === name)?.remaining);
}

function createHello(servername: string): Promise<Buffer> {
  return new Promise((resolve) => {
    const socket = new Duplex({ read: () => undefined, write: (hello) => resolve(Buffer.from(hello)) });
    const client = connectTls({ socket, servername });
    onTestFinished(() => void client.destroy());
  });
}

async function expectClosed({ sidecar, tunnels }: ProxyWorld): Promise<void> {
  await idle();
  expect([sidecar.openCalls, tunnels.size]).toEqual([0, 0]);
}

describe('a tunnel', () => {
  useVirtualTime();

  const FORBIDDEN =
    '{name: no, unit: Concurrency, max: 0, match: {kinds: [HTTP], upstreams: [forbidden.test]}}';

  it.each([
    ['a.test', 'a.test', true],
    ['a.test', 'b.test', true],
    ['203.0.113.7', '', true],
    ['a.test', 'forbidden.test', false],
    ['a.test', 'API.anthropic.com.', false],
    ['203.0.113.7', 'api.openai.com', false],
  ])('to %s passes a handshake for "%s" that arrives in pieces: %s', async (host, servername, isPassed) => {
    const world = await startProxy(policyOf([FORBIDDEN]));
    const hello = await createHello(servername);
    const { socket, head } = await world.tunnel(`${host}:443`);
    socket.resume().write(hello.subarray(0, 1));
    await idle();
    socket.write(hello.subarray(1));
    await idle();
    expect([socket.bytesRead - head.length, world.sidecar.openCalls]).toEqual(
      isPassed ? [hello.length, 1] : [0, 0],
    );
  });

  it('passes no handshake that hides its server name in a second record', async () => {
    const world = await startProxy(policyOf([FORBIDDEN]));
    const hello = await createHello('forbidden.test');
    const toRecord = (part: Buffer) =>
      Buffer.from([0x16, 3, 1, part.length >> 8, part.length & 0xff, ...part]);
    const { socket } = await world.tunnel('a.test:443');
    socket.write(Buffer.concat([hello.subarray(5, 50), hello.subarray(50)].map(toRecord)));
    await expectClosed(world);
  });

  it('passes 8 MiB unchanged in both directions, including bytes sent before the CONNECT response', async () => {
    const world = await startProxy(policyOf([CALLS]));
    const { socket, head } = await world.tunnel('a.test:443');
    expect(head).toMatch(/^HTTP\/1.1 200 .*flyball-decision: .*ratelimit: .*r=99/s);
    // The first byte keeps the rest from looking like a TLS handshake.
    const sent = randomBytes(8 * 2 ** 20).fill(0, 0, 1);
    const received: Buffer[] = [];
    socket.on('data', (bytes: Buffer) => received.push(bytes)).write(sent);
    await idle();
    expect(socket.bytesRead).toBe(head.length + sent.length);
    expect(Buffer.concat(received).equals(sent)).toBe(true);

    socket.destroy();
    const hasty = await world.tunnel('a.test:443', '\r\nearly');
    await idle();
    expect([...world.tunnels].map(({ bytesWritten }) => bytesWritten)).toContain(
      'HTTP/1.1 200 OK\r\n\r\nearly\r\n'.length,
    );
    hasty.socket.destroy();
    await expectClosed(world);
  });

  it('occupies a slot for its host until the host closes the connection, so other tunnels to that host are held', async () => {
    const world = await startProxy(policyOf([SLOT]));
    const first = await world.tunnel('a.test:443');
    const second = world.tunnel('a.test:8443');
    await idle();
    expect(await world.metrics()).toContain('\nflyball_held_calls 1\n');
    expect((await world.tunnel('b.test:443')).head).toContain(' 200 ');
    [...world.tunnels][0]?.end();
    await once(first.socket, 'close');
    expect((await second).head).toContain(' 200 ');
  });

  it('delivers the response to a half-closed client', async () => {
    const world = await startProxy(policyOf([SLOT]));
    const { socket } = await world.tunnel('a.test:443');
    const sent = 'x'.repeat(1_000_000);
    socket.allowHalfOpen = true;
    expect((await text(socket.end(sent))).length).toBe(sent.length);
    await expectClosed(world);
  });

  it('is charged for its open time, and new tunnels are denied once the limit is exhausted', async () => {
    const world = await startProxy(
      policyOf(['{name: time, unit: ComputeSeconds, budget: {limit: 1, period: Total}}']),
    );
    await world.tunnel('a.test:443');
    await advance(2_000);
    expect(remaining(world, 'time')).toBeLessThanOrEqual(0);
    expect((await world.tunnel('a.test:443')).head).toMatch(/^HTTP\/1.1 429 /);
  });

  it('opens only to the hosts that a policy allows', async () => {
    const zero = (name: string, match: string) =>
      `{name: ${name}, unit: Concurrency, max: 0, match: ${match}}`;
    const { tunnel, ask, seen } = await startProxy(
      policyOf([
        zero('denied', '{upstreams: ["*.bad.test"]}'),
        zero('unlisted', `{kinds: [HTTP, Tool], when: '!call.upstream.endsWith(".test")'}`),
      ]),
    );
    for (const host of ['x.bad.test', 'a.invalid']) {
      expect((await tunnel(`${host}:443`)).head).toMatch(/^HTTP\/1.1 403 .*LIMIT_IS_ZERO/s);
      expect((await ask(`http://${host}/`)).status).toBe(403);
    }
    await tunnel('good.test:443');
    expect(seen.map(({ line }) => line)).toEqual(['CONNECT good.test:443']);
  });

  it('is rejected if the request specifies two users', async () => {
    const { tunnel } = await startProxy(policyOf([CALLS]));
    const { head } = await tunnel('a.test:443', 'flyball-user: ann\r\nflyball-user: bob\r\n');
    expect(head).toContain('flyball-reason: IDENTITY_INVALID');
  });

  it('is charged to the A2A caller if the CONNECT request carries the delegation baggage', async () => {
    const agent = await startAgent({});
    const one =
      '{name: one, match: {upstreams: [a.test]}, per: [agent], unit: Requests, budget: {limit: 1, period: Total}}';
    const upstreams = new Map([['helper', new URL(agent.url)]]);
    const { tunnel, url } = await startProxy(policyOf([one]), { settings: { upstreams } });
    const login = (name: string) => `proxy-authorization: Basic ${btoa(`${name}:`)}\r\n`;
    await begin(await connect(`${url}/@planner/upstream/helper`));
    const baggage = `baggage: ${agent.jobs[0]?.headers.baggage}\r\n`;
    expect((await tunnel('a.test:443', login('helper') + baggage)).head).toContain(' 200 ');
    expect((await tunnel('a.test:443', login('planner'))).head).toContain(' 429 ');
  });

  it('is closed by a stop', async () => {
    const world = await startProxy(policyOf([CALLS]));
    const { socket } = await world.tunnel('a.test:443');
    world.change(policyOf([CALLS], '  stops: [{allCalls: true, reason: it loops}]\n'));
    await once(socket, 'close');
    await expectClosed(world);
    expect((await world.tunnel('a.test:443')).head).toContain('flyball-reason: STOPPED');
  });

  it('is closed at shutdown', async () => {
    const world = await startProxy(policyOf([CALLS]));
    await world.tunnel('a.test:443');
    await world.sidecar.close();
    await expectClosed(world);
  });

  it('gets 502 and is not charged if the connection fails', async () => {
    const world = await startProxy(policyOf([CALLS]));
    expect((await world.tunnel('refused.test:443')).head).toMatch(/^HTTP\/1.1 502 .*UPSTREAM_UNREACHABLE/s);
    expect(remaining(world, 'calls')).toBe(100);
  });

  it.each([80, 8080])('meters each plain HTTP request that it carries (port %i)', async (port) => {
    const world = await startProxy(policyOf([CALLS, SLOT], '  restrictedTools: [delete]\n'));
    const { socket } = await world.tunnel(`a.test:${port}`);
    const get = (path: string, end: string) =>
      send(socket, `GET ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`, end);
    await get('/v1/top', RESULT);
    expect(await get('/delete', '\r\n\r\n')).toMatch(/^HTTP\/1.1 403 /);
    await get('/read', RESULT);
    expect(world.seen.at(-1)?.line).toBe(`GET ${new URL(`http://a.test:${port}/read`)}`);
    await expectClosed(world);
    expect(remaining(world, 'calls')).toBe(98);
  });

  it('carries a plaintext WebSocket and applies tool rules to its path', async () => {
    const world = await startProxy(policyOf([CALLS], '  restrictedTools: [shell]\n'));
    const open = async (path: string) => {
      const fields = 'connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-key: abc\r\n';
      return send(
        (await world.tunnel('a.test:80')).socket,
        `GET ${path} HTTP/1.1\r\n${fields}\r\n`,
        '\r\n\r\n',
      );
    };
    // The host echoes what it receives.
    expect(await open('/feed?a')).toBe(
      'GET /feed?a HTTP/1.1\r\nhost: a.test\r\nconnection: Upgrade\r\nupgrade: websocket\r\nsec-websocket-key: abc\r\n\r\n',
    );
    expect(await open('/shell')).toMatch(/^HTTP\/1.1 403 /);
    for (const path of ['/%2573hell', '/shell/%zz']) expect(await open(path)).toMatch(/^HTTP\/1.1 400 /);
  });
});

// In real time, because this is a socket's timeout.
it('an idle tunnel is closed', async () => {
  const quiet = await startProxy(policyOf([CALLS]), { settings: { streamTimeout: 1 } });
  await once((await quiet.tunnel('a.test:443')).socket, 'close');
});

// Every kind of request works through a forward, and only between the replicas of one gateway. A test that uses both
// replicas as one user has passed through a forward.

import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { McpServer } from '@modelcontextprotocol/sdk/server/mcp.js';
import { StreamableHTTPServerTransport } from '@modelcontextprotocol/sdk/server/streamableHttp.js';
import type { Transport } from '@modelcontextprotocol/sdk/shared/transport.js';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { listen } from '../../../lib/runtime/listen.ts';
import { readStatus, sendCall } from '../../send-call.ts';
import { MockSockets } from '../../sidecar/front-ends/websocket/mock-sockets.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { BatchProvider } from '../../sidecar/protocol/batch/batch-provider.ts';
import { until } from '../../sidecar/until.ts';
import { CHAT, chat } from './gateway.ts';
import { type Replica, type Replicas, startReplicas } from './replicas.ts';

const POLICY = policyOf(
  [
    '{name: session, match: {agents: [limited]}, per: [session], unit: Requests, rates: [{limit: 3, window: 1h, burst: 3}]}',
    '{name: spend, match: {models: ["claude-*"]}, unit: USD, budget: {limit: "10.00", period: Total}}',
  ],
  '  restrictedTools: ["delete_*"]\n  longRunning: [{tools: [report], after: 1s, resultTTL: 1h}]\n',
);
const REPORT = JSON.stringify({ text: 'x'.repeat(300_000) });

let gateway: Replicas;
let batches: BatchProvider;
const mcp = new StreamableHTTPServerTransport({ sessionIdGenerator: randomUUID });
const reportsMayEnd = Promise.withResolvers<void>();
const tools = createServer((request, response) => {
  if (request.url === '/mcp') void mcp.handleRequest(request, response);
  else if (request.url === '/report') void reportsMayEnd.promise.then(() => response.end(REPORT));
  else if (request.url === '/moved') response.writeHead(307, { location: '/headers' }).end();
  else response.end(JSON.stringify(request.headers));
});

beforeAll(async () => {
  batches = await BatchProvider.start();
  const upstreams = `own=http://127.0.0.1:${await listen(tools, '127.0.0.1', 0)},anthropic=${batches.url}`;
  gateway = await startReplicas(POLICY, ['--upstream', upstreams], {
    onUpgrade: new MockSockets().onUpgrade,
  });
});
afterAll(async () => {
  await gateway.close();
  await batches.close();
  tools.close().closeAllConnections();
});

/** The base URLs of a relay to each replica. */
async function relaysOf(user: string): Promise<[string, string]> {
  const token = await gateway.tokenFile(user);
  const baseAt = async (replica: Replica) => (await gateway.relay({ token }, replica)).base;
  return [await baseAt(gateway.first), await baseAt(gateway.second)];
}

async function addForTest(words?: readonly string[]): Promise<Replica> {
  const replica = await gateway.add(words);
  onTestFinished(async () => void (await gateway.stop(replica, 'SIGKILL')));
  return replica;
}

it('a limit per session holds over both replicas', async () => {
  const statuses = [];
  const call = { body: CHAT, headers: { 'flyball-session': 'one' } };
  while (statuses.length < 5)
    statuses.push((await gateway.send(gateway, 'ann', '/@limited/openai/v1/chat/completions', call)).status);
  expect(statuses).toEqual([200, 200, 200, 429, 429]);
});

it('a client certificate identifies its user, and a header cannot name another', async () => {
  const { certFile: cert, keyFile: key } = await gateway.authority.issue('cleo');
  for (const replica of gateway.replicas) {
    const { base } = await gateway.relay({ cert, key }, replica);
    const { headers } = await chat(base, { 'flyball-member': btoa('{"user":"ann"}') });
    expect(
      await (await fetch(`${base}/v1/decisions/${headers.get('flyball-decision')}`)).json(),
    ).toMatchObject({
      decision: { user: 'cleo', userVerified: true },
    });
  }
});

it.each(['GET', 'POST', 'DELETE'])(
  'a forward does not change the headers of a %s without a body',
  async (method) => {
    const seenVia = async (base: string) =>
      (await fetch(`${base}/upstream/own/headers`, { method, headers: { 'x-name': 'Zoë' } })).json();
    const [first, second] = await Promise.all((await relaysOf('dora')).map(seenVia));
    expect(first).toMatchObject({ 'x-name': 'Zoë' });
    expect(second).toEqual(first);
  },
);

it('WebSockets at both replicas count in one usage', async () => {
  const bases = await relaysOf('ben');
  for (const base of bases) {
    const socket = new WebSocket(`${base}/openai/v1/responses`, { headers: { authorization: 'Bearer k' } });
    await once(socket, 'open');
    socket.send(JSON.stringify({ type: 'response.create', model: CHAT.model, input: 'hello' }));
    await new Promise((resolve) =>
      socket.on('message', (event) => `${event}`.includes('response.completed') && resolve(0)),
    );
    socket.close();
    await once(socket, 'close');
  }
  for (const base of bases)
    expect(await (await fetch(`${base}/v1/usage`)).json()).toMatchObject({ usage: [{ admitted: 2 }] });
});

it('an MCP session may alternate between replicas', async () => {
  const server = new McpServer({ name: 'office', version: '1' });
  const ran: string[] = [];
  for (const name of ['read_file', 'delete_file'])
    server.registerTool(name, {}, () => ({ content: [{ type: 'text', text: String(ran.push(name)) }] }));
  await server.connect(mcp as Transport);
  const urls = (await relaysOf('emil')).map((base) => `${base}/upstream/own/mcp`);
  const next = (): URL => new URL(urls.reverse()[0] ?? '');
  const client = new Client({ name: 'agent', version: '1' });
  await client.connect(
    new StreamableHTTPClientTransport(next(), { fetch: (_, init) => fetch(next(), init) }),
  );
  for (const name of ['read_file', 'read_file', 'delete_file', 'delete_file'])
    await client.callTool({ name });
  await client.close();
  expect(ran).toEqual(['read_file', 'read_file']);
});

it('a batch that is created at one replica is settled at the other', async () => {
  const bases = await relaysOf('finn');
  const params = { model: 'claude-opus-5', max_tokens: 10_000, messages: CHAT.messages };
  for (const [from, to] of [bases, bases.toReversed()]) {
    const created = await sendCall(`${from}/anthropic/v1/messages/batches`, {
      requests: [{ custom_id: 'a', params }],
    });
    const { id } = (await created.json()) as { id: string };
    batches.finish(id);
    const status = (await (await fetch(`${to}/anthropic/v1/messages/batches/${id}`)).json()) as {
      results_url: string;
    };
    expect(await readStatus(fetch(status.results_url))).toBe(200);
  }
  await until(
    async () => (await gateway.control.shares()).limits.find(({ limit }) => limit === 'spend'),
    (spend) => Math.abs((10 - Number(spend?.remaining)) * 1e6 - batches.totalMicros) < 3,
  );
});

it('tasks, reservations, redirects and decisions are found after their user has moved to a new replica', async () => {
  const { send, open, first } = gateway;
  const begin = async (user: string) => ({
    user,
    task: await send(first, user, '/@a/upstream/own/report', {
      body: {},
      headers: { prefer: 'respond-async, wait=0' },
    }),
    moved: await send(first, user, '/@a/upstream/own/moved'),
    reserved: (await open(first, user, '/@a/v1/reservations?tool=search', { body: {} })).resume(),
  });
  // A third of the users move. That none does has a probability below 1 in 10,000.
  const begun = await Promise.all(Array.from({ length: 24 }, (_, at) => begin(`mover-${at}`)));
  await addForTest();
  reportsMayEnd.resolve();
  for (const { user, task, moved, reserved } of begun) {
    const settle = `/run/0123456789abcdef/@a/v1/reservations/${reserved.headers['reservation-id']}`;
    const decision = `/v1/decisions/${moved.headers['flyball-decision']}`;
    const responses = await Promise.all([
      send(gateway, user, `${task.headers.location}/result`, { headers: { prefer: 'wait=30' } }),
      send(gateway, user, settle, { body: { outcome: 'complete' } }),
      send(gateway, user, `${moved.headers.location}`),
      send(gateway, user, decision),
      send(gateway, 'ann', decision),
    ]);
    expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 200, 404]);
  }
});

it('servers with other labels or upstreams are peers only if they name the same --peer-group', async () => {
  const [label, upstream] = [
    ['--label', 'team=b'],
    ['--upstream', `more=${batches.url}`],
  ];
  const group = ['--peer-group', 'b'];
  const servers = await Promise.all(
    [label, upstream, [...label, ...group], [...upstream, ...group]].map(addForTest),
  );
  await until(
    () => Promise.all(servers.map(countPeers)),
    (counts) => counts.join() === '0,0,1,1',
  );
});

it('a server is a peer only while it has the same keys', async () => {
  const { folder } = gateway;
  const other = generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'pem' });
  folder.write('other.pem', other);
  const server = await addForTest(['--user-keys', folder.pathOf('other.pem')]);
  expect(await countPeers(server)).toBe(0);
  for (const [keys, peers] of [
    [readFileSync(folder.pathOf('keys.pem')), 2],
    [other, 0],
  ] as const) {
    folder.write('other.pem', keys);
    await until(
      () => countPeers(server),
      (count) => count === peers,
    );
  }
});

async function countPeers({ server }: Replica): Promise<number> {
  const [, health] = /metrics on (\S+)\/metrics/.exec(await server.said('metrics on')) ?? [];
  return Number(/Other ready replicas: (\d+)/.exec(await (await fetch(`${health}/readyz`)).text())?.[1]);
}

// Tool calls that their clients leave, under a concurrency limit, at servers that continue to work.

import { createServer, type ServerResponse } from 'node:http';
import { PassThrough } from 'node:stream';
import { describe, expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../../lib/runtime/listen.ts';
import { KEEP_SLOTS_MS } from '../../../../sidecar/front-ends/http/kept-slots.ts';
import { Relay } from '../../../../sidecar/mcp/stdio/relay.ts';
import { SidecarClient } from '../../../../sidecar/mcp/stdio/sidecar-client.ts';
import { ControlWorld } from '../../../operator/control-world.ts';
import { testClock } from '../../../time/test-clock.ts';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { call, startControlled } from '../../control/controlled.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { rpcResult, toolCall } from '../../mcp/sdks/messages.ts';
import { LimitsClient } from '../grpc/limits-client.ts';
import { TOOL } from '../grpc/tool.ts';
import { readGauges, readUsed } from './books.ts';
import { createRawClients, requestOf } from './raw-client.ts';

useVirtualTime();

const SLOTS = '{name: slots, unit: Concurrency, max: 2}';
const TIME = '{name: seconds, unit: ComputeSeconds, rates: [{limit: 1000, window: 744h}]}';
const CALLS = '{name: calls, unit: ToolCalls, rates: [{limit: 100, window: 744h}]}';
const QUERY = toolCall('query');
const DONE = rpcResult({ content: [] });
const CANCEL = '{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":1}}';
const EVENTS = { 'content-type': 'text/event-stream' };
const GRACE_MS = 10_000;
const LATEST = ['MCP-Protocol-Version: 2026-07-28'];
const [KEPT, FREE] = [
  [1, 0, 1],
  [0, 0, 0],
];

const connect = createRawClients();
let governed: Governed;
let responses: ServerResponse[];

async function start(limits = [SLOTS, TIME, CALLS], replica?: string): Promise<void> {
  responses = [];
  const server = createServer((request, response) =>
    request.resume().on('end', () => responses.push(response)),
  );
  const url = new URL(`http://127.0.0.1:${await listen(server, '127.0.0.1', 0)}`);
  governed = await startGoverned({
    policies: replica === undefined ? policyOf(limits) : undefined,
    settings: {
      grace: GRACE_MS,
      grpcPort: 0,
      upstreams: new Map([['db-mcp', url]]),
      ...(replica && { control: { addresses: [replica], isEncrypted: false } }),
    },
  });
  onTestFinished(async () => {
    server.close().closeAllConnections();
    await governed.close();
  });
}

async function gaugesAfter(ms: number): Promise<readonly number[]> {
  await idle();
  await advance(ms);
  return readGauges(governed);
}

async function post(path: string, body: string, lines: readonly string[] = []) {
  const client = connect(governed.sidecar.port);
  await client.send(requestOf(`POST /upstream/db-mcp${path}`, body, lines));
  await idle();
  const response = responses.at(-1);
  if (response === undefined) throw new Error('the server received no request');
  return { response, leave: () => client.socket.destroy(), respond: () => response.end(DONE) };
}

async function postInSession() {
  const session = ['Mcp-Session-Id: s'];
  const { response } = await post('/mcp', QUERY, session);
  response
    .writeHead(200, EVENTS)
    .write('data: {"method":"notifications/message","params":{"data":{"error":"slow"}}}\n\n');
  return {
    leave: async () => (await post('/mcp', CANCEL, session)).response.writeHead(202).end(),
    respond: () => response.write(`data: ${DONE}\n\n`),
  };
}

async function writeLine(line = QUERY) {
  const client = { from: new PassThrough(), to: new PassThrough().resume() };
  const server = { from: new PassThrough(), to: new PassThrough() };
  const sidecars = [new SidecarClient(new URL(governed.url), 'db')];
  const ended = new Relay({ client, server, sidecars, warn: () => undefined }).run();
  onTestFinished(() => {
    server.from.end();
    return ended;
  });
  client.from.write(`${line}\n`);
  await idle();
  return {
    server,
    leave: () => client.from.write(`${CANCEL}\n`),
    respond: () => server.from.write(`${DONE}\n`),
  };
}

describe.each([
  ['cancelled over stdio', writeLine],
  ['cancelled over HTTP', postInSession],
  ['dropped by an MCP client', () => post('/mcp', QUERY)],
  ['dropped by a plain HTTP client', () => post('/query', '{}')],
])('a call that is %s', (_, send) => {
  it('keeps its slot until the server responds', async () => {
    await start();
    const { leave, respond } = await send();
    await leave();
    expect(await gaugesAfter(5_000)).toEqual(KEPT);
    respond();
    expect(await gaugesAfter(0)).toEqual(FREE);
  });

  it('keeps its slot for a bounded time, which is not charged', async () => {
    await start();
    const { leave } = await send();
    await advance(7_000);
    await leave();
    expect(await gaugesAfter(KEEP_SLOTS_MS - 1)).toEqual(KEPT);
    expect(await gaugesAfter(1)).toEqual(FREE);
    expect(await readUsed(governed)).toMatchObject({ seconds: 7, calls: 1 });
    expect(responses.filter(({ closed }) => !closed)).toEqual([]);
  });

  it('ends at once without a concurrency limit', async () => {
    await start([TIME]);
    await (await send()).leave();
    expect(await gaugesAfter(0)).toEqual(FREE);
    expect(responses.filter(({ closed }) => !closed)).toEqual([]);
  });
});

it.each([
  ['closing is the cancellation', QUERY, LATEST],
  ['the request is large', toolCall('query', { sql: 'x'.repeat(100_000) }), []],
])('closes the connection but keeps the slot if %s', async (_, body, lines) => {
  await start();
  const { response, leave } = await post('/mcp', body, lines);
  leave();
  expect([await gaugesAfter(0), response.closed]).toEqual([KEPT, true]);
  expect(await gaugesAfter(KEEP_SLOTS_MS)).toEqual(FREE);
});

it('keeps no slot for a client that disconnects between its result and the end of the stream', async () => {
  await start();
  const { response, leave } = await post('/mcp', QUERY, LATEST);
  response.writeHead(200, EVENTS).write('data: {"id":1,"res');
  await idle();
  response.write('ult":{}}\n\n');
  await idle();
  leave();
  expect(await gaugesAfter(0)).toEqual(FREE);
});

it('passes a cancellation in a batch to a stdio server, and keeps the slots until that exits', async () => {
  await start();
  const { server, leave } = await writeLine(`[${QUERY},${toolCall('query', {}, 2)}]`);
  leave();
  await idle();
  expect(String(server.to.read(server.to.readableLength))).toContain(CANCEL);
  server.from.write(`${rpcResult({}, 2)}\n`);
  expect(await gaugesAfter(0)).toEqual([2, 0, 2]);
  server.from.end();
  expect(await gaugesAfter(0)).toEqual(FREE);
});

/** Leaves a call that has the only slot of a limit, which is shared with the sidecar `other`. */
async function keepSharedSlot() {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const { address } = await world.start(
    policyOf(['{name: slots, match: {upstreams: [db-mcp, openai]}, unit: Concurrency, max: 1}']),
  );
  await start([], address);
  const other = await startControlled([address], { workload: { pod: 'other' } });
  await advance(5_000);
  const { leave, respond } = await post('/mcp', QUERY);
  leave();
  await idle();
  return { other, respond };
}

it('a kept slot of a shared limit is unavailable to other sidecars until the server responds', async () => {
  const { other, respond } = await keepSharedSlot();
  await advance(5_000);
  expect((await call(other)).status).toBe(429);
  respond();
  expect((await call(other)).status).toBe(200);
});

describe('a graceful shutdown', () => {
  /** Resolves to the time that the shutdown took. */
  async function shutDown(): Promise<number> {
    const startMs = testClock().nowMs();
    await governed.sidecar.close();
    return testClock().nowMs() - startMs;
  }

  it('keeps a shared slot until the server responds', async () => {
    const { other, respond } = await keepSharedSlot();
    const [closing, held] = [shutDown(), call(other)];
    await advance(1_000);
    expect(other.provider.meter.total().calls).toBe(0);
    respond();
    expect(await closing).toBe(1_000);
    expect((await held).status).toBe(200);
  });

  it('frees a shared slot when the grace period ends', async () => {
    const { other } = await keepSharedSlot();
    expect(await shutDown()).toBe(GRACE_MS);
    expect((await call(other)).status).toBe(200);
  });

  it('still frees that slot if a gRPC reservation has used up the grace period', async () => {
    const { other } = await keepSharedSlot();
    const client = new LimitsClient(governed.sidecar.grpcTarget ?? '');
    onTestFinished(() => client.close());
    await client.reserve({ call: TOOL });
    expect(await shutDown()).toBeLessThan(1.5 * GRACE_MS);
    expect((await call(other)).status).toBe(200);
  });

  it('does not wait for a slot that no other process could use', async () => {
    await start();
    (await post('/mcp', QUERY)).leave();
    expect(await gaugesAfter(0)).toEqual(KEPT);
    expect(await shutDown()).toBe(0);
  });
});

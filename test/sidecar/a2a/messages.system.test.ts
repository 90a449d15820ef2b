// Tests A2A messages, reads, agent cards and denials through the official clients.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { sendCall } from '../../send-call.ts';
import { readRecord, readUsed } from '../front-ends/http/books.ts';
import { DEAD_UPSTREAM, policyOf } from '../governed.ts';
import { startAgent } from './agent.ts';
import { ask, begin, connect, DIALECTS, govern, toMessage } from './world.ts';

const PYTHON = join(import.meta.dirname, '../../../.venv/bin/python');
const MANY = '{name: many, unit: Requests, budget: {limit: 100, period: Total}}';
const ONE =
  '{name: one, per: [agent], unit: Requests, rates: [{limit: 1, window: 1h}], onLimit: {action: Deny}}';
const SEND = '{"jsonrpc":"2.0","id":7,"method":"SendMessage","params":{"message":{"contextId":"talk"}}}';
const GET = '{"jsonrpc":"2.0","id":7,"method":"GetTask","params":{"id":"t"}}';
const reply = async (): Promise<string> => 'done';

function post(url: string, body: string, headers = {}): Promise<Response> {
  return sendCall(url, body, { 'a2a-version': '1.0', ...headers });
}

/** A server that responds to every request with this text, and records the bodies. */
async function serve(toAnswer: (origin: string) => string, type = 'application/json') {
  const bodies: string[] = [];
  const server = createServer(async (request, response) => {
    bodies.push(String(await buffer(request)));
    response.setHeader('content-type', type).end(toAnswer(url));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, bodies };
}

describe.each(DIALECTS)('A2A over %s, version %s', (binding, version) => {
  it('the agent card points at the sidecar, and the sidecar counts messages but not read requests', async () => {
    const agent = await startAgent({ version });
    const governed = await govern(policyOf([MANY]), { researcher: agent.url });
    const client = await connect(`${governed.url}/upstream/researcher`, binding);
    const { id } = await begin(client);
    await client.getTask({ id, tenant: '' });
    const watching = client.resubscribeTask({ id, tenant: '' });
    await watching.next();
    await client.cancelTask({ id, tenant: '', metadata: {} });
    await watching.return();
    expect(JSON.stringify(await client.getAgentCard())).not.toContain(agent.url);
    expect(await readUsed(governed)).toEqual({ many: 1 });
  });

  it('the JavaScript client throws a denial as an error with the message and data, and does not retry', async () => {
    const agent = await startAgent({ version, reply });
    const governed = await govern(policyOf([ONE]), { researcher: agent.url });
    const client = await connect(`${governed.url}/upstream/researcher`, binding);
    expect(await ask(client, 'hello')).toBe('done');
    for (const sending of [
      () => ask(client, 'hello'),
      () => client.sendMessageStream(toMessage('hello')).next(),
    ]) {
      const error = await sending().catch((thrown: Error) => thrown);
      expect(error).toMatchObject({ message: expect.stringContaining('test/one') });
      expect(JSON.stringify([error, String(error)])).toContain('REQUEST_RATE_EXCEEDED');
    }
    expect(agent.jobs).toHaveLength(1);
  });
});

it('the Python client receives both normal responses and denials with error data', async () => {
  const [current, legacy] = [await startAgent({ reply }), await startAgent({ reply, version: '0.3' })];
  const governed = await govern(policyOf([ONE]), { '1.0': current.url, '0.3': legacy.url });
  const cases = DIALECTS.flatMap((dialect) => ['send', 'stream'].map((mode) => [...dialect, mode] as const));
  const sends = cases.flatMap(([binding, version, mode], at) =>
    Array(2).fill(`${binding},${mode},${governed.url}/@agent-${at}/upstream/${version}`),
  );
  const { stdout } = await promisify(execFile)(PYTHON, [join(import.meta.dirname, 'client.py'), ...sends]);
  const reason = 'REQUEST_RATE_EXCEEDED';
  const data = { reason, class: 'DEFERRED', retryable: 'true', retryAfterMs: expect.stringMatching(/^\d+$/) };
  const told = { error: 'InternalError', message: expect.stringContaining('test/one'), reason };
  const denials = { '1.0': { ...told, data }, '0.3': told };
  expect(
    stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toMatchObject(cases.flatMap(([, version]) => [{ reply: ['done'] }, denials[version]]));
  expect(current.jobs.length + legacy.jobs.length).toBe(cases.length);
});

it.each([
  ['EXHAUSTED', 429, policyOf(['{name: spent, unit: Requests, budget: {limit: 1, period: Total}}']), {}],
  ['THROTTLED', 429, policyOf([ONE.replace('1h', '30s')]), {}],
  ['FORBIDDEN', 403, policyOf([MANY], '  restrictedTools: [rpc]\n'), {}],
  ['UNAUTHENTICATED', 401, policyOf([MANY]), { 'flyball-user-token': 'wrong' }],
])(
  'a denial of class %s reaches the client with its error data',
  async (denyClass, status, policy, headers) => {
    const agent = await startAgent({ reply });
    const { url } = await govern(policy, { researcher: agent.url });
    const client = await connect(`${url}/upstream/researcher`);
    const send = () => client.sendMessage(toMessage('hello'), { serviceParameters: headers });
    await send().catch(() => undefined);
    await expect(send()).rejects.toMatchObject({
      data: expect.arrayContaining([
        expect.objectContaining({ metadata: expect.objectContaining({ class: denyClass }) }),
      ]),
    });
    expect((await post(`${url}/upstream/researcher/rpc`, SEND, headers)).status).toBe(status);
  },
);

it('an unreachable agent produces an A2A error with the request id', async () => {
  const { url } = await govern(policyOf([MANY]), { researcher: DEAD_UPSTREAM.href });
  const response = await post(`${url}/upstream/researcher`, SEND);
  expect([response.status, await response.json()]).toMatchObject([
    502,
    { id: 7, error: { code: -32_603, flyball: { reason: 'UPSTREAM_UNREACHABLE' } } },
  ]);
});

it('bodies are forwarded byte for byte, and the A2A context id is used as the session unless a header specifies one', async () => {
  const events =
    ': hi\r\n\r\ndata: { "result": {"task":{"id":"\\u0074","status":\r\ndata: {"state":"TASK_STATE_FAILED"}}}}\r\n\r\n';
  const server = await serve(() => events, 'text/event-stream');
  const governed = await govern(policyOf([MANY]), { researcher: server.url });
  const body = SEND.replace(':7', ' : 7.0 ');
  const sessions = [];
  for (const headers of [{}, { 'flyball-session': 'own' }]) {
    const response = await post(`${governed.url}/upstream/researcher`, body, headers);
    expect(await response.text()).toBe(events);
    sessions.push((await readRecord(governed, response)).decision.session);
  }
  expect(server.bodies).toEqual([body, body]);
  expect(sessions).toEqual(['talk', 'own']);
});

describe('a request that looks like a read is still counted', () => {
  it('if the server is not known to use A2A', async () => {
    const server = await serve(() => '{"id":"t","status":{"state":"working"}}');
    const governed = await govern(policyOf([MANY]), { a2a: server.url });
    for (let round = 0; round < 2; round++) {
      await post(`${governed.url}/upstream/a2a/search`, GET);
      await fetch(`${governed.url}/upstream/a2a/tasks/t`, { headers: { 'a2a-version': '1.0' } });
    }
    expect(await readUsed(governed)).toEqual({ many: 4 });
  });

  it.each([
    ['if it has two methods', MANY, GET.replace('"method"', '"method":"SendMessage","method"')],
    ['if a policy names its path', MANY.replace('unit', 'match: {tools: [rpc]}, unit'), GET],
  ])('%s', async (_, limit, body) => {
    const governed = await govern(policyOf([limit]), { researcher: (await startAgent()).url });
    await connect(`${governed.url}/upstream/researcher`);
    await post(`${governed.url}/upstream/researcher/rpc`, body);
    expect(await readUsed(governed)).toEqual({ many: 1 });
  });

  it.each([
    policyOf([MANY], '  allowedTools: [search]\n'),
    policyOf([
      '{name: none, match: {upstreams: [researcher]}, unit: Requests, budget: {limit: 0, period: Total}}',
    ]),
  ])('if a policy forbids the upstream, so the request is denied: %#', async (policy) => {
    const governed = await govern(policyOf([MANY]), { researcher: (await startAgent()).url });
    await connect(`${governed.url}/upstream/researcher`);
    governed.change(policy);
    expect((await post(`${governed.url}/upstream/researcher/rpc`, GET)).status).toBe(403);
  });
});

describe('an agent card', () => {
  const toCard = (...interfaces: (readonly [string, string])[]): string =>
    JSON.stringify({
      capabilities: {},
      supportedInterfaces: interfaces.map(([url, protocolBinding]) => ({ url, protocolBinding })),
      signatures: [{ protected: 'a', signature: 'b' }],
    });
  const read = async (url: string, headers = {}): Promise<string> =>
    (await fetch(`${url}/upstream/researcher/.well-known/agent-card.json`, { headers })).text();

  it('lists only governed interfaces and has no signatures, unless the client requests the original card', async () => {
    const card = (origin: string): string =>
      toCard(
        [origin, 'GRPC'],
        ['https://elsewhere.example/rpc', 'JSONRPC'],
        [`${origin.replace('127.0.0.1', 'localhost')}/rpc?v=1`, 'JSONRPC'],
      );
    const server = await serve(card);
    const { url } = await govern(policyOf([MANY]), { researcher: server.url });
    const base = `${url}/run/one/@planner`;
    expect(JSON.parse(await read(base))).toEqual({
      capabilities: {},
      supportedInterfaces: [{ url: `${base}/upstream/researcher/rpc?v=1`, protocolBinding: 'JSONRPC' }],
    });
    expect(await read(base, { 'flyball-card': 'original' })).toBe(card(server.url));
  });

  it('leads to another host only if that host is a configured upstream, and otherwise to a denial', async () => {
    const card = toCard([`${DEAD_UPSTREAM.origin}/a2a/rpc`, 'JSONRPC']);
    const researcher = (await serve(() => card)).url;
    const closed = JSON.parse(await read((await govern(policyOf([MANY]), { researcher })).url));
    const denied = await fetch(closed.supportedInterfaces[0].url, { method: 'POST', body: '{}' });
    expect(await denied.text()).toContain('pass that URL to --upstream');
    const { url } = await govern(policyOf([MANY]), { researcher, work: `${DEAD_UPSTREAM.origin}/a2a` });
    expect(await read(url)).toContain(`"${url}/upstream/work/rpc"`);
  });
});

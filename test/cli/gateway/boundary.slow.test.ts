// What passes between a gateway's callers and its upstreams.

import { randomUUID } from 'node:crypto';
import { createServer, request } from 'node:http';
import { json } from 'node:stream/consumers';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { createClock } from '../../../lib/runtime/clock.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { startRelay } from '../../../sidecar/front-ends/gateway/relay/relay.ts';
import { CHAT } from './gateway.ts';
import { ACCOUNT_KEY } from './objects/account.ts';
import { type SharedAccount, startSharedAccount } from './objects/shared-account.ts';

const CHAT_ROUTE = 'POST /openai/v1/chat/completions';
const OF_INGRESS = { cookie: 'sign-in', 'cf-access-jwt-assertion': 'a', 'x-forwarded-for': '192.0.2.7' };

/** An MCP server that requires the key, and has a session for each client. */
const sessions = new Set<string>();
const toolServer = createServer(async (received, response) => {
  if (received.headers.authorization !== `Bearer ${ACCOUNT_KEY}`) return void response.writeHead(401).end();
  response.setHeader('x-received', Object.keys(received.headers).join());
  if (received.method !== 'POST') return void response.writeHead(405).end();
  const { id, method, params } = (await json(received)) as { id?: number; method: string; params?: object };
  const session = method === 'initialize' ? randomUUID() : String(received.headers['mcp-session-id']);
  if (method === 'initialize') sessions.add(session);
  const status = sessions.has(session) ? (id === undefined ? 202 : 200) : 404;
  const result = {
    ...params,
    capabilities: { tools: {} },
    serverInfo: { name: 'a', version: '1' },
    content: [],
  };
  response.writeHead(status, { 'content-type': 'application/json', 'mcp-session-id': session });
  response.end(status === 200 ? JSON.stringify({ jsonrpc: '2.0', id, result }) : undefined);
});

let gateway: SharedAccount;
beforeAll(async () => {
  const notes = `http://127.0.0.1:${await listen(toolServer, '127.0.0.1', 0)}`;
  gateway = await startSharedAccount({ openai: 'URL/v1', anthropic: 'URL', gemini: 'URL', notes }, [
    ...['--key-routes', '/v1/fine_tuning/*', '--forward-headers', 'x-tenant'],
  ]);
});
beforeEach(() => void gateway.account.received.splice(0));
afterAll(async () => {
  await gateway.close();
  toolServer.close().closeAllConnections();
});

const lastRequest = () => gateway.account.received.at(-1);
const withOwnKey = () => ({ authorization: 'Bearer own-key', 'flyball-user-token': gateway.ann });

describe("the provider's key", () => {
  it('is not lent on an unknown route, and the denial names the setting', async () => {
    const { status, text } = await gateway.send(gateway.ann, 'POST /openai/v1/webhook_endpoints', {});
    expect([status, lastRequest()]).toEqual([403, undefined]);
    expect(text).toMatch(/POST \/v1\/webhook_endpoints: .*--key-routes/);
  });

  it.each([
    [
      'the placeholder as its key',
      'GET /openai/v1/organization/costs',
      { authorization: 'Bearer flyball-placeholder' },
    ],
    [
      'the placeholder in its query',
      'GET /gemini/v1beta/webhooks?key=flyball-placeholder',
      { authorization: '' },
    ],
    [
      'a known route at the end of its path',
      'GET /gemini/v1beta/environments/a/files/v1/models',
      { authorization: 'Bearer flyball-placeholder' },
    ],
  ])('is not lent to such a request with %s', async (_, route, headers) => {
    const { reason } = await gateway.send('', route, undefined, {
      'flyball-user-token': gateway.ann,
      ...headers,
    });
    expect([reason, lastRequest()]).toEqual(['ROUTE_NOT_ALLOWED', undefined]);
  });

  it("is lent on the paths of --key-routes, where a body still cannot name another caller's file", async () => {
    const { id } = (await gateway.send(gateway.ann, 'POST /openai/v1/files', {})).json();
    const train = (token: string) =>
      gateway.send(token, 'POST /openai/v1/fine_tuning/jobs', { training_file: id });
    expect([(await train(gateway.ann)).status, (await train(gateway.ben)).status]).toEqual([200, 403]);
  });

  it('is not needed for any route by a caller with its own key', async () => {
    const { status } = await gateway.send('', 'GET /openai/v1/webhook_endpoints', undefined, withOwnKey());
    expect([status, lastRequest()?.headers.authorization]).toEqual([200, 'Bearer own-key']);
  });

  it("travels without the caller's other keys, organization and project", async () => {
    const account = { 'x-api-key': 'personal', 'openai-organization': 'a', 'openai-project': 'b' };
    await gateway.send(gateway.ann, CHAT_ROUTE, CHAT, account);
    expect(Object.keys(account).filter((name) => lastRequest()?.headers[name])).toEqual([]);
    await gateway.send(gateway.ann, 'GET /gemini/v1beta/models?key=personal&pageSize=1&$http%4Dethod=DELETE');
    expect(lastRequest()?.url).toBe('/v1beta/models?pageSize=1');
    await gateway.send('', CHAT_ROUTE, CHAT, { ...account, ...withOwnKey() });
    expect(lastRequest()?.headers).toMatchObject(account);
  });

  it('that lacks a scope gets a final denial, and both the caller and the operator learn the scope', async () => {
    const { state } = gateway.account;
    const message = `The key ${ACCOUNT_KEY} has insufficient permissions. Missing scopes: model.request.`;
    Object.assign(state, { key: 'other', nextReply: JSON.stringify({ error: { message } }) });
    onTestFinished(() => void Object.assign(state, { key: ACCOUNT_KEY }));
    expect(await gateway.send(gateway.ann, CHAT_ROUTE, CHAT)).toMatchObject({
      status: 403,
      reason: 'ROUTE_NOT_ALLOWED',
      text: expect.stringContaining('lacks the permission model.request:'),
    });
    const log = await gateway.server.said('key for openai lacks the permission model.request,');
    expect(log).not.toMatch(new RegExp(`${ACCOUNT_KEY}|rejects this gateway's key`));
  });

  it.each([
    ['openai', CHAT_ROUTE, CHAT],
    ['gemini', 'POST /gemini/v1beta/models/gemini-2.5-flash:generateContent', { contents: [] }],
  ])(
    'is reported to the operator if %s rejects it, and the caller is not blamed',
    async (name, route, body) => {
      gateway.account.state.key = 'rotated';
      onTestFinished(() => void Object.assign(gateway.account.state, { key: ACCOUNT_KEY }));
      expect(await gateway.send(gateway.ann, route, body)).toMatchObject({
        status: 502,
        reason: 'UPSTREAM_KEY_REJECTED',
        text: expect.stringContaining('Your token is valid'),
      });
      await gateway.server.said(`warning: ${name} rejects this gateway's key`);
      const [, metrics = ''] = /metrics on (\S+)/.exec(await gateway.server.said('metrics on')) ?? [];
      await expect
        .poll(async () => (await fetch(metrics)).text())
        .toMatch(
          new RegExp(
            `^flyball_upstream_failures_total\\{(?=.*upstream="${name}").*reason="key_rejected"`,
            'm',
          ),
        );
      expect(
        (await gateway.send('', CHAT_ROUTE, CHAT, { ...withOwnKey(), authorization: 'Bearer wrong' })).status,
      ).toBe(401);
    },
  );
});

describe('headers', () => {
  const namesAtProvider = (names: object) =>
    Object.keys(names).filter((name) => lastRequest()?.headers[name]);

  it('of an ingress stay at the gateway, and the cookies of a provider too', async () => {
    const given = { ...OF_INGRESS, 'openai-beta': 'a', 'x-tenant': 'b' };
    for (const credentials of [{}, withOwnKey()]) {
      const { headers } = await gateway.send(gateway.ann, CHAT_ROUTE, CHAT, { ...given, ...credentials });
      expect([namesAtProvider(given), headers.get('set-cookie')]).toEqual([
        ['openai-beta', 'x-tenant'],
        null,
      ]);
    }
  });

  it('that an agent sends to the relay all arrive, but not those that an ingress adds behind it', async () => {
    const ingress = createServer((received, response) => {
      const headers = { ...received.headers, 'cf-access-jwt-assertion': 'a' };
      const sent = request(gateway.url + received.url, { method: received.method, headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
      );
      received.pipe(sent);
    });
    const url = new URL(`http://127.0.0.1:${await listen(ingress, '127.0.0.1', 0)}`);
    gateway.folder.write('token', gateway.ann);
    const relay = await startRelay(
      url,
      { token: gateway.folder.pathOf('token') },
      { clock: createClock(), say: () => undefined },
    );
    onTestFinished(() => {
      relay.close();
      ingress.close().closeAllConnections();
    });
    const own = { authorization: 'Bearer own-key', cookie: 'of-the-agent', 'X-Run': 'a' };
    const { headers } = await fetch(`${relay.url}openai/v1/models`, { headers: own });
    expect(namesAtProvider({ ...OF_INGRESS, 'x-run': '', 'flyball-agent-headers': '' })).toEqual([
      'cookie',
      'x-run',
    ]);
    expect(headers.get('set-cookie')).toBe('session=of-the-account');
  });
});

it("a tool server gets the gateway's key, and a session works only for its creator", async () => {
  const headers = { authorization: `Bearer ${gateway.ann}` };
  const transport = new StreamableHTTPClientTransport(new URL(`${gateway.url}/upstream/notes/mcp`), {
    requestInit: { headers },
  });
  const client = new Client({ name: 'a', version: '1' });
  await client.connect(transport);
  onTestFinished(() => client.close());
  expect(await client.callTool({ name: 'note' })).toMatchObject({ content: [] });
  const ping = (token: string, session = transport.sessionId ?? '') =>
    gateway.send(
      token,
      'POST /upstream/notes/mcp',
      { jsonrpc: '2.0', id: 1, method: 'ping' },
      { 'mcp-session-id': session },
    );
  expect([(await ping(gateway.ann)).status, (await ping(gateway.ben)).status]).toEqual([200, 404]);
  sessions.add('older');
  expect((await ping(gateway.ben, 'older')).headers.get('mcp-session-id')).toBe('older');
});

it("a tool server gets a caller's unknown header, but none that could select another user of the key", async () => {
  const body = { jsonrpc: '2.0', id: 1, method: 'initialize' };
  const send = (headers: Record<string, string>) =>
    gateway.send(gateway.ann, 'POST /upstream/notes/mcp', body, headers);
  const given = { ...OF_INGRESS, 'x-mcp-readonly': 'true' };
  const received = (await send(given)).headers.get('x-received')?.split(',');
  expect(Object.keys(given).filter((name) => received?.includes(name))).toEqual(['x-mcp-readonly']);
  const denied = await send({ sudo: 'root' });
  expect([denied.status, denied.headers.get('x-received')]).toEqual([400, null]);
  expect(denied.text).toMatch(/header sudo .*--forward-headers/);
});

it('a denial at the boundary is recorded under its user and upstream', async () => {
  const { headers } = await gateway.send(gateway.ann, 'GET /openai/v1/organization/costs');
  const found = await gateway.send(gateway.ann, `GET /v1/decisions/${headers.get('flyball-decision')}`);
  expect(found.json().decision).toMatchObject({
    user: 'ann',
    upstream: 'openai',
    reason: 'ROUTE_NOT_ALLOWED',
  });
});

// Tests callers that have only a base URL and an API key.

import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { text } from 'node:stream/consumers';
import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { decodeJwt } from 'jose';
import OpenAI from 'openai';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { signToken } from '../../../cli/gateway/sign-token.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { MAX_UNLISTED_AGENTS } from '../../../sidecar/identity/agent-roster.ts';
import { createAuthority } from '../../certificate.ts';
import { createFolder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { createIssuer } from '../../sidecar/identity/token-issuer.ts';
import { until } from '../../sidecar/until.ts';
import { flyball, startServe } from '../flyball.ts';
import { CHAT } from './gateway.ts';

const PROVIDER_KEY = 'sk-the-key-of-the-gateway';
const CHAT_PATH = '/openai/v1/chat/completions';
const GEMINI_PATH = '/v1beta/models/gemini-2.5-flash:generateContent';

const [cluster, oidc] = [createIssuer('cluster'), createIssuer('oidc')];
const { publicKey, privateKey } = generateKeyPairSync('ed25519', {
  publicKeyEncoding: { type: 'spki', format: 'pem' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
});
const seen: Pick<IncomingMessage, 'url' | 'headers'>[] = [];

/** Plays every provider, an MCP server and an A2A agent. */
async function serveUpstream(received: IncomingMessage, response: ServerResponse): Promise<void> {
  const { url = '', headers } = received;
  seen.push({ url, headers });
  const { id, params } = JSON.parse((await text(received)) || '{}');
  if (url.endsWith('/report')) return;
  const json = (body: object) =>
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  const result = {
    protocolVersion: params?.protocolVersion,
    capabilities: { tools: {} },
    serverInfo: { name: 'crm', version: '1' },
    content: [],
  };
  if (url.endsWith('?moved')) response.writeHead(307, { location: '/v1/chat/completions' }).end();
  else if (url.endsWith('/stall'))
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':\n\n');
  else if (url.endsWith('agent-card.json'))
    json({
      name: 'a',
      protocolVersion: '0.3.0',
      capabilities: {},
      skills: [],
      url: `http://${headers.host}/tools/rpc`,
    });
  else if (url.includes('/batches'))
    json({
      id: 'b',
      type: 'message_batch',
      processing_status: 'ended',
      results_url: `https://api.anthropic.com${url}/results`,
    });
  else if (!url.endsWith('/mcp')) json({});
  else if (id === undefined) response.writeHead(received.method === 'GET' ? 405 : 202).end();
  else json({ jsonrpc: '2.0', id, result });
}

async function start() {
  const authority = await createAuthority();
  const { certFile, keyFile } = await authority.issue('kubernetes');
  const apiServer = createTlsServer(
    { cert: readFileSync(certFile), key: readFileSync(keyFile) },
    ({ headers }, response) =>
      response
        .writeHead(headers.authorization === 'Bearer of-the-pod' ? 200 : 401)
        .end(JSON.stringify({ keys: [cluster.jwk] })),
  );
  const mock = createServer(serveUpstream);
  const upstream = `http://127.0.0.1:${await listen(mock, '127.0.0.1', 0)}`;
  const folder = createFolder({
    'policy.yaml': policyOf(
      ['{name: all, unit: Requests, budget: {limit: 100000, period: Total}}'],
      '  longRunning: [{tools: [report]}]',
    ),
    'oidc.json': JSON.stringify({ keys: [oidc.jwk] }),
    'signing.key': privateKey,
    'ca.crt': readFileSync(authority.certFile),
    token: 'of-the-pod\n',
    key: PROVIDER_KEY,
    revoked: '',
  });
  const env = {
    XDG_STATE_HOME: folder.pathOf('state'),
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    KUBERNETES_SERVICE_PORT: String(await listen(apiServer, '127.0.0.1', 0)),
    OPENAI_BASE_URL: `${upstream}/v1`,
    ANTHROPIC_BASE_URL: upstream,
    GOOGLE_GEMINI_BASE_URL: upstream,
    FLYBALL_PROVIDER_KEYS: ['openai', 'anthropic', 'gemini']
      .map((name) => `${name}=${folder.pathOf('key')}`)
      .join(),
  };
  const server = await startServe(
    [
      ...['--policies', folder.pathOf('policy.yaml'), '--decision-log', folder.pathOf('log')],
      ...'--listen 127.0.0.1:0 --plain-http --namespace team-a --page-port off --confirmation none'.split(
        ' ',
      ),
      ...['--revoked', folder.pathOf('revoked')],
      ...['--token-keys', folder.pathOf('own.pem'), '--service-accounts', folder.path],
      ...['--user-keys', folder.pathOf('oidc.json'), '--user-audience', 'agents'],
      ...[
        '--upstream',
        `tools=${upstream}/tools,keyless=openai+${upstream}/keyless,ollama=ollama+${upstream}/v1`,
      ],
    ],
    env,
  );
  const [, url = ''] = /can connect at (\S+)/.exec(await server.said('TOKEN COMMAND')) ?? [];
  folder.write('own.pem', publicKey);
  await server.said('reloaded');
  const close = async () => {
    server.process.kill('SIGKILL');
    await server.finished;
    for (const each of [mock, apiServer]) each.close().closeAllConnections();
    for (const each of [folder, authority]) each.remove();
  };
  return { url, server, folder, env, close };
}

let gateway: Awaited<ReturnType<typeof start>>;
let apiKey: string;
beforeAll(async () => {
  gateway = await start();
  apiKey = await tokenOf('coder');
});
beforeEach(() => void seen.splice(0));
afterAll(() => gateway.close());

const tokenOf = async (agent?: string) =>
  (await signToken({ user: 'ann', agent, days: 1 }, privateKey, '')).token;
const bearer = (token = apiKey) => ({ authorization: `Bearer ${token}` });

async function send(path: string, given: Record<string, string> = bearer(), body?: object) {
  const headers = { host: 'gateway.test', 'content-type': 'application/json', ...given };
  const sent = request(gateway.url + path, { method: body ? 'POST' : 'GET', headers });
  const [response] = (await once(sent.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, text: await text(response) };
}

async function decisionOf(token: string, prefix = '') {
  const { headers } = await send(prefix + CHAT_PATH, bearer(token), CHAT);
  return JSON.parse((await send(`/v1/decisions/${headers['flyball-decision']}`, bearer(token))).text)
    .decision;
}

/** A gateway shows a batch only to the caller who created it. */
async function createBatch(): Promise<void> {
  const params = { model: 'claude-haiku-4-5', max_tokens: 9, messages: [] };
  await send('/anthropic/v1/messages/batches', bearer(), { requests: [{ custom_id: 'a', params }] });
}

describe('a token as the API key', () => {
  it("works in the official SDKs, whose providers get only the gateway's key", async () => {
    const { url } = gateway;
    const messages = [{ role: 'user' as const, content: 'hello' }];
    await new OpenAI({ apiKey, baseURL: `${url}/openai/v1` }).chat.completions.create({ ...CHAT, messages });
    await new Anthropic({ apiKey, authToken: null, baseURL: `${url}/anthropic` }).messages.create({
      model: 'claude-sonnet-5',
      max_tokens: 8,
      messages,
    });
    await new GoogleGenAI({ apiKey, httpOptions: { baseUrl: `${url}/gemini` } }).models.generateContent({
      model: 'gemini-2.5-flash',
      contents: 'hello',
    });
    await send(`/gemini${GEMINI_PATH}?key=${apiKey}&alt=json`, {}, { contents: [] });
    await send('/anthropic/v1/models', { 'x-api-key': apiKey });
    expect(seen).toMatchObject([
      { headers: bearer(PROVIDER_KEY) },
      { headers: bearer(PROVIDER_KEY) },
      { headers: { 'x-goog-api-key': PROVIDER_KEY } },
      { headers: { 'x-goog-api-key': PROVIDER_KEY }, url: `${GEMINI_PATH}?alt=json` },
      { headers: { 'x-api-key': PROVIDER_KEY } },
    ]);
    expect(JSON.stringify(seen)).not.toContain(apiKey);
  });

  it('works in an MCP client and at a self-hosted model, whose servers get no credential', async () => {
    const client = new Client({ name: 'test', version: '1' });
    const url = new URL(`${gateway.url}/upstream/tools/mcp`);
    await client.connect(new StreamableHTTPClientTransport(url, { requestInit: { headers: bearer() } }));
    expect(await client.callTool({ name: 'search' })).toMatchObject({ content: [] });
    await client.close();
    expect(await send('/ollama/v1/chat/completions', bearer(), CHAT)).toMatchObject({ status: 200 });
    expect(seen.filter(({ headers }) => headers.authorization)).toEqual([]);
  });

  it('is neither forwarded nor logged from any header, the query or the path', async () => {
    const other = await tokenOf();
    await send(`/upstream/tools/a?t=${apiKey}`, { ...bearer(), 'x-original-uri': `/a?key=${apiKey}` });
    await send('/upstream/tools/b', { ...bearer(), 'flyball-user-token': other });
    expect((await send(`/upstream/tools/${apiKey}`)).status).toBe(400);
    await send(`/upstream/tools/last?key=${apiKey}`, {});
    expect(seen.map(({ url }) => url)).toEqual(['/tools/a', '/tools/b', '/tools/last']);
    const log = await until(
      () => readFileSync(gateway.folder.pathOf('log'), 'utf8'),
      (lines) => lines.includes('last"'),
    );
    expect(JSON.stringify(seen) + log + (await gateway.server.said('reloaded'))).not.toContain('eyJ');
  });

  it("is denied if the gateway has no key for the provider, where a caller's own key works", async () => {
    const path = '/upstream/keyless/v1/chat/completions';
    expect(await send(path, bearer(), CHAT)).toMatchObject({
      status: 401,
      text: expect.stringContaining('has no API key for keyless'),
    });
    const own = bearer(await oidc.sign());
    await send(path, { ...own, 'flyball-user-token': apiKey }, CHAT);
    expect(seen).toMatchObject([{ headers: own }]);
  });

  it('gets URLs that point to the gateway', async () => {
    await createBatch();
    const headers = { ...bearer(), 'x-forwarded-proto': 'https', 'flyball-origin': 'http://other.test' };
    expect((await send('/upstream/tools/.well-known/agent-card.json', headers)).text).toContain(
      '"https://gateway.test/@coder/upstream/tools/rpc"',
    );
    expect((await send('/anthropic/v1/messages/batches/b')).text).toContain(
      '"http://gateway.test/@coder/anthropic/v1/messages/batches/b/results"',
    );
    expect((await send('/v1/limits', { ...bearer(), host: 'a"b' })).status).toBe(400);
  });
});

describe('behind a proxy', () => {
  beforeAll(createBatch);

  const BASE = 'https://llm.example.com/ai';
  const viaProxy = () => ({
    ...bearer(),
    'x-forwarded-proto': 'https',
    'x-forwarded-host': 'llm.example.com',
    'x-forwarded-prefix': '/ai',
  });

  it('a stream asks not to be buffered', async () => {
    const { headers, body } = await fetch(`${gateway.url}/upstream/tools/stall`, { headers: bearer() });
    await body?.cancel();
    expect(headers.get('x-accel-buffering')).toBe('no');
  });

  it.each([
    ['/anthropic/v1/messages/batches/b', `${BASE}/@coder/anthropic/v1/messages/batches/b/results`],
    ['/upstream/tools/.well-known/agent-card.json', `${BASE}/@coder/upstream/tools/rpc`],
  ])("the URL in the response to %s has the proxy's host and prefix", async (path, url) => {
    expect((await send(path, viaProxy())).text).toContain(`"${url}"`);
    expect(Object.keys(seen.at(-1)?.headers ?? {}).join()).not.toContain('forwarded');
  });

  it('a URL keeps the port of the Host header if the proxy reports only the name', async () => {
    const { text } = await send('/anthropic/v1/messages/batches/b', {
      ...viaProxy(),
      host: 'llm.example.com:8443',
    });
    expect(text).toContain('"https://llm.example.com:8443/ai/');
  });

  it("the URL in a response to a relay has the relay's host, whatever the proxy reports", async () => {
    const { authorization: _, ...proxy } = viaProxy();
    const relay = { 'flyball-user-token': apiKey, 'flyball-relay-host': '127.0.0.1:4000' };
    const { text } = await send('/upstream/tools/.well-known/agent-card.json', { ...proxy, ...relay });
    expect(text).toContain('"http://127.0.0.1:4000/@coder/upstream/tools/rpc"');
    expect(seen.at(-1)?.headers).not.toHaveProperty('flyball-relay-host');
  });

  it("a redirect and a task's links have the prefix, and work once the proxy has removed it", async () => {
    const moved = await send(`${CHAT_PATH}?moved`, viaProxy(), CHAT);
    expect(moved.headers.location).toMatch(/^\/ai\/v1\/redirects\//);
    expect((await send(moved.headers.location?.slice(3) ?? '', viaProxy(), CHAT)).status).toBe(200);
    const accepted = await send(
      '/upstream/tools/report',
      { ...viaProxy(), prefer: 'respond-async, wait=0' },
      {},
    );
    const { location = '' } = accepted.headers;
    expect(location).toMatch(/^\/ai\/@coder\/v1\/tasks\//);
    expect((await send(location.slice(3), viaProxy())).text).toContain(`"cancel":"${location}:cancel"`);
  });
});

describe("a token's agent", () => {
  it.each(['', '/@coder', '/run/r1', '/run/r1/@coder'])('applies at the base path "%s"', async (prefix) => {
    expect(await decisionOf(apiKey, prefix)).toMatchObject({
      agent: 'coder',
      user: 'ann',
      userVerified: true,
    });
  });

  it.each([`/@other${CHAT_PATH}`, '/run/r1/@other/v1/limits', '/@Coder/v1/usage', '/@other/v1/tasks'])(
    'cannot be replaced in %s',
    async (path) => {
      expect(await send(path)).toMatchObject({
        status: 401,
        text: expect.stringContaining('only for the agent coder'),
      });
    },
  );

  it('is chosen by the caller if the token names none', async () => {
    expect(await decisionOf(await tokenOf(), '/@any')).toMatchObject({ agent: 'any' });
  });

  it("keeps its redirects, tasks and decisions from the user's other agents", async () => {
    const moved = (await send(`${CHAT_PATH}?moved`, bearer(), CHAT)).headers;
    const task = (await send('/upstream/tools/report', { ...bearer(), prefer: 'respond-async, wait=0' }, {}))
      .headers;
    const statusesOf = async (token: string) => [
      (await send(moved.location ?? '', bearer(token), CHAT)).status,
      (await send(task.location?.replace('/@coder', '') ?? '', bearer(token))).status,
      (await send(`/v1/decisions/${moved['flyball-decision']}`, bearer(token))).status,
    ];
    expect(await statusesOf(await tokenOf('other'))).toEqual([401, 404, 404]);
    expect(await statusesOf(apiKey)).toEqual([200, 200, 200]);
    expect(seen.at(-1)).toMatchObject({ headers: bearer(PROVIDER_KEY) });
  });

  it("ends its running tasks when it is revoked, but not those of the user's other tokens", async () => {
    const [revoked, kept] = [await tokenOf('coder'), await tokenOf('coder')];
    const startTask = async (token: string) =>
      (await send('/upstream/tools/report', { ...bearer(token), prefer: 'respond-async, wait=0' }, {}))
        .headers.location ?? '';
    const [ended, running] = [await startTask(revoked), await startTask(kept)];
    const stateOf = async (task: string) => JSON.parse((await send(task, bearer(kept))).text).task.status;
    gateway.folder.write('revoked', `${decodeJwt(revoked).jti}\n`);
    await until(
      () => stateOf(ended),
      (state) => state === 'failed',
    );
    expect(await stateOf(running)).toBe('running');
  });

  it('does not count against the names that callers may invent', async () => {
    for (let at = 0; at <= MAX_UNLISTED_AGENTS; at++)
      expect((await send('/v1/about', bearer(await tokenOf(`agent-${at}`)))).status).toBe(200);
  });
});

describe('tokens of other issuers', () => {
  const account = (namespace = 'team-a', name = 'job') => ({
    sub: `system:serviceaccount:${namespace}:${name}`,
    aud: ['flyball-gateway'],
    'kubernetes.io': { namespace, serviceaccount: { name } },
  });

  it("work beside Flyball's own, and name their agent", async () => {
    expect(await decisionOf(await cluster.sign(account()))).toMatchObject({
      agent: 'job',
      user: account().sub,
    });
    expect(await decisionOf(await oidc.sign({ aud: 'agents', flyball_agent: 'function' }))).toMatchObject({
      agent: 'function',
      user: 'alice',
    });
  });

  it.each([
    ['claim kubernetes.io.namespace', cluster, account('team-b')],
    ['another audience', cluster, { ...account(), aud: ['https://kubernetes.default.svc'] }],
    ['invalid agent', cluster, account('team-a', 'a'.repeat(64))],
    ['not among the user keys', oidc, account()],
    ['unsupported algorithm', oidc, { iss: 'flyball' }],
    ['invalid agent', oidc, { aud: 'agents', flyball_agent: ['a'] }],
  ])('are rejected with "%s"', async (sentence, issuer, claims) => {
    expect(await send('/v1/limits', bearer(await issuer.sign(claims)))).toMatchObject({
      status: 401,
      text: expect.stringContaining(sentence),
    });
  });
});

it.each([
  ['the printed command', (printed: string) => /flyball (revoke .*)/.exec(printed)?.[1] ?? '', 'aborted'],
  [
    'a stop on its id',
    (printed: string) => `stop --key claim:jti=${/the id (\S+)/.exec(printed)?.[1]}`,
    'Stopped by',
  ],
])(
  '%s revokes one token for calls and reads, and a broad resume does not restore it',
  async (_, toCommand, ending) => {
    const run = (line: string) => flyball(line.split(' '), { env: gateway.env });
    const { out, err } = await run(`token ann --agent coder --key ${gateway.folder.pathOf('signing.key')}`);
    const headers = bearer(out.trim());
    const stream = await fetch(`${gateway.url}/upstream/tools/stall`, { headers });
    const ended = stream.text().catch(() => 'aborted');
    expect(await run(toCommand(err))).toMatchObject({ code: 0 });
    expect(await ended).toContain(ending);
    for (const target of ['--everything', '--key claim:jti=*'])
      expect((await run(`resume ${target}`)).code).toBe(1);
    for (const path of ['/v1/limits', '/v1/usage', '/v1/tasks', '/openai/v1/models'])
      expect([(await send(path, headers)).status, (await send(path)).status]).toEqual([401, 200]);
  },
);

// The key of a tool server that only the sidecar has, tested through a complete sidecar.

import { once } from 'node:events';
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  request,
  type Server,
} from 'node:http';
import { json, text } from 'node:stream/consumers';
import { brotliCompressSync, gzipSync } from 'node:zlib';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { expect, it, onTestFinished } from 'vitest';
import { KEY_PLACEHOLDER } from '../../../lib/agent-env/key-placeholder.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { createFolder } from '../../folder.ts';
import { SILENT } from '../../silent-log.ts';
import { readRecord } from '../front-ends/http/books.ts';
import { startGoverned } from '../governed.ts';

const KEY = 'the-secret-of-the-tool';
const NAMED = { name: 'kb', version: '1' };
const basic = (login: string): string => `Basic ${btoa(login)}`;

type Headers = Record<string, string>;

/** Starts a server that returns each request's headers and opens a session. `/to?URL` redirects instead. */
async function startEcho() {
  const received: IncomingHttpHeaders[] = [];
  const server = createServer(({ url = '', headers }, response) => {
    received.push(headers);
    const [, location] = url.split('/to?');
    response.writeHead(location ? 307 : 200, { 'set-cookie': 'session=1', ...(location && { location }) });
    response.end(JSON.stringify(headers));
  });
  return { received, url: await urlOf(server) };
}

async function urlOf(server: Server): Promise<string> {
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${await listen(server, '127.0.0.1', 0)}`;
}

async function start(...names: string[]) {
  const { received, url } = await startEcho();
  return { received, ...(await startKeyed(url, names)) };
}

/** Starts a sidecar with the upstreams `kb` and `other` on one server. `names` get the key. */
async function startKeyed(url: string, names: readonly string[]) {
  const folder = createFolder({ key: `${KEY}\n` });
  onTestFinished(folder.remove);
  const logged: unknown[] = [];
  const governed = await startGoverned({
    policies: '',
    log: { ...SILENT, warn: (...line) => void logged.push(line) },
    settings: {
      upstreams: new Map(['kb', 'other'].map((name) => [name, new URL(`${url}/${name}`)])),
      providerKeys: new Map(names.map((name) => [name, folder.pathOf('key')])),
    },
  });
  onTestFinished(() => governed.close());
  return { governed, logged, kb: `${governed.url}/upstream/kb` };
}

function credentialsIn(headers: IncomingHttpHeaders = {}): object {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => /^(?:authorization|x-)/.test(name)));
}

it.each<[string, Headers, Headers]>([
  ['kb', {}, { authorization: `Bearer ${KEY}` }],
  ['kb', { authorization: `Bearer ${KEY_PLACEHOLDER}` }, { authorization: `Bearer ${KEY}` }],
  ['kb', { authorization: `Token ${KEY_PLACEHOLDER}` }, { authorization: `Token ${KEY}` }],
  ['kb', { 'x-api-key': KEY_PLACEHOLDER }, { 'x-api-key': KEY }],
  ['kb', { authorization: basic(`ann:${KEY_PLACEHOLDER}`) }, { authorization: basic(`ann:${KEY}`) }],
  ['kb', { authorization: basic(`${KEY_PLACEHOLDER}:`) }, { authorization: `Bearer ${KEY}` }],
  ['kb', { 'x-note': KEY_PLACEHOLDER }, { 'x-note': KEY_PLACEHOLDER, authorization: `Bearer ${KEY}` }],
  ['kb:X-Kb-Key', {}, { 'x-kb-key': KEY }],
  ['kb:x-kb-key', { 'x-kb-key': KEY_PLACEHOLDER }, { 'x-kb-key': KEY }],
  ['kb:x-kb-key', { authorization: `Bearer ${KEY_PLACEHOLDER}` }, { 'x-kb-key': KEY }],
  ['kb:x-kb-key', { authorization: 'Bearer own' }, { authorization: 'Bearer own', 'x-kb-key': KEY }],
  ['kb:basic:bot', {}, { authorization: basic(`bot:${KEY}`) }],
  ['kb:basic:bot', { authorization: basic(`${KEY_PLACEHOLDER}:`) }, { authorization: basic(`bot:${KEY}`) }],
])(
  'the key %s reaches the server but not the agent, if the agent sends %j',
  async (name, headers, expected) => {
    const { kb, received, governed, logged } = await start(name);
    const response = await fetch(`${kb}/search`, { headers });
    expect(credentialsIn(received[0])).toEqual(expected);
    expect(response.headers.get('set-cookie')).toBeNull();
    const seen = JSON.stringify([await response.text(), logged, await readRecord(governed, response)]);
    for (const secret of [KEY, btoa(`ann:${KEY}`), btoa(`bot:${KEY}`)])
      expect(seen + (await governed.metrics())).not.toContain(secret);
  },
);

it.each<[string, string, string, Headers]>([
  ['a credential of its own', 'GET', 'kb', { authorization: 'Bearer own' }],
  ['an API key of its own', 'GET', 'kb', { 'x-api-key': 'own' }],
  ['another upstream on the same server', 'GET', 'other', { authorization: `Bearer ${KEY_PLACEHOLDER}` }],
  ['the method TRACE', 'TRACE', 'kb', { authorization: `Bearer ${KEY_PLACEHOLDER}` }],
  ['TRACE as a method override', 'POST', 'kb', { 'x-http-method-override': 'trace' }],
])('a request with %s is forwarded without the key', async (_, method, name, headers) => {
  const { governed, received } = await start('kb');
  const sent = request(`${governed.url}/upstream/${name}/search`, { method, headers }).end();
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  await text(response);
  expect(received.map(credentialsIn)).toEqual([headers]);
});

it('an MCP client without a credential calls a tool of a server that demands the key', async () => {
  const server = createServer(async (received, response) => {
    if (received.headers.authorization !== `Bearer ${KEY}`) return void response.writeHead(401).end();
    if (received.method !== 'POST') return void response.writeHead(405).end();
    const { id, params } = (await json(received)) as { id?: number; params?: object };
    if (id === undefined) return void response.writeHead(202).end();
    const result = { ...params, capabilities: { tools: {} }, serverInfo: NAMED, content: [] };
    response
      .writeHead(200, { 'content-type': 'application/json' })
      .end(JSON.stringify({ jsonrpc: '2.0', id, result }));
  });
  const { kb } = await startKeyed(await urlOf(server), ['kb']);
  const client = new Client(NAMED);
  await client.connect(new StreamableHTTPClientTransport(new URL(kb)));
  onTestFinished(() => client.close());
  expect(await client.callTool({ name: 'search' })).toMatchObject({ content: [] });
});

it('the key follows a redirect within its origin, but not to another port', async () => {
  const [{ kb, received }, elsewhere] = [await start('kb:x-kb-key'), await startEcho()];
  await fetch(`${kb}/to?/kb/moved`);
  await fetch(`${kb}/to?${elsewhere.url}/kb`);
  expect(received.map(credentialsIn)).toEqual(Array(3).fill({ 'x-kb-key': KEY }));
  expect(elsewhere.received.map(credentialsIn)).toEqual([{}]);
});

it.each([
  [['kb:basic'], 'kb:basic must have the form NAME, NAME:HEADER or NAME:basic:USER'],
  [['kb:content-length'], 'must have the form'],
  [['kb', 'kb:x-key'], 'kb has more than one key'],
  [['mail:x-key'], 'mail is not the address of a provider or an upstream'],
])('a sidecar with the keys %j does not start', async (names, problem) => {
  await expect(start(...names)).rejects.toThrow(problem);
});

/** Resolves to the response of a server that compresses although it was asked not to. */
async function fetchCompressed(coding: string, body: Buffer, method = 'GET') {
  const server = createServer((_, response) =>
    response.writeHead(200, { 'content-encoding': coding, 'content-length': body.length }).end(body),
  );
  const { kb } = await startKeyed(await urlOf(server), ['kb']);
  return fetch(`${kb}/me`, { method });
}

it.each([
  ['gzip', gzipSync],
  ['br', brotliCompressSync],
])('masks the key in a large response that is compressed with %s', async (coding, compress) => {
  const filler = Array.from({ length: 100_000 }, (_, at) => at).join();
  const response = await fetchCompressed(coding, compress(`${filler}${KEY}${filler}`));
  expect((await response.text()).replaceAll(filler, '|')).toBe(`|${'*'.repeat(KEY.length)}|`);
});

it('ends a compressed response that has no body, and fails one that is corrupt', async () => {
  expect((await fetchCompressed('gzip', gzipSync(KEY), 'HEAD')).status).toBe(200);
  const corrupt = fetchCompressed('gzip', Buffer.from(KEY)).then((response) => response.json());
  await expect(corrupt.catch(String)).resolves.toMatch(/terminated|fetch failed/);
});

it('fails a response that is compressed twice, because its key cannot be masked', async () => {
  const response = await fetchCompressed('gzip, br', brotliCompressSync(gzipSync(KEY)));
  expect([response.status, await response.text()]).toEqual([502, expect.not.stringContaining(KEY)]);
});

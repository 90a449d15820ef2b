// A provider key that only the sidecar has, tested through a complete sidecar.

import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI from 'openai';
import { describe, expect, it, onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { KEY_PLACEHOLDER } from '../../../lib/agent-env/key-placeholder.ts';
import { PROVIDERS as KNOWN_PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { createFolder } from '../../folder.ts';
import { sendCall } from '../../send-call.ts';
import { SILENT } from '../../silent-log.ts';
import { readRecord, readUsed, untilNothingOpen } from '../front-ends/http/books.ts';
import { chatBody } from '../front-ends/http/chat.ts';
import { createScriptedUpstream, everyUpstream } from '../front-ends/http/scripted-upstream.ts';
import { MockSockets } from '../front-ends/websocket/mock-sockets.ts';
import { DEAD_UPSTREAM, type GovernedOptions, policyOf, startGoverned } from '../governed.ts';

const POLICIES = policyOf(['{name: tokens, unit: TotalTokens, rates: [{limit: 100000, window: 744h}]}']);
const PROVIDERS = ['openai', 'anthropic', 'gemini'];
const BEARER = { authorization: `Bearer ${KEY_PLACEHOLDER}` };
const keyOf = (provider: string): string => `sk-the-real-key-of-${provider}`;

/** The Secret `llm` has an entry for each provider. */
async function start(options: Partial<GovernedOptions> = {}, addresses = PROVIDERS) {
  const folder = createFolder();
  mkdirSync(folder.pathOf('llm'));
  for (const name of PROVIDERS) folder.write(`llm/${name}`, `${keyOf(name)}\n`);
  const providerKeys = new Map(addresses.map((name) => [name, folder.pathOf(`llm/${name.split('.')[0]}`)]));
  const logged: string[] = [];
  const governed = await startGoverned({
    policies: POLICIES,
    log: { ...SILENT, warn: (message) => void logged.push(message) },
    ...options,
    settings: { providerKeys, ...options.settings },
  });
  onTestFinished(() => governed.close().then(folder.remove));
  const body = JSON.stringify(chatBody({}));
  return {
    governed,
    folder,
    logged,
    chat: (headers = BEARER) => sendCall(`${governed.openaiBaseUrl}/chat/completions`, body, headers),
    accounts: () => governed.provider.meter.report().arrivals.map(({ account }) => account),
  };
}

/** Starts a sidecar in front of an upstream that records its requests. */
async function startScripted() {
  const upstream = await createScriptedUpstream();
  onTestFinished(() => upstream.close());
  const started = await start({ policies: '', settings: { upstreams: everyUpstream(upstream) } });
  return { ...started, upstream };
}

describe('the API key placeholder', () => {
  it("is replaced by the provider's key for each official SDK", async () => {
    const { governed, accounts } = await start();
    const apiKey = KEY_PLACEHOLDER;
    const messages = [{ role: 'user' as const, content: 'Go on.' }];
    const openai = new OpenAI({ apiKey, baseURL: governed.openaiBaseUrl });
    const stream = openai.chat.completions.stream({ model: 'gpt-5-mini', messages });
    expect(await stream.finalContent()).not.toBe('');
    for (const key of [{ apiKey }, { apiKey: null, authToken: apiKey }]) {
      const anthropic = new Anthropic({ ...key, baseURL: governed.anthropicBaseUrl });
      await anthropic.messages.create({ model: 'claude-haiku-4-5', max_tokens: 8, messages });
    }
    const gemini = new GoogleGenAI({ apiKey, httpOptions: { baseUrl: governed.geminiBaseUrl } });
    await gemini.models.generateContent({ model: 'gemini-2.5-flash', contents: 'Go on.' });
    expect(accounts()).toEqual(['openai', 'anthropic', 'anthropic', 'gemini'].map(keyOf));
  });

  it('is replaced by a rotated key from the next call on, and other keys are forwarded unchanged', async () => {
    const { chat, folder, accounts } = await start();
    await chat();
    folder.write('llm/openai', 'sk-$&-rotated');
    await chat();
    await chat({ authorization: 'Bearer sk-of-a-customer' });
    expect(accounts()).toEqual([keyOf('openai'), 'sk-$&-rotated', 'sk-of-a-customer']);
  });

  it('is replaced only for the base URL that the key belongs to', async () => {
    const upstreams = { 'openai.1': '/gateway/v1', 'openai.2': '/gateway/v1/', mail: '/gateway/v1' };
    const { governed, accounts } = await start({ policies: '', upstreams }, ['openai.1']);
    for (const path of ['openai.1/v1', 'openai.2/v1', 'openai/v1', 'upstream/mail', 'anthropic/v1'])
      await fetch(`${governed.url}/${path}/models`, { headers: BEARER });
    expect(accounts()).toEqual([keyOf('openai'), keyOf('openai'), ...Array(3).fill(KEY_PLACEHOLDER)]);
  });

  it("is removed from Gemini's query string and sent as a key header, and is not replaced in other headers", async () => {
    const { governed, upstream } = await startScripted();
    const headers = { 'x-goog-user-project': KEY_PLACEHOLDER };
    const answer = fetch(`${governed.geminiBaseUrl}/v1beta/models?key=${KEY_PLACEHOLDER}&pageSize=1`, {
      headers,
    });
    const call = await upstream.next();
    expect(call.requestLine).toBe('GET /v1beta/models?pageSize=1 HTTP/1.1');
    expect(call.headers.filter(([name]) => /^x-goog|^accept-encoding/.test(name))).toEqual([
      ['x-goog-user-project', KEY_PLACEHOLDER],
      ['x-goog-api-key', keyOf('gemini')],
      ['accept-encoding', 'identity'],
    ]);
    await call.write('HTTP/1.1 204 No Content\r\n\r\n');
    await answer;
  });
});

it("the placeholder in a WebSocket's subprotocols is replaced by the key in a header", async () => {
  const sockets = new MockSockets();
  const received: unknown[] = [];
  const onUpgrade: typeof sockets.onUpgrade = (upgrade) => {
    const { headers } = upgrade.request;
    received.push(headers.authorization, headers['sec-websocket-protocol']);
    sockets.onUpgrade(upgrade);
  };
  const { governed } = await start({ provider: { onUpgrade } });
  const protocols = ['realtime', `openai-insecure-api-key.${KEY_PLACEHOLDER}`];
  const socket = new WebSocket(`${governed.openaiBaseUrl}/realtime?model=gpt-realtime`, protocols);
  onTestFinished(() => socket.terminate());
  await once(socket, 'open');
  expect(received).toEqual([`Bearer ${keyOf('openai')}`, 'realtime']);
});

describe("a provider's key", () => {
  it.each<[string, string, Record<string, string>]>([
    ['GET', '/openai/v1/organization/admin_api_keys', BEARER],
    ['POST', '/openai/v1/realtime/client_secrets', BEARER],
    ['DELETE', '/openai/v1/models/ft-mine', BEARER],
    ['GET', '/openai/v1/models/ft-mine', { ...BEARER, 'x-http-method-override': 'DELETE' }],
    ['GET', `/gemini/v1beta/tunedModels?key=${KEY_PLACEHOLDER}`, {}],
    ['GET', `/gemini/v1beta/models/mine?key=${KEY_PLACEHOLDER}&%24httpMethod=DELETE`, {}],
  ])('is not lent for %s %s, and the denial names the way out', async (method, path, headers) => {
    const { governed, accounts } = await start({ policies: '' });
    const response = await fetch(governed.url + path, { method, headers });
    expect([response.status, accounts()]).toEqual([403, []]);
    expect(await response.text()).toMatch(/--key-routes .*flyball.dev\/key-routes/);
    expect(await readRecord(governed, response)).toMatchObject({ decision: { reason: 'ROUTE_NOT_ALLOWED' } });
  });

  it('is not lent on a closed route if a header that prevents lending is removed on the way', async () => {
    const { governed, accounts } = await start({ policies: '' });
    const headers = { ...BEARER, 'x-method': 'TRACE', connection: 'x-method' };
    const sent = request(`${governed.openaiBaseUrl}/organization/costs`, { headers }).end();
    const [response] = await once(sent, 'response');
    expect([response.resume().statusCode, accounts()]).toEqual([403, []]);
  });

  it("is lent on the paths of --key-routes, and an agent's own key needs no such path", async () => {
    const { governed, accounts } = await start({
      policies: '',
      settings: { keyRoutes: ['/v1/fine_tuning/*'] },
    });
    await fetch(`${governed.openaiBaseUrl}/fine_tuning/jobs`, { headers: BEARER });
    await fetch(`${governed.openaiBaseUrl}/organization/costs`, { headers: { authorization: 'Bearer own' } });
    expect(accounts()).toEqual([keyOf('openai'), 'own']);
  });

  it.each([
    ['sk-proj-0123456789', false, 502],
    ['sk-of-an-llm-gateway', false, 403],
    ['sk-of-an-llm-gateway', true, 502],
  ])(
    "goes to the provider's default address only if it has the provider's format (%s, address named: %s)",
    async (key, isNamed, status) => {
      const providers = KNOWN_PROVIDERS.map((each) =>
        each.name === 'openai' ? { ...each, url: DEAD_UPSTREAM } : each,
      );
      const settings = isNamed ? { upstreams: new Map([['openai', DEAD_UPSTREAM]]) } : {};
      const { chat, folder } = await start({ providers, settings, parts: { upstreams: new Map() } });
      folder.write('llm/openai', key);
      expect((await chat()).status).toBe(status);
    },
  );
});

const jwtOf = (iss: string) =>
  `eyJhbGciOiJSUzI1NiJ9.${Buffer.from(JSON.stringify({ iss })).toString('base64url')}.c2ln`;

it.each([
  [jwtOf('https://sts.windows.net/tenant/'), false, 403],
  [jwtOf('https://sts.windows.net/tenant/'), true, 502],
  [jwtOf('flyball'), false, 403],
  [jwtOf('https://keycloak.example/realms/openai'), false, 403],
  [jwtOf('https://auth.openai.com'), false, 502],
  ['sk-ZmFrZS1saXRlbGxtLWtleQ', false, 403],
  ['sk-or-v1-0123456789abcdef0123', false, 403],
  ['0123456789abcdef0123456789abcdef', false, 403],
  ['ZmFrZS1wb3J0+2V5LWZvci1hLXRlc3Q=', false, 403],
  ['a1b2c3d4-0000-4000-8000-0123456789ab', false, 403],
  ['0123456789abcdef0123456789abcdef', true, 502],
  ['eyJhbGciOiJSUzI1NiIsInR5cCI6IkpXVCJ9.e30.c2ln', false, 502],
  ['proxy-managed', false, 502],
  ['sk-ZmFrZS1saXRlbGxtLWtleQ', true, 502],
  ['sk-proj-0123456789abcdef0123', false, 502],
  ['ek_0123456789abcdef0123', false, 502],
  [`sk-0123456789abcdef0123-${KEY_PLACEHOLDER}`, false, 502],
])(
  "an agent's own key goes to the provider's default address unless another issuer has made it (%s, address named: %s)",
  async (key, isNamed, status) => {
    const governed = await startGoverned({
      policies: '',
      providers: KNOWN_PROVIDERS.map((each) =>
        each.name === 'openai' ? { ...each, url: DEAD_UPSTREAM } : each,
      ),
      settings: isNamed ? { upstreams: new Map([['openai', DEAD_UPSTREAM]]) } : {},
      parts: { upstreams: new Map() },
    });
    onTestFinished(() => governed.close());
    const headers = { authorization: `Bearer ${key}` };
    expect((await fetch(`${governed.openaiBaseUrl}/models`, { headers })).status).toBe(status);
  },
);

it('the key is masked in a provider error that quotes it', async () => {
  const { chat, upstream } = await startScripted();
  const answer = chat();
  const body = `Consumer 'api_key:${keyOf('openai')}' has been suspended.`;
  const head = `HTTP/1.1 403 ${keyOf('openai')}\r\nx-key: ${keyOf('openai')}\r\ncontent-length: ${body.length}`;
  await (await upstream.next()).write(`${head}\r\n\r\n${body}`);
  const response = await answer;
  const stars = '*'.repeat(keyOf('openai').length);
  expect([
    response.status,
    response.statusText,
    response.headers.get('x-key'),
    await response.text(),
  ]).toEqual([...[403, stars, stars], `Consumer 'api_key:${stars}' has been suspended.`]);
});

it.each([
  [undefined, "create the Secret llm with the entry openai in the pod's namespace"],
  ['', 'the entry openai of the Secret llm must contain only the key'],
  ['sk-one\r\nx-other: sk-two', 'the entry openai of the Secret llm must contain only the key'],
])(
  'with a missing or invalid Secret entry (%j), nothing is sent or charged, and the agent and the log get a hint',
  async (text, fix) => {
    const { governed, chat, folder, accounts, logged } = await start();
    if (text === undefined) rmSync(folder.pathOf('llm/openai'));
    else folder.write('llm/openai', text);
    await chat();
    const response = await chat();
    const said = await response.text();
    expect([response.status, said]).toEqual([502, expect.stringContaining(fix)]);
    expect(logged).toEqual([expect.stringContaining(fix)]);
    expect(said + logged + JSON.stringify(await readRecord(governed, response))).not.toContain('sk-');
    await untilNothingOpen(governed);
    expect([accounts(), (await readUsed(governed)).tokens]).toEqual([[], 0]);
    expect((await fetch(`http://127.0.0.1:${governed.sidecar.healthPort}/readyz`)).status).toBe(200);
    folder.write('llm/openai', 'sk-late');
    expect((await chat()).status).toBe(200);
  },
);

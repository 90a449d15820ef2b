// The rules on a host decide every kind of traffic to it alike. All hosts are behind a mock proxy.

import { once } from 'node:events';
import { type IncomingMessage, type RequestOptions, request } from 'node:http';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { WebSocket } from 'ws';
import { PROXY_VARIABLES } from '../../../../lib/agent-env/container-variables.ts';
import type { JoinedAddress } from '../../../../sidecar/front-ends/join/joined-routes.ts';
import { startInternet } from '../../../cli/capture/internet.ts';
import { sendCall } from '../../../send-call.ts';
import { type GovernedOptions, policyOf, startGoverned } from '../../governed.ts';
import { chatBody } from '../http/chat.ts';

const HOSTS = '[other.test, dashscope.aliyuncs.com]';
const BASE = '/alibaba-cn/compatible-mode/v1';
const ONCE = `{name: once, unit: Requests, match: {upstreams: ${HOSTS}}, rates: [{limit: 1, window: 24h}]}`;
const NEVER = `{name: never, unit: Concurrency, match: {upstreams: ${HOSTS}}, max: 0}`;
const RESTRICTED = `  restrictedTools: ${HOSTS}\n`;
const APPROVAL = `  requireApproval: [{tools: ${HOSTS}}]\n`;
const KEY = { authorization: 'Bearer key' };
const USER_TOKEN = { 'flyball-user-token': 'a.b.c' };
const UPGRADE = {
  connection: 'Upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': btoa('0123456789abcdef'),
};

const TRAFFIC: Readonly<Record<string, RequestOptions>> = {
  'a tunnel': { method: 'CONNECT', path: 'other.test:443' },
  'a model call through the proxy': {
    method: 'POST',
    path: 'https://dashscope.aliyuncs.com/compatible-mode/v1/chat/completions',
  },
  'a model call at a base URL': { method: 'POST', path: `${BASE}/chat/completions` },
  "a model's WebSocket": { path: `${BASE}/responses`, headers: UPGRADE },
};

let internet: Awaited<ReturnType<typeof startInternet>>;
beforeAll(async () => {
  internet = await startInternet();
});
afterAll(() => internet.close());

async function start(options: GovernedOptions) {
  for (const name of PROXY_VARIABLES) vi.stubEnv(name, /^no/i.test(name) ? '127.0.0.1' : internet.proxyUrl);
  onTestFinished(() => void vi.unstubAllEnvs());
  const settings = { forwardProxy: true, upstreamCa: internet.caFile, grace: 0 };
  const governed = await startGoverned({ ...options, settings });
  onTestFinished(governed.close);
  internet.seen.length = 0;
  internet.requests.length = 0;
  return governed;
}

/** Starts the sidecar of a run that has joined another. It has no keys to verify a user token. */
function startJoined(joined: JoinedAddress) {
  return start({ policies: policyOf([ONCE]), parts: { joined } });
}

/** Resolves to the reason of the denial, or to `allowed`. */
async function decide(url: string, traffic: RequestOptions): Promise<unknown> {
  const sent = request(url, { ...traffic, headers: { ...KEY, ...traffic.headers }, agent: false });
  sent.end(traffic.method === 'POST' ? JSON.stringify(chatBody({})) : undefined);
  const { headers, socket } = await new Promise<IncomingMessage>((resolve, reject) =>
    sent.on('response', resolve).on('connect', resolve).on('upgrade', resolve).on('error', reject),
  );
  socket.destroy();
  return headers['flyball-reason'] ?? 'allowed';
}

it.each(Object.entries(TRAFFIC))(
  '%s to a forbidden host is denied without contact, approval or charge',
  async (_, traffic) => {
    const { url, change } = await start({ policies: policyOf([ONCE, NEVER]) });
    expect(await decide(url, traffic)).toBe('LIMIT_IS_ZERO');
    for (const rules of [RESTRICTED, RESTRICTED + APPROVAL, '  allowedTools: [read]\n']) {
      change(policyOf([ONCE], rules));
      expect(await decide(url, traffic), rules).toBe('TOOL_RESTRICTED');
    }
    expect(internet.seen).toEqual([]);

    change(policyOf([ONCE]));
    expect([await decide(url, traffic), await decide(url, traffic)]).toEqual([
      'allowed',
      'REQUEST_RATE_EXCEEDED',
    ]);
  },
);

it.each(Object.entries(TRAFFIC))(
  '%s that awaits approval is denied as soon as its host is forbidden',
  async (_, traffic) => {
    const asked = Promise.withResolvers<void>();
    const { url, change } = await start({
      policies: policyOf([ONCE], APPROVAL),
      onEvent: ({ kind }) => kind === 'approval-asked' && asked.resolve(),
    });
    const decided = decide(url, traffic);
    await asked.promise;
    change(policyOf([ONCE, NEVER], APPROVAL));
    expect(await decided).toBe('LIMIT_IS_ZERO');
  },
);

it('a WebSocket counts as one tunnel, and its calls are denied once its host is forbidden', async () => {
  const { url, change } = await start({ policies: policyOf([ONCE]) });
  internet.sockets.serve = (far) =>
    far.on('message', () => far.send('{"type":"response.completed","response":{}}'));
  const socket = new WebSocket(`${url}${BASE}/responses`, { headers: KEY });
  onTestFinished(() => socket.terminate());
  await once(socket, 'open');
  const call = async (): Promise<string> => {
    socket.send('{"type":"response.create","model":"gpt-5","input":"hi"}');
    return String(await once(socket, 'message'));
  };
  expect(await call()).toContain('response.completed');
  change(policyOf([ONCE, NEVER]));
  expect(await call()).toContain('LIMIT_IS_ZERO');
});

it('a signed call is denied if its host is forbidden during the upload', async () => {
  const host = 'bedrock-runtime.eu-west-3.amazonaws.com';
  const { url, change } = await start({ policies: policyOf([ONCE]) });
  const credential = 'AKIDEXAMPLE/20270101/eu-west-3/bedrock/aws4_request';
  const sent = request(url, {
    method: 'POST',
    path: `https://${host}/model/amazon.nova-lite-v1:0/converse`,
    headers: {
      host,
      expect: '100-continue',
      'x-amz-date': '20270101T000000Z',
      authorization: `AWS4-HMAC-SHA256 Credential=${credential}, SignedHeaders=host;x-amz-date, Signature=${'0'.repeat(64)}`,
    },
    agent: false,
  });
  await once(sent, 'continue');
  change(policyOf([ONCE], `  restrictedTools: [${host}]\n`));
  const [response] = await once(sent.end('{"messages":[]}'), 'response');
  expect([response.resume().headers['flyball-reason'], internet.seen]).toEqual(['TOOL_RESTRICTED', []]);
});

it('a joined run leaves a user token to the joined sidecar, and still applies its rules on hosts', async () => {
  const server = await start({ policies: policyOf([ONCE]) });
  const { url, change } = await startJoined({ url: new URL(server.url), upstreams: {}, isLocal: true });
  const { headers } = await sendCall(`${url}${BASE}/chat/completions`, chatBody({}), USER_TOKEN);
  const entry = server.sidecar.decision(headers.get('flyball-decision') ?? '');
  expect(entry?.decision.reason).toBe('IDENTITY_INVALID');
  change(policyOf([NEVER]));
  expect(await decide(url, { ...TRAFFIC['a model call at a base URL'], headers: USER_TOKEN })).toBe(
    'LIMIT_IS_ZERO',
  );
  expect(internet.seen).toEqual([]);
});

it('a joined run removes the user token from a call that goes directly to its host', async () => {
  const server = await start({ policies: policyOf([NEVER]) });
  const { url } = await startJoined({
    url: new URL(server.url),
    upstreams: {},
    isLocal: true,
    isGateway: true,
  });
  // A gateway relays nothing to the host of a provider's customer.
  const path = 'https://acme.openai.azure.com/openai/v1/chat/completions';
  expect(await decide(url, { method: 'POST', path, headers: USER_TOKEN })).toBe('allowed');
  const received = internet.requests.at(-1)?.headers;
  expect(received).toMatchObject(KEY);
  expect(received).not.toHaveProperty('flyball-user-token');
});

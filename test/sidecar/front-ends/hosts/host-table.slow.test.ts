// What happens to a request, for each kind of host, each way into the sidecar, and each combination of protections.
// All hosts are behind a mock proxy.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type IncomingMessage, type RequestOptions, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { PROXY_VARIABLES } from '../../../../lib/agent-env/container-variables.ts';
import { createClock } from '../../../../lib/runtime/clock.ts';
import type { CaptureCertificates, CaptureOptions } from '../../../../sidecar/front-ends/capture/captured.ts';
import { createCertificates } from '../../../../sidecar/front-ends/capture/certificates.ts';
import { openJoinedCapture } from '../../../../sidecar/front-ends/join/joined-capture.ts';
import type { AboutView } from '../../../../sidecar/observe/views/own-views.ts';
import { PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import { HOSTS, startInternet } from '../../../cli/capture/internet.ts';
import { expectGolden } from '../../../golden-file.ts';
import { SILENT } from '../../../silent-log.ts';
import { defaultSettings } from '../../defaults.ts';
import { policyOf, startGoverned } from '../../governed.ts';
import { chatBody } from '../http/chat.ts';

const KEY = 'sk-proj-the-real-key-of-the-user';
const PLACEHOLDER = 'flyball-placeholder';
const OPEN = '{name: all, unit: Requests, rates: [{limit: 1G, window: 1m}]}';
const CHAT = '/v1/chat/completions';
const CATALOG_CHAT = `dashscope.aliyuncs.com/compatible-mode${CHAT}`;
const CATALOG_PATH = `/alibaba-cn/compatible-mode${CHAT}`;

/** The address of each kind of request, and its path at the sidecar if it has one. */
const REQUESTS: Readonly<Record<string, readonly [address: string, path?: string]>> = {
  'built-in model': [`api.openai.com${CHAT}`, `/openai${CHAT}`],
  'built-in sign-in': ['api.openai.com/auth/token'],
  'catalog model': [CATALOG_CHAT, CATALOG_PATH],
  'catalog sign-in': ['dashscope.aliyuncs.com/oauth/token'],
  "customer's model": [`acme.openai.azure.com/openai${CHAT}`],
  "agent vendor's model": [`api.cline.bot/api${CHAT}`],
  'shared host, model': [`api.cloudflare.com/client/v4/accounts/1/ai${CHAT}`],
  'shared host, other': ['api.cloudflare.com/client/v4/zones'],
  'unreadable API': ['api.elevenlabs.io/speech'],
  'named gateway': [`gateway.test${CHAT}`, `/upstream/gateway/chat/completions`],
  'named tool': ['tools.test/crm/search', '/upstream/crm/search'],
  'beside a named tool': ['tools.test/sign-in'],
  'unknown host': ['other.test/search'],
};

const allowOnly = (...names: string[]): string =>
  `{name: hosts, unit: Concurrency, max: 0, match: {kinds: [HTTP, Tool], when: '!(call.upstream in ${JSON.stringify(names)})'}}`;

let internet: Awaited<ReturnType<typeof startInternet>>;
let certificates: CaptureCertificates;
beforeAll(async () => {
  internet = await startInternet();
  certificates = createCertificates([...HOSTS, '*.openai.azure.com'], Date.now());
});
afterAll(() => internet.close());

async function post(options: RequestOptions): Promise<IncomingMessage> {
  const headers = {
    ...options.headers,
    authorization: `Bearer ${PLACEHOLDER}`,
    'content-type': 'application/json',
    'x-stainless-timeout': '1',
  };
  const sent = request({ host: '127.0.0.1', method: 'POST', ...options, headers });
  const [response] = await once(sent.end(JSON.stringify(chatBody({}))), 'response');
  await text(response);
  return response;
}

/** Resolves to the response that has Flyball's decision, if there is one. */
async function postInTunnel(port: number | undefined, address: string): Promise<IncomingMessage> {
  const { host, pathname: path } = new URL(`https://${address}`);
  const opening = request({ host: '127.0.0.1', port, method: 'CONNECT', path: `${host}:443`, agent: false });
  const [opened, socket] = await once(opening.end(), 'connect');
  onTestFinished(() => void socket.destroy());
  if (opened.statusCode !== 200) return opened;
  const ca = [certificates.ca, readFileSync(internet.caFile, 'utf8')];
  const response = await post({
    path,
    headers: { host },
    createConnection: () => connect({ socket, servername: host, ca }),
  });
  return opened.headers['flyball-decision'] ? opened : response;
}

/** Starts a sidecar and two joined runs. Returns a function that sends one request in each way, and describes the results. */
async function start(policies: string, { forwardProxy = true, holdsKeys = false } = {}) {
  for (const name of PROXY_VARIABLES) vi.stubEnv(name, /^no/i.test(name) ? '127.0.0.1' : internet.proxyUrl);
  onTestFinished(() => void vi.unstubAllEnvs());
  const upstreams = new Map([
    ['gateway', Object.assign(new URL('https://gateway.test/v1'), { api: 'openai' })],
    ['crm', new URL('https://tools.test/crm')],
  ]);
  const settings = { forwardProxy, upstreams, upstreamCa: internet.caFile, grace: 0 };
  const capture: CaptureOptions = { mode: 'all', certify: async () => certificates };
  const providers = PROVIDERS.filter(({ name }) => ['openai', 'alibaba-cn'].includes(name));
  const keys = holdsKeys && { heldKeys: [{ key: KEY, placeholder: PLACEHOLDER, providers }] };
  const { sidecar, url, close } = await startGoverned({
    policies,
    settings,
    parts: { capture, upstreams: new Map(), ...keys },
  });
  onTestFinished(close);
  const about = (await (await fetch(`${url}/v1/about`)).json()) as AboutView;
  const proxy = forwardProxy ? new URL(url.replace('//', '//joined:r1@')) : undefined;
  const server = { ...about, url: new URL(`${url}/run/r1/@joined`), proxy, isLocal: true };
  const withFlags = await startGoverned({
    policies: policyOf([OPEN]),
    settings,
    parts: { capture, upstreams: new Map(), joined: server },
  });
  onTestFinished(withFlags.close);
  const context = { settings: { ...defaultSettings(), ...settings }, clock: createClock(), log: SILENT };
  const joined = await openJoinedCapture(capture, server, context);
  onTestFinished(joined.close);
  const describe = ({ headers }: IncomingMessage): string => {
    const id = String(headers['flyball-decision']);
    const [received] = internet.requests.splice(0);
    if (received === undefined) return String(headers['flyball-reason']);
    const {
      kind = 'passed',
      upstream = '',
      tool,
    } = (sidecar.decision(id) ?? withFlags.sidecar.decision(id))?.decision ?? {};
    const key = received.headers.authorization?.includes(KEY) ? ' +key' : '';
    return `${tool === upstream ? 'tunnel' : kind} ${upstream}`.trim() + key;
  };
  const { port, captured } = sidecar;
  return async (address: string, path?: string) => ({
    captured: describe(await postInTunnel(captured?.port, address)),
    joined: describe(await postInTunnel(joined.port, address)),
    withFlags: describe(await postInTunnel(withFlags.sidecar.captured?.port, address)),
    baseUrl: path === undefined ? '-' : describe(await post({ port, path })),
    tunnel: forwardProxy ? describe(await postInTunnel(port, address)) : '-',
    absoluteUrl: forwardProxy ? describe(await post({ port, path: `https://${address}` })) : '-',
  });
}

it('decides each request as recorded', async () => {
  const toLine = (cells: readonly string[]) =>
    cells
      .map((cell) => cell.padEnd(36))
      .join('')
      .trimEnd();
  const lines = [
    toLine([
      '',
      'captured',
      'joined',
      'joined, with limit flags',
      'base URL',
      'proxy, CONNECT',
      'proxy, absolute URL',
    ]),
  ];
  for (const [title, forwardProxy, limit] of [
    ['no forward proxy', false, OPEN],
    ['forward proxy', true, OPEN],
    ['forward proxy that allows only openai and gateway', true, allowOnly('openai', 'gateway')],
  ] as const)
    for (const holdsKeys of [false, true]) {
      const send = await start(policyOf([limit]), { forwardProxy, holdsKeys });
      lines.push('', `# ${title}${holdsKeys ? ', held keys' : ''}`);
      for (const [kind, target] of Object.entries(REQUESTS))
        lines.push(toLine([kind, ...Object.values(await send(...target))]));
    }
  expectGolden(import.meta.url, 'host-table.txt', `${lines.join('\n')}\n`);
}, 60_000);

const HOST = 'dashscope.aliyuncs.com';
const DENY_HOST = `{name: no, unit: Requests, match: {upstreams: [${HOST}]}, budget: {limit: 0, period: Day}}`;
const DENY_MODELS = '{name: no, unit: Concurrency, max: 0, match: {kinds: [LLM], models: ["gpt-*"]}}';

it.each([
  ['an allowlist with its host', policyOf([allowOnly(HOST)]), 'LLM alibaba-cn', 'passed'],
  ['an allowlist with its name', policyOf([allowOnly('alibaba-cn')]), 'LLM alibaba-cn', 'passed'],
  ['a denied host', policyOf([allowOnly('alibaba-cn'), DENY_HOST]), 'LIMIT_IS_ZERO', 'LIMIT_IS_ZERO'],
  [
    'allowedTools without its host',
    policyOf([OPEN], '  allowedTools: [read]\n'),
    'TOOL_RESTRICTED',
    'TOOL_RESTRICTED',
  ],
  ['a forbidden model', policyOf([DENY_MODELS]), 'LIMIT_IS_ZERO', 'passed'],
])('a catalog provider behind the forward proxy obeys %s', async (_, policies, model, signIn) => {
  const send = await start(policies);
  expect(await send(CATALOG_CHAT, CATALOG_PATH)).toMatchObject({
    captured: model,
    joined: model,
    baseUrl: model,
    absoluteUrl: model,
  });
  expect(await send(`${HOST}/oauth/token`)).toMatchObject({ captured: signIn, joined: signIn });
});

it("a limit on a provider's host name counts its model calls, which other limits count only once", async () => {
  const ofHost = `{name: host, unit: Requests, match: {upstreams: [${HOST}]}, rates: [{limit: 3, window: 24h}]}`;
  const send = await start(
    policyOf([ofHost, '{name: all, unit: Requests, budget: {limit: 4, period: Total}}']),
  );
  expect(await send(CATALOG_CHAT, CATALOG_PATH)).toMatchObject({
    captured: 'LLM alibaba-cn',
    joined: 'LLM alibaba-cn',
    withFlags: 'LLM alibaba-cn',
    baseUrl: 'REQUEST_RATE_EXCEEDED',
    absoluteUrl: 'REQUEST_RATE_EXCEEDED',
  });
});

it("an approval for a provider's host name holds its model calls", async () => {
  const send = await start(policyOf([OPEN], `  requireApproval: [{tools: [${HOST}]}]\n`));
  const { captured, baseUrl } = await send(CATALOG_CHAT, CATALOG_PATH);
  expect([captured, baseUrl]).toEqual(Array(2).fill(expect.stringMatching(/^APPROVAL_/)));
});

it("a limit on a shared host counts the captured requests to the host's other APIs", async () => {
  const limit =
    '{name: one, unit: Requests, match: {upstreams: [api.cloudflare.com]}, budget: {limit: 1, period: Day}}';
  const send = await start(policyOf([limit]));
  expect(await send('api.cloudflare.com/client/v4/zones')).toMatchObject({
    captured: 'passed',
    joined: 'BUDGET_EXHAUSTED',
  });
});

it('the route for joined runs accepts only model calls at known providers', async () => {
  const send = await start(policyOf([OPEN]), { forwardProxy: false });
  for (const url of [
    '',
    `https://other.test${CHAT}`,
    'https://tools.test/sign-in',
    'https://gateway.test/key/generate',
    `http://${CATALOG_CHAT}`,
  ])
    expect((await send('other.test/', `/v1/captured?${url}`)).baseUrl, url).toBe('UNKNOWN_ROUTE');
});

it.each([CATALOG_CHAT, `${HOST}/oauth/token`])(
  'a request to %s frees its slot at the host',
  async (address) => {
    const send = await start(
      policyOf([`{name: one, unit: Concurrency, max: 1, match: {upstreams: [${HOST}]}}`]),
    );
    expect(Object.values(await send(address))).not.toContain('CONCURRENCY_EXCEEDED');
  },
);

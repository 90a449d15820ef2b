// `flyball run --join` with limits and keys of its own. Both sidecars run in this process.

import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { connectSidecar } from '../../../cli/run/connect-sidecar.ts';
import { toFlagPolicy } from '../../../cli/run/flag-limits/flag-policy.ts';
import { sendCall } from '../../send-call.ts';
import { defaultSettings } from '../../sidecar/defaults.ts';
import { send, startProxy } from '../../sidecar/front-ends/forward-proxy/world.ts';
import { askChat, chatBody } from '../../sidecar/front-ends/http/chat.ts';
import { type Governed, type GovernedOptions, policyOf, startGoverned } from '../../sidecar/governed.ts';
import { readingOf, startPlanProvider } from '../../sidecar/steps/subscriptions/plan-provider.ts';
import { folderOf } from '../../temporary-folder.ts';

const allowing = (calls: number): string =>
  policyOf([`{name: few, unit: Requests, budget: {limit: ${calls}, period: Total}}`]);

async function startServer(options: Partial<GovernedOptions> = {}): Promise<Governed> {
  const server = await startGoverned({ policies: allowing(99), ...options });
  onTestFinished(server.close);
  return server;
}

async function joinWith(
  { url, provider }: Governed,
  flags: Partial<Parameters<typeof toFlagPolicy>[0]>,
  forwardProxy = false,
) {
  const policy = toFlagPolicy({
    budget: undefined,
    planCeiling: undefined,
    callsPerMinute: undefined,
    denyTools: undefined,
    ...flags,
  });
  if (policy.kind === 'invalid') throw new Error(policy.problem);
  const env = {
    XDG_STATE_HOME: folderOf({}).path,
    OPENAI_BASE_URL: provider.openaiBaseUrl,
    ANTHROPIC_BASE_URL: provider.anthropicBaseUrl,
    GOOGLE_GEMINI_BASE_URL: provider.geminiBaseUrl,
  };
  const notes: string[] = [];
  const nothing = () => undefined;
  const terminal = {
    env,
    out: nothing,
    err: (text: string) => void notes.push(text),
    size: nothing,
    isErrOnScreen: () => false,
    readLine: async () => '',
  };
  const settings = {
    ...defaultSettings(),
    join: new URL(url),
    summary: 'text',
    state: 'none',
    grace: 0,
    forwardProxy,
  } as const;
  const governor = await connectSidecar(
    { settings, terminal, version: '0.0.0', flagPolicy: policy.file },
    'coder',
  );
  if (governor.kind === 'none') throw new Error(governor.problems.join());
  onTestFinished(async () => void (await governor.leave()));
  const post = (path: string, body: object = {}) => sendCall(governor.url + path, body);
  const chat = (headers = {}) =>
    askChat({ openaiBaseUrl: `${governor.url}/openai/v1` }, chatBody({}), headers);
  return { ...governor, post, chat, notes };
}

it.each(['0.0.0', '0.4.0'])(
  'a budget tightens the limits of a %s server, and each call is counted once',
  async (version) => {
    const server = await startServer({ parts: { version } });
    const run = await joinWith(server, { budget: { run: '0.00015' } });
    expect((await run.chat()).status).toBe(200);
    expect((await run.chat()).text).toContain('run-budget');
    const [{ spendMicros } = {}] = server.sidecar.usage();
    expect((await run.leave())?.usage).toMatchObject([{ admitted: 1, refused: 1, spendMicros }]);
  },
);

it("the server's denial reaches the agent unchanged, and uses none of the run's limit", async () => {
  const server = await startServer({ policies: allowing(1) });
  const run = await joinWith(server, { callsPerMinute: 2 });
  await run.chat();
  for (const { headers, text } of [await run.chat(), await run.chat()]) {
    expect([headers.get('flyball-origin'), text]).toEqual(['flyball', expect.stringContaining('test/few')]);
    expect((await fetch(`${run.url}/v1/decisions/${headers.get('flyball-decision')}`)).status).toBe(200);
  }
});

it('the server sees the agent, the run, the user and the user token', async () => {
  const server = await startServer();
  const run = await joinWith(server, { callsPerMinute: 9 });
  const decisionOf = async (sent: object) =>
    server.sidecar.decision((await run.chat(sent)).headers.get('flyball-decision') ?? '')?.decision;
  const session = run.url.split('/').at(-2);
  expect(await decisionOf({ 'flyball-user': 'ann' })).toMatchObject({ agent: 'coder', user: 'ann', session });
  expect(await decisionOf({ 'flyball-user-token': 'a.b.c' })).toMatchObject({ reason: 'IDENTITY_INVALID' });
});

it('a budget covers a model upstream that only the server names', async () => {
  const { provider } = await startServer();
  const upstreams = new Map([
    ['gateway', Object.assign(new URL(provider.anthropicBaseUrl), { api: 'anthropic' })],
  ]);
  const run = await joinWith(await startServer({ settings: { upstreams } }), { budget: { run: '0' } });
  const body = chatBody({ model: 'claude-haiku-4-5', max_tokens: 9 });
  expect(await (await run.post('/upstream/gateway/v1/messages', body)).text()).toContain('run-budget');
});

const mcpCall = (name: string) => ({ jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name } });

it.each<[string, (tool: string) => [string, object]]>([
  ['an HTTP tool', (tool) => [`/upstream/mail/${tool}`, {}]],
  ['limited()', (tool) => [`/v1/reservations?tool=${tool}`, {}]],
  ['a stdio server', (tool) => ['/v1/mcp/files/request', mcpCall(tool)]],
])('the rules of both sidecars apply to %s', async (_, callOf) => {
  const server = await startServer({ policies: allowing(1), upstreams: { mail: '/tools' } });
  const run = await joinWith(server, { denyTools: 'send_*' });
  expect(await (await run.post(...callOf('send_email'))).text()).toContain('command-line');
  expect((await run.post(...callOf('search'))).ok).toBe(true);
  expect(await (await run.post(...callOf('search'))).text()).toContain('test/few');
});

it('both sidecars charge the cost that limited() reports', async () => {
  const server = await startServer();
  const run = await joinWith(server, { budget: { run: '5' } });
  const reserved = await run.post('/v1/reservations?tool=search&costUsd=1');
  await run.post(`/v1/reservations/${reserved.headers.get('reservation-id')}`, {
    outcome: 'complete',
    costUsd: 2,
  });
  await reserved.text();
  for (const { sidecar } of [server, run])
    await expect.poll(() => sidecar?.usage()).toMatchObject([{ spendMicros: 2e6 }]);
});

it("requests and tunnels to other hosts pass through the server's forward proxy", async () => {
  const server = await startProxy(allowing(2));
  const run = await joinWith(server, { denyTools: 'send_*' }, true);
  const address = { host: '127.0.0.1', port: Number(new URL(run.proxy ?? '').port) };
  const post = async (path: string) =>
    (await once(request({ ...address, method: 'POST', path }).end(), 'response'))[0].resume().statusCode;
  const tunnel = () =>
    send(
      connect(address).on('error', () => undefined),
      'CONNECT b.test:443 HTTP/1.1\r\n\r\n',
      '\r\n\r\n',
    );
  expect([await post('http://a.test/send_email'), await post('http://a.test/search?q=1')]).toEqual([
    403, 200,
  ]);
  expect(await tunnel()).toContain(' 200 ');
  expect(await tunnel()).not.toContain(' 200 ');
  expect(server.seen.map(({ line }) => line)).toEqual([
    'POST http://a.test/search?q=1',
    'CONNECT b.test:443',
  ]);
  expect(server.sidecar.usage()).toMatchObject([{ agent: 'coder' }, { agent: 'coder' }]);
});

it("an agent card leads to the run's own sidecar, not around it", async () => {
  const peer = createServer(({ headers }, response) =>
    response
      .setHeader('content-type', 'application/json')
      .end(JSON.stringify({ capabilities: {}, url: `http://${headers.host}/rpc` })),
  );
  await once(peer.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void peer.close());
  const upstreams = new Map([['peer', new URL(`http://127.0.0.1:${(peer.address() as AddressInfo).port}`)]]);
  const run = await joinWith(await startServer({ settings: { upstreams } }), { callsPerMinute: 9 });
  const card = await fetch(`${run.url}/upstream/peer/.well-known/agent-card.json`);
  expect(await card.json()).toMatchObject({ url: `${run.url}/upstream/peer/rpc` });
});

it('a reservation whose client disconnects frees its slot at the server', async () => {
  const server = await startServer({ policies: policyOf(['{name: one, unit: Concurrency, max: 1}']) });
  const run = await joinWith(server, { budget: { run: '5' } });
  for (const _ of [1, 2]) {
    const reserved = await run.post('/v1/reservations?tool=search');
    expect(reserved.status).toBe(201);
    await reserved.body?.cancel();
  }
});

it('if the server is down, the run names its address instead of the provider', async () => {
  const server = await startGoverned({ policies: allowing(99) });
  const run = await joinWith(server, { callsPerMinute: 9 });
  await server.close();
  expect((await run.chat()).status).toBe(502);
  await expect.poll(() => run.notes.join('')).toContain(new URL(server.url).host);
});

it("a run is warned about the server's plan ceiling while it runs, and a later run does not inherit its gaps", async () => {
  const plan = await startPlanProvider({});
  const started = await startServer({
    policies:
      '{apiVersion: flyball.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: plan}, spec: {planCeilingPercent: 70}}',
    parts: { upstreams: new Map(['openai', 'anthropic', 'gemini'].map((name) => [name, new URL(plan.url)])) },
  });
  const urls = { openaiBaseUrl: plan.url, anthropicBaseUrl: plan.url, geminiBaseUrl: plan.url };
  const server = { ...started, provider: { ...started.provider, ...urls } };
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const runUntil = async (warning: string) => {
    const { post, notes, leave } = await joinWith(server, { callsPerMinute: 9 });
    await (
      await post('/anthropic/v1/messages', { model: 'claude-haiku-4-5', max_tokens: 9, messages: [] })
    ).text();
    await expect
      .poll(() => vi.runOnlyPendingTimers() && notes.filter(Boolean))
      .toEqual([expect.stringContaining(warning)]);
    return (await leave())?.usage.map((row) => row.callsWithoutPlanReading);
  };
  expect(await runUntil('the plan ceiling cannot be enforced at anthropic')).toEqual([1]);
  plan.headers = readingOf('5h', 0.6);
  expect(await runUntil('the 5-hour window is 60 % used (ceiling 70 %)')).toEqual([undefined]);
});

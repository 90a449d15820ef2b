// A run inside another run or behind a server, where both have the same saved limit.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import { call } from '../../../examples/provider/script/script.ts';
import { listUsage } from '../../../sidecar/state/usage/usage-list.ts';
import { readStatus, sendCall } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { folderOf } from '../../temporary-folder.ts';
import { startInternet } from '../capture/internet.ts';
import { FLYBALL, flyball, nodeCommand, startServe } from '../flyball.ts';

const limitOf = (bound: string, per = ''): string =>
  policyOf([`{name: calls, per: [${per}], unit: Requests, ${bound}, onLimit: {action: Deny}}`]);
const budgetOf = (calls: number, per = ''): string => limitOf(`budget: {limit: ${calls}, period: Day}`, per);

/** Prints how many of five calls are served. It calls the real address, unless it is to use its base URL. */
const callsTo = (url = `'https://api.openai.com/v1'`, more = {}) =>
  nodeCommand(`let served = 0;
  for (let at = 0; at < 5; at++) {
    const body = JSON.stringify({ model: 'gpt-5-mini', messages: [{ role: 'user', content: 'call ' + at }] });
    const headers = { 'content-type': 'application/json', authorization: 'Bearer key', ...${JSON.stringify(more)} };
    const response = await fetch(${url} + '/chat/completions', { method: 'POST', headers, body });
    await response.text();
    served += Number(response.ok);
  }
  console.log(String(served));`);
const BASE_URL = 'process.env.OPENAI_BASE_URL';

let internet: Awaited<ReturnType<typeof startInternet>>;
beforeAll(async () => {
  internet = await startInternet();
});
afterAll(() => internet.close());

function createMachine(outer: string, inner = outer) {
  const home = folderOf({ 'outer.yaml': outer, 'inner.yaml': inner });
  const env = {
    XDG_STATE_HOME: home.path,
    HTTPS_PROXY: internet.proxyUrl,
    NODE_EXTRA_CA_CERTS: internet.caFile,
  };
  const runOf = (name: string, ...flags: string[]): string[] => [
    ...['run', '--port', '0', '--health-port', '0', '--policies', home.pathOf(`${name}.yaml`)],
    ...flags,
    '--',
  ];
  const served = async (words: readonly string[], more = {}): Promise<number> => {
    const { out, err } = await flyball(words, { env: { ...env, ...more } });
    expect(out, err).toMatch(/^\d\n$/);
    return Number(out);
  };
  return { home, env, runOf, served, state: ['--state', home.pathOf('state')] };
}

it.each([
  ['a budget', budgetOf(3), []],
  ['a slow rate', limitOf('rates: [{limit: 3, window: 24h}]'), []],
  ['a budget, under --capture off', budgetOf(3), ['--capture', 'off']],
  ['a budget, under --capture all', budgetOf(3), ['--capture', 'all', '--base-urls', 'keep']],
  ['a budget for each agent, which the outer run names after the inner command', budgetOf(3, 'agent'), []],
  ['a budget for each user and model', budgetOf(3, 'user, model'), []],
])('nested runs with the same file charge each call once to %s', async (_, policy, flags) => {
  const { runOf, served } = createMachine(policy);
  expect(await served([...runOf('outer', ...flags), FLYBALL, ...runOf('outer'), ...callsTo()])).toBe(3);
});

it.each([
  ['budget', budgetOf(3), budgetOf(4)],
  ['rate', limitOf('rates: [{limit: 3, window: 24h}]'), limitOf('rates: [{limit: 4, window: 24h}]')],
])('under one --state, the lower amount of a %s holds, whichever run has it', async (_, lower, higher) => {
  for (const [outer, inner] of [
    [lower, higher],
    [higher, lower],
  ] as const) {
    const { runOf, served, state } = createMachine(outer, inner);
    expect(
      await served([...runOf('outer', ...state), FLYBALL, ...runOf('inner', ...state), ...callsTo()]),
    ).toBe(3);
  }
});

it('nested runs of one agent charge its daily budget once, and those of two agents charge each', async () => {
  const usedBy = async (...agents: string[]): Promise<number[]> => {
    const { runOf, served, home } = createMachine(limitOf('rates: [{limit: 99, window: 1s}]'));
    const runs = agents.flatMap((agent) => [
      FLYBALL,
      ...runOf('outer', '--agent', agent, '--budget', '5/day'),
    ]);
    await served([...runs.slice(1), ...callsTo()]);
    return listUsage(home.pathOf('flyball')).map(({ used }) => used);
  };
  const [one] = await usedBy('a');
  expect(one).toBeGreaterThan(0);
  expect([await usedBy('a', 'a'), await usedBy('a', 'b')]).toEqual([[one], [one, one]]);
});

it('a run whose base URL is a server with the same file charges each call once', async () => {
  const { home, env, runOf, served } = createMachine(budgetOf(3));
  const words = ['--policies', home.pathOf('outer.yaml'), '--shared-state', '--page-port', 'off'];
  const server = await startServe(words, env);
  onTestFinished(() => server.stop());
  const more = { OPENAI_BASE_URL: `${server.url}/openai/v1` };
  expect(await served([...runOf('outer'), ...callsTo(BASE_URL)], more)).toBe(3);
});

it('three nested runs charge each call once', async () => {
  const { runOf, served } = createMachine(budgetOf(3));
  const run = runOf('outer');
  expect(await served([...run, FLYBALL, ...run, FLYBALL, ...run, ...callsTo()])).toBe(3);
});

it('the inner sidecar charges a limit itself once the outer one has dropped it', async () => {
  const { home, env, state } = createMachine(budgetOf(99));
  const serve = async (name: string, ...flags: string[]) => {
    const words = ['--policies', home.pathOf(`${name}.yaml`), '--page-port', 'off', ...flags];
    const server = await startServe(words, env);
    onTestFinished(() => server.stop());
    return server;
  };
  const outer = await serve('outer', ...state);
  const inner = await serve('inner', ...state, '--upstream', `openai=${outer.url}/openai/v1`);
  const usedAfterCall = async (): Promise<number[]> => {
    const body = { model: 'gpt-5-mini', messages: [{ role: 'user', content: 'hi' }] };
    expect(await readStatus(sendCall(`${inner.url}/openai/v1/chat/completions`, body))).toBe(200);
    return listUsage(home.pathOf('state')).map(({ used }) => used);
  };
  expect(await usedAfterCall()).toEqual([1]);
  home.write('outer.yaml', limitOf('rates: [{limit: 99, window: 1s}]'));
  await until(
    async () => (await fetch(`${outer.url}/v1/limits`)).text(),
    (limits) => limits.includes('"revision":2'),
  );
  expect(await usedAfterCall()).toEqual([2]);
});

it('a run that joins an outer run with the same daily budget charges each call once', async () => {
  const usedBy = async (...inner: string[]): Promise<number[]> => {
    const { runOf, served, home } = createMachine(limitOf('rates: [{limit: 99, window: 1s}]'));
    await served([...runOf('outer', '--agent', 'a', '--budget', '5/day'), ...inner, ...callsTo(BASE_URL)]);
    return listUsage(home.pathOf('flyball')).map(({ used }) => used);
  };
  const join = `"$0" run --join "\${FLYBALL_URL%%/run/*}" --agent a --budget 5/day -- "$@"`;
  expect(await usedBy('sh', '-c', join, FLYBALL)).toEqual(await usedBy());
});

it("a tool call in a model's response is charged once", async () => {
  const provider = await createProvider({ script: () => [call('search', { q: 'a' })] });
  onTestFinished(() => provider.close());
  const limit = '{name: tools, match: {tools: [search]}, unit: ToolCalls, budget: {limit: 99, period: Day}}';
  const { runOf, served, home } = createMachine(policyOf([limit]));
  const words = [...runOf('outer'), FLYBALL, ...runOf('outer'), ...callsTo(BASE_URL)];
  expect(await served(words, { OPENAI_BASE_URL: provider.openaiBaseUrl, HTTPS_PROXY: undefined })).toBe(5);
  expect(listUsage(home.pathOf('flyball')).map(({ used }) => used)).toEqual([5]);
});

it('the inner run charges the calls that do not pass through the outer one', async () => {
  const provider = await createProvider();
  onTestFinished(() => provider.close());
  const own = createMachine(budgetOf(3));
  const inner = own.runOf('outer', '--upstream', `openai=${provider.openaiBaseUrl}`);
  expect(await own.served([...own.runOf('outer'), FLYBALL, ...inner, ...callsTo(BASE_URL)])).toBe(3);

  // Only the variables that redirect connections are removed, so the inner run still knows of the outer one.
  const { runOf, served, env } = createMachine(budgetOf(3));
  const proxy = [`HTTPS_PROXY=${env.HTTPS_PROXY}`, `https_proxy=${env.HTTPS_PROXY}`];
  const outer = runOf('outer', '--capture', 'all', '--base-urls', 'keep');
  expect(
    await served([...outer, 'env', '-u', 'NODE_OPTIONS', ...proxy, FLYBALL, ...runOf('outer'), ...callsTo()]),
  ).toBe(3);
});

it('the inner run charges the budget of a user whose name the outer one does not receive', async () => {
  const { runOf, served } = createMachine(budgetOf(3, 'user'));
  const calls = callsTo(undefined, { 'flyball-user': 'ann' });
  expect(await served([...runOf('outer'), FLYBALL, ...runOf('outer'), ...calls])).toBe(3);
  expect(await served([...runOf('outer'), ...calls])).toBe(0);
});

it('the inner run charges a limit that the outer one only reports, or saves elsewhere', async () => {
  const shadow = createMachine(budgetOf(3).replace('spec:', 'spec:\n  mode: Shadow'), budgetOf(3));
  const [outer, inner] = [shadow.runOf('outer', ...shadow.state), shadow.runOf('inner', ...shadow.state)];
  expect(await shadow.served([...outer, FLYBALL, ...inner, ...callsTo()])).toBeLessThanOrEqual(3);

  const { runOf, served, state } = createMachine(budgetOf(3));
  expect(await served([...runOf('outer', ...state), FLYBALL, ...runOf('outer'), ...callsTo()])).toBe(3);
  expect(await served([...runOf('outer'), ...callsTo()])).toBe(0);
});

/** One server. `terms` are further fields of its budget, and `more` those of its limit. */
type Layer = {
  readonly usd: string;
  readonly terms?: string;
  readonly more?: string;
  readonly flags?: readonly string[];
};

/**
 * Starts servers that share a state folder, each behind the one before it. The provider bills 1,000 output tokens for each
 * call. `served` makes calls one after another, and counts those that are allowed.
 */
async function startChain(api: string, layers: readonly (Layer | undefined)[]) {
  const provider = createServer((request, response) => {
    request.resume();
    const usage = { prompt_tokens: 0, completion_tokens: 1_000 };
    response
      .writeHead(200, { 'content-type': 'application/json' })
      .end(JSON.stringify({ choices: [], usage }));
  });
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => provider.close().closeAllConnections());
  const home = folderOf({});
  // A TCP server's address is always an AddressInfo.
  let url = `http://127.0.0.1:${(provider.address() as AddressInfo).port}/v1`;
  for (const [at, layer] of layers.entries()) {
    const limit = layer
      ? `{name: usd, unit: USD, budget: {limit: "${layer.usd}", period: Total${layer.terms ?? ''}}${layer.more ?? ''}}`
      : '{name: calls, unit: Requests, rates: [{limit: 99, window: 1s}]}';
    home.write(`${at}.yaml`, policyOf([limit]));
    const words = [
      '--policies',
      home.pathOf(`${at}.yaml`),
      '--state',
      home.pathOf('state'),
      '--page-port',
      'off',
    ];
    const upstream = ['--upstream', `openai=${api}+${url}`];
    const server = await startServe([...words, ...upstream, ...(layer?.flags ?? [])], {
      XDG_STATE_HOME: home.path,
    });
    onTestFinished(() => server.stop());
    url = `${server.url}/openai/v1`;
  }
  const served = async (calls: number, body: object): Promise<number> => {
    let allowed = 0;
    for (let at = 0; at < calls; at++) {
      const messages = [{ role: 'user', content: `call ${at}` }];
      const status = await readStatus(sendCall(`${url}/chat/completions`, { messages, ...body }));
      allowed += Number(status === 200);
    }
    return allowed;
  };
  return { served };
}

/** Returns the flags that price 1,000 output tokens of the model `own` at this many dollars. */
function pricedAt(usd: number): string[] {
  const models = { own: { inputPerMTok: '0', outputPerMTok: String(1_000 * usd) } };
  const table = JSON.stringify({ extends: 'built-in', date: '2026-01-31', models });
  return ['--prices', folderOf({ 'prices.json': table }).pathOf('prices.json')];
}

it.each([
  ['only the inner server has its price', undefined, 0.1, 3],
  ['only the outer server has its price', 0.1, undefined, 3],
  ['both servers have the same price', 0.1, 0.1, 3],
  ['the inner server has a higher price', 0.001, 0.099, 3],
])('a call is charged if %s', async (_, outer, inner, expected) => {
  const layers = [outer, inner].map((usd) => ({ usd: '0.3', flags: usd === undefined ? [] : pricedAt(usd) }));
  const { served } = await startChain('vllm', layers);
  expect(await served(6, { model: 'own', max_tokens: 1_000 })).toBe(expected);
});

const UNCAPPED = { model: 'gpt-5' };
const CAPPED = { model: 'gpt-5', max_tokens: 1_000 };
const MODELS = ', match: {kinds: [LLM]}';

// Each call costs $0.01, and its maximum without a cap is more than any of these budgets.
it.each<[string, (Layer | undefined)[], object, number]>([
  ['the inner budget is lower', [{ usd: '0.11' }, { usd: '0.10' }], UNCAPPED, 4],
  ['their terms differ', [{ usd: '0.055' }, { usd: '0.055', more: ', reserve: Strict' }], CAPPED, 5],
  [
    'only the inner one assumes the maximum cost',
    [{ usd: '0.055', terms: ', assumeMaxCost: Never' }, { usd: '0.055' }],
    CAPPED,
    5,
  ],
  ['both charge it', [{ usd: '0.10' }, { usd: '0.10', more: MODELS }], UNCAPPED, 4],
  [
    'a server without the budget lies between them',
    [{ usd: '0.10' }, undefined, { usd: '0.10' }],
    UNCAPPED,
    4,
  ],
])('a call does not wait for itself at the outer server if %s', async (_, layers, body, calls) => {
  const { served } = await startChain('openai', layers);
  expect(await served(calls, body)).toBe(calls);
});

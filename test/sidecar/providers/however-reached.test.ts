// A provider keeps its prices, routes and quirks, whichever upstream points at it.

import { once } from 'node:events';
import { createServer as createProxy } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { upstreams } from '../../../lib/runtime/name-parsers.ts';
import { createCertificates } from '../../../sidecar/front-ends/capture/certificates.ts';
import { toServerOptions } from '../../../sidecar/front-ends/capture/server-certificates.ts';
import { sendCall } from '../../send-call.ts';
import { folderOf } from '../../temporary-folder.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';
import { policyOf, startGoverned } from '../governed.ts';
import { post } from './world.ts';

useVirtualTime();

const USAGE = { prompt_tokens: 9, completion_tokens: 1, input_tokens: 9, output_tokens: 1, cost: 0.02 };
const QUESTION = { model: 'gpt-5-mini', max_tokens: 9, messages: [{ role: 'user', content: 'hi' }] };
const PERPLEXITY = 'perplexity+https://api.perplexity.ai';
const ENGINE = '/v1beta1/projects/p/locations/global/reasoningEngines/1';

const budgetOf = (limit = '5.00', more = '') =>
  `{name: usd, unit: USD, budget: {limit: "${limit}", period: Total}, ${more}}`;

/**
 * Starts a sidecar with `--upstream own=VALUE`, by default under a budget. A proxy routes its connections to a mock,
 * which responds with `reply` and the status from `statusOf`.
 */
async function reach(
  value: string,
  {
    policies = policyOf([budgetOf()]),
    reply = JSON.stringify({ usage: USAGE }),
    statusOf = (_body: string): number => 200,
  } = {},
) {
  const named = upstreams().parse(`own=${value}`);
  if (named.kind === 'invalid') throw new Error(`invalid upstream ${value}`);
  const certificates = createCertificates([`${named.value.get('own')?.hostname}`], Date.now());
  const bodies: string[] = [];
  const host = createServer(toServerOptions(certificates), async (request, response) => {
    const body = await text(request);
    bodies.push(body);
    const type = reply.startsWith('{') ? 'application/json' : 'text/event-stream';
    response.writeHead(statusOf(body), { 'content-type': type }).end(reply);
  });
  const proxy = createProxy().on('connect', (_, socket) =>
    socket.write('HTTP/1.1 200 OK\r\n\r\n', () => host.emit('connection', socket)),
  );
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  for (const name of ['HTTPS_PROXY', 'https_proxy'])
    vi.stubEnv(name, `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  const governed = await startGoverned({
    policies,
    settings: { upstreams: named.value, upstreamCa: folderOf({ ca: certificates.ca }).pathOf('ca') },
  }).finally(vi.unstubAllEnvs);
  onTestFinished(() => governed.close().then(() => void proxy.close()));
  const url = `${governed.url}/upstream/own`;
  return {
    url,
    bodies,
    send: async (path: string, body: object = {}): Promise<number> => {
      const response = await post(url + path, body);
      await response.text();
      return response.status;
    },
    spentMicros: async (): Promise<number> => {
      const lines = (await governed.metrics()).matchAll(/^flyball_spend_micros_total\S* (\S+)$/gm);
      return [...lines].reduce((sum, [, micros]) => sum + Number(micros), 0);
    },
  };
}

it.each([
  [
    'openai+https://openrouter.ai/api/v1',
    '/chat/completions',
    { ...QUESTION, model: 'z-ai/glm-5.3' },
    20_000,
  ],
  ['anthropic+https://eu.openrouter.ai/api', '/v1/messages', QUESTION, 20_000],
  [PERPLEXITY, '/v1/agent', { preset: 'fast', input: 'hi' }, 20_000],
  ['openai+https://api.perplexity.ai/v1', '/agent', { model: 'perplexity/sonar', input: 'hi' }, 20_000],
  [PERPLEXITY, '/search', { query: ['a', 'b'] }, 5_000],
  ['openai+https://api.perplexity.ai', '/search', { query: 'a', search_type: 'fast' }, 1_000],
])('charges what the provider does at %s%s', async (upstream, path, body, micros) => {
  const { send, spentMicros } = await reach(upstream);
  expect(await send(path, body)).toBe(200);
  expect(await spentMicros()).toBe(micros);
});

it.each([
  [
    'a forbidden model',
    '{name: no, unit: Requests, budget: {limit: 0, period: Total}, match: {models: [big]}}',
  ],
  ['a strict budget', budgetOf('5.00', 'reserve: Strict')],
])("denies Perplexity's presets under %s, because they choose the model and its tools", async (_, limit) => {
  const { send } = await reach(PERPLEXITY, { policies: policyOf([limit]) });
  const ask = (fields: object) => send('/v1/agent', { input: 'hi', max_output_tokens: 99, ...fields });
  const requests = [{ model: 'sonar' }, { model: 'sonar', preset: 'fast' }, { profile: { id: 'p' } }];
  expect(await Promise.all(requests.map(ask))).toEqual([200, 403, 403]);
});

it('removes the tools that Perplexity runs by their common names', async () => {
  const policies = policyOf([budgetOf()], '  restrictedTools: [web_fetch, code_execution]\n');
  const { send, bodies } = await reach(PERPLEXITY, { policies });
  const tools = ['fetch_url', 'sandbox', 'web_search'].map((type) => ({ type }));
  await send('/v1/agent', { model: 'sonar', input: 'hi', tools });
  expect(JSON.parse(`${bodies[0]}`).tools).toEqual([{ type: 'web_search' }]);
});

it("streams the results of Perplexity's sandbox, which are not calls that a tool rule could deny", async () => {
  const output = ['sandbox_write_file', 'share_file'].map((type) => ({ type, call_id: type }));
  const usage = { input_tokens: 9, output_tokens: 1, cost: { currency: 'USD', total_cost: 0.03 } };
  const reply = [
    ...output.map((item, at) => ({ type: 'response.output_item.done', output_index: at, item })),
    { type: 'response.completed', response: { id: 'r', status: 'completed', output, usage } },
  ]
    .map((event) => `event: ${event.type}\ndata: ${JSON.stringify(event)}\n\n`)
    .join('');
  const policies = policyOf([budgetOf()], '  restrictedTools: ["*_file"]\n');
  const { url, spentMicros } = await reach(PERPLEXITY, { policies, reply });
  const response = await post(`${url}/v1/agent`, { model: 'sonar', input: 'hi', stream: true });
  const received = await response.text();
  expect([await spentMicros(), received]).toEqual([30_000, reply]);
});

it.each([
  ['api.groq.com/openai/v1', 'llama-3.3-70b-versatile'],
  ['api.x.ai/v1', 'grok-4'],
  ['acme.openai.azure.com/openai/v1', 'gpt-5-mini'],
  ['ws-1.cn-beijing.maas.aliyuncs.com/compatible-mode/v1', 'qwen-plus'],
])("meters a batch that OpenAI's SDK sends to %s", async (base, model) => {
  const usage = { input_tokens: 900, output_tokens: 9 };
  const reply = JSON.stringify({ id: 'one', status: 'completed', request_counts: { completed: 1 }, usage });
  const { url, send, spentMicros } = await reach(`openai+https://${base}`, { reply });
  const body = new FormData();
  body.set('purpose', 'batch');
  body.set('file', new Blob([JSON.stringify({ url: '/v1/chat/completions', body: { ...QUESTION, model } })]));
  await (await sendCall(`${url}/files`, body)).text();
  expect(await send('/batches', { input_file_id: 'one' })).toBe(200);
  const estimate = await spentMicros();
  await (await fetch(`${url}/batches/one`)).text();
  await idle();
  expect(await spentMicros()).toBeGreaterThan(estimate);
});

it('charges only successful searches, and denies the first that does not fit', async () => {
  const statusOf = (body: string) => (body.includes('bad') ? 400 : 200);
  const { send } = await reach(PERPLEXITY, { policies: policyOf([budgetOf('0.01')]), statusOf });
  const statuses: number[] = [];
  for (const query of ['bad', 'a', 'b', 'c']) statuses.push(await send('/search', { query }));
  expect(statuses).toEqual([400, 200, 200, 429]);
});

it.each([
  ['mistral+https://api.mistral.ai', ['/v1/datalake/events', '/telemetry/v1/traces'], ['/v1/ocr']],
  ['openai+https://api.mistral.ai/v1', ['/datalake/events', '/connectors-gateway/c/mcp'], ['/conversations']],
  ['openai+https://openrouter.ai/api/v1', ['/auth/keys', '/oauth/token', '/files'], ['/rerank']],
  ['openai+https://copilot-api.acme.ghe.com', ['/mcp/', '/agents/sessions'], ['/new;/mcp', '/sessions/chat']],
  ['anthropic+https://claude.googleapis.com', ['/v1/oauth/token'], ['/v1/sessions']],
  ['clarifai+https://api.clarifai.com', ['/v2/login'], ['/v2/users/u/apps/a/models/m/outputs']],
  ['azure+https://acme.cognitiveservices.azure.com', ['/openai/files'], ['/translator/text']],
  [
    'vertex+https://aiplatform.googleapis.com',
    [`${ENGINE}/sessions`, `${ENGINE}/sessions/2:appendEvent`, `${ENGINE}/feedbackEntries`],
    [`${ENGINE}:query`, `${ENGINE}/sessions/2:compact`, `${ENGINE}/memories:generate`],
  ],
])(
  'passes sessions, sign-ins and telemetry at %s, but no unmetered paid call',
  async (upstream, free, paid) => {
    const { send } = await reach(upstream);
    const statuses = await Promise.all([...free, ...paid].map((path) => send(path)));
    expect(statuses).toEqual([...free.map(() => 200), ...paid.map(() => 403)]);
  },
);

it("meters a provider's own endpoint, even if that path is free at OpenAI", async () => {
  const { send, spentMicros } = await reach('openai+https://api.mistral.ai/v1');
  await send('/agents/completions', QUESTION);
  expect(await spentMicros()).toBeGreaterThan(0);
});

it.each([
  ['openai+https://api.mistral.ai/v1', 0],
  ['anthropic+https://codestral.mistral.ai/v1', 0],
  ['mistral+https://gateway.test/v1', 0],
  // Some of its endpoints report no usage without the option, so it is tried.
  ['openai+https://dbc-1.cloud.databricks.com/serving-endpoints', 1],
])(
  'serves streams at %s, which rejects stream_options, after %i attempts with it',
  async (upstream, attempts) => {
    const hasOption = (body: string) => body.includes('stream_options');
    const { send, bodies } = await reach(upstream, { statusOf: (body) => (hasOption(body) ? 400 : 200) });
    const ask = () => send('/chat/completions', { ...QUESTION, stream: true });
    expect([await ask(), await ask()]).toEqual([200, 200]);
    expect(bodies.filter(hasOption)).toHaveLength(attempts);
  },
);

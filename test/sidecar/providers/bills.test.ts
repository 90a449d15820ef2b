// Tests the billing details that providers report in addition to token counts, through a real sidecar with
// test-specific prices.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { useVirtualTime } from '../../time/virtual-time.ts';
import { readEntry, readRecord } from '../front-ends/http/books.ts';
import { type Governed, policyOf, startGoverned } from '../governed.ts';
import { chunkOf, frameOf } from '../protocol/bedrock/mock/answers.ts';
import { post } from './world.ts';

useVirtualTime();

type Headers = Readonly<Record<string, string>>;
type Answer = { readonly type: string; readonly bytes: Buffer };

/** Micro-dollars per token. */
const SMALL = {
  inputPerMTok: '1',
  outputPerMTok: '2',
  hourCacheWritePerMTok: '3',
  tierInputPerMTok: { flex: '0.5', priority: '2', optimized: '3', provisioned_throughput: '0.25' },
  regionalSurchargePercent: 10,
  perWebSearch: '0.01',
};
const CLAUDE = 'anthropic.claude-small';
const MODELS = { small: SMALL, [CLAUDE]: SMALL, large: { inputPerMTok: '10', outputPerMTok: '20' } };

/** 1,000 tokens of input and 100 of output. */
const STANDARD = 1_200;
const USAGE = { input_tokens: 1_000, output_tokens: 100 };

const folder = mkdtempSync(join(tmpdir(), 'flyball-bills-'));
const prices = join(folder, 'prices.json');
writeFileSync(prices, JSON.stringify({ extends: 'built-in', date: '2026-12-27', models: MODELS }));

/** The provider's response to every request. */
let next: Answer & { readonly headers: Headers } = { ...plain({}), headers: {} };
const upstream = createServer((request, response) => {
  const { type, bytes, headers } = next;
  request.resume().on('end', () => response.writeHead(200, { ...headers, 'content-type': type }).end(bytes));
}).listen(0, '127.0.0.1');
await once(upstream, 'listening');
// A TCP server's address is always an AddressInfo.
const origin = `http://127.0.0.1:${(upstream.address() as AddressInfo).port}`;
const APIS = ['openai', 'anthropic', 'gemini', 'azure', 'vertex', 'openrouter', 'bedrock'];
const governed: Governed = await startGoverned({
  policies: policyOf([
    '{name: day, unit: USD, budget: {limit: "1000.00", period: Day}}',
    '{name: strict, match: {agents: [strict]}, unit: USD, reserve: Strict, budget: {limit: "0.30", period: Day}}',
  ]),
  settings: {
    prices,
    grace: 0,
    upstreams: new Map(APIS.map((api) => [api, Object.assign(new URL(origin), { api })])),
  },
});

afterAll(async () => {
  await governed.close();
  upstream.close();
  rmSync(folder, { recursive: true });
});

function plain(body: object): Answer {
  return { type: 'application/json', bytes: Buffer.from(JSON.stringify(body)) };
}

function events(...all: readonly object[]): Answer {
  const text = all.map((each) => `data: ${JSON.stringify(each)}\n\n`).join('');
  return { type: 'text/event-stream', bytes: Buffer.from(text) };
}

function frames(...all: readonly Buffer[]): Answer {
  return { type: 'application/vnd.amazon.eventstream', bytes: Buffer.concat(all) };
}

/** Sets the provider's response for a request that has just started, and reads the result. */
async function answer(sent: Promise<Response>, given: Answer, headers: Headers = {}): Promise<Response> {
  next = { ...given, headers };
  const response = await sent;
  await response.arrayBuffer();
  return response;
}

async function microsOf(path: string, body: object, given: Answer, headers?: Headers) {
  const response = await answer(post(governed.url + path, body), given, headers);
  return (await readRecord(governed, response)).settle?.costMicros;
}

function responseOf(model: string, usage: object = USAGE, id = 'resp_1'): object {
  return { id, status: 'completed', model, output: [], usage };
}

const RESPONSE_FORMS = [
  { stream: false, form: plain },
  { stream: true, form: (response: object) => events({ type: 'response.completed', response }) },
];

describe('the model named in an Azure response header', () => {
  const PATH = '/azure/openai/v1/responses';
  const SERVED = { 'X-Ms-Served-Model': 'small-2026-01-01' };

  it.each(RESPONSE_FORMS)('sets the price of a deployment (stream: $stream)', async ({ stream, form }) => {
    const model = `bot-${stream}`;
    expect(await microsOf(PATH, { model, stream }, form(responseOf(model)), SERVED)).toBe(STANDARD);
    expect(await microsOf(PATH, { model, stream }, form(responseOf(model)))).toBe(STANDARD);
  });

  it('also sets the price on the OpenAI upstream', async () => {
    const given = plain(responseOf('large'));
    expect(await microsOf('/openai/v1/responses', { model: 'large' }, given, SERVED)).toBe(STANDARD);
  });

  it.each(['', 'small, large', 'x'.repeat(300)])(
    'is ignored if it is not a valid name: %.12s',
    async (name) => {
      const headers = { 'x-ms-served-model': name };
      expect(await microsOf(PATH, { model: 'b' }, plain(responseOf('large')), headers)).toBe(10 * STANDARD);
    },
  );

  it.each([
    ['start', SERVED, {}],
    ['poll', {}, SERVED],
  ])(
    'sets the price of a background response if it appears in the %s response',
    async (id, atStart, atPoll) => {
      const sent = post(governed.url + PATH, { model: id, background: true });
      const started = await answer(sent, plain({ id, status: 'queued', model: id }), atStart);
      await answer(fetch(`${governed.url}${PATH}/${id}`), plain(responseOf(id, USAGE, id)), atPoll);
      const { settle } = await readEntry(governed, started.headers.get('flyball-decision') ?? '');
      expect(settle?.costMicros).toBe(STANDARD);
    },
  );
});

const GEMINI = '/gemini/v1beta/models/small';
const vertexAt = (location: string): string => `/vertex/v1/projects/p/locations/${location}`;
const VERTEX = `${vertexAt('global')}/publishers/google/models/small`;
const CHAT_USAGE = { prompt_tokens: 1_000, completion_tokens: 100 };

function generated(more: object = {}): object {
  const usageMetadata = { promptTokenCount: 1_000, candidatesTokenCount: 100, ...more };
  return { candidates: [{ content: { parts: [{ text: 'ok' }] }, finishReason: 'STOP' }], usageMetadata };
}

describe('the service tier that served a call', () => {
  const FLEX = { 'x-gemini-service-tier': 'flex' };
  const OPTIMIZED = { 'X-Amzn-Bedrock-PerformanceConfig-Latency': 'optimized' };
  const converse = { usage: { inputTokens: 1_000, outputTokens: 100 } };
  const fast = { performanceConfig: { latency: 'optimized' }, serviceTier: { type: 'default' } };
  const both = { serviceTier: { type: 'flex' }, performanceConfig: { latency: 'standard' } };
  const traffic = { extra_properties: { google: { traffic_type: 'ON_DEMAND_PRIORITY' } } };

  it.each<[string, number, Answer, Headers?]>([
    [`${GEMINI}:generateContent`, 0.5, plain(generated()), FLEX],
    [`${GEMINI}:streamGenerateContent`, 0.5, events(generated()), FLEX],
    ['/gemini/v1beta/openai/chat/completions', 0.5, plain({ usage: CHAT_USAGE }), FLEX],
    [
      `${GEMINI}:generateContent`,
      1,
      plain(generated({ serviceTier: 'PRIORITY' })),
      { 'x-gemini-service-tier': 'standard' },
    ],
    [`${VERTEX}:generateContent`, 0.5, plain(generated({ trafficType: 'ON_DEMAND_FLEX' }))],
    [`${VERTEX}:generateContent`, 0.25, plain(generated({ trafficType: 'PROVISIONED_THROUGHPUT' }))],
    [
      `${vertexAt('global')}/endpoints/openapi/chat/completions`,
      2,
      plain({ usage: { ...CHAT_USAGE, ...traffic } }),
    ],
    [`/bedrock/model/${CLAUDE}/converse`, 3, plain({ ...converse, ...fast })],
    [`/bedrock/model/${CLAUDE}/converse`, 0.5, plain({ ...converse, ...both })],
    [`/bedrock/model/${CLAUDE}/converse-stream`, 3, frames(frameOf('metadata', { ...converse, ...fast }))],
    [`/bedrock/model/${CLAUDE}/invoke`, 3, plain({ usage: USAGE }), OPTIMIZED],
    [
      `/bedrock/model/${CLAUDE}/invoke-with-response-stream`,
      3,
      frames(chunkOf({ type: 'message_delta', usage: USAGE }), chunkOf({ type: 'message_stop' })),
      { ...OPTIMIZED, 'X-Amzn-Bedrock-Service-Tier': 'default' },
    ],
    [
      `/bedrock/model/${CLAUDE}/invoke`,
      2,
      plain({ usage: USAGE }),
      { 'X-Amzn-Bedrock-Service-Tier': 'priority' },
    ],
  ])('sets the price (%s: %d times the standard price)', async (path, times, given, headers) => {
    expect(await microsOf(path, { model: 'small' }, given, headers)).toBe(times * STANDARD);
  });
});

describe('a strict limit', () => {
  /** These cost $0.20 in the standard tier. */
  const GENERATE = { generationConfig: { maxOutputTokens: 100_000 } };
  const CONVERSE = { inferenceConfig: { maxTokens: 100_000 } };
  const MESSAGE = { model: 'small', max_tokens: 100_000 };
  const strictly = (path: string, body: object, headers?: Headers): Promise<Response> =>
    post(`${governed.url}/@strict${path}`, body, headers);

  it.each<[string, object, object, Headers?]>([
    [`${VERTEX}:generateContent`, GENERATE, {}, { 'X-Vertex-AI-LLM-Shared-Request-Type': 'priority' }],
    [`/bedrock/model/${CLAUDE}/invoke`, MESSAGE, {}, { 'X-Amzn-Bedrock-Service-Tier': 'priority' }],
    [
      `/bedrock/model/${CLAUDE}/invoke`,
      MESSAGE,
      {},
      { 'X-Amzn-Bedrock-PerformanceConfig-Latency': 'optimized' },
    ],
    [`/bedrock/model/${CLAUDE}/converse`, CONVERSE, { performanceConfig: { latency: 'optimized' } }],
  ])('reserves the price of the requested tier: %s %j %j %j', async (path, body, more, headers) => {
    const capOf = async (sent: Promise<Response>): Promise<number> =>
      Number((await answer(sent, plain({ error: {} }))).headers.get('flyball-output-cap') ?? 100_000);
    expect(await capOf(strictly(path, body))).toBe(100_000);
    expect(await capOf(strictly(path, { ...body, ...more }, headers))).toBeLessThan(75_000);
  });

  it.each([['default'], [[{ model: 'large' }]]])('denies a call with the fallbacks %j', async (fallbacks) => {
    const denied = await strictly('/anthropic/v1/messages', { ...MESSAGE, fallbacks });
    expect(denied.headers.get('flyball-reason')).toBe('COST_NOT_BOUNDED');
    expect(await denied.text()).toMatch(/`fallbacks`.*`reserve: Learned`/);
  });

  it.each([[null], [[]]])('allows a call with the fallbacks %j', async (fallbacks) => {
    const sent = strictly('/anthropic/v1/messages', { ...MESSAGE, fallbacks });
    expect((await answer(sent, plain({ usage: USAGE }))).status).toBe(200);
  });
});

it.each<[string, Answer]>([
  ['/publishers/google/models/small:generateContent', plain(generated())],
  ['/publishers/google/models/small:streamGenerateContent', events(generated())],
  ['/publishers/anthropic/models/small:rawPredict', plain({ usage: USAGE })],
  ['/publishers/mistralai/models/small:rawPredict', plain({ usage: CHAT_USAGE })],
  ['/endpoints/openapi/chat/completions', plain({ usage: CHAT_USAGE })],
])(
  'a Vertex AI call incurs the regional surcharge, except in the `global` region: %s',
  async (path, given) => {
    const costs = [];
    for (const location of ['global', 'europe-west1', 'us'])
      costs.push(await microsOf(vertexAt(location) + path, { model: 'small' }, given));
    expect(costs).toEqual([STANDARD, 1_320, 1_320]);
  },
);

describe("OpenRouter's reported cost", () => {
  const usage = { ...USAGE, cost: 0.0007 };
  const start = { type: 'message_start', message: { usage: { ...USAGE, output_tokens: 0, cost: 0 } } };
  const end = [
    { type: 'message_delta', usage: { output_tokens: 100, cost: 0.0007 } },
    { type: 'message_stop' },
  ];
  const ownKey = { ...usage, is_byok: true, cost_details: { upstream_inference_cost: 0.002 } };

  it.each<[string, boolean, number, Answer]>([
    ['messages', false, 700, plain({ usage })],
    ['messages', false, 2_700, plain({ usage: ownKey })],
    ['messages', true, 700, events(start, ...end)],
    ['responses', false, 700, plain(responseOf('small', usage))],
    ['responses', true, 700, events({ type: 'response.completed', response: responseOf('small', usage) })],
  ])('is charged for /%s (stream: %s): %d', async (path, stream, micros, given) => {
    expect(await microsOf(`/openrouter/v1/${path}`, { model: 'small', stream }, given)).toBe(micros);
  });

  it('is not taken from the start of a truncated stream', async () => {
    const cut = events(start, { type: 'content_block_delta', delta: { type: 'text_delta', text: 'Hello' } });
    expect(await microsOf('/openrouter/v1/messages', { model: 'small', stream: true }, cut)).toBeGreaterThan(
      1_000,
    );
  });

  it('is ignored for other providers', async () => {
    expect(await microsOf('/anthropic/v1/messages', { model: 'small' }, plain({ usage }))).toBe(STANDARD);
  });
});

it.each(RESPONSE_FORMS)(
  '12-hour cache writes cost the same as one-hour writes (stream: $stream)',
  async ({ stream, form }) => {
    const lifetimes = { ttl_12h_tokens: 600, ttl_30m_tokens: 300 };
    const input_tokens_details = { cache_write_tokens: 900, cache_write_tokens_details: lifetimes };
    const given = form(responseOf('small', { ...USAGE, input_tokens_details }));
    expect(await microsOf('/openai/v1/responses', { model: 'small', stream }, given)).toBe(
      STANDARD + 600 * 2,
    );
  },
);

describe('a refusal before any output', () => {
  const refusal = { stop_reason: 'refusal', stop_details: { type: 'refusal', category: 'cyber' } };
  const usage = { input_tokens: 1_000, output_tokens: 0 };
  const whole = plain({ content: [], ...refusal, usage });
  const stream = [
    { type: 'message_start', message: { usage } },
    { type: 'message_delta', delta: refusal, usage },
    { type: 'message_stop' },
  ];

  it.each<[string, Answer]>([
    ['/anthropic/v1/messages', whole],
    ['/anthropic/v1/messages', events(...stream)],
    ['/azure/anthropic/v1/messages', whole],
    [`${vertexAt('us')}/publishers/anthropic/models/small:streamRawPredict`, events(...stream)],
    [`/bedrock/model/${CLAUDE}/invoke`, whole],
    [`/bedrock/model/${CLAUDE}/invoke-with-response-stream`, frames(...stream.map(chunkOf))],
  ])('has its tokens counted but costs nothing: %s', async (path, given) => {
    const response = await answer(post(governed.url + path, { model: 'small' }), given);
    const { settle } = await readRecord(governed, response);
    expect(settle).toMatchObject({ costMicros: 0, estimated: false, inputTokens: 1_000 });
  });
});

it('content retrieved by Google Search counts as tokens, but only the queries are charged in USD', async () => {
  const candidates = [{ finishReason: 'STOP', groundingMetadata: { webSearchQueries: ['a', 'b'] } }];
  const given = plain({ ...generated({ toolUsePromptTokenCount: 20_000 }), candidates });
  const response = await answer(post(`${governed.url}${GEMINI}:generateContent`, {}), given);
  const { settle } = await readRecord(governed, response);
  expect(settle).toMatchObject({ costMicros: STANDARD + 20_000, inputTokens: 21_000 });
});

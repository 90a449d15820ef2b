// What providers bill for a response at their published prices.

import { describe, expect, test } from 'vitest';
import { LEARNED, STRICT } from '../../../../core/call/cost.ts';
import { UNIT_INDEX } from '../../../../core/call/unit.ts';
import { Estimator } from '../../../../core/estimate/estimator.ts';
import { messages } from '../../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { createModelMeter } from '../../../../sidecar/protocol/meter/model-meter.ts';
import { chat } from '../../../../sidecar/protocol/openai/chat/endpoint.ts';
import { responses } from '../../../../sidecar/protocol/openai/responses/endpoint.ts';
import type { Endpoint, Seller } from '../../../../sidecar/protocol/protocol.ts';
import { startPrices } from '../../../prices.ts';
import { bytewise } from '../cuts.ts';
import { factsOf, factsWith, PLAIN, STREAM } from '../transcript.ts';

const meter = createModelMeter(new Estimator(), startPrices().prices);

/** The cost in dollars of a call whose response has these chunks. */
function billOf(
  endpoint: Endpoint,
  model: string,
  answer: readonly Buffer[],
  { stream = false, seller }: { stream?: boolean; seller?: Seller } = {},
): number | undefined {
  const body = { model, stream, messages: [{ role: 'user', content: 'hi' }], input: 'hi', max_tokens: 100 };
  const facts = factsOf(endpoint.parseRequest(Buffer.from(JSON.stringify(body))));
  const reader = endpoint.createUsageReader(factsWith({ stream }), stream ? STREAM : PLAIN);
  for (const chunk of answer) reader.push(chunk);
  reader.end();
  const usage = reader.usage();
  const micros =
    usage && meter.open(facts, { ...facts, seller, isRegional: false }, 'a').reported(usage).use.spendMicros;
  return micros === undefined ? undefined : micros / 1e6;
}

type Bill = {
  /** The item being billed. */
  readonly of: string;
  readonly endpoint: Endpoint;
  readonly asked: string;
  readonly answer: object;
  readonly dollars: number;
};

const CLAUDE = 'platform.claude.com/docs/en/about-claude/pricing';
const OPENAI = 'developers.openai.com/api/docs/pricing';

const BILLS: Readonly<Record<string, readonly Bill[]>> = {
  [CLAUDE]: [
    {
      of: 'a cache write for an hour: $6 a million, for 5 minutes $3.75',
      endpoint: messages,
      asked: 'claude-sonnet-4-5',
      answer: {
        model: 'claude-sonnet-4-5',
        usage: {
          input_tokens: 0,
          cache_creation_input_tokens: 120_000,
          cache_creation: { ephemeral_5m_input_tokens: 20_000, ephemeral_1h_input_tokens: 100_000 },
          output_tokens: 0,
        },
      },
      dollars: 0.675,
    },
    {
      of: 'fast mode: $8 and $40 a million',
      endpoint: messages,
      asked: 'claude-opus-5-5',
      answer: {
        model: 'claude-opus-5-5',
        usage: { input_tokens: 1_000, output_tokens: 500, service_tier: 'standard', speed: 'fast' },
      },
      dollars: 0.028,
    },
    {
      of: 'a batch: half price',
      endpoint: messages,
      asked: 'claude-opus-5-5',
      answer: {
        model: 'claude-opus-5-5',
        usage: { input_tokens: 1_000, output_tokens: 500, service_tier: 'batch' },
      },
      dollars: 0.007,
    },
    {
      of: 'a prompt above 100,000 tokens: $0.50 and $2.50 a million for the entire call',
      endpoint: messages,
      asked: 'claude-haiku-5-5',
      answer: {
        model: 'claude-haiku-5-5-20261001',
        usage: { input_tokens: 100, cache_read_input_tokens: 150_000, output_tokens: 1_000 },
      },
      dollars: 0.010_05,
    },
    {
      of: 'three web searches: $10 a thousand',
      endpoint: messages,
      asked: 'claude-sonnet-5',
      answer: {
        model: 'claude-sonnet-5',
        usage: { input_tokens: 1_000, output_tokens: 100, server_tool_use: { web_search_requests: 3 } },
      },
      dollars: 0.033,
    },
    {
      of: 'an advisor: $4 and $20 a million, beside $2 and $10 for the model that it advises',
      endpoint: messages,
      asked: 'claude-sonnet-5',
      answer: {
        model: 'claude-sonnet-5',
        usage: {
          input_tokens: 1_000,
          output_tokens: 100,
          server_tool_use: { web_search_requests: 1 },
          iterations: [
            { type: 'message', input_tokens: 1_000, output_tokens: 100 },
            { type: 'advisor_message', model: 'claude-opus-5-5', input_tokens: 1_000, output_tokens: 500 },
          ],
        },
      },
      dollars: 0.027,
    },
    {
      of: 'inference in the US: 10 percent more',
      endpoint: messages,
      asked: 'claude-opus-5-5',
      answer: {
        model: 'claude-opus-5-5',
        usage: { input_tokens: 1_000, output_tokens: 500, inference_geo: 'us' },
      },
      dollars: 0.0154,
    },
    {
      of: 'the serving model',
      endpoint: messages,
      asked: 'claude-fable-5-2',
      answer: { model: 'claude-opus-5-5', usage: { input_tokens: 1_000, output_tokens: 500 } },
      dollars: 0.014,
    },
  ],
  [OPENAI]: [
    {
      of: 'priority: $2.50, $0.25 and $20 a million',
      endpoint: chat,
      asked: 'gpt-5',
      answer: {
        model: 'gpt-5-2025-08-07',
        usage: {
          prompt_tokens: 3_000,
          prompt_tokens_details: { cached_tokens: 1_000 },
          completion_tokens: 100,
        },
        service_tier: 'priority',
      },
      dollars: 0.007_25,
    },
    {
      of: 'flex: half price',
      endpoint: responses,
      asked: 'gpt-6-sol',
      answer: {
        id: 'resp_1',
        status: 'completed',
        model: 'gpt-6-sol',
        service_tier: 'flex',
        usage: { input_tokens: 1_000, output_tokens: 500 },
      },
      dollars: 0.0035,
    },
    {
      of: 'a prompt above 272,000 tokens: 2x for input and caches, 1.5x for output',
      endpoint: responses,
      asked: 'gpt-6.2-sol',
      answer: {
        id: 'resp_1',
        status: 'completed',
        model: 'gpt-6.2-sol',
        usage: {
          input_tokens: 300_000,
          input_tokens_details: { cached_tokens: 200_000 },
          output_tokens: 1_000,
        },
      },
      dollars: 0.455,
    },
    {
      of: 'two web searches: $10 a thousand',
      endpoint: responses,
      asked: 'gpt-6.2-sol',
      answer: {
        id: 'resp_1',
        status: 'completed',
        model: 'gpt-6.2-sol',
        tool_usage: { image_gen: { input_tokens: 0 }, web_search: { num_requests: 2 } },
        usage: { input_tokens: 1_000, output_tokens: 100 },
      },
      dollars: 0.023,
    },
    {
      of: 'two file searches and a web search: $2.50 a thousand',
      endpoint: responses,
      asked: 'gpt-6.2-sol',
      answer: {
        id: 'resp_1',
        status: 'completed',
        model: 'gpt-6.2-sol',
        tools: [{ type: 'file_search' }],
        output: [
          { type: 'file_search_call', queries: ['a', 'b'] },
          { type: 'web_search_call' },
          { type: 'file_search_call', queries: ['c'] },
        ],
        tool_usage: { web_search: { num_requests: 1 } },
        usage: { input_tokens: 1_000, output_tokens: 100 },
      },
      dollars: 0.018,
    },
  ],
};

/** The same response as a stream. */
function asStream(endpoint: Endpoint, answer: Readonly<Record<string, unknown>>): Buffer {
  const events =
    endpoint === messages
      ? [
          { type: 'message_start', message: { ...answer, content: [] } },
          {
            type: 'message_delta',
            delta: {},
            usage: { output_tokens: (answer.usage as { output_tokens: number }).output_tokens },
          },
        ]
      : [endpoint === chat ? { ...answer, choices: [] } : { type: 'response.completed', response: answer }];
  return Buffer.from(events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join(''));
}

describe.each(Object.entries(BILLS))('the prices documented at %s', (_source, bills) => {
  test.each(bills)('are charged for: $of', ({ endpoint, asked, answer, dollars }) => {
    const plain = Buffer.from(JSON.stringify(answer));
    expect(billOf(endpoint, asked, [plain])).toBe(dollars);
    expect(billOf(endpoint, asked, bytewise(plain))).toBe(dollars);
    expect(billOf(endpoint, asked, [asStream(endpoint, { ...answer })], { stream: true })).toBe(dollars);
  });
});

describe('a call priced according to developers.openai.com/api/docs/guides/data-residency', () => {
  const facts = (fields: object) =>
    factsOf(
      responses.parseRequest(Buffer.from(JSON.stringify({ model: 'gpt-6.2-sol', input: 'hi', ...fields }))),
    );

  test('costs 10 percent more at a regional host', () => {
    const usage = { inputTokens: 1_000, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 100 };
    const spent = [false, true].map((isRegional) => {
      const call = meter.open(facts({}), { ...facts({}), isRegional }, 'a');
      return call.reported(usage).use.spendMicros;
    });
    expect(spent).toEqual([3_000, 3_300]);
  });
});

test('a truncated stream that has reported 0 input tokens is charged the estimated input', () => {
  const body = { model: 'claude-sonnet-4-5', stream: true, messages: [{ role: 'user', content: 'hi' }] };
  const facts = factsOf(messages.parseRequest(Buffer.from(JSON.stringify(body))));
  const call = meter.open(facts, { ...facts, isRegional: false }, 'a');
  const zeros = { inputTokens: 0, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 0 };
  expect(call.guessed(100, zeros).tokens).toEqual(call.guessed(100, undefined).tokens);
  expect(call.guessed(100, { ...zeros, cacheReadTokens: 5 }).tokens).toMatchObject({
    input: 0,
    cacheReads: 5,
  });
});

test.each([
  [responses, { service_tier: 'priority' }, 'gpt-6.2-sol'],
  [chat, { service_tier: 'priority' }, 'gpt-6.2-sol'],
  [messages, { speed: 'fast' }, 'claude-opus-5-5'],
])('reserves the price of the requested service tier', (endpoint, tier, model) => {
  const body = { model, input: 'hi', messages: [{ role: 'user', content: 'hi' }], max_tokens: 100 };
  const [plain = 0, fast] = [body, { ...body, ...tier }].map((asked) => {
    const facts = factsOf(endpoint.parseRequest(Buffer.from(JSON.stringify(asked))));
    const call = meter.open(facts, { ...facts, body: Buffer.alloc(100), isRegional: false }, 'new');
    return call.cost[LEARNED + UNIT_INDEX.USD];
  });
  expect(plain).toBeGreaterThan(0);
  expect(fast).toBe(2 * plain);
});

describe('a stream that is cut off', () => {
  const open = () => {
    const body = {
      model: 'claude-sonnet-4-5',
      stream: true,
      max_tokens: 30_000,
      messages: [{ role: 'user', content: 'word '.repeat(900) }],
    };
    const facts = factsOf(messages.parseRequest(Buffer.from(JSON.stringify(body))));
    return createModelMeter(new Estimator(), startPrices().prices).open(
      facts,
      { ...facts, isRegional: false },
      'a',
    );
  };

  test.each([
    [4_000, 100],
    [60_000, 100 + 60 * 70],
    [600_000, 30_000],
  ])(
    'is charged for thinking time if the provider stops generating (%d ms: %d output tokens)',
    (ranMs, tokens) => {
      const call = open();
      call.progress(0, ranMs);
      const cutOff = { mayContinue: false, isStrict: false, ranMs };
      expect(call.guessed(300, undefined, 30_000, cutOff).tokens.output).toBe(tokens);
    },
  );

  test.each([
    { mayContinue: true, ranMs: 0 },
    { mayContinue: false, ranMs: 30_000 },
  ])('is charged exactly its strict reservation: %j', (cutOff) => {
    const call = open();
    const { spendMicros } = call.guessed(300, undefined, 30_000, { ...cutOff, isStrict: true });
    expect(spendMicros).toBe(call.cost[STRICT + UNIT_INDEX.USD]);
  });
});

test.each([
  [
    'one report',
    [
      {
        prompt_tokens: 1_000,
        completion_tokens: 1_000,
        completion_tokens_details: { reasoning_tokens: 900 },
      },
    ],
  ],
  ['a count beside the output', [{ prompt_tokens: 1_000, completion_tokens: 100, reasoning_tokens: 900 }]],
  [
    'a report after that of the input',
    [{ prompt_tokens: 1_000 }, { completion_tokens: 1_000, reasoning_tokens: 900 }],
  ],
  [
    'a report before that of the input',
    [{ completion_tokens: 1_000, reasoning_tokens: 900 }, { prompt_tokens: 1_000 }],
  ],
])("with reasoning in %s, Qwen's output costs 4 USD a million instead of 1.20", (_, reports) => {
  const events = reports.map((usage) => Buffer.from(`data: ${JSON.stringify({ choices: [], usage })}\n\n`));
  expect(
    billOf(chat, 'qwen-plus', events, { stream: true, seller: { name: 'alibaba', billing: 'list' } }),
  ).toBe(0.0044);
});

// Compatible servers may report usage and cost in different places than the original provider.

import { describe, expect, it } from 'vitest';
import { messages } from '../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { generate } from '../../../sidecar/protocol/gemini/generate/endpoint.ts';
import { chat } from '../../../sidecar/protocol/openai/chat/endpoint.ts';
import { embeddings } from '../../../sidecar/protocol/openai/embeddings/endpoint.ts';
import { responses } from '../../../sidecar/protocol/openai/responses/endpoint.ts';
import type { Endpoint } from '../../../sidecar/protocol/protocol.ts';
import { coarseAndFine } from './cuts.ts';
import { factsWith, PLAIN, type Reading, readFixture, readThrough, STREAM } from './transcript.ts';

const gemini = generate('gemini-2.5-pro', true);

function readEvents(endpoint: Endpoint, events: readonly object[]): Reading {
  const stream = events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join('');
  return readThrough(endpoint.createUsageReader(factsWith({ stream: true }), STREAM), [Buffer.from(stream)]);
}

function readPlain(endpoint: Endpoint, answer: object): Reading {
  return readThrough(endpoint.createUsageReader(factsWith(), PLAIN), [Buffer.from(JSON.stringify(answer))]);
}

describe('a zero or missing count in a later usage report', () => {
  const COUNTED = { inputTokens: 40, cacheReadTokens: 10, outputTokens: 7 };

  it.each<[string, Endpoint, (input?: number, cached?: number, output?: number) => object]>([
    [
      'chat',
      chat,
      (prompt_tokens, cached_tokens, completion_tokens) => ({
        usage: { prompt_tokens, completion_tokens, prompt_tokens_details: { cached_tokens } },
      }),
    ],
    [
      'responses',
      responses,
      (input_tokens, cached_tokens, output_tokens) => ({
        response: { usage: { input_tokens, output_tokens, input_tokens_details: { cached_tokens } } },
      }),
    ],
    [
      'Gemini',
      gemini,
      (promptTokenCount, cachedContentTokenCount, candidatesTokenCount) => ({
        usageMetadata: { promptTokenCount, cachedContentTokenCount, candidatesTokenCount },
      }),
    ],
  ])('does not reduce the usage: %s', (_api, endpoint, report) => {
    for (const reports of [
      [report(50, 10, 7), report(0, 0, 0)],
      [report(50, 10, 1), report(0, 0, 7)],
      [report(50, 10), report(undefined, undefined, 7)],
      [report(60, 0, 9), report(50, 10, 7)],
    ])
      expect(readEvents(endpoint, reports).usage).toMatchObject(COUNTED);
  });
});

describe('the usage reader', () => {
  it('reads web searches that a message reports separately', () => {
    const { usage } = readEvents(messages, [
      { usage: { input_tokens: 50, output_tokens: 7 } },
      { usage: { server_tool_use: { web_search_requests: 2 } } },
    ]);
    expect(usage).toMatchObject({ inputTokens: 50, outputTokens: 7, webSearches: 2 });
  });

  it.each(['cached_tokens', 'prompt_cache_hit_tokens'])(
    'reads cached tokens reported as %s separately from the prompt',
    (name) => {
      const { usage } = readPlain(chat, { usage: { prompt_tokens: 50, completion_tokens: 7, [name]: 10 } });
      expect(usage).toMatchObject({ inputTokens: 40, cacheReadTokens: 10 });
    },
  );

  it.each([{ total_tokens: 50 }, { prompt_tokens: 0, total_tokens: 50 }])(
    'reads input tokens from embeddings that report %j',
    (usage) => {
      expect(readPlain(embeddings, { data: [], usage }).usage).toMatchObject({
        inputTokens: 50,
        outputTokens: 0,
      });
    },
  );

  it.each([
    { prompt_tokens: '50', completion_tokens: '7', prompt_tokens_details: { cached_tokens: '10' } },
    { input_tokens: 50, output_tokens: 7, input_tokens_details: { cached_tokens: 10 } },
    { prompt_tokens: 50, completion_tokens: 7, cached_tokens: 10, input_tokens: 0, output_tokens: 0 },
    { prompt_tokens: 50, completion_tokens: 7, cached_tokens: 10, input_tokens: 50, output_tokens: 7 },
  ])('reads a chat completion or response that reports %j', (usage) => {
    for (const reading of [
      readPlain(chat, { usage }),
      readEvents(chat, [{ usage }]),
      readPlain(responses, { usage }),
    ])
      expect(reading.usage).toMatchObject({ inputTokens: 40, cacheReadTokens: 10, outputTokens: 7 });
  });

  it.each([
    (usage: object) => ({ choices: [{ delta: { content: 'b' }, usage }], usage: null }),
    (usage: object) => ({
      choices: [{ usage, delta: { content: 'b' }, finish_reason: 'stop' }],
      usage: null,
    }),
    (usage: object) => ({ choices: [{ delta: { content: 'b' }, finish_reason: null, usage }], usage: null }),
    (usage: object) => ({ usage, choices: [{ delta: { content: 'b' }, usage: null }] }),
    (usage: object) => ({
      choices: [{ delta: { content: 'b' }, usage: null }],
      x_groq: { usage },
      usage: null,
    }),
  ])('reads usage next to text, even if a null field with the same name follows (%#)', (toChunk) => {
    const first = { choices: [{ delta: { content: 'a' } }], usage: null };
    const { usage } = readEvents(chat, [first, toChunk({ prompt_tokens: 50, completion_tokens: 7 })]);
    expect(usage).toMatchObject({ inputTokens: 50, outputTokens: 7 });
  });

  it('is not confused by tools and metadata that reuse the usage field names', () => {
    const response = {
      tools: [{ parameters: { properties: { delta: { description: 'how far' } } } }],
      metadata: { response: 'short' },
      usage: { input_tokens: 50, output_tokens: 7 },
    };
    expect(readEvents(responses, [{ response }])).toMatchObject({
      usage: { inputTokens: 50 },
      outputBytes: 0,
    });
  });

  it('reads a model and tier that appear only in text chunks', () => {
    const { usage } = readEvents(chat, [
      { model: '', choices: [] },
      { model: 'gpt-5-mini', service_tier: 'flex', choices: [{ delta: { content: 'Yes' } }] },
      { model: '', choices: [], usage: { prompt_tokens: 50, completion_tokens: 7 } },
    ]);
    expect(usage).toMatchObject({ model: 'gpt-5-mini', tier: 'flex' });
  });
});

describe('the web search count of a response', () => {
  const search = (type: string): object => ({ type: 'web_search_call', action: { type } });
  const output = [search('search'), search('open_page'), search('find_in_page'), { type: 'web_search_call' }];
  const response = { output, usage: { input_tokens: 50, output_tokens: 7 } };

  it.each([
    ['the number of search items if the response reports no count', response, 2],
    [
      'the number of search items even after a long string',
      { instructions: 'a'.repeat(70_000), ...response },
      2,
    ],
    [
      'the reported count if there is one',
      { ...response, tool_usage: { web_search: { num_requests: 0 } } },
      0,
    ],
  ])('is %s', (_rule, answer, webSearches) => {
    for (const chunks of coarseAndFine(Buffer.from(JSON.stringify(answer))))
      expect(readThrough(responses.createUsageReader(factsWith(), PLAIN), chunks).usage).toMatchObject({
        webSearches,
      });
    expect(readEvents(responses, [{ response: answer }, { response: answer }]).usage).toMatchObject({
      webSearches,
    });
  });
});

describe('the text of an event that is too long to buffer', () => {
  const text = 'a'.repeat(100_000);

  it.each<[string, Endpoint, object]>([
    ['chat', chat, { choices: [{ delta: { role: 'assistant', content: text, images: [text] } }] }],
    ['a tool call', chat, { choices: [{ delta: { tool_calls: [{ function: { arguments: text } }] } }] }],
    ['completions', chat, { choices: [{ text }] }],
    ['responses', responses, { type: 'response.output_text.delta', delta: text }],
    ['messages', messages, { type: 'content_block_delta', delta: { type: 'text_delta', text } }],
  ])('counts as output: %s', (_api, endpoint, event) => {
    expect(readEvents(endpoint, [event]).outputBytes).toBe(text.length);
  });
});

describe.each([
  ['openai-text.sse', chat, STREAM],
  ['openai-plain.json', chat, PLAIN],
  ['anthropic-text.sse', messages, STREAM],
  ['anthropic-plain.json', messages, PLAIN],
])('the response %s', (fixture, endpoint, head) => {
  const body = Buffer.concat([Buffer.from('\n'), readFixture(fixture)]);
  const labelled = readThrough(endpoint.createUsageReader(factsWith({ stream: head === STREAM }), head), [
    body,
  ]);

  it.each([
    [true, 'application/json'],
    [true, 'text/plain'],
    [false, 'text/event-stream'],
  ])(
    'is parsed by its actual format, not its declared one (stream: %s, content type: %s)',
    (stream, contentType) => {
      expect(labelled.usage).toBeDefined();
      for (const chunks of coarseAndFine(body)) {
        const reader = endpoint.createUsageReader(factsWith({ stream }), { ...head, contentType });
        expect(readThrough(reader, chunks)).toEqual(labelled);
      }
    },
  );
});

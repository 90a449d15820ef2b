// Tests the ways in which self-hosted model servers differ from the providers whose APIs they imitate.

import { describe, expect, it } from 'vitest';
import { renderUsageTable } from '../../../cli/terminal/usage-table.ts';
import {
  llamaServer,
  ollama,
  PROMPT_TOKENS,
  type StandIn,
  startOwnServer,
  UNCAPPED,
  usageOf,
} from './own-servers.ts';

const REQUESTS = '{name: requests, unit: Requests, rates: [{limit: 1k, window: 1h}]}';
const TOKENS = '{name: tokens, unit: TotalTokens, rates: [{limit: 1M, window: 1h}]}';
const USD = '{name: usd, unit: USD, budget: {limit: "1", period: Total}}';
const strict = (limit: number): string =>
  `{name: out, unit: OutputTokens, reserve: Strict, budget: {limit: ${limit}, period: Total}}`;

const UNNAMED = 'openai=URL/v1';

describe('a strict limit', () => {
  it.each([
    ['openai=ollama+URL/v1', { max_completion_tokens: 15 }],
    ['openai=ollama+URL/v1', { model: 'gpt-4', max_completion_tokens: 15 }],
    [UNNAMED, { max_completion_tokens: 15, stream: true }],
    [UNNAMED, { max_completion_tokens: 15, max_tokens: null }],
    [UNNAMED, { max_completion_tokens: 15, max_tokens: -1 }],
  ])('is enforced at Ollama (upstream: %s, request: %j)', async (named, body) => {
    const server = await startOwnServer(ollama, named, strict(20));
    await server.ask(body);
    expect(server.usage()).toMatchObject([{ outputTokens: 15 }]);
  });

  it.each([
    ['chat/completions', { max_tokens: 0 }, 'max_tokens'],
    ['chat/completions', { max_tokens: 0, echo: true }, 'max_tokens'],
    ['completions', { max_tokens: 0, prompt: 'a', echo: true }, 'max_tokens'],
    ['responses', { max_output_tokens: 0 }, 'max_output_tokens'],
  ])('treats a cap of 0 as no cap at %s', async (path, body, field) => {
    const server = await startOwnServer(ollama, 'openai=ollama+URL/v1', strict(900));
    await server.ask(body, `/openai/v1/${path}`);
    expect(server.seen[0]?.body[field]).toBe(900);
  });

  it.each([
    ['chat/completions', { max_tokens: 5, n_predict: -1 }],
    ['chat/completions', { max_tokens: '5' }],
    ['responses', { max_output_tokens: 5, n_predict: -1 }],
    ['responses', { max_output_tokens: 5, max_completion_tokens: -1 }],
  ])('is enforced at llama-server (route: %s, request: %j)', async (path, body) => {
    const server = await startOwnServer(llamaServer, UNNAMED, strict(20));
    await server.ask(body, `/openai/v1/${path}`);
    expect(server.usage()).toMatchObject([{ outputTokens: 5 }]);
  });

  it('is enforced at llama-server for an echo request with an unlimited cap', async () => {
    const server = await startOwnServer(llamaServer, UNNAMED, strict(900));
    await server.ask({ prompt: 'a', echo: true, max_tokens: 0, n_predict: -1 }, '/openai/v1/completions');
    expect(server.seen[0]?.body.n_predict).toBe(900);
  });

  it('falls back to one output cap field if the provider rejects two, and probes once per model', async () => {
    const oneCap: StandIn = (body, path) => ('max_tokens' in body ? 400 : llamaServer(body, path));
    const server = await startOwnServer(oneCap, UNNAMED, strict(900));
    for (const model of ['a', 'a', 'gpt-5', 'b'])
      await server.ask({ model, max_completion_tokens: 5, stream: true });
    expect(server.seen.map(({ body }) => [body.model, body.max_tokens])).toEqual([
      ['a', 5],
      ['a', undefined],
      ['a', undefined],
      ['gpt-5', undefined],
      ['b', 5],
      ['b', undefined],
    ]);
    expect(server.usage().map(({ outputTokens }) => outputTokens)).toEqual([10, 5, 5]);
  });

  it('still sends both output cap fields for a small cap after the server has rejected a large cap', async () => {
    const smallContext: StandIn = (body, path) => (Number(body.max_tokens) > 100 ? 400 : ollama(body, path));
    const server = await startOwnServer(smallContext, UNNAMED, strict(900));
    for (const cap of [500, 15]) await server.ask({ max_completion_tokens: cap });
    expect(server.usage()).toMatchObject([{ outputTokens: UNCAPPED + 15 }]);
  });

  it('still sends both output cap fields to a server that rejects only include_usage', async () => {
    const withoutOption: StandIn = (body, path) => (body.stream_options ? 400 : ollama(body, path));
    const server = await startOwnServer(withoutOption, UNNAMED, strict(20));
    await server.ask({ max_completion_tokens: 15, stream: true });
    expect(server.seen.at(-1)?.body.max_tokens).toBe(15);
    expect(server.usage()).toMatchObject([{ outputTokens: 15, estimatedCalls: 1 }]);
  });

  it('is the only kind of limit that adds a cap field to the request', async () => {
    const server = await startOwnServer(ollama, 'openai=ollama+URL/v1', TOKENS);
    await server.ask({ max_completion_tokens: 15 });
    expect(server.seen[0]?.body).toEqual({ model: 'smol', max_completion_tokens: 15 });
  });
});

describe('the output tokens of multiple choices', () => {
  it.each([{ n: 3 }, { n_cmpl: 3 }])('are summed in a llama-server stream with %j', async (choices) => {
    const server = await startOwnServer(llamaServer, UNNAMED, TOKENS);
    const { text } = await server.ask({ ...choices, max_tokens: 8, stream: true });
    expect(text).not.toContain('"choices":[]');
    expect(server.usage()).toMatchObject([{ inputTokens: 3 * PROMPT_TOKENS, outputTokens: 24 }]);
    expect(server.usage()[0]).not.toHaveProperty('estimatedCalls');
  });

  it('are summed if the request is compressed', async () => {
    const server = await startOwnServer(llamaServer, UNNAMED, TOKENS);
    await server.askCompressed({ n: 3, max_tokens: 8, stream: true });
    expect(server.usage()).toMatchObject([{ inputTokens: 3 * PROMPT_TOKENS, outputTokens: 24 }]);
  });

  it("are estimated for a non-streamed llama-server response, which reports only one choice's tokens", async () => {
    const server = await startOwnServer(llamaServer, UNNAMED, TOKENS);
    await server.ask({ n: 3, max_tokens: 8 });
    expect(server.usage()).toMatchObject([
      { inputTokens: 3 * PROMPT_TOKENS, outputTokens: 24, estimatedCalls: 1 },
    ]);
  });

  it.each([
    ['once', [16]],
    ['cumulatively', [8, 16]],
  ])('are counted once if the server reports their total %s', async (_how, counts) => {
    const together: StandIn = () => counts.map((tokens) => ({ choices: [], usage: usageOf(tokens) }));
    const server = await startOwnServer(together, UNNAMED, TOKENS);
    await server.ask({ n: 2, stream: true });
    expect(server.usage()).toMatchObject([{ inputTokens: PROMPT_TOKENS, outputTokens: 16 }]);
  });
});

describe('a stream without a token limit', () => {
  it('is counted exactly if the server type is configured', async () => {
    const server = await startOwnServer(ollama, 'openai=ollama+URL/v1', REQUESTS);
    await server.ask({ stream: true });
    expect(renderUsageTable(server.usage())).toMatch(/ 22 +73 +[\d.]+\n$/);
  });

  it('is estimated, up to its output cap, if the server type is not configured, and is marked as an estimate', async () => {
    const server = await startOwnServer(ollama, UNNAMED, REQUESTS);
    await server.ask({ stream: true, max_tokens: 60 });
    expect(renderUsageTable(server.usage())).toMatch(/ ~\d+ +~60 .*\n~ includes an estimate for 1 call /);
  });

  it.each([
    ['may ignore', 'smol'],
    ['has ignored', 'gpt-3.5-turbo'],
  ])('is estimated above its output cap if the server %s the cap', async (_how, model) => {
    const server = await startOwnServer(ollama, UNNAMED, REQUESTS);
    await server.ask({ model, stream: true, max_completion_tokens: 5 });
    expect(server.usage()[0]?.outputTokens).toBeGreaterThanOrEqual(UNCAPPED);
  });
});

describe('a URL without /v1', () => {
  const atRoot: StandIn = (body, path) => ollama(body, `/v1${path}`);

  it.each([
    ['ollama', ollama, ['/completions', '/v1/completions', '/v1/completions']],
    ['vllm', atRoot, ['/completions', '/completions']],
    ['llamacpp', llamaServer, ['/v1/completions', '/v1/completions']],
  ])('reaches the OpenAI-compatible API at %s', async (api, standIn, paths) => {
    const server = await startOwnServer(standIn, `openai=${api}+URL`, TOKENS);
    for (const prompt of ['a', 'b']) await server.ask({ prompt }, '/openai/v1/completions');
    expect(server.seen.map(({ path }) => path)).toEqual(paths);
    expect(server.usage()).toMatchObject([{ admitted: 2, outputTokens: 2 * UNCAPPED }]);
  });
});

describe('llama.cpp support', () => {
  it('does not let any route go uncounted under a token limit', async () => {
    const server = await startOwnServer(llamaServer, 'llamacpp=llamacpp+URL', TOKENS);
    const passing = ['/v1/chat/completions', '/chat/completions', '/v1/completions', '/tokenize'];
    const denied = ['/completion', '/completions', '/infill', '/embedding', '/embeddings'];
    for (const path of [...passing, ...denied]) await server.ask({}, `/llamacpp${path}`);
    expect(server.seen.map(({ path }) => path)).toEqual(passing);
    expect(server.usage()).toMatchObject([
      { subject: 'smol', outputTokens: 3 * UNCAPPED, spendMicros: 0 },
      { refused: denied.length },
    ]);
  });

  it('does not affect a tool server that is named llamacpp', async () => {
    const noTool = '{name: x, match: {tools: [tokenize]}, unit: ToolCalls, rates: [{limit: 0, window: 1h}]}';
    const server = await startOwnServer(llamaServer, 'llamacpp=URL', noTool);
    expect((await server.ask({}, '/upstream/llamacpp/tokenize')).status).toBe(403);
  });
});

it('the denial for an unpriced local model suggests the flag for declaring a self-hosted server', async () => {
  const server = await startOwnServer(ollama, UNNAMED, USD);
  expect((await server.ask({})).text).toContain(
    `--upstream openai=ollama+${server.origin}/v1 (or llamacpp+, vllm+)`,
  );
});

describe('a route that Flyball cannot read', () => {
  const costing = (inputPerMTok: string) => ({ inputPerMTok, outputPerMTok: '0' });

  it.each([
    ['llamacpp', '/completion', undefined, 200],
    ['llamacpp', '/infill', { 'llamacpp/*': costing('0') }, 200],
    ['vllm', '/v1/videos', undefined, 200],
    ['vllm', '/invocations', { 'gpt-4o': costing('2') }, 200],
    ['vllm', '/invocations', { 'vllm/smol': costing('1') }, 403],
    ['llamacpp', '/completion', { smol: 'gpt-4o' }, 403],
    ['llamacpp', '/completion', { '*': costing('1') }, 403],
    ['ollama', '/api/experimental/web_search', undefined, 403],
    ['openai', '/v1/rerank', undefined, 403],
  ])(
    'passes a dollar budget only if nothing is billed: %s %s with prices %j',
    async (api, path, models, status) => {
      const server = await startOwnServer(() => ({}), `own=${api}+URL`, USD, models);
      expect((await server.ask({}, `/upstream/own${path}`)).status).toBe(status);
      expect(server.usage()[0]).not.toHaveProperty('unpricedCalls');
    },
  );

  it('passes a dollar budget that is spent', async () => {
    const server = await startOwnServer(llamaServer, 'own=llamacpp+URL', USD, { 'gpt-4o': costing('90000') });
    const statuses = [];
    for (const path of ['/v1/chat/completions', '/v1/chat/completions', '/completion'])
      statuses.push((await server.ask({ model: 'gpt-4o' }, `/upstream/own${path}`)).status);
    expect(statuses.map((status) => status === 200)).toEqual([true, false, true]);
  });
});

describe('reranking, scoring and classification', () => {
  const scorer: StandIn = () => ({
    results: [{ index: 0, document: { text: 'a' } }],
    usage: { total_tokens: 900 },
  });

  it.each([
    ['vllm', '/v1/rerank', { query: 'a', documents: ['b', 'c'] }],
    ['vllm', '/v2/rerank', { query: 'a', documents: [{ text: 'b' }] }],
    ['vllm', '/score', { text_1: 'a', text_2: ['b'] }],
    ['vllm', '/classify', { input: 'a' }],
    ['vllm', '/pooling', { messages: [{ role: 'user', content: 'a' }] }],
    ['llamacpp', '/reranking', { query: 'a', texts: ['b'] }],
  ])('are charged the tokens that %s reports at %s', async (api, path, body) => {
    const prices = { smol: { inputPerMTok: '2', outputPerMTok: '9' } };
    for (const limit of [TOKENS, USD]) {
      const server = await startOwnServer(scorer, `own=${api}+URL`, limit, prices);
      expect((await server.ask(body, `/upstream/own${path}`)).status).toBe(200);
      expect(server.usage()).toMatchObject([
        { subject: 'smol', inputTokens: 900, outputTokens: 0, spendMicros: 1_800 },
      ]);
    }
  });

  it('are estimated with the query once for each document, if the server reports no usage', async () => {
    const estimateFor = async (documents: number): Promise<number> => {
      const server = await startOwnServer(() => ({ results: [] }), 'own=llamacpp+URL', TOKENS);
      await server.ask(
        { query: 'word '.repeat(1_000), texts: Array(documents).fill('b') },
        '/upstream/own/rerank',
      );
      return server.usage()[0]?.inputTokens ?? 0;
    };
    expect((await estimateFor(10)) / (await estimateFor(1))).toBeCloseTo(10, 0);
  });
});

describe('a copy of an Ollama model', () => {
  const zero = (match: string): string =>
    `{name: ban, match: ${match}, unit: Requests, rates: [{limit: 0, window: 1h}]}`;

  it.each([
    [zero('{models: ["big*"]}'), 403],
    [zero(`{kinds: [LLM], when: 'call.model != "smol"'}`), 403],
    ['{name: each, per: [model], unit: TotalTokens, rates: [{limit: 1M, window: 1h}]}', 403],
    [zero('{models: ["gpt-5*"], upstreams: [openai]}'), 200],
    [zero('{models: ["big*"], agents: [other]}'), 200],
    [USD, 200],
  ])('is denied if a limit could be escaped by its name: %s', async (limit, status) => {
    const server = await startOwnServer(() => 200, 'ollama=ollama+URL', limit);
    for (const path of ['/upstream/ollama/api/copy', '/upstream/ollama/api/create'])
      expect((await server.ask({ source: 'big', destination: 'smol' }, path)).status).toBe(status);
  });
});

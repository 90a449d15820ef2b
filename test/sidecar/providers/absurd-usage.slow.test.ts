// A faulty server may report any usage. No report may put a budget into a debt that can never be repaid.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { readRecord, readUsed } from '../front-ends/http/books.ts';
import { policyOf, startGoverned } from '../governed.ts';
import { post } from './world.ts';

const BUDGETS = [
  '{name: tokens, per: [], unit: TotalTokens, budget: {limit: 100M, period: Total}}',
  '{name: usd, per: [], unit: USD, budget: {limit: "1000", period: Total}}',
];

const ASKED = { model: 'gpt-4o-mini', max_tokens: 50, stream: false, messages: [], input: 'a', prompt: 'a' };
const CLAUDE = 'anthropic.claude-sonnet-4-5-20250929-v1:0';
const CHAT = '"prompt_tokens":5,"completion_tokens":5';

/**
 * A path and its response, with N as a placeholder for the count. Every response also has the count in Bedrock's
 * headers.
 */
const REPORTS = [
  ['/openai/v1/chat/completions', '{"usage":{"prompt_tokens":N,"completion_tokens":5}}'],
  ['/openai/v1/chat/completions', `{"usage":{${CHAT},"total_tokens":N}}`],
  ['/openai/v1/responses', '{"usage":{"input_tokens":5,"output_tokens":N}}'],
  [
    '/openai/v1/responses',
    '{"usage":{"input_tokens":5},"tool_usage":{"image_gen":{"input_tokens":5,"output_tokens":N}}}',
  ],
  ['/openai/v1/embeddings', '{"usage":{"prompt_tokens":N}}'],
  ['/anthropic/v1/messages', '{"usage":{"input_tokens":5,"cache_read_input_tokens":N,"output_tokens":5}}'],
  [
    '/anthropic/v1/messages',
    '{"model":"claude-opus-4-6","usage":{"input_tokens":5,"server_tool_use":{"web_search_requests":N}}}',
  ],
  ['/gemini/v1beta/models/gemini-2.5-flash:generateContent', '{"usageMetadata":{"promptTokenCount":N}}'],
  [
    '/vertex/v1/publishers/google/models/text-embedding-005:predict',
    '{"predictions":[{"embeddings":{"statistics":{"token_count":N}}}]}',
  ],
  [`/bedrock/model/${CLAUDE}/converse`, '{"usage":{"inputTokens":5,"outputTokens":N}}'],
  [`/bedrock/model/${CLAUDE}/invoke`, '{"content":[]}'],
  ['/ollama/api/chat', '{"done":true,"prompt_eval_count":5,"eval_count":N}'],
  ['/openrouter/v1/chat/completions', `{"usage":{${CHAT},"cost":N}}`],
] as const;

/** A sidecar whose upstreams return the response specified in a request header. */
async function start() {
  const server = createServer(({ headers }, response) => {
    const count = String(headers['x-count']);
    response.writeHead(200, {
      'content-type': 'application/json',
      'x-amzn-bedrock-input-token-count': count,
    });
    response.end(String(headers['x-answer']).replace(':N', `:${count}`));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const upstreams = new Map(REPORTS.map(([path]) => [path.split('/')[1] ?? '', url]));
  const governed = await startGoverned({ policies: policyOf(BUDGETS), parts: { upstreams } });
  onTestFinished(() => governed.close().then(() => void server.close()));
  const call = async (path: string, answer: string, count: string) => {
    const response = await post(governed.url + path, ASKED, { 'x-answer': answer, 'x-count': count });
    expect(await response.text()).toBe(answer.replace(':N', `:${count}`));
    return (await readRecord(governed, response)).settle;
  };
  return { governed, call };
}

it.each(REPORTS)('does not charge implausible token counts reported at %s: %s', async (path, answer) => {
  const { governed, call } = await start();
  expect(await call(path, answer, '7')).toMatchObject({ estimated: false });
  const before = await readUsed(governed);
  for (const count of ['-1', '0.5', '"NaN"', 'null', '2147483647', '9007199254740991', '1e18', '1e999'])
    await call(path, answer, count);
  const { tokens = 0, usd = 0 } = await readUsed(governed);
  expect(tokens).toBeGreaterThanOrEqual(before.tokens ?? 0);
  expect(tokens).toBeLessThan(100_000);
  expect(usd).toBeGreaterThanOrEqual(before.usd ?? 0);
  expect(usd).toBeLessThan(10_000_000);
});

it('a reported count above a billion tokens is replaced by the estimate, but exactly a billion is charged', async () => {
  const { call } = await start();
  const [[path, answer]] = REPORTS;
  expect(await call(path, answer, '1000000001')).toMatchObject({ estimated: true });
  expect(await call(path, answer, '1000000000')).toMatchObject({ estimated: false, inputTokens: 1e9 });
});

it('a reported cost of more than $10,000 is replaced by the estimate', async () => {
  const { call } = await start();
  const charged = await call('/openrouter/v1/chat/completions', `{"usage":{${CHAT},"cost":N}}`, '10001');
  expect(charged).toMatchObject({ estimated: true });
});

// A cost that Flyball cannot price is reported as unknown, and a cost of zero is reported only if it is known.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { renderUsageTable } from '../../../cli/terminal/usage-table.ts';
import { parseLogLine } from '../../../sidecar/observe/records/log-line.ts';
import { folderOf } from '../../temporary-folder.ts';
import { askChat, chatBody } from '../front-ends/http/chat.ts';
import { policyOf, startGoverned } from '../governed.ts';
import { type Body, type StandIn, startOwnServer } from './own-servers.ts';

const REQUESTS = '{name: requests, unit: Requests, rates: [{limit: 1k, window: 1h}]}';
const budgetOf = (limit: string): string =>
  `{name: usd, unit: USD, budget: {limit: "${limit}", period: Total}}`;

const CHAT = '/v1/chat/completions';
const RESPONSES = '/v1/responses';
const MESSAGES = '/v1/messages';
const CONVERSE = '/model/amazon.nova-pro-v1:0/converse';

/** Reports a million input tokens in the fields of each API. */
const provider: StandIn = (_, path) => {
  if (path.endsWith('/converse')) return { output: {}, usage: { inputTokens: 1e6, outputTokens: 1 } };
  if (path.endsWith('/completions'))
    return { choices: [], usage: { prompt_tokens: 1e6, completion_tokens: 1 } };
  return { output: [], content: [], usage: { input_tokens: 1e6, output_tokens: 1 } };
};

async function usageAfter(
  api: string,
  path: string,
  body: Body,
  { limit = REQUESTS, standIn = provider } = {},
) {
  const server = await startOwnServer(standIn, `own=${api}+URL`, limit);
  await server.ask(body, `/upstream/own${path}`);
  return server.usage();
}

it.each([
  ['a model without a price', 'openai', CHAT, {}],
  ['a batch without a limit on its cost', 'openai', '/v1/batches', { input_file_id: 'f' }],
  ['storage', 'openai', '/v1/vector_stores', {}],
  ['a container', 'openai', '/v1/containers', {}],
  ['a guardrail', 'bedrock', '/guardrail/g/version/1/apply', {}],
])('the cost of %s is shown as unknown', async (_, api, path, body) => {
  const usage = await usageAfter(api, path, body);
  expect(usage).toMatchObject([{ spendMicros: 0, unpricedCalls: 1 }]);
  expect(renderUsageTable(usage)).toMatch(/ unknown\n.*The cost of 1 call is unknown/s);
});

it.each([
  [
    'openai',
    RESPONSES,
    { model: 'gpt-5', tools: [{ type: 'code_interpreter', container: { type: 'auto' } }] },
  ],
  [
    'openai',
    RESPONSES,
    { model: 'gpt-5', tools: [{ type: 'shell', environment: { type: 'container_auto' } }] },
  ],
  ['openai', CHAT, { model: 'gpt-4o-search-preview' }],
  ['anthropic', MESSAGES, { model: 'claude-haiku-4-5', tools: [{ type: 'code_execution_20250825' }] }],
  ['bedrock', CONVERSE, { guardrailConfig: { guardrailIdentifier: 'g' } }],
  ['bedrock', CONVERSE, { toolConfig: { tools: [{ systemTool: { name: 'nova_code_interpreter' } }] } }],
])(
  'a call to %s %s with %j is charged its tokens, and its fee is shown as unknown',
  async (api, path, body) => {
    const usage = await usageAfter(api, path, body, { limit: budgetOf('50') });
    expect(usage).toMatchObject([{ unpricedCalls: 1 }]);
    expect(renderUsageTable(usage)).toMatch(/ \d+\.\d+\+\n/);
  },
);

it.each([
  ['a priced model', 'openai', CHAT, { model: 'gpt-4o' }],
  ['a free model', 'vllm', CHAT, {}],
  ['a free route', 'openai', '/v1/moderations', {}],
  ['an unread route of a free server', 'llamacpp', '/completion', {}],
  ['a sandbox at a free server', 'vllm', RESPONSES, { tools: [{ type: 'code_interpreter' }] }],
  ['a local shell', 'openai', RESPONSES, { model: 'gpt-5', tools: [{ type: 'shell' }] }],
])('the cost of %s is known', async (_, api, path, body) => {
  const usage = await usageAfter(api, path, body);
  expect(usage).toMatchObject([{ admitted: 1 }]);
  expect(usage[0]).not.toHaveProperty('unpricedCalls');
});

it.each([CHAT, '/v1/containers'])(
  'a call to %s that the provider rejects has no unknown cost',
  async (path) => {
    const [row] = await usageAfter('openai', path, {}, { standIn: (): ReturnType<StandIn> => 400 });
    expect(row).not.toHaveProperty('unpricedCalls');
  },
);

it.each([
  ['gpt-4o', undefined, undefined],
  ['unheard-of', true, undefined],
  ['free', undefined, true],
])(
  'the decision log marks a call to %s with costUnknown %s and free %s',
  async (model, costUnknown, free) => {
    const folder = folderOf({
      prices: JSON.stringify({
        extends: 'built-in',
        date: '2026-01-31',
        models: { free: { inputPerMTok: '0', outputPerMTok: '0' } },
      }),
    });
    const settings = { prices: folder.pathOf('prices'), decisionLog: folder.pathOf('log') };
    const governed = await startGoverned({ policies: policyOf([REQUESTS]), settings });
    await askChat(governed, chatBody({ model })).finally(governed.close);
    const lines = readFileSync(settings.decisionLog, 'utf8').split('\n').map(parseLogLine);
    const settle = lines.find((line) => line?.event === 'settle');
    expect([settle?.status, settle?.costUnknown, settle?.free]).toEqual([200, costUnknown, free]);
  },
);

describe('an open model at a server that may be self-hosted', () => {
  const OPEN = ['deepseek-r1', 'gpt-oss:20b', 'mistralai/Mistral-Small-3.2-24B'];

  it.each(OPEN)("is not shown at a hosting provider's price: %s", async (model) => {
    const usage = await usageAfter('openai', CHAT, { model });
    expect(usage).toMatchObject([{ spendMicros: 0, unpricedCalls: 1 }]);
    expect(usage[0]).not.toHaveProperty('guessedMicros');
  });

  it.each(OPEN)('still spends a dollar budget, at a price that is marked as a guess: %s', async (model) => {
    const server = await startOwnServer(provider, 'openai=URL/v1', budgetOf('0.02'));
    const statuses = [(await server.ask({ model })).status, (await server.ask({ model })).status];
    expect(statuses.map((status) => status === 200)).toEqual([true, false]);
    const [row] = server.usage();
    expect(row?.guessedMicros).toBe(row?.spendMicros);
  });

  it('has a known cost once the price table names it', async () => {
    const server = await startOwnServer(provider, 'openai=URL/v1', REQUESTS, { 'deepseek-r1': 'gpt-4o' });
    await server.ask({ model: 'deepseek-r1' });
    expect(server.usage()[0]?.spendMicros).toBeGreaterThan(2_500_000);
  });
});

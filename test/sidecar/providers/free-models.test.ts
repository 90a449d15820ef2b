// A free model is allowed under a spent budget, unless the request may have a fee.

import { expect, it } from 'vitest';
import { type Body, type StandIn, startOwnServer } from './own-servers.ts';

const CHAT = '/v1/chat/completions';
const UNLISTED = 'acme/new-model:free';
const WEB = { plugins: [{ id: 'web' }] };

/** Returns the statuses of four calls under a budget of $0.03. The provider reports a cost of $0.02 for each. */
async function statusesOf(body: Body, { path = CHAT, more = '' } = {}): Promise<number[]> {
  const usage = { prompt_tokens: 9, completion_tokens: 1, input_tokens: 9, output_tokens: 1, cost: 0.02 };
  const provider: StandIn = () => ({ choices: [], output: [], content: [], usage });
  const limit = `{name: usd, unit: USD, budget: {limit: "0.03", period: Total}${more}}`;
  const server = await startOwnServer(provider, 'own=openrouter+URL', limit);
  const statuses: number[] = [];
  for (let call = 0; call < 4; call++)
    statuses.push((await server.ask({ model: UNLISTED, ...body }, `/upstream/own${path}`)).status);
  return statuses;
}

const allowedOf = (statuses: number[]): boolean[] => statuses.map((status) => status === 200);

it.each<[string, Body, Parameters<typeof statusesOf>[1]?]>([
  ['a plugin', WEB],
  ['a plugin, under a strict budget', { ...WEB, max_tokens: 100 }, { more: ', reserve: Strict' }],
  ['a plugin and a list price of 0', { ...WEB, model: 'openai/gpt-oss-20b:free' }],
  ['a plugin and a free fallback', { ...WEB, models: ['acme/other:free'] }],
  ['a plugin in the Responses API', WEB, { path: '/v1/responses' }],
  ['a plugin in the Messages API', { ...WEB, max_tokens: 100 }, { path: '/v1/messages' }],
  ['search options', { web_search_options: {} }],
  ['the suffix :online', { model: 'openrouter/free:online' }],
  ['a fallback with the suffix :online', { models: ['openrouter/free:online'] }],
  ['a preset', { preset: 'mine' }],
  ['a tool that the provider runs', { tools: [{ type: 'openrouter:web_search' }] }],
  ['a search tool in the Responses API', { tools: [{ type: 'web_search' }] }, { path: '/v1/responses' }],
])('a free model with %s is denied once the budget is spent', async (_, body, options) => {
  expect(allowedOf(await statusesOf(body, options))).toEqual([true, true, false, false]);
});

it.each<[string, Body]>([
  ['no options', {}],
  ['an empty list of plugins', { plugins: [] }],
  ['a tool that the agent runs', { tools: [{ type: 'function', function: { name: 'search' } }] }],
  ['a free fallback', { models: ['acme/other:free'] }],
])('a free model with %s is allowed under a spent budget', async (_, body) => {
  expect(await statusesOf(body)).toEqual([200, 200, 200, 200]);
});

it('a self-hosted model is allowed under a budget of 0, whatever its options are', async () => {
  const limit = '{name: usd, unit: USD, budget: {limit: "0", period: Total}}';
  const server = await startOwnServer(() => ({ choices: [] }), 'openai=vllm+URL', limit);
  expect((await server.ask({ ...WEB, web_search_options: {} })).status).toBe(200);
});

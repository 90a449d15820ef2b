// Limit behaviour specific to the optional providers: compute time on self-hosted servers, prices, and Ollama's native
// API.

import { Ollama } from 'ollama';
import { describe, expect, it } from 'vitest';
import { readUsed, untilNothingOpen } from '../front-ends/http/books.ts';
import { policyOf } from '../governed.ts';
import { until } from '../until.ts';
import { SDKS } from './sdks.ts';
import { post, startWorld } from './world.ts';

const chat = (content: string, more: object = {}) => ({
  model: 'qwen3',
  messages: [{ role: 'user', content }],
  ...more,
});

const GPU =
  '{name: gpu, match: {models: ["qwen*"]}, per: [], unit: ComputeSeconds, budget: {limit: 1, period: Total}}';
const TOKENS = '{name: tokens, per: [], unit: TotalTokens, budget: {limit: 1000M, period: Total}}';

describe('ComputeSeconds', () => {
  it('accrue while a call to a self-hosted model runs, and cause the next call to be denied', async () => {
    const world = await startWorld({ policies: policyOf([GPU]), named: 'fast=vllm+MOCK/vllm/v1' });
    const stalled = await post(
      `${world.url}/upstream/fast/chat/completions`,
      chat('please stall', { stream: true }),
    );
    await until(
      () => readUsed(world),
      (used) => (used.gpu ?? 0) > 1,
    );
    await stalled.body?.cancel();
    await untilNothingOpen(world);
    const denied = await post(`${world.env.OLLAMA_HOST}/api/chat`, chat('hi'));
    expect([denied.status, await denied.text()]).toEqual([429, expect.stringContaining('compute seconds')]);
  });

  it('do not accrue for a hosted model', async () => {
    const world = await startWorld({ policies: policyOf([GPU]) });
    await (await post(`${world.env.XAI_API_BASE}/chat/completions`, chat('hi'))).text();
    await untilNothingOpen(world);
    expect(Object.values(await readUsed(world))).toEqual([0]);
  });
});

describe('a cheaper replacement model', () => {
  it('is chosen by the prices of the provider being called', async () => {
    const [dear, cheap] = ['llama-3.3-70b-versatile', 'llama-3.1-8b-instant'];
    const cheaper = `cheaperModels: [{fromSpentPercent: 1, replace: ${dear}, with: ${cheap}}]`;
    const budget = `{name: all, unit: USD, budget: {limit: "0.005", period: Total}, ${cheaper}}`;
    const world = await startWorld({ policies: policyOf([budget]) });
    for (let call = 0; call < 2; call++) {
      const asked = chat('hi', { model: dear, max_tokens: 50 });
      await (await post(`${world.env.GROQ_BASE_URL}/openai/v1/chat/completions`, asked)).text();
      await untilNothingOpen(world);
    }
    expect(world.hosts.calls.map(({ body }) => JSON.parse(body).model)).toEqual([dear, cheap]);
  });
});

describe('an upstream named like an optional provider', () => {
  const NO_TOOL =
    '{name: x, match: {tools: [chat]}, per: [], unit: ToolCalls, rates: [{limit: 0, window: 1h}]}';

  it.each([
    ['groq=MOCK/groq/openai/v1', 403],
    ['groq=groq+MOCK/groq/openai/v1', 200],
  ])('is treated as a tool server unless its API is specified: %s', async (named, status) => {
    const world = await startWorld({ policies: policyOf([NO_TOOL]), named });
    expect((await post(`${world.url}/upstream/groq/chat/completions`, chat('hi'))).status).toBe(status);
  });
});

it.each([
  ['togther/v1', 'Unknown provider: did you mean \\"together\\"?'],
  ['v1', '/@bot/openai/v1 with'],
  ['models', 'Known paths'],
])('a call to the unknown path /%s is denied with a hint', async (path, hint) => {
  const world = await startWorld({
    policies: policyOf(['{name: x, unit: Requests, rates: [{limit: 9, window: 1h}]}']),
  });
  const response = await post(`${world.url}/@bot/${path}/chat/completions`, chat('hi'));
  expect(await response.text()).toContain(hint);
});

it('the OpenAI upstream can be configured with another API, and then uses the prices of that API', async () => {
  const usd = '{name: usd, per: [], unit: USD, budget: {limit: "1", period: Total}}';
  const world = await startWorld({ policies: policyOf([usd]), named: 'openai=groq+MOCK/groq/openai/v1' });
  await (
    await post(`${world.openaiBaseUrl}/chat/completions`, chat('hi', { model: 'openai/gpt-oss-120b' }))
  ).text();
  await untilNothingOpen(world);
  expect(world.sidecar.usage()).toMatchObject([{ upstream: 'openai', spendMicros: 48 }]);
});

describe('a strict limit', () => {
  it.each([undefined, null, {}, { seed: 1 }, { num_predict: -1 }, { num_predict: 0 }])(
    "lowers Ollama's output cap, given the options %j",
    async (options) => {
      const strict =
        '{name: out, per: [], unit: OutputTokens, reserve: Strict, budget: {limit: 900, period: Total}}';
      const world = await startWorld({ policies: policyOf([strict]) });
      await (await post(`${world.env.OLLAMA_HOST}/api/chat`, chat('hi', { options }))).text();
      expect(JSON.parse(world.hosts.calls[0]?.body ?? '')).toEqual(
        chat('hi', { options: { ...options, num_predict: 900 } }),
      );
    },
  );
});

it('a stop ends an Ollama stream with an error that its client shows', async () => {
  const world = await startWorld({ policies: policyOf([TOKENS]) });
  const lines = await new Ollama({ host: world.env.OLLAMA_HOST ?? '' }).chat({
    ...chat('please stall'),
    stream: true,
  });
  const read = async (): Promise<void> => {
    for await (const _ of lines)
      world.change(policyOf([TOKENS], '  stops: [{allCalls: true, reason: enough}]\n'));
  };
  await expect(read()).rejects.toThrow(/enough/);
});

it.each(SDKS.filter(({ name }) => /^(?:Groq|Azure with a key|.* in global)$/.test(name)))(
  'the $name SDK completes a throttled call after waiting',
  async (sdk) => {
    const rate =
      '{name: x, per: [], unit: Requests, rates: [{limit: 1, window: 1s}], onLimit: {action: Deny}}';
    const world = await startWorld({ policies: policyOf([rate]) });
    const ask = () => sdk.said({ env: world.env, prompt: 'hi', stream: false });
    expect(await Promise.all([ask(), ask()])).toEqual([
      expect.stringContaining('hello'),
      expect.stringContaining('hello'),
    ]);
  },
);

// The real AI SDK, through a sidecar, at a scripted AI Gateway.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { createGateway, embed, generateText, jsonSchema, stepCountIs, streamText, tool } from 'ai';
import { expect, it, onTestFinished } from 'vitest';
import type { UsageRow } from '../../../../sidecar/observe/records/usage-totals.ts';
import { sendCall } from '../../../send-call.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf, startGoverned } from '../../governed.ts';

useVirtualTime();

const MODEL = 'openai/gpt-5-mini';
const DOLLARS = '{name: usd, unit: USD, budget: {limit: "10.00", period: Total}}';
const USAGE = { inputTokens: { total: 10_000, cacheRead: 4_000 }, outputTokens: { total: 1_000 } };
const END = { finishReason: { unified: 'stop' }, usage: USAGE };
const TEXT = { content: [{ type: 'text', text: 'ok' }], ...END };

/** The gateway returns these responses in order. An array is sent as a stream. */
async function start(policies: string, ...responses: (object | object[])[]) {
  const requests: Record<string, unknown>[] = [];
  const server = createServer(async (request, response) => {
    requests.push((await json(request)) as Record<string, unknown>);
    const next = responses.shift() ?? TEXT;
    response.setHeader('content-type', Array.isArray(next) ? 'text/event-stream' : 'application/json');
    response.end(
      Array.isArray(next)
        ? next.map((part) => `data: ${JSON.stringify(part)}\n\n`).join('')
        : JSON.stringify(next),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = Object.assign(new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`), {
    api: 'vercel',
  });
  const governed = await startGoverned({ policies, settings: { upstreams: new Map([['vercel', url]]) } });
  onTestFinished(() => governed.close().then(() => void server.close()));
  const baseURL = `${governed.url}/vercel/v4/ai`;
  const gateway = createGateway({ apiKey: 'key', baseURL });
  const usage = async () =>
    ((await (await fetch(`${governed.url}/v1/usage`)).json()) as { usage: UsageRow[] }).usage;
  return { gateway, baseURL, requests, usage, ask: { model: gateway(MODEL), prompt: 'hi', maxRetries: 0 } };
}

it('charges the larger of the reported cost and market cost, or list prices if no cost is reported', async () => {
  const { ask, usage } = await start(policyOf([DOLLARS]), TEXT, [
    { type: 'text-start', id: '0' },
    { type: 'text-delta', id: '0', delta: 'ok' },
    { type: 'text-end', id: '0' },
    { type: 'finish', ...END, providerMetadata: { gateway: { cost: '0', marketCost: '0.0045405' } } },
  ]);
  await generateText(ask);
  // $0.25, $0.025 and $2 per million tokens of input, cached input and output.
  expect(await usage()).toMatchObject([{ upstream: 'vercel', outputTokens: 1_000, spendMicros: 3_600 }]);
  expect(await streamText(ask).text).toBe('ok');
  expect(await usage()).toMatchObject([{ admitted: 2, outputTokens: 2_000, spendMicros: 3_600 + 4_541 }]);
});

it('reads the flat usage format of version 2 and of embeddings', async () => {
  const flat = { inputTokens: 10_000, cachedInputTokens: 4_000, outputTokens: 1_000 };
  const { gateway, baseURL, usage } = await start(
    policyOf([DOLLARS]),
    { ...TEXT, finishReason: 'stop', usage: flat },
    { embeddings: [[1]], usage: { tokens: 1_000_000 } },
  );
  const headers = { 'content-type': 'application/json', 'ai-language-model-id': MODEL };
  await sendCall(`${baseURL.replace('v4', 'v1')}/language-model`, '{"prompt":[]}', headers);
  await embed({ model: gateway.embeddingModel('openai/text-embedding-3-small'), value: 'hi' });
  expect((await usage()).map(({ spendMicros }) => spendMicros).toSorted()).toEqual([20_000, 3_600]);
});

it('denies a forbidden model, even as a fallback, with a message that the SDK shows', async () => {
  const limit =
    '{name: no-opus, match: {models: ["*opus*"]}, unit: Requests, budget: {limit: 0, period: Day}}';
  const { gateway, ask, requests } = await start(policyOf([limit]));
  const opus = 'anthropic/claude-opus-4.6';
  const denied = { name: 'GatewayForbiddenError', message: expect.stringContaining('no-opus') };
  await expect(generateText({ ...ask, model: gateway(opus) })).rejects.toMatchObject(denied);
  await expect(
    generateText({ ...ask, providerOptions: { gateway: { models: [opus] } } }),
  ).rejects.toMatchObject(denied);
  expect(requests).toEqual([]);
});

it('rejects a call whose header names no model', async () => {
  const { baseURL, requests } = await start(policyOf([DOLLARS]));
  const response = await sendCall(`${baseURL}/language-model`, '{"prompt":[]}');
  expect([response.status, requests.length]).toEqual([400, 0]);
  expect(await response.text()).toContain('ai-language-model-id');
});

it('does not estimate an image by the length of its data', async () => {
  const { ask, requests } = await start(
    policyOf(['{name: t, unit: InputTokens, budget: {limit: 50k, period: Total}}']),
  );
  const content = [{ type: 'file', mediaType: 'image/png', data: new Uint8Array(2 ** 20).fill(77) }] as const;
  await generateText({
    model: ask.model,
    maxRetries: 0,
    messages: [{ role: 'user', content: [...content] }],
  });
  expect(requests).toHaveLength(1);
});

it.each([
  ['anthropic.wait_20261101', {}, 'kept'],
  ['openai.video_read', { execution: 'client' }, 'kept'],
  ['openai.video_read', { execution: 'server' }, 'removed'],
  ['openai.video_read', {}, 'removed'],
  ['openai.shell', {}, 'kept'],
  ['openai.shell', { environment: { skills: [] } }, 'kept'],
  ['openai.shell', { environment: { type: 'local' } }, 'kept'],
  ['openai.shell', { environment: { type: 'containerAuto' } }, 'removed'],
  ['openai.tool_search', { execution: 'client' }, 'kept'],
  ['openai.tool_search', {}, 'removed'],
])('removes a restricted tool only if the provider runs it: %s with %j is %s', async (id, args, expected) => {
  const { baseURL, requests } = await start(policyOf([DOLLARS], '  restrictedTools: [restricted]\n'));
  const allowed = { type: 'function', name: 'allowed', inputSchema: { type: 'object' } };
  const tools = [allowed, { type: 'provider', id, name: 'restricted', args }];
  const headers = { 'content-type': 'application/json', 'ai-language-model-id': MODEL };
  await sendCall(`${baseURL}/language-model`, JSON.stringify({ prompt: [], tools }), headers);
  expect(requests[0]?.tools).toEqual(expected === 'kept' ? tools : [allowed]);
});

it('never lets the SDK run a restricted tool, and tells the model why', async () => {
  const call = { type: 'tool-call', toolCallId: 'c1', toolName: 'delete_file', input: '{}' };
  const { ask, requests } = await start(policyOf([DOLLARS], '  restrictedTools: ["delete_*"]\n'), {
    ...END,
    content: [call],
    finishReason: { unified: 'tool-calls' },
  });
  let ran = 0;
  const tools = { delete_file: tool({ inputSchema: jsonSchema({ type: 'object' }), execute: () => ++ran }) };
  const { text } = await generateText({ ...ask, tools, stopWhen: stepCountIs(3) });
  expect([ran, text]).toEqual([0, expect.stringMatching(/delete_file was not run.*ok$/s)]);
  expect(requests[1]?.prompt).toMatchObject([
    { role: 'user' },
    { role: 'assistant', content: [{ toolCallId: 'c1' }] },
    { role: 'tool', content: [{ toolCallId: 'c1', output: { type: 'error-text' } }] },
  ]);
});

import { AnthropicBedrock, AnthropicBedrockMantle } from '@anthropic-ai/bedrock-sdk';
import { CountTokensCommand } from '@aws-sdk/client-bedrock-runtime';
import { BedrockOpenAI } from 'openai';
import { describe, expect, it } from 'vitest';
import { sendCall } from '../../../send-call.ts';
import { readRecord, untilNothingOpen } from '../../front-ends/http/books.ts';
import { policyOf } from '../../governed.ts';
import {
  CLAUDE,
  converse,
  type GovernedBedrock,
  governBedrock,
  HELLO,
  invoke,
  SIGNED,
} from './governed-bedrock.ts';
import { ANSWER } from './mock/bedrock.ts';
import { API_KEY, REGION } from './mock/signature.ts';

const MESSAGES = {
  anthropic_version: 'bedrock-2023-05-31',
  max_tokens: 99,
  messages: [{ role: 'user', content: 'hi' }],
};
const ARN = `arn:aws:bedrock:${REGION}:123456789012:`;

function post({ endpoint }: GovernedBedrock, path: string, body: string): Promise<Response> {
  const headers = { authorization: `Bearer ${API_KEY}` };
  return sendCall(endpoint + path, body, headers);
}

/** Expects the last call's charge to match the mock's meter, at these prices per million tokens. */
async function expectCharged({ governed, mock }: GovernedBedrock, prices: readonly number[]): Promise<void> {
  await untilNothingOpen(governed);
  const { input = 0, output = 0, cacheRead = 0, cacheWrite = 0 } = mock.calls.at(-1)?.tokens ?? {};
  const micros = [input, output, cacheRead, cacheWrite].reduce(
    (sum, count, at) => sum + count * (prices[at] ?? 0),
    0,
  );
  expect(governed.sidecar.usage()).toMatchObject([
    {
      admitted: 1,
      inputTokens: input + cacheRead + cacheWrite,
      outputTokens: output,
      spendMicros: Math.ceil(micros - 1e-6),
    },
  ]);
}

const REGIONAL = [3.3, 16.5, 0.33, 4.125];
const GLOBAL = [3, 15, 0.3, 3.75];

describe.each([false, true])('Bedrock metering (stream: %s)', (isStream) => {
  it.each([
    [CLAUDE, REGIONAL],
    ['global.anthropic.claude-sonnet-4-5-20250929-v1:0', GLOBAL],
    [`${ARN}inference-profile/${CLAUDE}`, REGIONAL],
  ])("charges a Converse call using Bedrock's token counts and prices: %s", async (modelId, prices) => {
    const bedrock = await governBedrock();
    expect(JSON.stringify(await converse(bedrock.client(), { ...HELLO, modelId }, isStream))).toContain(
      ANSWER,
    );
    await expectCharged(bedrock, prices);
  });

  it.each([
    [CLAUDE, MESSAGES, REGIONAL],
    [`${ARN}application-inference-profile/abc123`, MESSAGES, GLOBAL],
    ['us.meta.llama3-3-70b-instruct-v1:0', { prompt: 'hi', max_gen_len: 9 }, [0.72, 0.72, 0.72, 0.72]],
    ['us.amazon.nova-pro-v1:0', { messages: HELLO.messages }, [0.8, 3.2, 0.2, 0]],
    ['openai.gpt-oss-120b-1:0', { messages: MESSAGES.messages }, [0.15, 0.6, 0.15, 0.15]],
  ])("charges an invoke call using Bedrock's token counts and prices: %s", async (modelId, body, prices) => {
    const bedrock = await governBedrock();
    await invoke(bedrock.client(), { modelId, ...body }, isStream);
    await expectCharged(bedrock, prices);
  });

  it("charges a call from Anthropic's SDK using Bedrock's token counts and prices", async () => {
    const bedrock = await governBedrock();
    const { messages } = new AnthropicBedrock({ baseURL: bedrock.endpoint });
    const request = { model: CLAUDE, max_tokens: 99, messages: [{ role: 'user' as const, content: 'hi' }] };
    const { content } = await (isStream ? messages.stream(request).finalMessage() : messages.create(request));
    expect(content).toMatchObject([{ text: ANSWER }]);
    await expectCharged(bedrock, REGIONAL);
  });
});

it.each(['/bedrock/openai/v1', '/bedrock-openai/v1'])("OpenAI's SDK is metered at %s", async (path) => {
  const bedrock = await governBedrock();
  const { chat } = new BedrockOpenAI({ baseURL: bedrock.governed.url + path, apiKey: API_KEY });
  await chat.completions.create({
    model: 'openai.gpt-oss-120b-1:0',
    messages: [{ role: 'user', content: 'hi' }],
  });
  await expectCharged(bedrock, [0.15, 0.6, 0.15]);
});

it('stops requesting usage in signed streams once Bedrock has rejected that option', async () => {
  const { endpoint, mock } = await governBedrock({ settings: { awsSigning: 'any' } });
  const body = JSON.stringify({ model: 'openai.gpt-oss-120b-1:0', stream: true, messages: [] });
  for (let call = 0; call < 3; call++)
    await (await sendCall(`${endpoint}/openai/v1/chat/completions`, body, SIGNED)).text();
  expect([mock.rejected, mock.calls.length]).toEqual([1, 3]);
});

it.each(['converse', 'converse-stream', 'invoke', 'invoke-with-response-stream'])(
  'forwards %s calls byte for byte, even under a tool rule',
  async (action) => {
    const bedrock = await governBedrock({
      policies: policyOf(['{name: a, unit: ToolCalls, rates: [{limit: 9, window: 1h}]}']),
    });
    bedrock.mock.script.push([{ text: 'Grüße' }, { tool: 'read', id: 't1', input: { a: '¶' } }]);
    const [path, body] = [`/model/${encodeURIComponent(CLAUDE)}/${action}`, '{ "messages" : [], "x":1.0}\n'];
    const received = Buffer.from(await (await post(bedrock, path, body)).arrayBuffer());
    expect(bedrock.mock.calls).toMatchObject([{ path, body, sent: received }]);
  },
);

it('a limit on a model also counts calls that name it by its ARN', async () => {
  const limit =
    '{name: none, match: {models: ["*anthropic.claude-sonnet-*"]}, unit: Requests, rates: [{limit: 0, window: 1h}]}';
  const bedrock = await governBedrock({ policies: policyOf([limit]) });
  const modelId = `arn:aws:bedrock:${REGION}::foundation-model/anthropic.claude-sonnet-4-20250514-v1:0`;
  const response = await post(bedrock, `/model/${encodeURIComponent(modelId)}/converse`, '{}');
  expect(JSON.stringify(await readRecord(bedrock.governed, response))).toContain(
    '"anthropic.claude-sonnet-4-20250514-v1:0"',
  );
  expect(response.status).toBe(403);
});

it('under a token limit, the token-counting route is free, and routes that are not billed by token are denied', async () => {
  const bedrock = await governBedrock();
  const input = { converse: { messages: HELLO.messages } };
  expect(await bedrock.client().send(new CountTokensCommand({ modelId: CLAUDE, input }))).toHaveProperty(
    'inputTokens',
  );
  for (const path of [
    '/model/amazon.nova-canvas-v1%3A0/invoke',
    '/async-invoke',
    '/guardrail/a/version/1/apply',
  ])
    expect((await post(bedrock, path, '{}')).headers.get('flyball-reason')).toBe('ROUTE_NOT_METERED');
});

it.each([{}, { inferenceConfig: { temperature: 0 } }, { inferenceConfig: { maxTokens: 60_000 } }])(
  'a strict limit lowers the output cap, and the edited body is re-signed: %o',
  async (config) => {
    const strict = '{name: out, unit: OutputTokens, reserve: Strict, budget: {limit: 5000, period: Total}}';
    const bedrock = await governBedrock({ policies: policyOf([strict]) });
    await converse(bedrock.client(), { ...HELLO, ...config }, false);
    expect(JSON.parse(bedrock.mock.calls[0]?.body ?? '').inferenceConfig.maxTokens).toBeLessThanOrEqual(
      5_000,
    );
  },
);

it('when a budget switches a call to a cheaper model, the rewritten path is signed', async () => {
  const cheaper = 'eu.anthropic.claude-haiku-4-5-20251001-v1:0';
  const limit = `{name: a, unit: USD, budget: {limit: "1.00", period: Total}, cheaperModels: [{fromSpentPercent: 1, replace: "*claude-sonnet-*", with: "${cheaper}"}]}`;
  const bedrock = await governBedrock({ policies: policyOf([limit]) });
  const long = { ...HELLO, system: [{ text: 'word '.repeat(4_000) }] };
  for (const _ of [1, 2]) await converse(bedrock.client(), long, false);
  expect(bedrock.mock.calls.at(-1)?.path).toBe(`/model/${encodeURIComponent(cheaper)}/converse`);
});

it("signs Anthropic SDK calls to Mantle and uses Bedrock's price for any reported model name", async () => {
  const bedrock = await governBedrock();
  const { messages } = new AnthropicBedrockMantle({ baseURL: `${bedrock.governed.url}/bedrock-anthropic` });
  await messages.create({ model: 'anthropic.claude-sonnet-4-5', max_tokens: 9, messages: [] });
  await expectCharged(bedrock, REGIONAL);
});

// The official SDKs of the optional providers, through a real sidecar.

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Ollama } from 'ollama';
import { AzureOpenAI } from 'openai';
import { describe, expect, it } from 'vitest';
import { governedEnvironment, overriddenProviders } from '../../../cli/local-sidecar/environment.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { untilNothingOpen } from '../front-ends/http/books.ts';
import { DEAD_UPSTREAM, policyOf } from '../governed.ts';
import { KEY, startHosts } from './hosts.ts';
import { azureOf, claudeOf, genAiOf, SDKS } from './sdks.ts';
import { ownVariables, post, startWorld, type World } from './world.ts';

const BUDGETS = [
  '{name: input, per: [], unit: InputTokens, budget: {limit: 1M, period: Total}}',
  '{name: output, per: [], unit: OutputTokens, budget: {limit: 1M, period: Total}}',
  '{name: usd, per: [], unit: USD, budget: {limit: "100", period: Total}}',
];

async function spentIn(world: World): Promise<readonly number[]> {
  await untilNothingOpen(world);
  const rows = world.sidecar.usage();
  return (['inputTokens', 'outputTokens', 'spendMicros'] as const).map((name) =>
    rows.reduce((sum, row) => sum + row[name], 0),
  );
}

describe.each(SDKS)('the $name SDK', (sdk) => {
  it("gets the same response as without Flyball, and is charged the provider's tokens and price", async () => {
    const world = await startWorld({ policies: policyOf(BUDGETS) });
    const { calls } = world.hosts;
    const direct = { ...ownVariables(world.hosts.url), AZURE_OPENAI_ENDPOINT: `${world.hosts.url}/azure` };
    const withoutHeaders = (text: string): string => text.replaceAll(/"headers":\{.*?\}/g, '');
    for (const stream of [false, true]) {
      const said = await sdk.said({ env: world.env, prompt: 'hi', stream });
      expect(withoutHeaders(said)).toBe(
        withoutHeaders(await sdk.said({ env: direct, prompt: 'hi', stream })),
      );
      const [governed, plain] = calls.splice(0).map(({ url, body }) => url + body);
      expect(governed?.replace(',"stream_options":{"include_usage":true}', '')).toBe(plain);
    }
    expect(await spentIn(world)).toEqual([200, 40, 2 * sdk.micros]);
  });

  it('never receives a restricted tool call, because the model is given the denial reason and responds again', async () => {
    const world = await startWorld({ policies: policyOf(BUDGETS, '  restrictedTools: [delete_file]\n') });
    for (const stream of [false, true]) {
      const said = await sdk.said({ env: world.env, prompt: 'please delete it', stream });
      expect(said).toContain('The tool delete_file was not run');
      expect(said).toContain('lo"');
      expect(said).not.toContain('/etc/passwd');
      expect(world.hosts.calls.splice(0).map(({ status }) => status)).toEqual([200, 200]);
    }
    expect((await spentIn(world)).slice(0, 2)).toEqual([400, 80]);
  });
});

it("embeddings, generate and responses calls are charged the provider's token counts", async () => {
  const world = await startWorld({ policies: policyOf(BUDGETS) });
  const { env } = world;
  const ollama = new Ollama({ host: env.OLLAMA_HOST ?? '' });
  const calls = [
    [
      () => genAiOf(env, 'us').models.embedContent({ model: 'text-embedding-005', contents: ['a', 'b'] }),
      0,
      10,
    ],
    [() => azureOf(env).embeddings.create({ model: 'vectors', input: 'a', encoding_format: 'float' }), 0, 2],
    [() => azureOf(env).completions.create({ model: 'prod', prompt: 'a' }), 20, 27],
    [() => azureOf(env).responses.create({ model: 'prod', input: 'a' }), 20, 27],
    [() => post(`${env.OPENROUTER_API_BASE}/embeddings`, { model: 'acme/new', input: 'a' }), 0, 777],
    [() => post(`${env.MISTRAL_BASE_URL}/fim/completions`, { model: 'codestral-2508', prompt: 'a' }), 20, 48],
    [() => post(`${env.OLLAMA_HOST}/v1/messages`, { model: 'qwen3', max_tokens: 9, messages: [] }), 20, 0],
    [() => ollama.embed({ model: 'nomic', input: ['a', 'b'] }), 0, 0],
    [() => ollama.generate({ model: 'qwen3', prompt: 'a' }), 20, 0],
  ] as const;
  for (const [call, output, micros] of calls) {
    const before = await spentIn(world);
    await call();
    expect((await spentIn(world)).map((sum, at) => sum - (before[at] ?? 0))).toEqual([100, output, micros]);
  }
  await claudeOf(env, 'global').messages.countTokens({ model: 'claude-opus-4-6', messages: [] });
  expect((await spentIn(world))[0]).toBe(100 * calls.length);
});

it('AzureOpenAI still reaches Azure even though it prefers the OPENAI_BASE_URL that Flyball sets', async () => {
  const providers = PROVIDERS.map((each) =>
    each.name === 'openai' ? { ...each, url: DEAD_UPSTREAM, isKnownByHost: true } : each,
  );
  const world = await startWorld({ policies: policyOf(BUDGETS), providers });
  const client = new AzureOpenAI({
    baseURL: world.env.OPENAI_BASE_URL,
    apiKey: KEY,
    apiVersion: '2024-10-21',
  });
  await client.chat.completions.create({ model: 'prod', messages: [] });
  expect(await spentIn(world)).toEqual([100, 20, 27]);
  expect(world.sidecar.usage()).toMatchObject([{ upstream: 'azure' }]);
});

it.each([
  [
    { GOOGLE_CLOUD_PROJECT: 'acme', GOOGLE_CLOUD_LOCATION: 'europe-west4' },
    '/projects/acme/locations/europe-west4',
  ],
  [{ GOOGLE_API_KEY: KEY }, ''],
])(
  "Google's Python SDK keeps its request path and is metered when configured with only %j",
  async (variables, project) => {
    const world = await startWorld({ policies: policyOf(BUDGETS) });
    const own = { ...variables, GOOGLE_GENAI_USE_VERTEXAI: 'true', NO_GCE_CHECK: 'true' };
    const env = governedEnvironment(own, world.url, overriddenProviders(own));
    const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
    const { stdout } = await promisify(execFile)(pathOf('../../../.venv/bin/python'), [pathOf('vertex.py')], {
      env,
    });
    expect(stdout).toBe('hello\nhello\n');
    expect(world.hosts.calls[0]?.url).toBe(
      `/vertex/v1beta1${project}/publishers/google/models/gemini-2.5-flash:generateContent`,
    );
    expect(await spentIn(world)).toEqual([200, 40, 160]);
  },
);

it('a Gemini API call is not rerouted even if an environment variable selects Vertex AI', async () => {
  const world = await startWorld({ policies: policyOf(BUDGETS), named: 'gemini=MOCK/gemini' });
  const own = { GOOGLE_CLOUD_PROJECT: 'acme', GOOGLE_GENAI_USE_VERTEXAI: 'true' };
  const env = governedEnvironment(own, world.url, overriddenProviders(own));
  await post(`${env.GOOGLE_GEMINI_BASE_URL}/v1beta/models/gemini-2.5-flash:generateContent`, {});
  expect(world.hosts.calls).toMatchObject([
    { url: '/gemini/v1beta/models/gemini-2.5-flash:generateContent' },
  ]);
});

it('the mock rejects a wrong path, key or field', async () => {
  const hosts = await startHosts();
  const statuses = await Promise.all([
    post(`${hosts.url}/groq/v1/chat/completions`, {}),
    post(`${hosts.url}/xai/v1/chat/completions`, {}, { authorization: 'Bearer other' }),
    post(`${hosts.url}/mistral/v1/chat/completions`, { stream_options: {} }),
    post(`${hosts.url}/azure/openai/deployments/prod/chat/completions`, {}),
  ]).finally(hosts.close);
  expect(statuses.map(({ status }) => status)).toEqual([404, 401, 422, 404]);
});

import { expect, it } from 'vitest';
import { ownUpstreams } from '../../../cli/local-sidecar/environment.ts';
import { holdKeys } from '../../../cli/run/hold-keys.ts';
import priceSources from '../../../core/prices/data/sources.json' with { type: 'json' };
import keyVariables from '../../../core/providers/data/key-variables.json' with { type: 'json' };
import type { NamedUpstreams } from '../../../lib/agent-env/base-urls.ts';
import { KEY_PLACEHOLDER } from '../../../lib/agent-env/key-placeholder.ts';
import { HostTable } from '../../../sidecar/front-ends/hosts/host-table.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import type { OutgoingRequest } from '../../../sidecar/transport/http1/dispatcher.ts';
import { KeyedDispatcher } from '../../../sidecar/upstream/keyed-dispatcher.ts';
import type { Upstream } from '../../../sidecar/upstream/upstream.ts';
import { openUpstreams, withStoredKeys } from '../../../sidecar/upstream/upstream-table.ts';
import { defaultSettings } from '../../sidecar/defaults.ts';
import { SILENT } from '../../silent-log.ts';
import { folderOf } from '../../temporary-folder.ts';

const KEY = 'sk-0123456789abcdefghij';

function hold(env: NodeJS.ProcessEnv, named?: NamedUpstreams, words = ['agent']) {
  const held = holdKeys(words, env, named);
  if (held.kind === 'invalid') throw new Error(held.problem);
  return held;
}

it("every provider's API key variable is replaced with a placeholder", () => {
  const variables = PROVIDERS.flatMap(({ keyVariable, catalog }) => catalog?.keys ?? keyVariable ?? []);
  const { env } = hold(Object.fromEntries(variables.map((name) => [name, `key-of-${name}`])));
  expect(variables.filter((name) => !env[name]?.endsWith(KEY_PLACEHOLDER))).toEqual([]);
});

it.each([
  ['TOGETHERAI_API_KEY', 'together'],
  ['PERPLEXITYAI_API_KEY', 'perplexity'],
  ['PPLX_API_KEY', 'perplexity'],
  ['FIREWORKS_AI_API_KEY', 'fireworks'],
  ['VERCEL_AI_GATEWAY_API_KEY', 'vercel'],
  ['AZURE_API_KEY', 'azure'],
])('%s is held for %s', (variable, name) => {
  expect(hold({ [variable]: KEY }).keys).toMatchObject([{ key: KEY, providers: [{ name }] }]);
});

it('the key variables were generated from the current LiteLLM and providers; run make providers', () => {
  expect(keyVariables.versions.litellm).toBe(priceSources.versions.litellm);
  expect(PROVIDERS.map(({ name }) => name)).toEqual(
    expect.arrayContaining(Object.keys(keyVariables.variables)),
  );
});

it.each([
  ['sk-kimi-', '0123456789abcdefghij'],
  ['sk-ant-oat01-', 'abc-def-0123456789abcdefghij'],
  ['sk-or-v1-', '0123456789abcdefghij'],
  ['AIza', 'Sy0123456789abcdefghij'],
  ['sk-', 'correct-horse-battery-staple'],
  ['', 'abcdefab-0123-4567-89ab-0123456789ab'],
  ['', 'sk-proj-1'],
])('a placeholder keeps the public prefix "%s", and nothing of "%s"', (prefix, secret) => {
  const { env } = hold({ KIMI_API_KEY: prefix + secret });
  expect(env.KIMI_API_KEY).toMatch(new RegExp(`^${prefix}[\\da-f]{32}-${KEY_PLACEHOLDER}$`));
});

it('copies of a key in other variables are also replaced, unless the key is very short', () => {
  const { env } = hold({
    OPENAI_API_KEY: `${KEY}\n`,
    COPY: KEY,
    CONFIG: `{"key":"${KEY}"}`,
    VLLM_API_KEY: 'none',
    COLOR: 'none',
  });
  const placeholder = env.OPENAI_API_KEY;
  expect(env).toEqual({
    OPENAI_API_KEY: expect.stringContaining(KEY_PLACEHOLDER),
    COPY: placeholder,
    CONFIG: `{"key":"${placeholder}"}`,
    VLLM_API_KEY: expect.stringContaining(KEY_PLACEHOLDER),
    COLOR: 'none',
  });
});

it('each run has unique placeholders and leaves those of an outer run unchanged', () => {
  const [outer, other] = [hold({ OPENAI_API_KEY: KEY }).env, hold({ OPENAI_API_KEY: KEY }).env];
  expect(outer).not.toEqual(other);
  expect(hold(outer)).toMatchObject({ env: outer, keys: [] });
});

it('a value that cannot be sent in a header is rejected without being printed', () => {
  expect(holdKeys(['agent'], { GROQ_API_KEY: `${KEY}\r\nx: y` }, undefined)).toEqual({
    kind: 'invalid',
    problem: expect.stringMatching(/^GROQ_API_KEY must be unset or contain only the API key(?!.*sk-)/),
  });
});

it.each([
  [{}, 'hooks', /found no provider API key/],
  [
    { AZURE_OPENAI_API_KEY: KEY },
    'hooks',
    /AZURE_OPENAI_API_KEY will be rejected.*--upstream azure=azure\+URL/,
  ],
  [{ DEEPSEEK_API_KEY: KEY }, 'off', /unless they go to .FLYBALL_URL.deepseek/],
  [{ OPENAI_API_KEY: KEY, FAL_KEY: 'a', HF_TOKEN: 'b' }, 'hooks', /does not cover FAL_KEY, HF_TOKEN:/],
  [{ AWS_BEARER_TOKEN_BEDROCK: KEY }, 'off', /AWS_BEARER_TOKEN_BEDROCK will be rejected/],
  [
    { OPENAI_API_KEY: KEY, ACME_API_KEY: 'other', COPY_API_KEY: KEY },
    'hooks',
    /does not cover ACME_API_KEY:/,
  ],
] as const)('with environment %j and capture mode %s, warns: %s', (env, capture, warning) => {
  expect(hold(env).describe(capture).warnings).toEqual([expect.stringMatching(warning)]);
});

it('a key in an env file is reported', () => {
  const file = folderOf({ 'a.env': `GROQ_API_KEY=${KEY}\n` }).pathOf('a.env');
  const held = hold({ OPENAI_API_KEY: KEY }, undefined, ['node', `--env-file=${file}`, 'agent.js']);
  expect(held.describe('hooks').warnings).toEqual([expect.stringContaining(`GROQ_API_KEY in ${file}`)]);
});

const CALLS = [
  'https://api.openai.com/v1/chat/completions',
  'https://eu.api.openai.com/v1/chat/completions',
  'https://api.groq.com/openai/v1/chat/completions',
  'https://gateway.test/mine/v1/chat/completions',
  'https://gateway.test/theirs/v1/chat/completions',
  'https://acme.openai.azure.com/openai/v1/chat/completions',
  'https://theirs.openai.azure.com/openai/v1/chat/completions',
  'https://bedrock-runtime.eu-west-1.amazonaws.com/model/m/converse',
  'https://api.moonshot.ai/v1/chat/completions',
  'https://api.moonshot.cn/v1/chat/completions',
  'https://api.z.ai/api/coding/paas/v4/chat/completions',
  'https://api.z.ai/api/paas/v4/files',
  'https://api.z.ai/api/unknown',
  'https://gateway.ai.cloudflare.com/v1/theirs/gateway/openai/chat/completions',
  'https://mine.neon.test/v1/chat/completions',
  'https://ollama.com/v1/chat/completions',
  'http://127.0.0.1:11434/v1/chat/completions',
];

it.each([
  [{ OPENAI_API_KEY: KEY }, ['https://api.openai.com/', 'https://eu.api.openai.com/']],
  [{ OPENAI_API_KEY: KEY, OPENAI_BASE_URL: 'https://gateway.test/mine/v1' }, ['https://gateway.test/mine/']],
  [{ GROQ_API_KEY: KEY, OPENAI_BASE_URL: 'https://api.groq.com/openai/v1' }, ['https://api.groq.com/']],
  [
    { AZURE_API_KEY: KEY, AZURE_API_BASE: 'https://acme.openai.azure.com' },
    ['https://acme.openai.azure.com/'],
  ],
  [{ AZURE_API_KEY: KEY }, []],
  [{ MOONSHOT_API_KEY: KEY }, ['https://api.moonshot.ai/', 'https://api.moonshot.cn/']],
  [{ ZAI_API_KEY: KEY }, ['https://api.z.ai/api/coding/', 'https://api.z.ai/api/paas/v4/files']],
  [{ CLOUDFLARE_AI_GATEWAY_API_KEY: KEY }, []],
  [
    { NEON_AI_GATEWAY_TOKEN: KEY, NEON_AI_GATEWAY_BASE_URL: 'https://mine.neon.test' },
    ['https://mine.neon.test/'],
  ],
  [{ AWS_BEARER_TOKEN_BEDROCK: KEY }, ['https://bedrock-runtime.']],
  [{ OLLAMA_API_KEY: KEY }, ['https://ollama.com/']],
])('with environment %j, adds the key only to captured calls to %j', (env, expected) => {
  const upstreams = new Map([
    ['theirs', Object.assign(new URL('https://gateway.test/theirs/v1'), { api: 'openai' })],
  ]);
  const own = ownUpstreams(env);
  const urls = own.kind === 'found' ? own.urls : new Map();
  const table = openUpstreams({ ...defaultSettings(), upstreams }, PROVIDERS, urls, SILENT);
  const hosts = new HostTable(
    withStoredKeys(table, hold(env, upstreams).keys, defaultSettings(), SILENT),
    env,
  );
  const keyed = CALLS.filter((call) => {
    const { protocol, host, pathname } = new URL(call);
    const place = hosts
      .findCaptured(protocol === 'http:' ? 'http' : 'https', host)
      ?.route({ method: 'POST', path: pathname }, 'capture');
    return place?.kind !== 'denied' && place?.upstream.dispatcher instanceof KeyedDispatcher;
  });
  expect(keyed).toEqual(expected.map((start) => expect.stringContaining(start)));
});

it('rejects a key inside a base URL, where a placeholder would corrupt the address', () => {
  const env = { OPENAI_API_KEY: KEY, OPENAI_BASE_URL: `https://gateway.test/${KEY}/v1` };
  expect(holdKeys([], env, undefined)).toEqual({
    kind: 'invalid',
    problem: expect.stringMatching(/^OPENAI_BASE_URL contains/),
  });
});

it('warns once when a placeholder is sent to a provider that the stored key is not bound to', () => {
  const { keys, env } = hold({ OPENAI_API_KEY: KEY });
  const warnings: object[] = [];
  const table = openUpstreams(defaultSettings(), PROVIDERS, new Map(), SILENT);
  const { heldKeys } = withStoredKeys(table, keys, defaultSettings(), {
    warn: (_, fields) => warnings.push({ ...fields }),
  });
  const sent: OutgoingRequest[] = [];
  const dispatcher = { dispatch: (request: OutgoingRequest) => sent.push(request) } as never;
  const request = { target: '/', fields: ['authorization', `Bearer ${env.OPENAI_API_KEY}`] } as never;
  for (const name of ['openai', 'groq']) {
    const upstream = heldKeys?.attach({ ...(table.upstreams.get(name) as Upstream), dispatcher });
    for (const _ of [1, 2]) upstream?.dispatcher.dispatch(request, {} as never);
  }
  expect(sent.map(({ fields }) => fields.join().includes(KEY))).toEqual([true, true, false, false]);
  expect(warnings).toEqual([{ upstream: 'groq', address: 'https://api.groq.com' }]);
});

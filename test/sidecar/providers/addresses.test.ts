// Which variables of an agent are overridden for the optional providers, and where the calls then go.

import { describe, expect, it } from 'vitest';
import {
  allUpstreams,
  describeUnclearProviders,
  governedEnvironment,
  overriddenProviders,
} from '../../../cli/local-sidecar/environment.ts';
import { upstreams } from '../../../lib/runtime/name-parsers.ts';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import type { Container, Pod } from '../../../operator/inject/pod.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { REGIONS } from '../../../sidecar/protocol/vertex/regions.ts';
import type {
  Dispatcher,
  OutgoingRequest,
  ResponseHandler,
} from '../../../sidecar/transport/http1/dispatcher.ts';
import { parseTarget } from '../../../sidecar/upstream/target.ts';
import { RegionalDispatcher } from '../../../sidecar/upstream/upstream.ts';
import { openUpstreams } from '../../../sidecar/upstream/upstream-table.ts';
import { environmentOf, patched } from '../../operator/inject/kubelet.ts';
import { injectionSettings, PLACE } from '../../operator/inject/settings.ts';
import { SILENT } from '../../silent-log.ts';
import { useVirtualTime } from '../../time/virtual-time.ts';
import { defaultSettings } from '../defaults.ts';

useVirtualTime();

type Env = Readonly<Record<string, string>>;

function namedOf(text: string | undefined) {
  const parsed = text === undefined ? undefined : upstreams().parse(text);
  return parsed?.kind === 'valid' ? parsed.value : undefined;
}

/** Returns where a sidecar with this environment would send a request for this URL, without sending it. */
function destinationOf(url: string, sidecarEnv: Env): string {
  const found = allUpstreams(sidecarEnv, Number(sidecarEnv.FLYBALL_CONTAINERS ?? 0));
  const settings = { ...defaultSettings(), upstreams: namedOf(sidecarEnv.FLYBALL_UPSTREAMS) };
  const table = openUpstreams(settings, PROVIDERS, found.kind === 'found' ? found.urls : new Map(), SILENT);
  const target = parseTarget(table.providers, 'POST', url.slice(url.indexOf('/@')));
  const upstream = target.kind === 'upstream' ? table.upstreams.get(target.address) : undefined;
  if (target.kind !== 'upstream' || upstream === undefined) return 'nowhere';
  return upstream.origin + upstream.paths[target.below] + target.pathAndQuery;
}

function onLaptop(env: Env, flag?: string) {
  const named = namedOf(flag);
  const agent = governedEnvironment(env, 'http://127.0.0.1:15580/@a', overriddenProviders(env, named), named);
  return { agent, sidecar: { ...env, ...(flag && { FLYBALL_UPSTREAMS: flag }) } };
}

function inject(container: Omit<Container, 'name'>, annotations: Env, secret: Env = {}) {
  const pod: Pod = {
    metadata: { name: 'a', annotations },
    spec: { containers: [{ name: 'agent', ...container }] },
  };
  const injection = injectSidecar(pod, PLACE, injectionSettings());
  if (injection.kind !== 'injected') throw new Error(JSON.stringify(injection));
  const { containers, initContainers } = patched(pod, injection.patch).spec;
  const [agent = {}, sidecar = {}] = [...containers, ...(initContainers ?? [])].map((each) =>
    environmentOf(each, { 'secret/llm': secret, llm: secret }),
  );
  return { agent, sidecar, warnings: injection.warnings };
}

function inPod(env: Env, flag?: string) {
  const variables = Object.entries(env).map(([name, value]) => ({ name, value }));
  return inject({ env: variables }, flag ? { 'flyball.dev/upstreams': flag } : {});
}

function fromSecret(env: Env, flag?: string) {
  const variables = Object.keys(env).map((name) => ({
    name,
    valueFrom: { secretKeyRef: { name: 'llm', key: name } },
  }));
  return inject({ env: variables }, flag ? { 'flyball.dev/upstreams': flag } : {}, env);
}

const CHAT = '/chat/completions';
const GROQ = `https://api.groq.com/openai/v1${CHAT}`;
const BOTH_OLLAMA = { OLLAMA_HOST: 'gpu', OLLAMA_BASE_URL: 'http://gpu:11434/v1' };

/**
 * The environment, the variable that an SDK reads, the path that it appends, the resulting destination, and
 * `--upstream`.
 */
const CALLS: readonly (readonly [Env, string, string, string, string?])[] = [
  [{ GROQ_API_KEY: 'k' }, 'GROQ_BASE_URL', `/openai/v1${CHAT}`, GROQ],
  [{ GROQ_API_KEY: 'k' }, 'GROQ_API_BASE', `/openai/v1${CHAT}`, GROQ],
  [{ GROQ_API_KEY: 'k' }, 'GROQ_API_BASE', CHAT, GROQ],
  [
    { GROQ_API_BASE: 'https://gw.test/v1/acme/groq' },
    'GROQ_API_BASE',
    CHAT,
    `https://gw.test/v1/acme/groq${CHAT}`,
  ],
  [{ OPENROUTER_API_KEY: 'k' }, 'OPENROUTER_API_BASE', CHAT, `https://openrouter.ai/api/v1${CHAT}`],
  [{ XAI_API_KEY: 'k' }, 'XAI_API_BASE', CHAT, `https://api.x.ai/v1${CHAT}`],
  [{ MISTRAL_API_KEY: 'k' }, 'MISTRAL_BASE_URL', CHAT, `https://api.mistral.ai/v1${CHAT}`],
  [BOTH_OLLAMA, 'OLLAMA_HOST', '/api/chat', 'http://gpu:11434/api/chat'],
  [BOTH_OLLAMA, 'OLLAMA_BASE_URL', CHAT, `http://gpu:11434/v1${CHAT}`],
  [{}, 'OLLAMA_BASE_URL', CHAT, `http://gpu:1/v1${CHAT}`, 'ollama=ollama+http://gpu:1'],
  [{ VLLM_BASE_URL: 'http://gpu:8000/v1/' }, 'VLLM_BASE_URL', CHAT, `http://gpu:8000/v1${CHAT}`],
  [
    { AZURE_OPENAI_ENDPOINT: 'https://a.test/' },
    'AZURE_OPENAI_ENDPOINT',
    '/openai/files',
    'https://a.test/openai/files',
  ],
  [{ AZURE_API_BASE: 'https://a.test/openai/v1' }, 'AZURE_API_BASE', CHAT, `https://a.test/openai/v1${CHAT}`],
  [
    { GOOGLE_CLOUD_PROJECT: 'p' },
    'GOOGLE_VERTEX_BASE_URL',
    '/v1beta1/x',
    'https://aiplatform.googleapis.com/v1beta1/x',
  ],
  [
    { CLOUD_ML_REGION: 'global' },
    'ANTHROPIC_VERTEX_BASE_URL',
    '/x',
    'https://aiplatform.googleapis.com/v1/x',
  ],
];

describe.each([onLaptop, inPod, fromSecret])('provider addresses with %o', (govern) => {
  it.for(CALLS)(
    'routes a provider address through the sidecar (environment: %j, request: %s + %s, destination: %s)',
    ([env, variable, path, expected, flag]) => {
      const { agent, sidecar } = govern(env, flag);
      expect(agent[variable]).toMatch(/^http:..127.0.0.1:15580/);
      expect(destinationOf(`${agent[variable]}${path}`, sidecar)).toBe(expected);
    },
  );
});

/** The environment, the variable that must stay unchanged, and `--upstream`. */
const UNTOUCHED: readonly (readonly [Env, string, string?])[] = [
  [{}, 'GROQ_BASE_URL'],
  [{ AZURE_OPENAI_API_KEY: 'k' }, 'AZURE_OPENAI_ENDPOINT'],
  [{ GOOGLE_GENAI_USE_VERTEXAI: 'true' }, 'GOOGLE_VERTEX_BASE_URL'],
  [{ GROQ_API_KEY: 'k' }, 'GROQ_BASE_URL', 'groq=https://other.test'],
  [{ GROQ_API_KEY: 'k', GROQ_API_BASE: 'https://gw.test' }, 'GROQ_BASE_URL'],
  [{ OLLAMA_HOST: '0.0.0.0:11434' }, 'OLLAMA_HOST'],
];

describe.each([onLaptop, inPod])('provider addresses with %o', (govern) => {
  it.for(UNTOUCHED)(
    'leaves a variable unchanged (environment: %j, variable: %s)',
    ([env, variable, flag]) => {
      expect(govern(env, flag).agent[variable]).toBe(env[variable]);
    },
  );
});

it.each<[string, Env]>([
  ['vllm', { VLLM_BASE_URL: 'not a URL' }],
  ['groq', { GROQ_BASE_URL: 'https://a.test', GROQ_API_BASE: 'https://b.test' }],
])(
  'an unusable address of %s stays unchanged in a run, with a warning, and gets a pod rejected',
  (name, env) => {
    expect(allUpstreams(env, 0).kind).toBe('found');
    expect(onLaptop(env).agent).toMatchObject(env);
    expect(describeUnclearProviders(env)).toMatch(
      new RegExp(`^flyball: warning: calls to ${name} are not governed.*${name}=${name}\\+URL\n$`),
    );
    expect(() => inPod(env)).toThrow(`flyball.dev/upstreams: ${name}=${name}+URL`);
  },
);

it('a pod whose Secret has an unusable address does not reach the provider', () => {
  const { agent, sidecar } = fromSecret({ AZURE_OPENAI_ENDPOINT: 'https://a.test/?api-version=1' });
  expect(agent.AZURE_OPENAI_ENDPOINT).toMatch(/^http:..127.0.0.1:15580/);
  expect(destinationOf(`${agent.AZURE_OPENAI_ENDPOINT}/openai/files`, sidecar)).toBe('nowhere');
});

it('a plain upstream named like a provider triggers a hint', () => {
  expect(describeUnclearProviders({}, namedOf('groq=https://gw.test'))).toContain('use groq=groq+URL');
  expect(describeUnclearProviders({}, namedOf('groq=groq+https://gw.test'))).toBe('');
});

it("an Ollama server's container keeps its listen address", () => {
  const annotations = { 'flyball.dev/upstreams': 'ollama=ollama+http://127.0.0.1:11434' };
  expect(inject({ image: 'ollama/ollama:0.12' }, annotations).agent.OLLAMA_HOST).toBeUndefined();
  expect(inject({ image: 'acme/agent' }, annotations).agent.OLLAMA_HOST).toMatch(/\/ollama$/);
});

it("the Azure key is given only to the sidecar, and is bound to the agent container's endpoint", () => {
  const env = [{ name: 'AZURE_OPENAI_ENDPOINT', value: 'https://a.test' }];
  const { agent, sidecar } = inject({ env }, { 'flyball.dev/provider-keys': 'azure=llm' });
  expect(agent.AZURE_OPENAI_API_KEY).toMatch(/flyball/);
  expect(sidecar.FLYBALL_PROVIDER_KEYS).toMatch(/^azure\.1=.*llm\/AZURE_OPENAI_API_KEY$/);
});

it('an unknown API name is rejected with the closest known name as a suggestion', () => {
  expect(() => inPod({}, 'fast=vlm+http://gpu')).toThrow(
    /unknown API .*vlm.*did you mean .*vllm.*providers\.md/,
  );
});

it.each([
  ['/v1/projects/p/locations/us-east5/x', 'us-east5-aiplatform.googleapis.com'],
  ['/v1beta1/projects/p/locations/eu/x', 'aiplatform.eu.rep.googleapis.com'],
  ['/v1/projects/p/locations/global/x', 'aiplatform.googleapis.com'],
  ['/v1beta1/publishers/google/models/x', 'aiplatform.googleapis.com'],
  ['/v1/projects/p/locations/other.test/x', 'aiplatform.googleapis.com'],
])('a Vertex AI request for %s is routed to %s', (target, host) => {
  const hosts: string[] = [];
  const open = (url: URL) => ({ dispatch: () => hosts.push(url.host) }) as unknown as Dispatcher;
  new RegionalDispatcher(REGIONS.originOf, open).dispatch(
    { target } as OutgoingRequest,
    {} as ResponseHandler,
  );
  expect(hosts).toEqual([host]);
});

it('routes by region only for the default Vertex AI address, not for a gateway', () => {
  const gateway = new Map([['vertex', new URL('https://gw.test')]]);
  const { upstreams: all } = openUpstreams(defaultSettings(), PROVIDERS, gateway, SILENT);
  expect(all.get('vertex-anthropic')?.dispatcher).toBeInstanceOf(RegionalDispatcher);
  expect(all.get('vertex')?.dispatcher).not.toBeInstanceOf(RegionalDispatcher);
});

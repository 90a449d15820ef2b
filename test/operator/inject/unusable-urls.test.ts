// A pod whose base URL or proxy the sidecar cannot use is rejected, because its calls would bypass the sidecar.

import { expect, it } from 'vitest';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import type { Container, Pod } from '../../../operator/inject/pod.ts';
import { environmentOf, patched } from './kubelet.ts';
import { injectionSettings, PLACE } from './settings.ts';

const QUERY = { OPENAI_BASE_URL: 'https://host/v1?api-version=SECRET' };

function containerOf(values: Record<string, string>, name = 'agent'): Container {
  return { name, env: Object.entries(values).map(([name, value]) => ({ name, value })) };
}

function podOf(values: Record<string, string>, annotations: Record<string, string> = {}): Pod {
  return { metadata: { name: 'coder', annotations }, spec: { containers: [containerOf(values)] } };
}

const decide = (pod: Pod) => injectSidecar(pod, PLACE, injectionSettings());

function inject(pod: Pod) {
  const injection = decide(pod);
  if (injection.kind !== 'injected') throw new Error(JSON.stringify(injection));
  const after = patched(pod, injection.patch);
  return {
    after,
    env: environmentOf(after.spec.containers[0] as Container, {}),
    warnings: injection.warnings,
  };
}

it.each<[Record<string, string>, string]>([
  [QUERY, 'OPENAI_BASE_URL must not contain a query or a fragment'],
  [{ ANTHROPIC_BASE_URL: 'https://ann:SECRET@host' }, 'ANTHROPIC_BASE_URL must not contain a user name'],
  [
    { AZURE_OPENAI_ENDPOINT: 'https://a.openai.azure.com/?k=SECRET' },
    'flyball.dev/upstreams: azure=azure+URL',
  ],
  [{ OLLAMA_HOST: 'http://ann:SECRET@ollama:11434' }, 'OLLAMA_HOST must not contain a user name'],
  [{ OPENAI_BASE_URL: 'host/v1' }, 'OPENAI_BASE_URL must be a URL'],
  [{ OPENAI_BASE_URL: 'http://a/v1', OPENAI_API_BASE: 'http://b/v1' }, 'name different addresses'],
  [
    { OPENAI_BASE_URL: '$(FLYBALL_URL)/openai/v1', OPENAI_API_BASE: 'http://b/v1' },
    'name different addresses',
  ],
  [
    { HOST: 'b', OPENAI_BASE_URL: '$(FLYBALL_URL)/openai/v1', OPENAI_API_BASE: 'https://$(HOST)/v1' },
    'name different addresses',
  ],
  [{ HTTPS_PROXY: 'http://$(USER):SECRET@proxy' }, 'HTTPS_PROXY refers to USER'],
])('a pod with %j is rejected, and the error omits the value', (values, problem) => {
  const injection = decide(podOf(values));
  expect(injection).toEqual({ kind: 'refused', problem: expect.stringContaining(problem) });
  expect(JSON.stringify(injection)).not.toContain('SECRET');
});

it.each([
  [
    'OPENAI_API_BASE',
    { secretKeyRef: { name: 'a', key: 'b' } },
    '$(FLYBALL_URL)/openai/v1',
    'name different addresses',
  ],
  [
    'CPU',
    { resourceFieldRef: { resource: 'limits.cpu' } },
    'http://a/$(CPU)',
    'OPENAI_BASE_URL depends on the resourceFieldRef of CPU',
  ],
])('a pod whose %s has the source %j is rejected', (name, valueFrom, value, problem) => {
  const env = [
    { name, valueFrom },
    { name: 'OPENAI_BASE_URL', value },
  ];
  expect(decide({ spec: { containers: [{ name: 'agent', env }] } })).toEqual({
    kind: 'refused',
    problem: expect.stringContaining(problem),
  });
});

it('the error says how to fix the pod, and that fix governs its calls', () => {
  expect(decide(podOf(QUERY))).toHaveProperty(
    'problem',
    'calls from the container agent to openai would bypass the sidecar, because OPENAI_BASE_URL must not contain a query or a fragment: ' +
      "correct the variable, or override it with the annotation flyball.dev/upstreams: openai=URL; set query parameters and credentials in the agent's client",
  );
  const { env, warnings } = inject(podOf(QUERY, { 'flyball.dev/upstreams': 'openai=https://host/v1' }));
  expect([env.OPENAI_BASE_URL, warnings]).toEqual([expect.stringContaining('127.0.0.1:15580'), []]);
});

it('an init container, or a container that another webhook adds, is checked too', () => {
  const { after } = inject(podOf({}));
  const other = containerOf(QUERY, 'other');
  const pods: Pod[] = [
    { spec: { containers: [{ name: 'agent' }], initContainers: [other] } },
    { ...after, spec: { ...after.spec, containers: [...after.spec.containers, other] } },
  ];
  for (const pod of pods)
    expect(decide(pod)).toHaveProperty('problem', expect.stringContaining('the container other'));
});

it('a base URL that leads to the sidecar through another variable is kept', () => {
  const { env } = inject(podOf({ MODELS: '$(FLYBALL_URL)/upstream/a', OPENAI_BASE_URL: '$(MODELS)/v1' }));
  expect(env.OPENAI_BASE_URL).toBe(`${env.FLYBALL_URL}/upstream/a/v1`);
});

it('a base URL that names the sidecar as localhost is kept', () => {
  const OPENAI_BASE_URL = 'http://localhost:15580/upstream/a';
  const { env } = inject(podOf({ OPENAI_BASE_URL, OPENAI_API_BASE: '$(FLYBALL_URL)/upstream/a' }));
  expect(env).toMatchObject({ OPENAI_BASE_URL });
});

it('a reference to a variable that leads to the sidecar only later does not count', () => {
  const pod = podOf({ OPENAI_BASE_URL: '$(MODELS)/v1', MODELS: '$(FLYBALL_URL)/upstream/a' });
  expect(decide(pod)).toHaveProperty('problem', expect.stringContaining('not defined before it'));
});

it('a proxy that is the sidecar itself is accepted, and the sidecar does not use it', () => {
  const pod = podOf({ HTTPS_PROXY: '$(FLYBALL_URL)' }, { 'flyball.dev/forward-proxy': 'true' });
  const { after, env } = inject(pod);
  expect([env.HTTPS_PROXY, env.OPENAI_BASE_URL]).toEqual([
    'http://127.0.0.1:15580',
    `${env.FLYBALL_URL}/openai/v1`,
  ]);
  expect(JSON.stringify(after.spec.initContainers)).not.toContain('HTTPS_PROXY');
});

it('a base URL that already leads to the sidecar is kept, without a warning', () => {
  const { env, warnings } = inject(podOf({ OPENAI_BASE_URL: '$(FLYBALL_URL)/upstream/models' }));
  expect([env.OPENAI_BASE_URL, warnings]).toEqual([`${env.FLYBALL_URL}/upstream/models`, []]);
});

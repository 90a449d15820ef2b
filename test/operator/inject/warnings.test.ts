// Injection reports the URLs and sources of variables that it does not override, and agent names that change with each run.

import { expect, it } from 'vitest';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import type { Container, Pod } from '../../../operator/inject/pod.ts';
import { injectionSettings, PLACE } from './settings.ts';

function warningsOf(
  metadata: NonNullable<Pod['metadata']>,
  container: Partial<Container> = {},
): readonly string[] {
  const pod = { metadata, spec: { containers: [{ name: 'agent', ...container }] } };
  const injection = injectSidecar(pod, PLACE, injectionSettings());
  return injection.kind === 'injected' ? injection.warnings : [injection.kind];
}

const withVariable = (value: string, name = 'TARGET') => ({ env: [{ name, value }] });
const MODEL = { name: 'MODEL_ID', value: 'granite' };
const ownedBy = (kind: string, name: string) => ({ ownerReferences: [{ kind, name, controller: true }] });

it.each<[Partial<Container>, RegExp]>([
  [
    withVariable('https://api.openai.com/v1'),
    /in TARGET, .* replace https:\/\/api.openai.com with \$\(FLYBALL_URL\)\/openai,/,
  ],
  [withVariable('http://other:4000;https://api.anthropic.com'), /api.anthropic.com in TARGET/],
  [
    withVariable('{"url":"https://api.deepseek.com/v1?key=canary"}'),
    /api.deepseek.com in TARGET, [^;]*; add the annotation/,
  ],
  [{ args: ['--base-url=https://openrouter.ai/api/v1'] }, /openrouter.ai in its command line/],
])("reports a provider's URL in %j, unless the pod is captured", (container, warning) => {
  expect(warningsOf({ name: 'a' }, container)).toEqual([expect.stringMatching(warning)]);
  expect(warningsOf({ name: 'a' }, container).join()).not.toContain('canary');
  expect(warningsOf({ name: 'a', annotations: { 'flyball.dev/capture': 'all' } }, container)).toEqual([]);
});

it.each([
  withVariable('https://api.openai.com/v1', 'OPENAI_BASE_URL'),
  withVariable('api.openai.com', 'NO_PROXY'),
  withVariable('https://openrouter.ai/docs'),
  withVariable('https://api.github.com'),
  withVariable('http://payments/v1', 'BASE_URL'),
  { env: [MODEL, { name: 'PAYMENTS_URL', value: 'http://payments/v1' }] },
  withVariable('http://store.models.svc/llama.gguf', 'MODEL_URL'),
  withVariable('http://0.0.0.0:8000/v1', 'LLM_LISTEN'),
  withVariable('$(FLYBALL_URL)/upstream/models', 'LLM_URL'),
  withVariable('http://vllm:8000/v1', 'VLLM_BASE_URL'),
  { envFrom: [{ prefix: 'DB_', secretRef: { name: 'db' } }] },
])('does not report %j', (container) => {
  expect(warningsOf({ name: 'a' }, container)).toEqual([]);
});

it.each<[Partial<Container>, string]>([
  [withVariable('http://inference.models.svc:8321/v1', 'BASE_URL'), 'inference.models.svc in BASE_URL'],
  [{ env: [MODEL, { name: 'API_BASE', value: 'http://granite:8000/v1' }] }, 'granite in API_BASE'],
  [withVariable('http://10.0.0.7:4000?key=canary', 'LLM_GATEWAY'), '10.0.0.7 in LLM_GATEWAY'],
  [withVariable('https://ai.corp.example/v1/chat/completions'), 'ai.corp.example in TARGET'],
  [{ args: ['--llm-url', 'http://granite:8000'] }, 'granite in its command line'],
])('reports the model server in %j, also if the pod is captured', (container, words) => {
  for (const annotations of [{}, { 'flyball.dev/capture': 'all' }]) {
    const warnings = warningsOf({ name: 'a', annotations }, container);
    expect(warnings).toEqual([expect.stringContaining(`model server ${words}`)]);
    expect(warnings.join()).not.toContain('canary');
  }
});

it('does not report a model server that is declared and captured', () => {
  const container = withVariable('http://granite:8000/v1', 'LLM_URL');
  const declared = { 'flyball.dev/upstreams': 'models=openai+http://granite:8000/v1' };
  expect(warningsOf({ annotations: declared }, container)).toHaveLength(1);
  expect(warningsOf({ annotations: { ...declared, 'flyball.dev/capture': 'hooks' } }, container)).toEqual([]);
});

it('reports envFrom, unless the container is captured or the pod turns capture off', () => {
  const container = { envFrom: [{ configMapRef: { name: 'settings' } }] };
  expect(warningsOf({}, container)).toEqual([expect.stringMatching(/envFrom.*flyball.dev\/capture: all/)]);
  expect(warningsOf({}, { ...container, command: ['claude'] })).toEqual([]);
  for (const mode of ['off', 'all'])
    expect(warningsOf({ annotations: { 'flyball.dev/capture': mode } }, container)).toEqual([]);
});

it.each<NonNullable<Pod['metadata']>>([
  ownedBy('Job', 'eval-1798222092'),
  { name: 'worker-e4a7d2c9-31b8-4c56-8f02-6b9d1a3e7c54' },
  { name: 'driver', labels: { 'spark-app-name': 'digest-1798222092' } },
  ownedBy('PyTorchJob', 'tune-x7k2p'),
  ownedBy('Job', 'tune-x7k2p-workers-0'),
])('warns that the budget of %j restarts, until the annotation names the agent', (metadata) => {
  expect(warningsOf(metadata)).toEqual([expect.stringMatching('would restart.* flyball.dev/agent: NAME$')]);
  expect(warningsOf({ ...metadata, annotations: { 'flyball.dev/agent': 'digest' } })).toEqual([]);
});

it.each([
  ownedBy('Job', 'triage-x7k2p'),
  ownedBy('Job', 'report-29970360'),
  ownedBy('StatefulSet', 'tenant-0b5c9e1a'),
  { name: 'gpt-4o-2024' },
  { name: 'sync-https' },
])('does not warn about the name of %j', (metadata) => {
  expect(warningsOf(metadata)).toEqual([]);
});

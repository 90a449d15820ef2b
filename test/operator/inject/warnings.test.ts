// Injection reports providers' URLs that it does not override, and agent names that change with each run.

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

const withVariable = (value: string, name = 'LLM') => ({ env: [{ name, value }] });
const ownedBy = (kind: string, name: string) => ({ ownerReferences: [{ kind, name, controller: true }] });

it.each<[Partial<Container>, RegExp]>([
  [
    withVariable('https://api.openai.com/v1'),
    /in LLM, .* replace https:\/\/api.openai.com with \$\(FLYBALL_URL\)\/openai,/,
  ],
  [withVariable('http://litellm:4000;https://api.anthropic.com'), /api.anthropic.com in LLM/],
  [
    withVariable('{"url":"https://api.deepseek.com/v1?key=canary"}'),
    /api.deepseek.com in LLM, [^;]*; add the annotation/,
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
  withVariable('http://localhost:1234/v1'),
])('does not report %j', (container) => {
  expect(warningsOf({ name: 'a' }, container)).toEqual([]);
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

// A pod that is claimed from a warm pool gets the names of a pod that its claim starts.

import { expect, it } from 'vitest';
import type { LabelSet } from '../../../../core/policy/value/selector.ts';
import { agentNamesOf } from '../../../../operator/inject/agent-name.ts';
import { readPodClaim } from '../../../../operator/kube/pods/pod-claim.ts';

const TEMPLATE = { 'agents.x-k8s.io/sandbox-template-ref-hash': '9f3a61c2' };
const IN_POOL = { ...TEMPLATE, 'agents.x-k8s.io/warm-pool-sandbox': '1c2d' };

const podOf = (sandbox: string, labels: LabelSet, annotations: LabelSet = {}) => ({
  metadata: { labels, annotations, ownerReferences: [{ kind: 'Sandbox', name: sandbox, controller: true }] },
});

function claim(annotations: LabelSet, naming: 'stable' | 'per-run' = 'stable') {
  const { agent } = agentNamesOf(podOf('pool-x7k2p', IN_POOL), naming);
  return readPodClaim(podOf('pool-x7k2p', TEMPLATE, annotations), { agent, labels: IN_POOL });
}

it.each([
  ['task', 'stable'],
  ['task-0a1b2c3d', 'stable'],
  ['task-0a1b2c3d', 'per-run'],
  [`${'long.'.repeat(20)}name`, 'stable'],
] as const)('names the pod of the claim %s like a new pod, with %s names', (name, naming) => {
  expect(claim({ 'agents.x-k8s.io/claim-name': name }, naming)).toEqual({
    names: agentNamesOf(podOf(name, TEMPLATE), naming),
    problems: [],
  });
});

it("prefers the claim's agent annotation", () => {
  const annotations = { 'agents.x-k8s.io/claim-name': 'task', 'flyball.dev/agent': 'billing' };
  expect(claim(annotations)?.names).toEqual({ agent: 'billing' });
});

it('keeps the names of the pool if the claim name is missing or invalid', () => {
  for (const annotations of [{}, { 'agents.x-k8s.io/claim-name': 'a\nb' }])
    expect(claim(annotations)?.names).toEqual({ agent: 'sandbox-9f3a61c2', alias: 'pool-x7k2p' });
});

it('reports an invalid agent annotation, and annotations that were added after injection', () => {
  const annotations = {
    'agents.x-k8s.io/claim-name': 'task',
    'flyball.dev/injected-with': 'flyball.dev/capture',
    'flyball.dev/capture': 'all',
    'flyball.dev/provider-keys': 'openai=keys',
    'flyball.dev/agent': 'two words',
  };
  expect(claim(annotations)).toEqual({
    names: { agent: 'task' },
    problems: [
      expect.stringContaining('flyball.dev/agent: the value "two words"'),
      expect.stringContaining('flyball.dev/provider-keys has no effect'),
    ],
  });
});

it('renames neither a pod that is still in its pool nor one that was never in a pool', () => {
  const named = { 'flyball.dev/agent': 'other' };
  expect(readPodClaim(podOf('pool-x7k2p', IN_POOL, named), { agent: 'a', labels: IN_POOL })).toBeUndefined();
  expect(readPodClaim(podOf('task', TEMPLATE, named), { agent: 'a', labels: TEMPLATE })).toBeUndefined();
});

import { expect, it } from 'vitest';
import { agentNameOf } from '../../../operator/inject/injection.ts';
import type { Pod } from '../../../operator/inject/pod.ts';

type Metadata = NonNullable<Pod['metadata']>;

const owned = (kind: string, name: string, labels = {}): Metadata => ({
  name: 'pod-x',
  labels,
  ownerReferences: [{ kind, name, controller: true }],
});

it.each<[string, Metadata, string]>([
  ['a Deployment', owned('ReplicaSet', 'coder-6d4cf56db6', { 'pod-template-hash': '6d4cf56db6' }), 'coder'],
  ['an Argo Rollout', owned('ReplicaSet', 'coder-7b9c', { 'rollouts-pod-template-hash': '7b9c' }), 'coder'],
  ['a ReplicaSet alone', owned('ReplicaSet', 'coder-blue'), 'coder-blue'],
  ['a StatefulSet', owned('StatefulSet', 'memory'), 'memory'],
  ['a Job', owned('Job', 'import-2'), 'import-2'],
  ['a CronJob', owned('Job', 'nightly-29437620'), 'nightly'],
  ['no workload', { name: 'alone' }, 'alone'],
  ['no workload and no name yet', { generateName: 'alone-' }, 'alone'],
  ['a name that is too long', { name: `${'x'.repeat(62)}.y` }, 'x'.repeat(62)],
])('the agent of a pod of %s', (_workload, metadata, name) => {
  expect(agentNameOf({ metadata, spec: { containers: [] } })).toBe(name);
});

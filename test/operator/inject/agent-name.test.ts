import { expect, it } from 'vitest';
import { agentNamesOf } from '../../../operator/inject/agent-name.ts';
import type { Pod } from '../../../operator/inject/pod.ts';

type Metadata = NonNullable<Pod['metadata']>;

const owned = (kind: string, name: string, labels = {}): Metadata => ({
  name: 'pod-x',
  labels,
  ownerReferences: [{ kind, name, controller: true }],
});

const TEMPLATE = { 'agents.x-k8s.io/sandbox-template-ref-hash': '9f3a61c2' };
const SCALE_SET = { 'actions.github.com/scale-set-name': 'ci', 'pod-template-hash': '7d5b' };
const RUNNER = 'ci-w8mzq-runner-x7k2p';
const UUID = '0b9d3c1e-52aa-4c6f-9e01-7d2f6a8b4c10';
const KNATIVE = { 'serving.knative.dev/configuration': 'support' };

const tekton = (pipeline: string, run: string) => ({
  'tekton.dev/pipeline': pipeline,
  'tekton.dev/pipelineRun': run,
  'tekton.dev/pipelineTask': 'ask',
});

const namesOf = (metadata: Metadata, naming: 'stable' | 'per-run') => agentNamesOf({ metadata }, naming);

it.each<[string, Metadata, string]>([
  ['a Deployment', owned('ReplicaSet', 'coder-6d4cf56db6', { 'pod-template-hash': '6d4cf56db6' }), 'coder'],
  ['an Argo Rollout', owned('ReplicaSet', 'coder-7b9c', { 'rollouts-pod-template-hash': '7b9c' }), 'coder'],
  ['a standalone ReplicaSet', owned('ReplicaSet', 'coder-blue'), 'coder-blue'],
  ['a StatefulSet', owned('StatefulSet', 'memory'), 'memory'],
  ['a Job', owned('Job', 'import-2'), 'import-2'],
  ['a CronJob', owned('Job', 'nightly-29437620'), 'nightly'],
  ['a CronJob whose name looks generated', owned('Job', 'sync-https-29437620'), 'sync-https'],
  ['a StatefulSet whose name looks generated', owned('StatefulSet', 'sync-https'), 'sync-https'],
  ['a Job whose last word has five letters', owned('Job', 'daily-audit'), 'daily-audit'],
  ['a user-named RayCluster', owned('RayCluster', 'research'), 'research'],
  ['a user-named Sandbox', owned('Sandbox', 'ann-helper', TEMPLATE), 'ann-helper'],
  ['a Deployment that carries the label of a task', owned('ReplicaSet', 'ui', { 'dagster/job': 'a' }), 'ui'],
  ['no workload', { name: 'alone' }, 'alone'],
  ['no workload and no name yet', { generateName: 'alone-' }, 'alone'],
  ['a name that is too long', { name: `${'x'.repeat(62)}.y` }, 'x'.repeat(62)],
])('derives the agent name for a pod of %s', (_workload, metadata, name) => {
  expect(namesOf(metadata, 'stable')).toEqual({ agent: name });
  expect(namesOf(metadata, 'per-run')).toEqual({ agent: name });
});

it.each<[string, Metadata, string]>([
  ['a generated Job', owned('Job', 'import-x7k2p'), 'import'],
  ['an Argo Workflow', owned('Workflow', 'report-9fjq2'), 'report'],
  ['a CronWorkflow', owned('Workflow', 'report-1798509600'), 'report'],
  ['an ARC runner', owned('EphemeralRunner', RUNNER, SCALE_SET), 'ci'],
  ['a runner without its scale set label', owned('EphemeralRunner', RUNNER), 'ci'],
  ['the job pod of a runner', { name: `${RUNNER}-workflow`, labels: { 'runner-pod': RUNNER } }, 'ci'],
  ['a RayJob', owned('RayCluster', 'eval-x7k2p'), 'eval'],
  ['a RayJob from an earlier KubeRay', owned('RayCluster', 'eval-raycluster-x7k2p'), 'eval'],
  ['a generated RayJob', owned('RayCluster', 'eval-9fjq2-x7k2p'), 'eval'],
  ['a warm Sandbox', owned('Sandbox', 'python-pool-x7k2p', TEMPLATE), 'sandbox-9f3a61c2'],
  ['a claimed Sandbox', owned('Sandbox', 'sandbox-claim-1234abcd', TEMPLATE), 'sandbox-9f3a61c2'],
  ['a Sandbox named by a UUID', owned('Sandbox', UUID, TEMPLATE), 'sandbox-9f3a61c2'],
  ['a Sandbox without a template', owned('Sandbox', `coder-${UUID}`), 'coder'],
  ['a Knative revision', owned('ReplicaSet', 'support-00002-deployment', KNATIVE), 'support'],
  ['a DeploymentConfig', owned('ReplicationController', 'coder-7', { deploymentconfig: 'coder' }), 'coder'],
  ['a Tekton pipeline', owned('TaskRun', 'run-x7k2p-ask', tekton('review', 'run-x7k2p')), 'review-ask'],
  ['an embedded pipeline', owned('TaskRun', 'run-x7k2p-ask', tekton('run-x7k2p', 'run-x7k2p')), 'run-ask'],
  ['a Tekton task', owned('TaskRun', 'run-x7k2p', { 'tekton.dev/task': 'review' }), 'review'],
  ['an embedded Tekton task', owned('TaskRun', 'review-x7k2p'), 'review'],
  [
    'an Airflow task',
    { name: 'digest-k3f9a0zq', labels: { dag_id: 'digest', task_id: 'ask' } },
    'digest-ask',
  ],
  ['a Dagster job', owned('Job', `dagster-run-${UUID}`, { 'dagster/job': 'digest' }), 'digest'],
  [
    'an implicit Dagster job',
    owned('Job', 'dagster-run-0b5c9e1a', { 'dagster/job': 'ASSET_JOB' }),
    'ASSET_JOB',
  ],
])('a run of %s gets a stable agent name, with its legacy name as an alias', (_workload, metadata, agent) => {
  const earlier = metadata.ownerReferences?.[0]?.name ?? metadata.name;
  expect(namesOf(metadata, 'stable')).toEqual({ agent, alias: earlier });
  expect(namesOf(metadata, 'per-run')).toEqual({ agent: earlier });
});

it('keeps a name that is entirely random', () => {
  expect(namesOf(owned('Sandbox', UUID), 'stable')).toEqual({ agent: UUID });
});

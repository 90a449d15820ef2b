// Derives the agent name from the pod alone, because the webhook may not read the pod's owners.
// Per-agent limits are keyed by this name, so it must be the same for all runs of a workload.

import type { AgentNames } from '../../core/call/agent-names.ts';
import { UNKNOWN } from '../../core/call/call.ts';
import type { LabelSet } from '../../core/policy/value/selector.ts';
import type { InjectionSettings } from './injection-settings.ts';
import type { Pod, PodOwner } from './pod.ts';

/** The maximum length of an agent name. Kubernetes names may be longer. */
const MAX_LENGTH = 63;

const RESOURCE_NAME = /^[a-z0-9][a-z0-9.-]{0,252}$/;

/** The template hash labels of Deployments and of Argo Rollouts. */
const HASH_LABELS = ['pod-template-hash', 'rollouts-pod-template-hash'];

/** The random suffix that `generateName` appends. Its alphabet has no vowels. */
const RANDOM = '-[bcdfghjklmnpqrstvwxz2456789]{5}';
const GENERATED = new RegExp(`${RANDOM}$`);

/** A CronJob appends the scheduled minute to its Jobs. */
const SCHEDULED_MINUTE = /-\d{8}$/;

/** A CronWorkflow appends the scheduled second. */
const WORKFLOW_RUN = new RegExp(`(?:${RANDOM}|-\\d{10})$`);

/**
 * Matches the suffix of a Ray cluster name: NAME-RANDOM or NAME-raycluster-RANDOM. NAME comes from the RayJob or
 * RayService, and may itself end in a random suffix.
 */
const RAY_RUN = new RegExp(`(?:${RANDOM})?(?:-raycluster)?${RANDOM}$`);

/** A runner of Actions Runner Controller is SCALE_SET-RANDOM-runner-RANDOM. */
const RUNNER_RUN = new RegExp(`${RANDOM}-runner${RANDOM}$`);

/** The Python client of agent-sandbox appends part of a UUID. Other clients append a full UUID. */
const SANDBOX_RUN = new RegExp(`(?:${RANDOM}|(?:^|-)[0-9a-f]{8}(?:(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})?)$`);

/** For each workflow engine, the pod labels that together name a task in all of its runs. */
const TASK_LABELS = [
  ['dag_id', 'task_id'],
  ['dagster/job', 'dagster/op'],
  ['dagster/job'],
  ['prefect.io/deployment-name'],
  ['prefect.io/flow-name'],
  ['spark-app-name'],
] as const;

/** Owners that outlive their pods, so that their pods are not the runs of a task. */
const LASTING = new Set([
  'CronJob',
  'DaemonSet',
  'Deployment',
  'ReplicaSet',
  'ReplicationController',
  'Rollout',
  'Sandbox',
  'StatefulSet',
]);

/** Matches a UUID, a commit hash or a timestamp. */
const RUN_ID = /(?:^|[-.])(?=[a-f]*\d)[0-9a-f]{8,}(?:[-.]|$)/;

/** Matches a random suffix anywhere in a name. It must have a digit, so that a word such as `https` does not match. */
const RANDOM_PART = new RegExp(`(?=-[a-z]*\\d)${RANDOM}(?:-|$)`);

/** The name of the pod's workload, or of the pod itself if it has none. */
export function agentNamesOf(
  { metadata }: Pick<Pod, 'metadata'>,
  naming: InjectionSettings['agentNames'],
): AgentNames {
  const owner = ownerOf(metadata);
  const labels = metadata?.labels ?? {};
  const own = owner === undefined ? (metadata?.name ?? metadata?.generateName) : workloadOf(owner, labels);
  const perRun = toAgentName(own ?? UNKNOWN);
  const stable = naming === 'stable' ? (taskNameOf(owner, labels) ?? stableNameOf(owner, labels)) : undefined;
  const agent = stable ? toAgentName(stable) : perRun;
  return { agent, alias: agent === perRun ? undefined : perRun };
}

/** Whether `agent`, which was derived from the pod, probably differs in the next run of the same task. */
export function isRunName({ metadata }: Pick<Pod, 'metadata'>, agent: string): boolean {
  return !isLasting(ownerOf(metadata)) && (RUN_ID.test(agent) || RANDOM_PART.test(agent));
}

function isLasting(owner: PodOwner | undefined): boolean {
  return owner !== undefined && LASTING.has(owner.kind);
}

/** The pod's controller. A sandbox from a warm pool is renamed after its claim, like one that the claim created. */
function ownerOf(metadata: Pod['metadata']): PodOwner | undefined {
  const owner = metadata?.ownerReferences?.find(({ controller }) => controller === true);
  const claim = claimOf({ metadata });
  return owner !== undefined && claim !== undefined ? { ...owner, name: claim } : owner;
}

/** The name of the SandboxClaim of a pod, or undefined if it has none. */
export function claimOf({ metadata }: { readonly metadata?: Pod['metadata'] }): string | undefined {
  const isSandbox = metadata?.ownerReferences?.some(({ kind }) => kind === 'Sandbox');
  const claim = metadata?.annotations?.['agents.x-k8s.io/claim-name'] ?? '';
  return isSandbox && RESOURCE_NAME.test(claim) ? claim : undefined;
}

function toAgentName(name: string): string {
  return name.slice(0, MAX_LENGTH).replace(/[-.]+$/, '');
}

/** Strips the template hash from a ReplicaSet, and the scheduled minute from a CronJob's Job. */
function workloadOf({ kind, name }: PodOwner, labels: LabelSet): string {
  const hash = HASH_LABELS.flatMap((key) => labels[key] ?? []).find((each) => name.endsWith(`-${each}`));
  if (kind === 'ReplicaSet' && hash !== undefined) return name.slice(0, -hash.length - 1);
  return kind === 'Job' ? name.replace(SCHEDULED_MINUTE, '') : name;
}

/** Returns the name that a workflow engine gives the pod's task, or undefined if the pod runs no such task. */
function taskNameOf(owner: PodOwner | undefined, labels: LabelSet): string | undefined {
  if (isLasting(owner)) return undefined;
  const keys = TASK_LABELS.find((each) => each.every((key) => labels[key]));
  return keys?.map((key) => labels[key]).join('-');
}

/**
 * Returns the name that all runs of a workload share. Applies only to owners that are created anew for each run or
 * revision, and returns undefined for the others.
 */
function stableNameOf(owner: PodOwner | undefined, labels: LabelSet): string | undefined {
  switch (owner?.kind) {
    case 'Job':
      return owner.name.replace(SCHEDULED_MINUTE.test(owner.name) ? SCHEDULED_MINUTE : GENERATED, '');
    case 'ReplicaSet':
      return labels['serving.knative.dev/configuration'];
    case 'ReplicationController':
      return labels.deploymentconfig;
    case 'TaskRun':
      return tektonNameOf(owner.name, labels);
    case 'Workflow':
      return owner.name.replace(WORKFLOW_RUN, '');
    case 'RayCluster':
      return owner.name.replace(RAY_RUN, '');
    case 'EphemeralRunner':
      return labels['actions.github.com/scale-set-name'] ?? owner.name.replace(RUNNER_RUN, '');
    case 'Sandbox':
      return sandboxNameOf(owner.name, labels);
    case undefined:
      // In its Kubernetes mode, a runner starts each job in a pod that has no owner.
      return RUNNER_RUN.test(labels['runner-pod'] ?? '')
        ? labels['runner-pod']?.replace(RUNNER_RUN, '')
        : undefined;
    default:
      return undefined;
  }
}

/** A pipeline or a task that is embedded in its run has no name of its own, and Tekton uses that of the run. */
function tektonNameOf(taskRun: string, labels: LabelSet): string {
  const nameOf = (run: string, name = run): string => (name === run ? run.replace(GENERATED, '') : name);
  const { 'tekton.dev/pipelineRun': pipelineRun, 'tekton.dev/pipelineTask': step } = labels;
  return pipelineRun && step
    ? `${nameOf(pipelineRun, labels['tekton.dev/pipeline'])}-${step}`
    : nameOf(taskRun, labels['tekton.dev/task']);
}

/**
 * Returns a stable agent name for a sandbox. A sandbox is named after its warm pool or its claim, but clients use the
 * same claim prefix for all templates. Only the template hash is therefore stable across runs. If a user named the
 * sandbox explicitly, that name is kept.
 */
function sandboxNameOf(name: string, labels: LabelSet): string | undefined {
  if (!SANDBOX_RUN.test(name)) return undefined;
  const template = labels['agents.x-k8s.io/sandbox-template-ref-hash'];
  return template ? `sandbox-${template}` : name.replace(SANDBOX_RUN, '');
}

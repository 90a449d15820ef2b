// The default name of an agent: that of its workload, so that all pods of the workload are one agent.

import { UNKNOWN } from '../../core/call/call.ts';
import type { LabelSet } from '../../core/policy/value/selector.ts';
import type { Pod, PodOwner } from './pod.ts';

/** Kubernetes names may be longer than agent names. */
const MAX_LENGTH = 63;

/** The template hash labels of Deployments and of Argo Rollouts. */
const HASH_LABELS = ['pod-template-hash', 'rollouts-pod-template-hash'];

/** The name of the pod's workload, or of the pod itself if it has none. */
export function agentNameOf({ metadata }: Pod): string {
  const owner = metadata?.ownerReferences?.find(({ controller }) => controller === true);
  const name =
    owner === undefined
      ? (metadata?.name ?? metadata?.generateName)
      : workloadOf(owner, metadata?.labels ?? {});
  return (name ?? UNKNOWN).slice(0, MAX_LENGTH).replace(/[-.]+$/, '');
}

/** Strips generated suffixes: the template hash from a ReplicaSet, and the scheduled minute from a CronJob's Job. */
function workloadOf({ kind, name }: PodOwner, labels: LabelSet): string {
  const hash = HASH_LABELS.flatMap((key) => labels[key] ?? []).find((each) => name.endsWith(`-${each}`));
  if (kind === 'ReplicaSet' && hash !== undefined) return name.slice(0, -hash.length - 1);
  return kind === 'Job' ? name.replace(/-\d{8}$/, '') : name;
}

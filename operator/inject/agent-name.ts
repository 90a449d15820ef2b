// What an agent is called that does not say it: as its workload, so that all its pods are one agent.

import { UNKNOWN } from '../../core/call/call.ts';
import type { Labels } from '../../core/policy/value/selector.ts';
import type { Owner, Pod } from './pod.ts';

/** Names of Kubernetes may be longer than those of agents. */
const MAX_LENGTH = 63;

/** That of Deployments, and that of Argo Rollouts. */
const HASH_LABELS = ['pod-template-hash', 'rollouts-pod-template-hash'];

/** The workload's name, or that of a pod without one. */
export function agentNameOf({ metadata }: Pod): string {
  const owner = metadata?.ownerReferences?.find(({ controller }) => controller === true);
  const name =
    owner === undefined
      ? (metadata?.name ?? metadata?.generateName)
      : workloadOf(owner, metadata?.labels ?? {});
  return (name ?? UNKNOWN).slice(0, MAX_LENGTH).replace(/[-.]+$/, '');
}

/** The ReplicaSet of a Deployment or a Rollout ends in the hash of its pods, a CronJob's Job in the minute that it was due. */
function workloadOf({ kind, name }: Owner, labels: Labels): string {
  const hash = HASH_LABELS.flatMap((key) => labels[key] ?? []).find((each) => name.endsWith(`-${each}`));
  if (kind === 'ReplicaSet' && hash !== undefined) return name.slice(0, -hash.length - 1);
  return kind === 'Job' ? name.replace(/-\d{8}$/, '') : name;
}

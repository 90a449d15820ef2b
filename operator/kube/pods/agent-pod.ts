// The fields of a pod that decide whether policies are enforced in it.

import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import type { LabelSet } from '../../../core/policy/value/selector.ts';
import { UNGOVERNED } from '../../inject/injection.ts';
import { SIDECAR } from '../../inject/sidecar-container.ts';
import type { Resource } from '../api/resource.ts';
import { type PodRole, readPodRole } from './pod-role.ts';
import { type PodWorkload, readWorkload } from './pod-workload.ts';

export type AgentPod = {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly labels: LabelSet;
  /** True if the pod has a sidecar. */
  readonly isInjected: boolean;
  /** Set only for a pod without a sidecar. */
  readonly role?: PodRole;
  /** Set only for a pod that has a sidecar, or shows that it needs one. */
  readonly workload?: PodWorkload | undefined;
  /** True if its agent can make calls now: the pod has started, and is neither terminating nor ended. */
  readonly isRunning: boolean;
  /** All its containers have stopped permanently. */
  readonly hasEnded: boolean;
  /** Which of its calls go past the sidecar, and why; undefined for none. */
  readonly ungoverned: string | undefined;
};

/** Reads a pod in any phase. */
export function readAgentPod({ metadata, spec, status }: Resource): AgentPod {
  const { namespace, name, uid, labels, annotations, deletionTimestamp } = mapOf(metadata);
  const { phase, initContainerStatuses } = mapOf(status);
  const isInjected = listOf(mapOf(spec).initContainers).some(
    (container) => mapOf(container).name === SIDECAR,
  );
  const sidecar = listOf(initContainerStatuses)
    .map(mapOf)
    .find((each) => each.name === SIDECAR);
  const hasEnded = phase === 'Succeeded' || phase === 'Failed';
  const hasStarted = isInjected
    ? mapOf(sidecar?.state).running !== undefined && !hasEnded
    : phase === 'Running';
  const ungoverned = mapOf(annotations)[UNGOVERNED];
  return {
    namespace: String(namespace),
    name: String(name),
    uid: String(uid),
    labels: mapOf(labels) as LabelSet, // The API server takes only strings.
    isInjected,
    ...(!isInjected && { role: readPodRole({ metadata, spec }) }),
    isRunning: hasStarted && deletionTimestamp === undefined,
    hasEnded,
    workload: readWorkload({ metadata, spec }),
    ungoverned: typeof ungoverned === 'string' ? ungoverned : undefined,
  };
}

export function byNamespace<Pod extends AgentPod>(pods: Iterable<Pod>): ReadonlyMap<string, readonly Pod[]> {
  const groups = new Map<string, Pod[]>();
  for (const pod of pods) {
    const group = groups.get(pod.namespace);
    if (group === undefined) groups.set(pod.namespace, [pod]);
    else group.push(pod);
  }
  return groups;
}

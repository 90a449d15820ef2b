// The fields of a pod that decide whether policies are enforced in it.

import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import type { Selectable } from '../../../core/policy/plan.ts';
import { type LabelSet, NAMESPACE_NAME_LABEL } from '../../../core/policy/value/selector.ts';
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
  /** The labels with which its sidecar starts. Set only for a pod with a sidecar. */
  readonly injectedLabels?: Selectable;
  /** Set only for a pod without a sidecar. */
  readonly role?: PodRole;
  /** Set only for a pod that has a sidecar, or shows that it needs one. */
  readonly workload?: PodWorkload | undefined;
  /**
   * True if the pod has started and not ended. A terminating pod with a sidecar no longer counts. One without does,
   * because nothing limits the calls of its grace period.
   */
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
  const container = listOf(mapOf(spec).initContainers)
    .map(mapOf)
    .find((each) => each.name === SIDECAR);
  const isInjected = container !== undefined;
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
    ...(isInjected
      ? { injectedLabels: readInjectedLabels(container, String(namespace)) }
      : { role: readPodRole({ metadata, spec }) }),
    isRunning: hasStarted && (!isInjected || deletionTimestamp === undefined),
    hasEnded,
    workload: readWorkload({ metadata, spec }),
    ungoverned: typeof ungoverned === 'string' ? ungoverned : undefined,
  };
}

/** Reads the variables that injection has given to the sidecar's container. */
function readInjectedLabels({ env }: Resource, namespace: string): Selectable {
  const read = (variable: string): LabelSet => {
    const { value = '' } = mapOf(listOf(env).findLast((each) => mapOf(each).name === variable));
    const pairs = String(value).matchAll(/([^,=]+)=([^,]*)/g);
    return Object.fromEntries(Array.from(pairs, ([, key, text]) => [key, text]));
  };
  return {
    labels: read('FLYBALL_LABELS'),
    namespaceLabels: { ...read('FLYBALL_NAMESPACE_LABELS'), [NAMESPACE_NAME_LABEL]: namespace },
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

// The fields of a pod that decide whether policies are enforced in it.

import type { V1Pod } from '@kubernetes/client-node';
import type { PodUpstreams } from '../../../core/names/policy-warnings.ts';
import type { LabelSet } from '../../../core/policy/value/selector.ts';
import { calledGatewayOf } from '../../inject/gateway-caller.ts';
import { UNGOVERNED } from '../../inject/injection.ts';
import { namedVariables } from '../../inject/own-variables.ts';
import type { Container, Json, Pod } from '../../inject/pod.ts';
import { POD_KEYS } from '../../inject/pod-keys.ts';
import type { Resource } from '../api/resource.ts';
import { enforcerOf, enforcerStatusOf, isGateway } from './gateway-pod.ts';
import { type PodClaim, readPodClaim } from './pod-claim.ts';
import { type PodRole, readPodRole } from './pod-role.ts';
import { type PodWorkload, readInjectable, readWorkload } from './pod-workload.ts';
import { isFinishing, readStartupPeriod, type StartupPeriod } from './sidecar-phase.ts';

export type AgentPod = {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly labels: LabelSet;
  /** True if the pod has a sidecar. A gateway's container counts as one. */
  readonly isInjected: boolean;
  /** Set only for a replica of a gateway. */
  readonly isGateway?: true;
  /** The namespace of the gateway that the pod calls. Set only for the role `gateway-caller`. */
  readonly calledGateway?: string | undefined;
  /** Set only for a pod with a sidecar. */
  readonly upstreams?: PodUpstreams;
  /** Set only for a pod whose sidecar reaches other hosts through the relay of a fence. */
  readonly usesRelay?: true;
  /** Whether the pod needs a sidecar. Set only for a pod without one. */
  readonly role?: PodRole;
  /** The pod's agent and owner. Set only for a pod that has a sidecar, or appears to need one. */
  readonly workload?: PodWorkload | undefined;
  /** Like `workload`. Set only for a pod without a sidecar that would get one in a namespace that requests it. */
  readonly injectable?: PodWorkload | undefined;
  /** Set only for a pod with a sidecar that was claimed from a warm pool. */
  readonly claim?: PodClaim | undefined;
  /**
   * True if the pod has started and not ended. A terminating or finishing pod counts as running only if it has no
   * sidecar, because nothing limits such a pod's calls during the grace period.
   */
  readonly isRunning: boolean;
  /** The period in which the sidecar may still be starting. Set only for a pod with a sidecar. */
  readonly startup?: StartupPeriod | undefined;
  /** Whether all of the pod's containers have terminated permanently. */
  readonly hasEnded: boolean;
  /** Describes which calls bypass the sidecar and why; undefined if none do. */
  readonly ungoverned: string | undefined;
};

/** Reads a pod in any phase. */
export function readAgentPod(resource: Resource): AgentPod {
  // The cast is safe: the API server validates pods.
  const pod = resource as Partial<Pod> & Json<Pick<V1Pod, 'status'>>;
  const { namespace, name, uid, labels, annotations, deletionTimestamp } = pod.metadata ?? {};
  const { phase } = pod.status ?? {};
  const container = enforcerOf(pod);
  const isInjected = container !== undefined;
  const sidecar = enforcerStatusOf(pod);
  const hasEnded = phase === 'Succeeded' || phase === 'Failed';
  const hasStarted = isInjected ? sidecar?.state?.running !== undefined && !hasEnded : phase === 'Running';
  const workload = readWorkload(pod);
  return {
    namespace: String(namespace),
    name: String(name),
    uid: String(uid),
    labels: labels ?? {},
    isInjected,
    ...(isInjected ? readInjected(pod, container, workload?.agent) : readUninjected(pod)),
    ...(isGateway(pod) && { isGateway: true }),
    isRunning: hasStarted && (!isInjected || (deletionTimestamp === undefined && !isFinishing(pod))),
    hasEnded,
    workload,
    ungoverned: annotations?.[UNGOVERNED],
  };
}

function readUninjected(pod: Partial<Pod>): Pick<AgentPod, 'role' | 'calledGateway' | 'injectable'> {
  const role = readPodRole(pod);
  return role === 'gateway-caller'
    ? { role, calledGateway: calledGatewayOf(pod) }
    : { role, injectable: readInjectable(pod, role) };
}

/** Reads the fields that only a pod with a sidecar has. */
function readInjected(
  pod: Partial<Pod> & Json<Pick<V1Pod, 'status'>>,
  sidecar: Container,
  agent: string | undefined,
): Pick<AgentPod, 'startup' | 'claim' | 'upstreams' | 'usesRelay'> {
  const claim = readPodClaim(pod, { agent, labels: readInjectedLabels(sidecar) });
  return {
    startup: readStartupPeriod(pod),
    claim,
    upstreams: readUpstreams(sidecar),
    ...(usesRelay(sidecar) && { usesRelay: true }),
  };
}

/** Whether this sidecar reaches other hosts through the relay of a fence. */
export function usesRelay(sidecar: Container): boolean {
  return namedVariables(sidecar).FLYBALL_RELAY !== undefined;
}

/** Reads the sidecar's variables, because an annotation that was changed after injection has no effect. */
function readUpstreams(sidecar: Container): PodUpstreams {
  const { FLYBALL_UPSTREAMS = '', FLYBALL_FORWARD_PROXY } = namedVariables(sidecar);
  const named = POD_KEYS.upstreams.parser.parse(FLYBALL_UPSTREAMS);
  return {
    names: named.kind === 'valid' ? [...named.value.keys()] : [],
    hasForwardProxy: FLYBALL_FORWARD_PROXY === 'true',
  };
}

/** Reads the pod labels that injection has given to the sidecar's container. */
function readInjectedLabels({ env }: Container): LabelSet {
  const value = env?.findLast(({ name }) => name === 'FLYBALL_LABELS')?.value ?? '';
  return Object.fromEntries(Array.from(value.matchAll(/([^,=]+)=([^,]*)/g), ([, key, text]) => [key, text]));
}

export function byNamespace<Item extends AgentPod>(
  pods: Iterable<Item>,
): ReadonlyMap<string, readonly Item[]> {
  return Map.groupBy(pods, ({ namespace }) => namespace);
}

// Which agent a pod belongs to, and which workload owns it.

import { agentNamesOf, claimOf } from '../../inject/agent-name.ts';
import { namedVariables } from '../../inject/own-variables.ts';
import type { Container, Pod } from '../../inject/pod.ts';
import { POD_KEYS } from '../../inject/pod-keys.ts';
import { enforcerOf } from './gateway-pod.ts';
import { type PodRole, readPodRole } from './pod-role.ts';

/** The agent and workload of a pod. `owner` is TYPE/NAME. For `alias`, see `AgentNames`. */
export type PodWorkload = { readonly agent: string; readonly owner: string; readonly alias?: string };

/**
 * Returns the pod's workload, or undefined unless the pod has a sidecar, requests one, or sets a model provider's
 * environment variable.
 */
export function readWorkload(pod: Partial<Pod>): PodWorkload | undefined {
  const sidecar = enforcerOf(pod);
  if (sidecar === undefined && !['agent', 'opted-out-agent', 'opted-in'].includes(readPodRole(pod)))
    return undefined;
  return toWorkload(pod, sidecar);
}

/** Returns the workload of a pod without a sidecar, or undefined if injection would skip the pod or it needs none. */
export function readInjectable(pod: Partial<Pod>, role: PodRole): PodWorkload | undefined {
  const isSupported = pod.spec?.hostNetwork !== true && pod.spec?.os?.name !== 'windows';
  return isSupported && ['agent', 'opted-in', 'unknown'].includes(role)
    ? toWorkload(pod, undefined)
    : undefined;
}

function toWorkload(pod: Partial<Pod>, sidecar: Container | undefined): PodWorkload {
  // Use the agent name from the injected sidecar, because it may have been injected under a different naming scheme.
  const { FLYBALL_AGENT: given, FLYBALL_AGENT_ALIAS: alias } = sidecar ? namedVariables(sidecar) : {};
  const agent = given ?? pod.metadata?.annotations?.[POD_KEYS.agent.key] ?? agentNamesOf(pod, 'stable').agent;
  const claim = claimOf(pod);
  const owner = claim === undefined ? workloadOf(pod) : `sandboxclaim/${claim}`;
  return { agent, owner, ...(alias !== undefined && { alias }) };
}

/** The workload that owns a pod, as kubectl names it: TYPE/NAME. */
export function workloadOf({ metadata }: Pick<Pod, 'metadata'>): string {
  const owner = metadata?.ownerReferences?.find(({ controller }) => controller === true);
  if (owner === undefined) return `pod/${metadata?.name}`;
  const hash = metadata?.labels?.['pod-template-hash'];
  return owner.kind === 'ReplicaSet' && hash !== undefined && owner.name.endsWith(`-${hash}`)
    ? `deployment/${owner.name.slice(0, -hash.length - 1)}`
    : `${owner.kind.toLowerCase()}/${owner.name}`;
}

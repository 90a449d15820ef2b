// Lists the pods and sidecars whose calls a stop must end.

import type { Enforcer } from '../core/stops/reach.ts';
import type { RecordedPod } from './agent-records.ts';
import { withActiveNames } from './running-agents.ts';
import type { RegisteredSidecar } from './sidecars/register-layout.ts';
import type { StopEnforcer } from './sidecars/stop-acknowledgements.ts';

/** What one replica knows. */
export type Fleet = {
  readonly pods: readonly RecordedPod[];
  readonly connected: readonly RegisteredSidecar[];
  readonly missing: readonly RegisteredSidecar[];
  /** The sidecars that are connected to another replica. Most are also in `connected`. */
  readonly elsewhere: readonly RegisteredSidecar[];
  /** The sidecars that this replica has rejected as too old. They never confirm a stop to it. */
  readonly outdated: readonly RegisteredSidecar[];
};

/**
 * Returns every registered sidecar, and every other pod that can make calls. A sidecar that has just started is
 * omitted until it connects, because it receives the stops before it allows a call.
 */
export function listEnforcers({ connected, missing, elsewhere, outdated, ...fleet }: Fleet): StopEnforcer[] {
  const links = new Map<
    string,
    { readonly sidecar: RegisteredSidecar; readonly link: StopEnforcer['link'] }
  >();
  // After a restart, a pod's dead sidecar may be registered beside its successor. The best link counts.
  const keyOf = ({ podUid, instance }: RegisteredSidecar): string => podUid || instance;
  for (const sidecar of missing) links.set(keyOf(sidecar), { sidecar, link: 'disconnected' });
  for (const sidecar of elsewhere) links.set(keyOf(sidecar), { sidecar, link: 'connected' });
  // A replica of 0.7 may have accepted a sidecar that this one rejects.
  for (const sidecar of outdated) links.set(keyOf(sidecar), { sidecar, link: 'outdated' });
  for (const sidecar of connected) links.set(keyOf(sidecar), { sidecar, link: 'connected' });
  const sidecars = [...links.values()];
  const pods = withActiveNames(
    fleet.pods,
    sidecars.map(({ sidecar }) => sidecar),
  );
  const byUid = new Map(pods.map((pod) => [pod.uid, pod]));
  const ofSidecar = (sidecar: RegisteredSidecar, link: StopEnforcer['link']): StopEnforcer[] => {
    const { namespace, name, instance, podUid, agent } = sidecar;
    const pod = byUid.get(podUid);
    if (pod?.hasEnded) return [];
    // A sidecar outside Kubernetes can govern several agents.
    const own = podUid === '' ? undefined : { agent, alias: undefined };
    return [{ namespace, name, instance, link, pod, names: pod === undefined ? own : namesOf(pod) }];
  };
  const registered = new Set(sidecars.map(({ sidecar }) => sidecar.podUid));
  return [
    ...sidecars.flatMap(({ sidecar, link }) => ofSidecar(sidecar, link)),
    ...pods
      .filter(({ uid, isActive }) => isActive && !registered.has(uid))
      .map(
        (pod): StopEnforcer => ({
          namespace: pod.namespace,
          name: pod.name,
          names: namesOf(pod),
          pod,
          instance: undefined,
          link: pod.isInjected ? 'disconnected' : 'no-sidecar',
        }),
      ),
  ];
}

function namesOf({ agent, alias, isGateway }: RecordedPod): Enforcer['names'] {
  return isGateway ? undefined : { agent, alias };
}

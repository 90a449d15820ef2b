// Recognizes the pods of a gateway, as helm/flyball/templates/gateways.yaml creates them.

import type { V1Pod } from '@kubernetes/client-node';
import type { Container, Json, Pod } from '../../inject/pod.ts';
import { SIDECAR } from '../../inject/sidecar-container.ts';

const isOwn = ({ name }: { readonly name: string }): boolean => name === SIDECAR;

/** Whether the pod is a replica of a gateway. */
export function isGateway({ metadata, spec }: Partial<Pod>): boolean {
  return (
    metadata?.labels?.['app.kubernetes.io/component'] === 'gateway' && spec?.containers?.some(isOwn) === true
  );
}

/** Returns the container that enforces policies: the injected sidecar, or the main container of a gateway. */
export function enforcerOf(pod: Partial<Pod>): Container | undefined {
  return (isGateway(pod) ? pod.spec?.containers : pod.spec?.initContainers)?.find(isOwn);
}

/** Returns the status of the container that `enforcerOf` finds. */
export function enforcerStatusOf(pod: Partial<Pod> & Json<Pick<V1Pod, 'status'>>) {
  return (isGateway(pod) ? pod.status?.containerStatuses : pod.status?.initContainerStatuses)?.find(isOwn);
}

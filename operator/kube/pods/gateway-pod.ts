// Recognizes the pods of a gateway, and the pods that call one. helm/flyball/templates/gateways.yaml uses these names.

import type { V1Pod } from '@kubernetes/client-node';
import { isProviderVariable } from '../../../core/providers/names.ts';
import type { Container, Json, Pod } from '../../inject/pod.ts';
import { POD_KEYS } from '../../inject/pod-keys.ts';
import { SIDECAR } from '../../inject/sidecar-container.ts';

/** The name of a gateway's Deployment and Service. */
export const GATEWAY = 'flyball-gateway';

/** Matches a URL of a gateway's Service, and captures its namespace if it has one. */
const GATEWAY_URL = new RegExp(
  `^https?://${GATEWAY}(?:\\.([a-z0-9-]+)(?:\\.svc(?:\\.[a-z0-9.-]*)?)?)?(?:[:/]|$)`,
);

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

/**
 * Returns the namespace of the gateway that a pod calls, according to its label or its base URLs. Without the label, a
 * pod that also has a variable of a provider that it calls directly is not a caller.
 */
export function calledGatewayOf({ metadata, spec }: Partial<Pod>): string | undefined {
  if (metadata?.labels?.[POD_KEYS.gatewayCaller.key] === 'true') return metadata.namespace;
  const variables = (spec?.containers ?? []).flatMap(({ env }) => env ?? []);
  const urls = variables.filter(({ value }) => GATEWAY_URL.test(value ?? ''));
  const [first] = urls;
  if (first === undefined) return undefined;
  // A provider's variables share a word, as GEMINI_API_KEY and GOOGLE_GEMINI_BASE_URL do.
  const words = new Set<string | undefined>(urls.flatMap(({ name }) => name.split('_')));
  const callsDirectly = variables.some(
    (each) =>
      isProviderVariable(each.name) &&
      !urls.includes(each) &&
      (/^https?:/.test(each.value ?? '') || !words.has(each.name.split('_')[0])),
  );
  return callsDirectly ? undefined : (GATEWAY_URL.exec(first.value ?? '')?.[1] ?? metadata?.namespace);
}

// Recognizes the pods that send their calls to a gateway.

import { isProviderVariable } from '../../core/providers/names.ts';
import type { Pod } from './pod.ts';
import { POD_KEYS } from './pod-keys.ts';

/** The name of a gateway's Deployment and Service. */
export const GATEWAY = 'flyball-gateway';

/** Matches a URL of a gateway's Service, and captures its namespace if it has one. */
const GATEWAY_URL = new RegExp(
  `^https?://${GATEWAY}(?:\\.([a-z0-9-]+)(?:\\.svc(?:\\.[a-z0-9.-]*)?)?)?(?:[:/]|$)`,
);

/**
 * Returns the namespace of the gateway that a pod calls, or undefined if it is not a caller. A caller has the label,
 * or a gateway's base URL for every provider that its variables name.
 */
export function calledGatewayOf({ metadata, spec }: Partial<Pod>): string | undefined {
  const own = metadata?.namespace ?? '';
  if (metadata?.labels?.[POD_KEYS.gatewayCaller.key] === 'true') return own;
  const variables = (spec?.containers ?? []).flatMap(({ env }) => env ?? []);
  const urls = variables.filter(({ value }) => GATEWAY_URL.test(value ?? ''));
  const [first] = urls;
  if (first === undefined) return undefined;
  // A provider's variables share a word, as GEMINI_API_KEY and GOOGLE_GEMINI_BASE_URL do.
  const words = new Set<string | undefined>(urls.flatMap(({ name }) => name.split('_')));
  const ofProviders = variables.filter(({ name }) => isProviderVariable(name));
  const isCaller =
    ofProviders.length > 0 &&
    ofProviders.every(({ name, value = '' }) =>
      /^https?:/.test(value) ? GATEWAY_URL.test(value) : words.has(name.split('_')[0]),
    );
  return isCaller ? (GATEWAY_URL.exec(first.value ?? '')?.[1] ?? own) : undefined;
}

/** Returns a warning if a pod that gets a sidecar also calls a gateway. */
export function warnOfGateway(pod: Pod): readonly string[] {
  if (calledGatewayOf(pod) === undefined) return [];
  return [
    `the pod has a sidecar and calls a gateway, so a policy that selects both counts each call twice; label it ${POD_KEYS.gatewayCaller.key}=true instead of requesting a sidecar`,
  ];
}

// The variables that send a container's calls to all other hosts through the sidecar.

import { proxyVariables, withDirectHosts } from '../../lib/agent-env/forward-proxy.ts';
import { canExtendNoProxy, type Environment, SIDECAR_ORIGIN } from './container-environment.ts';
import type { Container } from './pod.ts';

/**
 * The API server's hosts, which bypass the proxy so that a limit or a stop cannot cut a pod off from its cluster.
 * Kubelet fills in the address.
 */
const API_SERVER = [
  '$(KUBERNETES_SERVICE_HOST)',
  'kubernetes.default.svc',
  'kubernetes.default.svc.cluster.local',
];

/**
 * Returns the variables that make the sidecar the container's proxy. `governed` lists the other variables being added
 * to the container. If the sidecar cannot take over the container's existing proxy, that proxy is left unchanged.
 */
export function forwardProxyVariables(container: Container, governed: Environment['variables']): Environment {
  const problem = findProxyProblem(container);
  if (problem !== undefined) {
    const warning = `calls from the container ${container.name} to other hosts are not governed, because ${problem}`;
    return { variables: new Map(), warnings: [warning] };
  }
  const variables = [...Object.entries(proxyVariables(SIDECAR_ORIGIN)), ...directHostVariables(governed)];
  return { variables: new Map(variables), warnings: [] };
}

/** Returns NO_PROXY for a container that uses the sidecar as its proxy. */
export function directHostVariables(governed: Environment['variables']): [string, string][] {
  return ['NO_PROXY', 'no_proxy'].map((name) => {
    const list = governed.get(name) ?? '';
    return [name, list === '$(NO_PROXY)' ? list : withDirectHosts(list, API_SERVER)];
  });
}

/**
 * Explains why the sidecar cannot become the container's proxy, and how to fix that. Returns undefined if there is no
 * problem.
 */
export function findProxyProblem(container: Container): string | undefined {
  if (!canExtendNoProxy(container)) return 'NO_PROXY cannot be extended; set it to a literal value';
  const hasAllProxy = container.env?.some(({ name }) => name.toUpperCase() === 'ALL_PROXY');
  return hasAllProxy ? 'it has ALL_PROXY; use HTTP_PROXY and HTTPS_PROXY' : undefined;
}

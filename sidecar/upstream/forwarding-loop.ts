// Prevents a sidecar from forwarding calls to itself, which would count the same call repeatedly.

import { providerOf } from '../../lib/agent-env/base-urls.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { UpstreamTable } from './upstream-table.ts';

/** The host names of a local sidecar. The sidecar rejects requests with any other Host header. */
const OWN_HOSTS = ['127.0.0.1', 'localhost', '[::1]'];

/** Whether the URL points to the local sidecar on this port. */
export function isSidecarAt(url: URL | null, port: number): boolean {
  return url?.protocol === 'http:' && OWN_HOSTS.includes(url.hostname) && Number(url.port || 80) === port;
}

/**
 * Checks that no upstream is the sidecar at `port`.
 * @throws Problem (INVALID) if one is.
 */
export function checkNoLoop({ upstreams, providers }: UpstreamTable, port: number): void {
  for (const [name, { origin }] of upstreams) {
    if (!isSidecarAt(URL.parse(origin), port)) continue;
    const variables = providerOf(providers, name)?.baseUrlVariables.join(' and ');
    const fix = variables ? `unset ${variables} for this command, or set` : 'set';
    throw new Problem(
      'INVALID',
      `the upstream ${name} points to this sidecar (port ${port}): ${fix} --upstream ${name}=URL with its real address`,
    );
  }
}

// Finds the pods whose calls bypass their sidecar, from the reports of those sidecars.

import { toBypassFix } from '../../../lib/agent-env/bypass-fix.ts';
import { BYPASS_MEMORY_MS, type BypassConnection, type PodTraffic } from '../../../lib/wire/pod-traffic.ts';

/**
 * Returns the newest traffic report for each pod, keyed by `keyOf`. Several replicas list the same sidecar, and a dead
 * or disconnected replica may have an outdated report.
 */
export function newestTraffic<Sidecar extends { readonly traffic?: PodTraffic }>(
  sidecars: readonly Sidecar[],
  keyOf: (sidecar: Sidecar) => string,
): ReadonlyMap<string, PodTraffic> {
  const newest = new Map<string, PodTraffic>();
  for (const sidecar of sidecars) {
    const { traffic } = sidecar;
    if (traffic !== undefined && traffic.changedAtMs > (newest.get(keyOf(sidecar))?.changedAtMs ?? -1))
      newest.set(keyOf(sidecar), traffic);
  }
  return newest;
}

/**
 * Returns the `Enforced` condition for a policy when one of its pods is known to bypass its sidecar. Returns undefined
 * otherwise.
 */
export function toBypassVerdict<Pod extends { readonly past?: BypassConnection | undefined }>(
  pods: readonly Pod[],
  namesOf: (pods: readonly Pod[]) => string,
): { readonly status: 'False'; readonly reason: string; readonly message: string } | undefined {
  const passing = pods.filter(({ past }) => past !== undefined);
  const first = passing[0]?.past;
  if (first === undefined) return undefined;
  const message = [
    `${passing.length} of ${pods.length} pods make calls that bypass their sidecar and count against no limit: ${namesOf(passing)}`,
    `Detected: ${first.upstream} at ${first.address}`,
    toBypassFix(
      first,
      'configure the agent to read its base URL from the environment, or annotate its pods with flyball.dev/capture: hooks for Node and Python, all for other programs (docs/kubernetes/security.md#fix-a-bypass)',
    ).replace(/^./, (letter) => letter.toUpperCase()),
    `This clears ${BYPASS_MEMORY_MS / 60_000} minutes after the last such connection`,
  ].join('. ');
  return { status: 'False', reason: 'CallsPastSidecar', message };
}

// Checks that agents do not bypass their sidecars, using the sidecars' reports.

import { toDuration } from '../../core/common/duration.ts';
import { standardProviders } from '../../lib/agent-env/base-urls.ts';
import { toBypassFix } from '../../lib/agent-env/bypass-fix.ts';
import type { BypassConnection, PodTraffic } from '../../lib/wire/pod-traffic.ts';
import { POD_KEYS } from '../../operator/inject/pod-keys.ts';
import { SIDECAR } from '../../operator/inject/sidecar-container.ts';
import { newestTraffic } from '../../operator/kube/pods/bypassing-calls.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import type { Check, CheckFinding, ClusterSnapshot } from './check.ts';
import { byWorkload, countPods, governedPods } from './components.ts';
import type { PodResource } from './resources.ts';

/** The grace period for a pod's first call. */
const FIRST_CALL_MS = 600_000;

const bypassing: Check = {
  name: 'calls-past-sidecar',
  title: 'Pods bypass their sidecar and connect directly to an upstream: no limit counts these calls.',
  severity: 'mistake',
  find: (cluster) =>
    findPods(cluster, (traffic) => traffic.past).map(({ where, pods, seen, orCapture }) => ({
      where,
      problem: `calls from ${pods} bypass the sidecar and go directly to ${seen.upstream} at ${seen.address}`,
      fix: toFix(seen, orCapture),
    })),
};

const mayBypass: Check = {
  name: 'calls-may-go-past',
  title:
    "Pods connect directly to an upstream's IP address: they may be bypassing their sidecar, or calling another site at that address.",
  severity: 'risk',
  find: (cluster) =>
    findPods(cluster, (traffic) => (traffic.past ? undefined : traffic.mayGoPast)).map(
      ({ where, pods, seen, orCapture }) => ({
        where,
        problem: `calls from ${pods} may bypass the sidecar: ${seen.address} is an address of ${seen.upstream}, but other sites may share it`,
        fix: `if the calls go to ${seen.upstream}: ${toFix(seen, orCapture)}`,
      }),
    ),
};

const unused: Check = {
  name: 'sidecar-never-called',
  title: 'Pods have been running for at least ten minutes without any calls through their sidecar.',
  severity: 'risk',
  find: (cluster) =>
    findPods(cluster, (traffic) => toUnusedMs(traffic, cluster.wallMs)).map(
      ({ where, pods, seen, orCapture }) => ({
        where,
        problem: `${pods} made no calls through the sidecar in ${toDuration(seen)}`,
        fix: `if the workload calls models, configure it to read its base URL from ${BASE_URLS}${orCapture}: docs/kubernetes/security.md#fix-a-bypass`,
        note: 'if it is not an agent, label its pods flyball.dev/inject=disabled',
      }),
    ),
};

export const BYPASS_CHECKS: readonly Check[] = [bypassing, mayBypass, unused];

const BASE_URLS = standardProviders(PROVIDERS)
  .map(({ baseUrlVariables }) => baseUrlVariables[0])
  .join(' or ');

function toFix(seen: BypassConnection, orCapture: string): string {
  const { upstream } = seen;
  const variable = PROVIDERS.find(({ name }) => name === upstream)?.baseUrlVariables[0];
  const base = variable ?? `FLYBALL_URL, followed by /upstream/${upstream}`;
  return toBypassFix(
    seen,
    `configure the agent to read its base URL from ${base}${orCapture}: docs/kubernetes/security.md#fix-a-bypass`,
  );
}

/** Returns a clause suggesting the next broader capture mode, or '' if the pod already uses the broadest. */
function describeCapture({ spec }: PodResource): string {
  const sidecar = spec.initContainers?.find(({ name }) => name === SIDECAR);
  const mode = sidecar?.env?.find(({ name }) => name === SIDECAR_SETTINGS.podCapture.env)?.value;
  if (mode === 'all') return '';
  const next = mode === 'hooks' ? 'all' : 'hooks (for Node and Python) or all';
  return `, or set the pod annotation ${POD_KEYS.capture.key} to ${next}`;
}

/**
 * Returns how long the sidecar has been unused. Returns undefined during the grace period. Also returns undefined if a
 * bypass was detected, because that is reported as a more specific finding.
 */
function toUnusedMs({ unusedSinceMs, past: bypassing }: PodTraffic, wallMs: number): number | undefined {
  const unusedMs = wallMs - (unusedSinceMs ?? wallMs);
  return bypassing === undefined && unusedMs >= FIRST_CALL_MS ? unusedMs : undefined;
}

const keyOf = ({ namespace, name }: { namespace?: string; name: string }): string => `${namespace}/${name}`;

/** Returns the newest report of each sidecar, by `NAMESPACE/NAME` of its pod. */
export function trafficByPod({ replicas }: ClusterSnapshot): ReadonlyMap<string, PodTraffic> {
  return newestTraffic(
    replicas.flatMap(({ control }) => control?.sidecars ?? []),
    keyOf,
  );
}

type WorkloadMatch<Match> = Pick<CheckFinding, 'where'> & {
  readonly pods: string;
  readonly seen: Match;
  readonly orCapture: string;
};

/**
 * Calls `see` on each pod's report, and groups the pods that yield a value by workload. Each group uses the value of
 * its first pod.
 */
function findPods<Match>(
  cluster: ClusterSnapshot,
  see: (traffic: PodTraffic) => Match | undefined,
): readonly WorkloadMatch<Match>[] {
  const seenIn = new Map([...trafficByPod(cluster)].map(([key, traffic]) => [key, see(traffic)]));
  const found = governedPods(cluster).filter(({ pod }) => seenIn.get(keyOf(pod.metadata)) !== undefined);
  return byWorkload(found.map(({ pod }) => pod)).flatMap(({ namespace, workload, pods }) => {
    const seen = seenIn.get(keyOf(pods[0].metadata));
    if (seen === undefined) return [];
    return {
      where: `${workload} in ${namespace}`,
      pods: countPods(pods),
      seen,
      orCapture: describeCapture(pods[0]),
    };
  });
}

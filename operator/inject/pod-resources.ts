// Computes the CPU and memory of a pod as the API server does: `SetDefaults_Pod`, the admission plugin LimitRanger and
// `ComputePodQOS` of Kubernetes 1.36. A pod template has no defaults yet, so they are applied here.

import { type NamespaceBounds, rangeAmounts } from './namespace-bounds.ts';
import type { PodSpec, Resources } from './pod.ts';
import { COMPUTE_RESOURCES, type ComputeResource, readAmount } from './quantity.ts';

/** The request and limit of one resource, in millicores or bytes; undefined if not stated. */
export type ResourceAmounts = { readonly request: number | undefined; readonly limit: number | undefined };

/** A pod's requests and limits for one resource. */
export type PodAmounts = {
  /** The amounts of each container, init containers included. */
  readonly containers: readonly ResourceAmounts[];
  /** The peak total across containers that run at the same time. */
  readonly sum: { readonly request: number; readonly limit: number };
  /** The amounts in `spec.resources`. */
  readonly podLevel: ResourceAmounts;
  /** The amounts that count against LimitRanges and quotas: `podLevel` if set, otherwise `sum`. */
  readonly total: { readonly request: number; readonly limit: number };
};

export function amountsOf(spec: PodSpec, resource: ComputeResource, bounds: NamespaceBounds): PodAmounts {
  const all = [...(spec.initContainers ?? []), ...spec.containers];
  const written = all.map(({ resources }) => {
    const { request, limit } = read(resources, resource);
    return { request: request ?? limit, limit };
  });
  const [request, limit] = (['defaultRequest', 'default'] as const).map(
    (field) => rangeAmounts(bounds, 'Container', field, resource).at(-1)?.amount,
  );
  const containers = written.map((own) => ({ request: own.request ?? request, limit: own.limit ?? limit }));
  const sum = { request: peakOf(spec, containers, 'request'), limit: peakOf(spec, containers, 'limit') };
  const podLevel = podLevelOf(spec, resource, written, sum.request);
  const total = { request: podLevel.request ?? sum.request, limit: podLevel.limit ?? sum.limit };
  return { containers, sum, podLevel, total };
}

/** Returns the pod's QoS class, which determines eviction order. */
export function qosClassOf(
  spec: PodSpec,
  bounds: NamespaceBounds,
): 'Guaranteed' | 'Burstable' | 'BestEffort' {
  const all = COMPUTE_RESOURCES.map((resource) => amountsOf(spec, resource, bounds));
  const isStated = ({ request = 0, limit = 0 }: ResourceAmounts): boolean => request + limit > 0;
  const podLevel = all.map((each) => each.podLevel);
  const deciding = podLevel.some(isStated) ? podLevel : all.flatMap(({ containers }) => containers);
  if (!deciding.some(isStated)) return 'BestEffort';
  return deciding.every((each) => isStated(each) && each.request === each.limit) ? 'Guaranteed' : 'Burstable';
}

function read(resources: Resources | null | undefined, resource: ComputeResource): ResourceAmounts {
  return {
    request: readAmount(resource, resources?.requests?.[resource]),
    limit: readAmount(resource, resources?.limits?.[resource]),
  };
}

/**
 * Returns the pod-level amounts. If the pod has any pod-level limit, a missing request defaults to the containers'
 * total request. Without container requests, it defaults to the limit. Without that limit, it is the total of the
 * LimitRange's default requests, although the API server would leave it unset.
 */
function podLevelOf(
  spec: PodSpec,
  resource: ComputeResource,
  containers: readonly ResourceAmounts[],
  requestWithDefaults: number,
): ResourceAmounts {
  const { request, limit } = read(spec.resources, resource);
  if (request !== undefined || Object.keys(spec.resources?.limits ?? {}).length === 0)
    return { request, limit };
  const isRequested = containers.some((each) => each.request !== undefined);
  if (isRequested) return { request: peakOf(spec, containers, 'request'), limit };
  // Otherwise the API server would default the pod's request to the sidecar's, and reject the pod once a LimitRange
  // adds the other containers' requests.
  return { request: limit ?? (requestWithDefaults || undefined), limit };
}

/** The peak over the pod's life. An ordinary init container runs only alongside the native sidecars that precede it. */
function peakOf(
  { initContainers }: PodSpec,
  containers: readonly ResourceAmounts[],
  side: keyof ResourceAmounts,
): number {
  let running = 0;
  let peak = 0;
  for (const [position, amounts] of containers.entries()) {
    const init = initContainers?.[position];
    const withIt = running + (amounts[side] ?? 0);
    peak = Math.max(peak, withIt);
    if (init === undefined || init.restartPolicy === 'Always') running = withIt;
  }
  return peak;
}

// The LimitRanges and ResourceQuotas of a cluster.

import type { LimitRange, NamespaceBounds, ResourceQuota } from '../../operator/inject/namespace-bounds.ts';
import type { Kubectl } from './kubectl.ts';

/** Reads them from all namespaces. A list is empty if the user may not read it. */
export async function readBounds(kubectl: Kubectl): Promise<NamespaceBounds> {
  const [limitRanges, resourceQuotas] = await Promise.all([
    kubectl.list<LimitRange>(['limitranges']).catch(() => []),
    kubectl.list<ResourceQuota>(['resourcequotas']).catch(() => []),
  ]);
  return { limitRanges, resourceQuotas };
}

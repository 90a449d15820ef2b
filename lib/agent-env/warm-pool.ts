// How agent-sandbox (sigs.k8s.io/agent-sandbox) marks the pods of a warm pool.

import type { LabelSet } from '../../core/policy/value/selector.ts';

/** The controller removes this label in the same update that gives the pod the metadata of its claim. */
const WARM_POOL_LABEL = 'agents.x-k8s.io/warm-pool-sandbox';

/** Whether a pod with these labels is in a warm pool, and has not been claimed yet. */
export function isInWarmPool(labels: LabelSet): boolean {
  return labels[WARM_POOL_LABEL] !== undefined;
}

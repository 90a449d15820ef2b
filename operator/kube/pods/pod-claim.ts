// What a claim changes in a pod that was injected while it was in a warm pool.

import type { AgentNames } from '../../../core/call/agent-names.ts';
import type { LabelSet } from '../../../core/policy/value/selector.ts';
import { isInWarmPool } from '../../../lib/agent-env/warm-pool.ts';
import { agentNamesOf } from '../../inject/agent-name.ts';
import type { Pod } from '../../inject/pod.ts';
import { annotationKeysOf, INJECTED_WITH, POD_KEYS, readPodKey } from '../../inject/pod-keys.ts';

export type PodClaim = {
  /** The names that injection would give the pod now. */
  readonly names: AgentNames;
  /** One sentence for each of the claim's annotations that has no effect. */
  readonly problems: readonly string[];
};

/** Returns undefined unless the pod has left a warm pool. `injected` is what injection gave it in the pool. */
export function readPodClaim(
  pod: Pick<Pod, 'metadata'>,
  injected: { readonly agent: string | undefined; readonly labels: LabelSet },
): PodClaim | undefined {
  const { labels, annotations, ownerReferences } = pod.metadata ?? {};
  if (!isInWarmPool(injected.labels) || isInWarmPool(labels ?? {})) return undefined;
  const problems = findLateAnnotations(annotations ?? {});
  const named = readPodKey(POD_KEYS.agent, annotations ?? {});
  if (named?.kind === 'valid') return { names: { agent: named.value }, problems };
  // The pod keeps the naming scheme of its injection, even if the installation's setting has changed since.
  const perRun = agentNamesOf({ metadata: { ownerReferences: ownerReferences ?? [] } }, 'per-run').agent;
  const names = agentNamesOf(pod, injected.agent === perRun ? 'per-run' : 'stable');
  return { names, problems: named === undefined ? problems : [named.problem, ...problems] };
}

function findLateAnnotations(annotations: LabelSet): readonly string[] {
  const applied = annotations[INJECTED_WITH]?.split(',');
  if (applied === undefined) return [];
  return annotationKeysOf(annotations)
    .filter((key) => key !== POD_KEYS.agent.key && !applied.includes(key))
    .map((key) => `annotation ${key} has no effect on a pod from a warm pool: set it in the SandboxTemplate`);
}

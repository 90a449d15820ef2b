// Tracks the labels that each sidecar uses to select policies. They can differ from the pod's labels briefly after a
// change.

import { type Selectable, selects } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { type LabelSet, NAMESPACE_NAME_LABEL } from '../../../core/policy/value/selector.ts';
import { digestOfLabels } from '../../../lib/wire/pod-labels.ts';
import type { RegisteredSidecar } from '../../sidecars/register-layout.ts';
import type { AgentPod } from '../pods/agent-pod.ts';

/** A sidecar that may be out of sync with its pod. `labels` are those that it uses; undefined if they are unknown. */
export type LabelLag = { readonly labels: Selectable | undefined };

type LaggingPod = AgentPod & { readonly labelLag?: LabelLag | undefined };

type Reporter = Pick<RegisteredSidecar, 'podUid' | 'appliedLabels'>;

type Confirmed = Selectable & { readonly digest: string };

/**
 * Resolves the label digests that sidecars report. It remembers each pod's last confirmed labels, so that changing one
 * label does not affect the status of unrelated policies.
 */
export class SidecarLabels {
  /** The last confirmed labels, by pod UID. */
  #confirmed: ReadonlyMap<string, Confirmed> = new Map();

  /** Returns the label state of each out-of-sync sidecar, keyed by pod UID. Unregistered sidecars are skipped. */
  findLags(
    sidecars: readonly Reporter[],
    pods: Iterable<AgentPod>,
    namespaces: ReadonlyMap<string, LabelSet>,
  ): ReadonlyMap<string, LabelLag> {
    const reporters = newestByPod(sidecars);
    const lags = new Map<string, LabelLag>();
    const confirmed = new Map<string, Confirmed>();
    for (const pod of pods) {
      const reporter = reporters.get(pod.uid);
      if (reporter === undefined) continue;
      const live = liveLabelsOf(pod, namespaces);
      const known = resolve(reporter.appliedLabels?.digest, live, this.#confirmed.get(pod.uid));
      if (known !== undefined) confirmed.set(pod.uid, known);
      if (!isSame(known, live)) lags.set(pod.uid, { labels: known });
    }
    this.#confirmed = confirmed;
    return lags;
  }
}

/** Resolves a digest to the current or last confirmed labels, if either matches. */
function resolve(
  digest: string | undefined,
  live: Selectable,
  last: Confirmed | undefined,
): Confirmed | undefined {
  if (digest === undefined) return undefined;
  // This runs for every pod after any change in the cluster, so it hashes only labels that were read again.
  const liveDigest = isSame(last, live) ? last?.digest : digestOfLabels(live);
  if (digest === liveDigest) return { ...live, digest };
  return digest === last?.digest ? last : undefined;
}

function isSame(known: Selectable | undefined, live: Selectable): boolean {
  return known?.labels === live.labels && known.namespaceLabels === live.namespaceLabels;
}

/**
 * Returns the newest label report for each pod. Several replicas list the same sidecar: a dead replica has an outdated
 * report.
 */
function newestByPod(sidecars: readonly Reporter[]): ReadonlyMap<string, Reporter> {
  const rankOf = (sidecar: Reporter | undefined): number => sidecar?.appliedLabels?.changedAtMs ?? 0;
  const newest = new Map<string, Reporter>();
  for (const sidecar of sidecars)
    if (rankOf(sidecar) >= rankOf(newest.get(sidecar.podUid))) newest.set(sidecar.podUid, sidecar);
  return newest;
}

function liveLabelsOf(
  { labels, namespace }: AgentPod,
  namespaces: ReadonlyMap<string, LabelSet>,
): Selectable {
  return { labels, namespaceLabels: namespaces.get(namespace) ?? { [NAMESPACE_NAME_LABEL]: namespace } };
}

/** Whether a selected pod's sidecar may be missing the policy, because it has not applied the pod's current labels. */
export function lacksLabels(policy: Policy, { labelLag }: LaggingPod): boolean {
  if (labelLag === undefined) return false;
  if (labelLag.labels !== undefined) return !selects(policy, labelLag.labels, 'cluster');
  const isByName = policy.namespaceSelector.every(({ key }) => key === NAMESPACE_NAME_LABEL);
  return policy.selector.length > 0 || !isByName;
}

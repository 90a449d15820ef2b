// Tracks the labels that each sidecar uses to select policies. They can differ from the pod's labels briefly after a
// change. They can differ permanently if the sidecar is too old to receive label updates.

import { type Selectable, selects } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { type LabelSet, NAMESPACE_NAME_LABEL } from '../../../core/policy/value/selector.ts';
import { digestOfLabels } from '../../../lib/wire/pod-labels.ts';
import type { RegisteredSidecar } from '../../sidecars/register-layout.ts';
import type { AgentPod } from '../pods/agent-pod.ts';
import type { SelectablePods } from './pod-selection.ts';

/** The label state of a sidecar that may be out of sync with its pod. */
export type LabelLag =
  /** The sidecar receives label updates. `labels` is undefined if its current labels are unknown. */
  | { readonly kind: 'pending'; readonly labels: Selectable | undefined }
  /** The sidecar does not receive label updates and keeps the labels from injection time. */
  | { readonly kind: 'fixed'; readonly labels: Selectable };

type LaggingPod = AgentPod & { readonly labelLag?: LabelLag | undefined };

type Reporter = Pick<RegisteredSidecar, 'podUid' | 'followsLabels' | 'appliedLabels'>;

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
      if (reporter.followsLabels !== true) {
        lags.set(pod.uid, toFixedLag(pod));
        continue;
      }
      const live = liveLabelsOf(pod, namespaces);
      const known = resolve(reporter.appliedLabels?.digest, live, this.#confirmed.get(pod.uid));
      if (known !== undefined) confirmed.set(pod.uid, known);
      if (!isSame(known, live)) lags.set(pod.uid, { kind: 'pending', labels: known });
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
 * report, and an older version has none.
 */
function newestByPod(sidecars: readonly Reporter[]): ReadonlyMap<string, Reporter> {
  const rankOf = (sidecar: Reporter | undefined): number =>
    sidecar?.appliedLabels?.changedAtMs ?? (sidecar?.followsLabels === true ? 0 : -1);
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

/** Returns the label state of a sidecar that does not receive label updates. */
export function toFixedLag({ injectedLabels = { labels: {}, namespaceLabels: {} } }: AgentPod): LabelLag {
  return { kind: 'fixed', labels: injectedLabels };
}

/** Whether a selected pod's sidecar may be missing the policy, because it has not applied the pod's current labels. */
export function lacksLabels(policy: Policy, { labelLag }: LaggingPod): boolean {
  if (labelLag === undefined) return false;
  if (labelLag.labels !== undefined) return !selects(policy, labelLag.labels, 'cluster');
  const isByName = policy.namespaceSelector.every(({ key }) => key === NAMESPACE_NAME_LABEL);
  return policy.selector.length > 0 || !isByName;
}

/**
 * Returns the pods in which the policy is misapplied because the sidecar cannot receive label updates. Either the
 * policy selects the pod but is not enforced, or it is enforced but no longer selects the pod.
 */
export function findMisselected<Pod extends LaggingPod>(
  policy: Policy,
  view: SelectablePods<Pod>,
): readonly Pod[] {
  if (policy.selector.length + policy.namespaceSelector.length === 0) return [];
  const namespaces = policy.namespace === undefined ? [...view.pods.keys()].sort() : [policy.namespace];
  return namespaces.flatMap((name) =>
    (view.pods.get(name) ?? []).filter(
      (pod) =>
        pod.labelLag?.kind === 'fixed' &&
        selects(policy, pod.labelLag.labels, 'cluster') !==
          selects(policy, liveLabelsOf(pod, view.namespaceLabels), 'cluster'),
    ),
  );
}

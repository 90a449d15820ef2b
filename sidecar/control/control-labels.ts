// The pod and namespace labels received from the control plane. They replace the labels set at injection.
//
// Invariant: neither label set reverts to an older resource version, even across restarts. Each replica has its own
// watches, so one may lag behind. Its stale labels must not lift a stop that a newer label triggered.
//
// Invariant: a pod from a warm pool is named once, by the first claim that the sidecar sees. Like any other pod, it then
// keeps its agent name for life, so editing the pod or the claim cannot move it out of a limit or a stop.

import { isMap, mapOf } from '../../core/common/plain-value.ts';
import type { Selectable } from '../../core/policy/plan.ts';
import type { LabelSet } from '../../core/policy/value/selector.ts';
import { isInWarmPool } from '../../lib/agent-env/warm-pool.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { CachedSnapshot, type SnapshotCache } from '../../lib/state-file/cached-snapshot.ts';
import {
  type AppliedLabels,
  digestOfLabels,
  type PodLabels,
  readClaimed,
  type VersionedLabels,
} from '../../lib/wire/pod-labels.ts';
import type { Labels } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { Workload } from '../identity/identity.ts';
import { OWN_FILES } from './state/copied-state.ts';

export type ControlLabelsOptions = {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly workload: Pick<Workload, 'claim'>;
  /** Called when the labels change. Resolves once the policies selected by the `current` labels are active. */
  changed(): Promise<void>;
};

/** The latest label change, with a promise that resolves once it is active. */
type LabelChange = AppliedLabels & { readonly activated: Promise<void> };

const FORMAT = 1;

/** Tracks the newest labels that any replica has sent. */
export class ControlLabels {
  readonly #options: ControlLabelsOptions;
  /** Resume it before applying policies. */
  readonly snapshot: CachedSnapshot<PodLabels>;
  #change: LabelChange | undefined;

  constructor(cache: SnapshotCache, options: ControlLabelsOptions) {
    this.#options = options;
    this.snapshot = new CachedSnapshot({ file: OWN_FILES.labels, what: 'labels', parse, format }, cache);
    this.snapshot.onChange((saved) => this.#record(saved, Promise.resolve()));
  }

  /** The current labels; undefined until they are received or restored. */
  get current(): Selectable | undefined {
    return this.snapshot.value && toSelectable(this.snapshot.value);
  }

  /**
   * Applies each label set from a replica if it is newer than the current one. Resolves once the labels are active and
   * saved.
   * @throws Problem (INVALID) if the message is incomplete.
   */
  async apply({ pod, namespace, claimed }: Labels): Promise<AppliedLabels> {
    if (pod === undefined || namespace === undefined)
      throw new Problem('INVALID', 'the pod labels or the namespace labels are missing');
    const before = this.snapshot.value;
    const names = before?.claimed ?? (this.#options.workload.claim && claimed && readClaimed(claimed));
    const newest = {
      pod: newer(before?.pod, pod),
      namespace: newer(before?.namespace, namespace),
      ...(names && { claimed: names }),
    };
    this.snapshot.save(newest);
    const digest = digestOfLabels(toSelectable(newest));
    const { activated, ...applied } =
      this.#change?.digest === digest && this.#change.claimed === names
        ? this.#change
        : this.#record(newest, this.#options.changed());
    await Promise.all([activated, this.snapshot.flush()]);
    return applied;
  }

  #record(labels: PodLabels, activating: Promise<void>): LabelChange {
    const { claimed, pod } = labels;
    const { claim } = this.#options.workload;
    if (claim !== undefined) claim.names = claimed;
    const activated = activating.then(() => (isInWarmPool(pod.labels) ? undefined : claim?.complete()));
    const wallMs = Math.floor(this.#options.clock.wallMs());
    const changedAtMs = Math.max(wallMs, (this.#change?.changedAtMs ?? 0) + 1);
    this.#change = {
      digest: digestOfLabels(toSelectable(labels)),
      activated,
      changedAtMs,
      ...(claimed && { claimed }),
    };
    return this.#change;
  }
}

function toSelectable({ pod, namespace }: PodLabels): Selectable {
  return { labels: pod.labels, namespaceLabels: namespace.labels };
}

function newer(known: VersionedLabels | undefined, received: VersionedLabels): VersionedLabels {
  return known !== undefined && known.version > received.version ? known : received;
}

/** Versions are written as strings, because they may exceed JSON's safe integer range. */
function format({ pod, namespace, claimed }: PodLabels): string {
  const toData = ({ labels, version }: VersionedLabels) => ({ labels, version: String(version) });
  return JSON.stringify({ format: FORMAT, pod: toData(pod), namespace: toData(namespace), claimed });
}

/** Parses the saved labels. Throws if the text was not written by `format`. */
function parse(text: string): PodLabels {
  const data = mapOf(JSON.parse(text));
  if (data.format !== FORMAT)
    throw new Problem('INVALID', `unsupported file format: expected format ${FORMAT}`);
  const { agent, alias = '' } = mapOf(data.claimed);
  const claimed = typeof agent === 'string' && readClaimed({ agent, alias: String(alias) });
  return { pod: parseLabels(data.pod), namespace: parseLabels(data.namespace), ...(claimed && { claimed }) };
}

function parseLabels(data: unknown): VersionedLabels {
  const { labels, version } = mapOf(data);
  if (!isLabelSet(labels) || !/^\d+$/.test(String(version)))
    throw new Problem('INVALID', 'the file is corrupt');
  return { labels, version: BigInt(String(version)) };
}

function isLabelSet(value: unknown): value is LabelSet {
  return isMap(value) && Object.values(value).every((each) => typeof each === 'string');
}

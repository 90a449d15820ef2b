// The pod and namespace labels received from the control plane. They replace the labels set at injection.
//
// Invariant: neither label set reverts to an older resource version, even across restarts. Each replica has its own
// watches, so one may lag behind. Its stale labels must not lift a stop that a newer label triggered.
//
// Invariant: a pod from a warm pool is named once, by the first claim that the sidecar sees. Like any other pod, it then
// keeps its agent name for life, so editing the pod or the claim cannot move it out of a limit or a stop.

import { join } from 'node:path';
import { isMap, mapOf } from '../../core/common/plain-value.ts';
import type { Selectable } from '../../core/policy/plan.ts';
import type { LabelSet } from '../../core/policy/value/selector.ts';
import { isInWarmPool } from '../../lib/agent-env/warm-pool.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { SavedFile } from '../../lib/state-file/saved-file.ts';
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
  /** The state folder; undefined if nothing is persisted. */
  readonly folder: string | undefined;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly log: Log;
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
  /** The file in the cache; undefined if nothing is saved. */
  readonly file: SavedFile | undefined;
  #newest: PodLabels | undefined;
  #change: LabelChange | undefined;

  constructor(options: ControlLabelsOptions) {
    const { folder, log } = options;
    this.#options = options;
    this.file =
      folder === undefined ? undefined : new SavedFile(join(folder, OWN_FILES.labels), 'labels', log);
  }

  /** The current labels; undefined until they are received or restored. */
  get current(): Selectable | undefined {
    return this.#newest && toSelectable(this.#newest);
  }

  /**
   * Restores the labels saved by a previous process; call it before applying policies. Logs an unusable file. Never
   * rejects.
   */
  async resume(): Promise<void> {
    await this.file?.resume((text) => {
      this.#newest = parse(text);
      this.#record(this.#newest, Promise.resolve());
    });
  }

  /**
   * Applies each label set from a replica if it is newer than the current one. Resolves once the labels are active and
   * saved.
   * @throws Problem (INVALID) if the message is incomplete.
   */
  async apply({ pod, namespace, claimed }: Labels): Promise<AppliedLabels> {
    if (pod === undefined || namespace === undefined)
      throw new Problem('INVALID', 'the pod labels or the namespace labels are missing');
    const before = this.#newest;
    const names = before?.claimed ?? (this.#options.workload.claim && claimed && readClaimed(claimed));
    this.#newest = {
      pod: newer(before?.pod, pod),
      namespace: newer(before?.namespace, namespace),
      ...(names && { claimed: names }),
    };
    this.file?.keep(format(this.#newest));
    const digest = digestOfLabels(toSelectable(this.#newest));
    const { activated, ...applied } =
      this.#change?.digest === digest && this.#change.claimed === names
        ? this.#change
        : this.#record(this.#newest, this.#options.changed());
    await Promise.all([activated, this.saved()]);
    return applied;
  }

  /** Resolves once all pending writes have finished. Never rejects. */
  async saved(): Promise<void> {
    await this.file?.close();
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

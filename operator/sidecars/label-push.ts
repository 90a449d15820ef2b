// Sends each sidecar the labels of its pod and namespace. The labels come from the replica's existing watches, so no
// additional watch or request is needed per pod.

import type { Clock } from '../../lib/runtime/clock.ts';
import { type PodLabels, toLabelsMessage } from '../../lib/wire/pod-labels.ts';
import type { ConnectResponse } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { nameOf, type SidecarIdentity } from './sidecar-hello.ts';
import { type SidecarStream, toResponse } from './sidecar-stream.ts';
import { SnapshotSender } from './snapshot-sender.ts';

/** Receives the `NAMESPACE/NAME` of the pods that have changed, or undefined if any pod's labels may have. */
export type LabelListener = (pods: ReadonlySet<string> | undefined) => void;

/** Provides the current labels of pods. */
export interface LabelSource {
  /**
   * Returns the pod and namespace labels, or undefined while either is unknown. The same label object is returned until
   * its resource is read again.
   */
  labelsOfPod(sidecar: Pick<SidecarIdentity, 'namespace' | 'name' | 'podUid'>): PodLabels | undefined;
  /** Calls `listener` after any pod or namespace has changed. */
  onChange(listener: LabelListener): void;
}

/** The batching interval for changes that affect every stream. */
const GAP_MS = 100;

type Follower = { readonly sidecar: SidecarIdentity; sent?: PodLabels };

/** Tracks which labels each stream has received. Without a source, as outside a cluster, it sends nothing. */
export class LabelPush {
  readonly #clock: Clock;
  readonly #source: LabelSource | undefined;
  /** The topic is the pod's NAMESPACE/NAME. */
  readonly #sender = new SnapshotSender((follower: Follower) => this.#takeUpdate(follower));
  #isScheduled = false;

  constructor(source: LabelSource | undefined, clock: Clock) {
    this.#clock = clock;
    this.#source = source;
    source?.onChange((pods) => {
      if (pods === undefined) this.#sendAllSoon();
      for (const pod of pods ?? []) this.#sender.changed(pod);
    });
  }

  /** Sends the labels on a new stream, and again whenever they may have changed. */
  add(stream: SidecarStream, sidecar: SidecarIdentity): void {
    if (sidecar.podUid !== '') this.#sender.start(stream, { sidecar }, nameOf(sidecar));
  }

  /** Returns the labels if they are due, and records them as sent. */
  #takeUpdate(follower: Follower): ConnectResponse[] {
    const value = this.#source?.labelsOfPod(follower.sidecar);
    if (value === undefined) return [];
    // Resend labels that were read again, even if they are unchanged. This replica may have missed a change and its
    // reversal, while another replica sent the sidecar only the change.
    const { sent } = follower;
    if (sent?.pod.labels === value.pod.labels && sent.namespace.labels === value.namespace.labels) return [];
    follower.sent = value;
    return [toResponse({ case: 'labels', value: toLabelsMessage(value) })];
  }

  #sendAllSoon(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock
      .after(GAP_MS, () => {
        this.#isScheduled = false;
        this.#sender.changed();
      })
      .unref();
  }
}

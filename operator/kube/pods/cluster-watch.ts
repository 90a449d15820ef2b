// Watches the pods and namespaces of the cluster.

import type { ClusterLabels } from '../../../core/budgets/selected-rows.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import type { MissedPod } from '../../../core/notices/sidecar-notices.ts';
import { type LabelSet, NAMESPACE_NAME_LABEL } from '../../../core/policy/value/selector.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { within } from '../../../lib/runtime/wait.ts';
import type { PodLabels } from '../../../lib/wire/pod-labels.ts';
import type { RecordedPod } from '../../agent-records.ts';
import { POD_KEYS, readInjectLabel } from '../../inject/pod-keys.ts';
import type { LabelListener, LabelSource } from '../../sidecars/label-push.ts';
import { nameOf, type SidecarIdentity } from '../../sidecars/sidecar-hello.ts';
import { ADMISSION_WAIT_MS, type ApiClient } from '../api/api-client.ts';
import type { Resource } from '../api/resource.ts';
import { ResourceWatcher } from '../api/resource-watcher.ts';
import { type AgentPod, readAgentPod } from './agent-pod.ts';
import type { PodWorkload } from './pod-workload.ts';
import { isStarting } from './sidecar-phase.ts';

const UNREAD =
  'injected a sidecar without its namespace labels, because the API server did not send them in time: the sidecar will receive them when it connects';

/** A cache of the cluster's pods and namespaces. It starts watching when constructed, and stops on `close`. */
export class ClusterWatch implements LabelSource {
  readonly #clock: Clock;
  readonly #client: Pick<ApiClient, 'send'>;
  readonly #log: Log;
  readonly #readings = new Map<string, Promise<LabelSet>>();
  readonly #listeners: LabelListener[] = [];
  readonly #pods: ResourceWatcher<AgentPod>;
  readonly #namespaces: ResourceWatcher<LabelSet>;

  constructor(client: Pick<ApiClient, 'send' | 'watch'>, log: Log, clock: Clock) {
    this.#clock = clock;
    this.#client = client;
    this.#log = log;
    const changed: LabelListener = (pods) => {
      for (const listener of this.#listeners) listener(pods);
    };
    this.#pods = new ResourceWatcher({
      client,
      clock,
      log,
      changed,
      path: '/api/v1/pods',
      toItem: readAgentPod,
    });
    this.#namespaces = new ResourceWatcher({
      client,
      clock,
      log,
      changed: () => changed(undefined),
      path: '/api/v1/namespaces',
      toItem: readLabels,
    });
  }

  /** True once pods and namespaces have both been listed. */
  get isSynced(): boolean {
    return this.#pods.isSynced && this.#namespaces.isSynced;
  }

  /** See `ResourceWatcher.isStale`. */
  get isStale(): boolean {
    return this.#pods.isStale || this.#namespaces.isStale;
  }

  /** See `ResourceWatcher.isWatching`. */
  get isWatching(): boolean {
    return this.#pods.isWatching && this.#namespaces.isWatching;
  }

  /** See `ResourceWatcher.version`. */
  get version(): string {
    return `${this.#pods.version} ${this.#namespaces.version}`;
  }

  /** All pods, by `NAMESPACE/NAME`. */
  get pods(): ReadonlyMap<string, AgentPod> {
    return this.#pods.items;
  }

  /** The namespace of each running sidecar, and of each gateway, which cannot start without the CA bundle. Has duplicates. */
  governedNamespaces(): readonly string[] {
    const governed = [...this.pods.values()].filter(
      (pod) => pod.isGateway || (pod.isInjected && pod.isRunning),
    );
    return governed.map(({ namespace }) => namespace);
  }

  /** The pods that have a sidecar, or appear to need one. */
  agentPods(): readonly RecordedPod[] {
    const wallMs = this.#clock.wallMs();
    return [...this.pods.values()].flatMap((pod) => {
      const workload = pod.workload ?? this.#missedWorkloadOf(pod);
      if (workload === undefined) return [];
      const namespaceLabels = {
        ...this.namespaceLabels.get(pod.namespace),
        [NAMESPACE_NAME_LABEL]: pod.namespace,
      };
      const isActive = pod.isRunning && !isStarting(pod.startup, wallMs);
      return [{ ...pod, ...workload, namespaceLabels, isActive }];
    });
  }

  /** @throws Problem (UNAVAILABLE) until the pods and namespaces have been listed. */
  clusterLabels(): ClusterLabels {
    if (!this.isSynced) throw new Problem('UNAVAILABLE', 'the pods and namespaces have not been listed yet');
    const pods = this.agentPods().filter(({ isInjected, isGateway }) => isInjected || isGateway);
    return { namespaces: this.namespaceLabels, pods };
  }

  /** The running pods that have no sidecar, and would get one if they were created now. */
  missedPods(): MissedPod[] {
    return [...this.pods.values()].flatMap((pod) => {
      const workload = this.#missedWorkloadOf(pod);
      const { namespace, name, uid } = pod;
      return workload === undefined ? [] : { namespace, name, uid, ...workload };
    });
  }

  #missedWorkloadOf({ injectable, isRunning, role, namespace }: AgentPod): PodWorkload | undefined {
    if (injectable === undefined || !isRunning) return undefined;
    return role === 'opted-in' || readInjectLabel(this.namespaceLabels.get(namespace))
      ? injectable
      : undefined;
  }

  /** Labels keyed by namespace name. */
  get namespaceLabels(): ReadonlyMap<string, LabelSet> {
    return this.#namespaces.items;
  }

  labelsOfPod(sidecar: Pick<SidecarIdentity, 'namespace' | 'name' | 'podUid'>): PodLabels | undefined {
    const pod = this.pods.get(nameOf(sidecar));
    const namespace = this.namespaceLabels.get(sidecar.namespace);
    // Compare UIDs, because pod names can be reused.
    if (pod?.uid !== sidecar.podUid || namespace === undefined) return undefined;
    return {
      pod: { labels: pod.labels, version: toOrdinal(this.#pods.version) },
      namespace: { labels: namespace, version: toOrdinal(this.#namespaces.version) },
      ...(pod.claim && { claimed: pod.claim.names }),
    };
  }

  onChange(listener: LabelListener): void {
    this.#listeners.push(listener);
  }

  /**
   * Returns a namespace's labels for the pod webhook, within ADMISSION_WAIT_MS. Never rejects. The watch may lag, so
   * the API server is queried too. If the query fails, the inject label is assumed to be enabled. That is safe, because
   * in unlabelled namespaces the webhook is called only for pods with their own inject setting.
   */
  async labelsOf(namespace: string): Promise<LabelSet> {
    const known = this.namespaceLabels.get(namespace);
    if (known !== undefined && readInjectLabel(known)) return known;
    const read = await within(this.#clock, ADMISSION_WAIT_MS, this.#read(namespace)).catch(() => undefined);
    if (read !== undefined) return read;
    const latest = this.namespaceLabels.get(namespace);
    if (latest === undefined) this.#log.warn(UNREAD, { name: namespace });
    return { ...latest, [POD_KEYS.injectLabel.key]: 'enabled' };
  }

  /** Reads a namespace's labels from the API server. Concurrent callers for the same namespace share one request. */
  #read(namespace: string): Promise<LabelSet> {
    const reading =
      this.#readings.get(namespace) ??
      this.#client
        .send({ method: 'GET', path: `/api/v1/namespaces/${namespace}` })
        .then(readLabels)
        .finally(() => this.#readings.delete(namespace));
    this.#readings.set(namespace, reading);
    return reading;
  }

  close(): void {
    this.#pods.stop();
    this.#namespaces.stop();
  }
}

/** The resource versions of pods and namespaces are ascending integers. Anything else counts as 0. */
function toOrdinal(version: string): bigint {
  return /^\d{1,19}$/.test(version) ? BigInt(version) : 0n;
}

function readLabels({ metadata }: Resource): LabelSet {
  return mapOf(mapOf(metadata).labels) as LabelSet; // The cast is safe: label values are always strings.
}

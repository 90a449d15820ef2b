// Records an event that explains why a pod's sidecar cannot reach the control plane. The sidecar cannot report this
// itself: it sees only a timeout and has no RBAC permissions.

import { listOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Lifecycle } from '../../../lib/runtime/lifecycle.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { ApiClient } from '../api/api-client.ts';
import type { Events } from '../api/events.ts';
import { repeat } from '../api/repeat.ts';
import type { AgentPod } from './agent-pod.ts';
import type { ClusterWatch } from './cluster-watch.ts';
import { findObstacles, type NetworkPolicy, type RoutedPod } from './control-route.ts';

export type HiddenControlOptions = {
  /** This operator's pod name, namespace and Service. */
  readonly settings: { readonly name: string; readonly namespace: string; readonly service: string };
  readonly client: Pick<ApiClient, 'send'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly events: Pick<Events, 'record'>;
  readonly watch: Pick<ClusterWatch, 'pods' | 'namespaceLabels'>;
  state(): { readonly isPublisher: boolean; readonly sidecars: readonly { readonly podUid: string }[] };
};

const SEARCH_MS = 2_500;

/** A sidecar has this long to connect. */
const GRACE_MS = 5_000;

/** How long until the same pod is examined again. */
const AGAIN_MS = 300_000;

/**
 * The maximum number of pods to examine per search. After an outage thousands of sidecars may be disconnected, and each
 * check costs four requests.
 */
const MAX_PER_SEARCH = 5;

/** Searches for disconnected sidecars and records events about them, until the lifecycle stops. */
export function reportHiddenControl(options: HiddenControlOptions, lifecycle: Lifecycle): void {
  const hidden = new HiddenControl(options);
  const stop = repeat(
    options.clock,
    SEARCH_MS,
    () => hidden.search(),
    (error) => options.log.debug('failed to examine a pod whose sidecar is not connected', { error }),
  );
  lifecycle.onStop('search for sidecars that cannot connect', stop, 0);
}

export class HiddenControl {
  readonly #options: HiddenControlOptions;
  /** The time of the next check for each disconnected pod, by uid. */
  #dueMs = new Map<string, number>();

  constructor(options: HiddenControlOptions) {
    this.#options = options;
  }

  /**
   * Examines the pods that are due.
   *
   * @throws If an API request fails.
   */
  async search(): Promise<void> {
    const nowMs = this.#options.clock.nowMs();
    const away = this.#unconnectedPods();
    this.#dueMs = new Map(away.map(({ uid }) => [uid, this.#dueMs.get(uid) ?? nowMs + GRACE_MS]));
    const dueMsOf = ({ uid }: AgentPod): number => this.#dueMs.get(uid) ?? nowMs;
    const due = away.filter((pod) => dueMsOf(pod) <= nowMs).sort((a, b) => dueMsOf(a) - dueMsOf(b));
    for (const pod of due.slice(0, MAX_PER_SEARCH)) {
      this.#dueMs.set(pod.uid, nowMs + AGAIN_MS);
      await this.#examine(pod);
    }
  }

  /**
   * Returns the pods whose sidecar is not connected to this replica. A healthy sidecar connects to every replica. The
   * result is empty unless this replica is the publisher and runs in the cluster.
   */
  #unconnectedPods(): AgentPod[] {
    const { settings, watch, state } = this.#options;
    const { isPublisher, sidecars } = state();
    if (!isPublisher || !watch.pods.has(`${settings.namespace}/${settings.name}`)) return [];
    const connected = new Set(sidecars.map(({ podUid }) => podUid));
    return [...watch.pods.values()].filter(
      ({ isInjected, isRunning, uid }) => isInjected && isRunning && !connected.has(uid),
    );
  }

  async #examine({ namespace, name, uid }: AgentPod): Promise<void> {
    const { settings, watch, events } = this.#options;
    const [pod, operator, ...policies] = await Promise.all([
      this.#readPod(namespace, name),
      this.#readPod(settings.namespace, settings.name),
      this.#listPolicies(namespace),
      this.#listPolicies(settings.namespace),
    ]);
    const host = `${settings.service}.${settings.namespace}.svc`;
    const route = { pod, operator, host, namespaceLabels: watch.namespaceLabels, policies: policies.flat() };
    for (const { problem, fix } of findObstacles(route)) {
      const message = `the sidecar cannot reach the control plane: ${problem}. Fix: ${fix}`;
      events.record(
        { apiVersion: 'v1', kind: 'Pod', namespace, name, uid },
        { type: 'Warning', reason: 'ControlPlaneHidden', message },
      );
    }
  }

  async #readPod(namespace: string, name: string): Promise<RoutedPod> {
    const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
    // The cast is safe: the API server validates pods.
    return (await this.#options.client.send({ method: 'GET', path })) as RoutedPod;
  }

  async #listPolicies(namespace: string): Promise<readonly NetworkPolicy[]> {
    const path = `/apis/networking.k8s.io/v1/namespaces/${namespace}/networkpolicies`;
    const list = await this.#options.client.send({ method: 'GET', path });
    // The cast is safe: the API server validates NetworkPolicies.
    return listOf(list.items) as readonly NetworkPolicy[];
  }
}

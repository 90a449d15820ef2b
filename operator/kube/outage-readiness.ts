// Keeps an operator in its Service while etcd is unavailable. Without a ready operator, the API server cannot call the
// webhook, and new pods would run without a sidecar for their whole life.
//
// - An operator that has lost etcd stays ready, and sends new sidecars the policies and stops that it has. It leaves the
//   Service if a ready operator has etcd, because that one has newer data and can serve admin requests. If it cannot ask
//   an operator, it assumes that only one that it does not know has etcd.
// - An operator that started during the outage has no policies, so its sidecars deny all calls. It becomes ready only
//   while no other operator is. Otherwise a rollout would replace the operators that have the policies and the usage.

import { listOf, mapOf } from '../../core/common/plain-value.ts';
import type { ReadinessCheck } from '../../lib/runtime/health-server.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { HostPort } from '../../lib/runtime/setting-parsers.ts';
import { type ReplicaState, toReadiness } from '../replica-state.ts';
import type { ApiClient } from './api/api-client.ts';
import { conditionOf } from './api/resource.ts';
import type { OperatorSettings } from './operator-settings.ts';

/** How often to call `update`. */
export const OUTAGE_CHECK_MS = 2_000;

/**
 * How long an operator without policies waits before it becomes the only ready one. The first by name waits once, the
 * second twice, and so on, so that each sees whether an earlier one has become ready.
 */
export const TURN_MS = 6_000;

export type OutageReadinessOptions = {
  readonly client: Pick<ApiClient, 'send'>;
  readonly log: Log;
  readonly settings: Pick<OperatorSettings, 'namespace' | 'service' | 'injectWithoutEtcd' | 'health'>;
  /** See peer-health.ts. */
  isMemberAt(health: HostPort): Promise<boolean | undefined>;
  readonly policies: { readonly resources: readonly unknown[] };
};

/** A running pod of an operator. */
type OperatorPod = { readonly name: string; readonly host: string; readonly isReady: boolean };

/** Decides whether the checks that need etcd affect an operator's readiness. */
export class OutageReadiness {
  readonly #options: OutageReadinessOptions;
  /** The members when this operator last had both etcd and policies; undefined if it never had. */
  #members: ReadonlySet<string> | undefined;
  /** Since when no other operator has been ready. Tracked only until this one has policies. */
  #aloneSinceMs: number | undefined;
  #mayServe = false;

  constructor(options: OutageReadinessOptions) {
    this.#options = options;
  }

  /** Like `toReadiness`. While this operator may serve without etcd, the checks that need etcd are advisory. */
  checksOf(state: ReplicaState): readonly ReadinessCheck[] {
    const checks = toReadiness(state);
    if (!this.#options.settings.injectWithoutEtcd) return checks;
    this.#recordIfHealthy(state);
    if (!this.#mayServe || state.store.kind === 'foreign') return checks;
    const relaxed = ['etcd', 'replica', ...(state.registry === undefined ? ['policies'] : [])];
    return checks.map((check) => (relaxed.includes(check.name) ? { ...check, advisory: true } : check));
  }

  /**
   * Compares this operator with the others. It sends no request while etcd is available.
   *
   * @throws If the API request fails. The last decision then stays in effect.
   */
  async update(read: () => ReplicaState): Promise<void> {
    if (!this.#options.settings.injectWithoutEtcd || this.#recordIfHealthy(read())) return;
    const pods = await this.#listOperators();
    const others = pods.filter(({ name, isReady }) => isReady && name !== read().replica);
    const { port } = this.#options.settings.health;
    const haveEtcd = await Promise.all(others.map(({ host }) => this.#options.isMemberAt({ host, port })));
    const state = read();
    if (this.#recordIfHealthy(state)) return;
    const members = this.#members;
    const mayServe =
      members === undefined
        ? this.#isLastResort(state, pods, others.length === 0)
        : !others.some(
            ({ name }, at) => haveEtcd[at] ?? !(members.has(name) || state.cluster?.members.has(name)),
          );
    if (mayServe !== this.#mayServe)
      this.#options.log.warn(
        mayServe
          ? 'etcd is unavailable to all ready operators: this operator injects sidecars'
          : 'etcd is unavailable to this operator: leaving new pods to the other operators',
      );
    this.#mayServe = mayServe;
  }

  #recordIfHealthy({ isMember, registry, cluster }: ReplicaState): boolean {
    if (!isMember || registry?.kind !== 'current') return false;
    this.#members = new Set(cluster?.members.keys());
    this.#mayServe = true;
    return true;
  }

  #isLastResort(
    { replica, nowMs, store }: ReplicaState,
    pods: readonly OperatorPod[],
    isAlone: boolean,
  ): boolean {
    this.#aloneSinceMs = isAlone ? (this.#aloneSinceMs ?? nowMs) : undefined;
    const turn = pods.findIndex(({ name }) => name === replica) + 1;
    if (this.#aloneSinceMs === undefined || turn === 0) return false;
    // Once etcd responds, the operator needs a few seconds to join the others.
    if (this.#mayServe) return true;
    const isOutage = store.kind === 'silent' || store.kind === 'full';
    // A new installation has no policies. It must not become ready with an etcd that it cannot use.
    const isInUse = this.#options.policies.resources.length > 0;
    return isOutage && isInUse && nowMs - this.#aloneSinceMs >= turn * TURN_MS;
  }

  /** Lists the pods that the Service selects, sorted by name. */
  async #listOperators(): Promise<readonly OperatorPod[]> {
    const { namespace, service } = this.#options.settings;
    const { items } = await this.#options.client.send({
      method: 'GET',
      path: `/api/v1/namespaces/${namespace}/pods`,
      query: { labelSelector: `app.kubernetes.io/instance=${service},app.kubernetes.io/component=operator` },
    });
    return listOf(items)
      .map((pod) => ({ metadata: mapOf(mapOf(pod).metadata), status: mapOf(mapOf(pod).status) }))
      .filter(
        ({ metadata, status }) => metadata.deletionTimestamp === undefined && status.phase === 'Running',
      )
      .map(({ metadata, status }) => ({
        name: String(metadata.name),
        host: String(status.podIP),
        isReady: conditionOf(status, 'Ready').status === 'True',
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }
}

// Collects what the publisher needs for the status of policies: policies, pods, sidecar revisions and shard owners.

import type { ReplicaState } from '../../replica-state.ts';
import { toSidecars, watchRegister } from '../../sidecars/register-layout.ts';
import type { Reading, Store } from '../../store/store.ts';
import { byNamespace } from '../pods/agent-pod.ts';
import { newestTraffic } from '../pods/calls-past.ts';
import type { ClusterWatch } from '../pods/cluster-watch.ts';
import type { ClusterPolicies } from '../policies/cluster-policies.ts';
import { OwnerlessShards, type Ownerships } from './ownerless-shards.ts';
import type { ClusterView, RunningPod } from './policy-status.ts';
import { RevisionLog } from './revision-log.ts';

export type ClusterViewerOptions = {
  readonly policies: Pick<ClusterPolicies, 'isSynced' | 'resources' | 'version'>;
  readonly watch: Pick<ClusterWatch, 'isSynced' | 'namespaceLabels' | 'pods' | 'version'>;
  readonly store: Pick<Store, 'watch'>;
  state(): Pick<ReplicaState, 'isPublisher' | 'registry'> & Ownerships;
};

/** Watches the sidecar register from construction until `close`. */
export class ClusterViewer {
  readonly #options: ClusterViewerOptions;
  readonly #revisions = new RevisionLog();
  readonly #ownerless = new OwnerlessShards();
  readonly #stop: () => void;
  #register: Reading | undefined;
  #last: { readonly version: string; readonly view: ClusterView } | undefined;

  constructor(options: ClusterViewerOptions) {
    this.#options = options;
    this.#stop = watchRegister(options.store, (register) => {
      this.#register = register;
    });
  }

  /**
   * The same object while nothing has changed. Undefined if this replica is not the publisher, or is not synced yet.
   */
  get view(): ClusterView | undefined {
    const { policies, watch, state } = this.#options;
    const { isPublisher, registry, ...ownerships } = state();
    const ownerless = this.#ownerless.find(ownerships);
    const isKnown = policies.isSynced && watch.isSynced;
    if (!isPublisher || !isKnown || registry === undefined || this.#register === undefined) return undefined;
    this.#revisions.take(registry);
    const version = [
      policies.version,
      watch.version,
      this.#register.revision,
      this.#revisions.newest,
      ...ownerless,
    ].join();
    if (this.#last?.version !== version)
      this.#last = { version, view: this.#build(this.#register, ownerless) };
    return this.#last.view;
  }

  close(): void {
    this.#stop();
  }

  #build(register: Reading, ownerless: ReadonlySet<number>): ClusterView {
    const { policies, watch } = this.#options;
    const enforced = new Map<string, number>();
    const sidecars = toSidecars(register);
    const traffic = newestTraffic(sidecars, ({ podUid }) => podUid);
    // Take the highest revision: a dead replica's entry may be outdated, and no sidecar goes back to older policies.
    // A sidecar with a problem has received its revision, but does not enforce all of it.
    for (const { namespace, name, revision } of sidecars.filter(({ problem }) => !problem))
      enforced.set(`${namespace}/${name}`, Math.max(revision, enforced.get(`${namespace}/${name}`) ?? 0));
    const pods = [...watch.pods]
      .filter(([, { isRunning }]) => isRunning)
      .map(
        ([name, pod]): RunningPod => ({
          ...pod,
          enforced: enforced.get(name) ?? 0,
          past: traffic.get(pod.uid)?.past,
        }),
      );
    return {
      policies: policies.resources,
      pods: byNamespace(pods),
      namespaceLabels: watch.namespaceLabels,
      ownerless,
      revisionOf: (text) => this.#revisions.of(text),
    };
  }
}

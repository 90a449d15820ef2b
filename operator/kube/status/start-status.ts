// The last step of policy-flow.ts on a cluster: writes the status of each policy resource.

import { SHARDS } from '../../../core/lease/protocol/shard.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Lifecycle } from '../../../lib/runtime/lifecycle.ts';
import { OutageExchange } from '../../clusters/outage-exchange.ts';
import { LimitExchange } from '../../page/limit-exchange.ts';
import type { RegistryState } from '../../registry/registry.ts';
import type { ReplicaState } from '../../replica-state.ts';
import { toRegisters } from '../../sidecars/register-layout.ts';
import type { RunningReplica } from '../../start-replica.ts';
import type { Store } from '../../store/store.ts';
import { repeat } from '../api/repeat.ts';
import { type FenceGap, findFenceGap } from '../fence/fence-gaps.ts';
import type { FenceWatch } from '../fence/fence-watch.ts';
import { type AgentPod, byNamespace } from '../pods/agent-pod.ts';
import { newestTraffic } from '../pods/bypassing-calls.ts';
import type { ClusterWatch } from '../pods/cluster-watch.ts';
import { isStarting } from '../pods/sidecar-phase.ts';
import type { ClusterPolicies } from '../policies/cluster-policies.ts';
import { readPolicyUsage } from './budget-condition.ts';
import { ROUND_MS } from './confirmation.ts';
import { findDisconnected } from './disconnected-pods.ts';
import type { HubView } from './hub-verdict.ts';
import type { ClusterView, RunningPod } from './policy-status.ts';
import type { PolicyWarnings } from './policy-warnings.ts';
import { ShadowResults } from './shadow-condition.ts';
import { SidecarLabels } from './sidecar-labels.ts';
import { StatusConfirmer } from './status-confirmer.ts';
import { StatusWriter, type StatusWriterOptions } from './status-writer.ts';

const CLOSE_GRACE_MS = 5_000;

/** How often a replica syncs its hub outage state with the other replicas. */
const OUTAGE_SHARE_MS = 2_000;

type StatusParts = Omit<ClusterViewerOptions, 'state' | 'hub' | 'registers'> &
  Omit<StatusWriterOptions, 'view'> & {
    readonly store: Store;
    readonly replica: Pick<RunningReplica, 'admin' | 'ownedLimits' | 'registers' | 'state'>;
  };

/** Keeps every status up to date until the lifecycle stops. Writes only while this replica is the publisher. */
export function startStatus({ replica, ...options }: StatusParts, lifecycle: Lifecycle): void {
  const hub = watchHub({ ...options, replica }, lifecycle);
  const viewer = new ClusterViewer({
    ...options,
    hub,
    registers: replica.registers,
    state: () => replica.state,
  });
  const writer = new StatusWriter({ ...options, view: () => viewer.view });
  lifecycle.onStop('status writer', () => writer.close(), CLOSE_GRACE_MS);
  const fullest = new LimitExchange({
    ...options,
    name: replica.state.replica,
    folder: 'fullest/',
    own: () => readPolicyUsage(replica.ownedLimits),
    members: () => [...(replica.state.cluster?.members.keys() ?? [])],
  });
  lifecycle.onStop('limit usage exchange', fullest.begin(), 0);
  const shadow = new ShadowResults((query) => replica.admin.usage(query), options.clock);
  const confirmer = new StatusConfirmer({ ...options, fullest, shadow, view: () => viewer.currentView });
  const onError = (error: unknown): void =>
    options.log.warn('failed to confirm the status of policies: run kubectl flyball doctor to diagnose', {
      error,
    });
  lifecycle.onStop(
    'status confirmer',
    repeat(options.clock, ROUND_MS, () => confirmer.confirm(), onError),
    0,
  );
}

/** Exchanges hub outages with the other replicas. Returns undefined if the cluster has no hub. */
function watchHub(
  { store, replica, clock, log }: StatusParts,
  lifecycle: Lifecycle,
): ClusterViewerOptions['hub'] {
  const url = replica.state.hub?.url;
  if (url === undefined) return undefined;
  const exchange = new OutageExchange(store, () => replica.state);
  lifecycle.onStop('hub outage watch', exchange.close, 0);
  const onError = (error: unknown): void => log.debug('failed to share a hub outage', { error });
  const stop = repeat(clock, OUTAGE_SHARE_MS, () => exchange.publish(), onError);
  lifecycle.onStop('hub outage exchange', stop, 0);
  return () => ({ url, problems: exchange.problems });
}

type ClusterViewerOptions = {
  readonly hub?: (() => HubView) | undefined;
  readonly policies: Pick<ClusterPolicies, 'isSynced' | 'isWatching' | 'resources' | 'version'>;
  readonly watch: Pick<ClusterWatch, 'isSynced' | 'isWatching' | 'namespaceLabels' | 'pods' | 'version'>;
  readonly fences: Pick<FenceWatch, 'isSynced' | 'isWatching' | 'version' | 'viewOf'>;
  readonly warnings: Pick<PolicyWarnings, 'find' | 'version'>;
  readonly registers: RunningReplica['registers'];
  readonly clock: Pick<Clock, 'wallMs'>;
  state(): Pick<ReplicaState, 'isPublisher' | 'registry'> & Ownerships;
};

/** Builds the cluster view for policy statuses. */
export class ClusterViewer {
  readonly #options: ClusterViewerOptions;
  readonly #revisions = new RevisionLog();
  readonly #ownerless = new OwnerlessShards();
  readonly #labels = new SidecarLabels();
  /** The pods that are starting in the last view. */
  #starting: readonly RunningPod[] = [];
  /** The wall-clock time at which another sidecar will have been disconnected for too long. */
  #outdatedAtMs = Number.POSITIVE_INFINITY;
  #last: { readonly version: string; readonly view: ClusterView } | undefined;

  constructor(options: ClusterViewerOptions) {
    this.#options = options;
  }

  /**
   * The cluster view, memoized until something changes. Undefined if this replica is not the publisher, or is not
   * synced yet.
   */
  get view(): ClusterView | undefined {
    const { policies, watch, fences, warnings, registers, state } = this.#options;
    const { isPublisher, registry, ...ownerships } = state();
    const ownerless = this.#ownerless.find(ownerships);
    const isKnown = policies.isSynced && watch.isSynced && fences.isSynced;
    if (!isPublisher || !isKnown || registry === undefined || registers.revision === 0) return undefined;
    this.#revisions.record(registry);
    const hub = this.#options.hub?.();
    const members = new Set(ownerships.cluster?.members.keys());
    const version = [
      policies.version,
      watch.version,
      fences.version,
      warnings.version,
      registers.revision,
      this.#revisions.newest,
      ...ownerless,
      ...members,
      ...(hub?.problems ?? []),
    ].join();
    const wallMs = this.#options.clock.wallMs();
    const isOutdated =
      wallMs >= this.#outdatedAtMs || this.#starting.some(({ startup }) => !isStarting(startup, wallMs));
    if (this.#last?.version !== version || isOutdated)
      this.#last = { version, view: { ...this.#build(ownerless, members), hub } };
    return this.#last.view;
  }

  /** Like `view`, but undefined while changes may be missing from it: a watch is broken, or etcd is unavailable. */
  get currentView(): ClusterView | undefined {
    const { policies, watch, fences, state } = this.#options;
    return policies.isWatching && watch.isWatching && fences.isWatching && state().isMember
      ? this.view
      : undefined;
  }

  #build(ownerless: ReadonlySet<number>, members: ReadonlySet<string>): ClusterView {
    const { policies, watch, fences, warnings, registers } = this.#options;
    const enforced = new Map<string, number>();
    const listings = toRegisters([...registers.entries.values()]);
    const sidecars = listings.flatMap(([, listed]) => listed);
    const traffic = newestTraffic(sidecars, ({ podUid }) => podUid);
    const lags = this.#labels.findLags(sidecars, watch.pods.values(), watch.namespaceLabels);
    // Use the highest revision, because a dead replica's entry may be outdated and sidecars never return to older
    // policies. A sidecar that reports a problem has received its revision, but does not enforce all of it.
    for (const { namespace, name, revision } of sidecars.filter(({ problem }) => !problem))
      enforced.set(`${namespace}/${name}`, Math.max(revision, enforced.get(`${namespace}/${name}`) ?? 0));
    const outdated = new Set(sidecars.filter(({ problem }) => problem).map(({ podUid }) => podUid));
    const wallMs = this.#options.clock.wallMs();
    const disconnected = findDisconnected(listings, members, wallMs);
    this.#outdatedAtMs = disconnected.nextAtMs;
    const hasReported = (name: string, { uid }: AgentPod): boolean => {
      const lag = lags.get(uid);
      return (
        outdated.has(uid) || (Boolean(enforced.get(name)) && (lag === undefined || lag.labels !== undefined))
      );
    };
    const gapOf = (pod: AgentPod): FenceGap | undefined => {
      const isFenceOpen = traffic.get(pod.uid)?.isFenceOpen === true;
      if (!pod.isInjected || pod.isGateway) return undefined;
      return findFenceGap({ ...pod, isFenceOpen }, fences.viewOf(pod.namespace));
    };
    const pods = [...watch.pods]
      .filter(([, { isRunning }]) => isRunning)
      .map(
        ([name, pod]): RunningPod => ({
          ...pod,
          enforced: enforced.get(name) ?? 0,
          isOutdated: outdated.has(pod.uid),
          isStarting: isStarting(pod.startup, wallMs) && !hasReported(name, pod),
          isDisconnected: disconnected.podUids.has(pod.uid),
          past: traffic.get(pod.uid)?.past,
          labelLag: lags.get(pod.uid),
          fenceGap: gapOf(pod),
        }),
      );
    this.#starting = pods.filter((pod) => pod.isStarting);
    return {
      policies: policies.resources,
      pods: byNamespace(pods),
      namespaceLabels: watch.namespaceLabels,
      ownerless,
      revisionOf: (text) => this.#revisions.activeSince(text),
      warningsOf: (policy) => warnings.find(policy),
    };
  }
}

/** The fields of the replica's state that this file reads. */
export type Ownerships = Pick<ReplicaState, 'nowMs' | 'isMember' | 'cluster' | 'shards'>;

/**
 * How long a shard must be without an owner to be reported. It is longer than a handover, so that a rollout of the
 * control plane does not change the status.
 */
export const OWNERLESS_AFTER_MS = 10_000;

/** Tracks shards without an owner, as one replica sees them. Without etcd, every shard counts as ownerless. */
export class OwnerlessShards {
  /** When each shard was first seen without an owner. */
  readonly #sinceMs = new Map<number, number>();

  /** Returns the shards that have had no owner for at least OWNERLESS_AFTER_MS. Call it about every second. */
  find({ nowMs, isMember, cluster, shards }: Ownerships): ReadonlySet<number> {
    const found = new Set<number>();
    for (let shard = 0; shard < SHARDS; shard++) {
      const isOwned = isMember && cluster?.holders.has(shard) === true;
      if (isOwned && (shards.get(shard) ?? 'serving') === 'serving') {
        this.#sinceMs.delete(shard);
        continue;
      }
      const sinceMs = this.#sinceMs.get(shard) ?? nowMs;
      this.#sinceMs.set(shard, sinceMs);
      if (nowMs - sinceMs >= OWNERLESS_AFTER_MS) found.add(shard);
    }
    return found;
  }
}

/** Tracks the revision in which each policy text became active. */
export class RevisionLog {
  #since: ReadonlyMap<string, number> = new Map();
  #newest = 0;

  /** The newest revision seen. */
  get newest(): number {
    return this.#newest;
  }

  /**
   * Records the active policies. On the first call, all of them are treated as having become active in the current
   * revision.
   */
  record(registry: RegistryState): void {
    if (registry.kind !== 'current' || registry.policies.revision === this.#newest) return;
    const { revision, documents } = registry.policies;
    this.#since = new Map(documents.map((text) => [text, this.#since.get(text) ?? revision]));
    this.#newest = revision;
  }

  /** Returns the revision in which this policy text most recently became active, or undefined if it is not active. */
  activeSince(text: string): number | undefined {
    return this.#since.get(text);
  }
}

// The state of a replica, and the probes and metrics made from it. control-view.ts and shares-view.ts show it to users.

import { abbreviateList } from '../core/common/abbreviate-list.ts';
import { SHARDS } from '../core/lease/protocol/shard.ts';
import type { ReadinessCheck } from '../lib/runtime/health-server.ts';
import type { HubLinkState } from './clusters/hub-link.ts';
import type { Cluster } from './membership/cluster-layout.ts';
import type { ControlMetrics } from './metrics.ts';
import type { SourceState } from './registry/publisher.ts';
import type { RegistryState } from './registry/registry.ts';
import type { ShardState } from './shards/owned-shard.ts';
import type { DelayStatus } from './sidecars/owner-delay.ts';
import type { RegisteredSidecar } from './sidecars/register-layout.ts';
import { nameOf, type SidecarIdentity } from './sidecars/sidecar-hello.ts';
import type { MissingSidecar } from './sidecars/sidecar-register.ts';
import type { StoreHealth } from './store/store.ts';

/** A snapshot of a replica. */
export type ReplicaState = {
  readonly replica: string;
  readonly nowMs: number;
  readonly store: StoreHealth;
  /** True if the replica is listed as a member in etcd, and its lease is valid. */
  readonly isMember: boolean;
  readonly isPublisher: boolean;
  readonly registry: RegistryState | undefined;
  readonly source: SourceState;
  readonly cluster: Cluster | undefined;
  /** The shards that the replica has acquired and, as far as it knows, still owns. See `savedShards`. */
  readonly shards: ReadonlyMap<number, ShardState>;
  /**
   * True while a large fleet connects to this new replica, and other replicas own all shards. The replica is not ready
   * then, so that a rollout does not stop the current owners yet.
   */
  readonly isAwaitingSidecars: boolean;
  /** The connected sidecars. */
  readonly sidecars: readonly RegisteredSidecar[];
  readonly missing: readonly MissingSidecar[];
  /** The sidecars that were recently rejected as too old. */
  readonly outdated: readonly SidecarIdentity[];
  readonly delay: DelayStatus;
  /** The link to the hub, if the cluster has one. An outage does not affect readiness: all other limits still work. */
  readonly hub?: HubLinkState | undefined;
};

const SOURCE_DETAILS: Readonly<Record<SourceState, string>> = {
  unknown: 'the active policies are not known yet',
  'in-force': "this replica's policy source is active",
  publish: "this replica's policy source will be published",
  differs:
    "this replica's policy source is NOT active: give all replicas the same policies, or change a file on the publishing replica",
  broken: "this replica's policy source is invalid: run `flyball check` for details",
};

/**
 * The shards that the replica serves. It serves none after its lease has expired, even before etcd confirms the loss.
 */
export function savedShards({ isMember, shards }: ReplicaState): ReplicaState['shards'] {
  return isMember ? shards : new Map();
}

/** How long etcd has been unavailable; undefined while it is available. */
export function storeSilentMs({ store, nowMs }: ReplicaState): number | undefined {
  return store.kind === 'silent' ? nowMs - store.sinceMs : undefined;
}

/**
 * The checks of `/readyz`. A source that differs or is invalid needs human attention, but does not make the replica
 * unready.
 */
export function toReadiness(state: ReplicaState): readonly ReadinessCheck[] {
  const { store, isMember, registry, source } = state;
  return [
    { name: 'etcd', ok: isUsable(store), detail: describeStore(state) },
    { name: 'replica', ok: isMember, detail: describeMember(state) },
    {
      name: 'policies',
      ok: registry?.kind === 'current',
      detail: `${describeRegistry(registry)}; ${SOURCE_DETAILS[source]}`,
    },
    { name: 'shards', ...checkShards(state) },
    ...checkOutdated(state),
  ];
}

/** The check exists only while sidecars are rejected. The replica stays ready, because it serves the others. */
function checkOutdated({ outdated }: ReplicaState): readonly ReadinessCheck[] {
  if (outdated.length === 0) return [];
  const detail = `sidecars that are older than version 0.7 are rejected: upgrade ${abbreviateList(outdated.map(nameOf), 10)}`;
  return [{ name: 'sidecars', ok: false, detail, advisory: true }];
}

function checkShards(state: ReplicaState): Pick<ReadinessCheck, 'ok' | 'detail'> {
  const shards = savedShards(state);
  const broken = [...shards].filter(([, shard]) => shard === 'broken').map(([shard]) => shard);
  if (broken.length > 0) {
    const detail = `failed to read the saved usage of shards ${broken.join(', ')}: see the log for the affected key`;
    return { ok: false, detail };
  }
  if (state.isAwaitingSidecars)
    return { ok: false, detail: 'waiting for the sidecars to connect before taking over shards' };
  return { ok: true, detail: `this replica owns ${shards.size} of ${SHARDS} shards of shared limits` };
}

function isUsable({ kind }: StoreHealth): boolean {
  return kind === 'well' || kind === 'full';
}

function describeStore({ store, nowMs }: ReplicaState): string {
  switch (store.kind) {
    case 'well':
      return 'etcd is available';
    case 'full':
      return 'etcd is full: policies and budgets cannot be written until space is freed';
    case 'silent':
      return `etcd has been unavailable for ${Math.round((nowMs - store.sinceMs) / 1_000)} s: sidecars use their fallback allowances until it recovers`;
    case 'foreign':
      return store.problem;
  }
}

function describeMember({ store, isMember, replica }: ReplicaState): string {
  if (isMember) return 'visible to the other replicas';
  return isUsable(store)
    ? `not registered in etcd: if this persists, check whether another replica is named ${replica}`
    : 'not visible to the other replicas while etcd is unavailable';
}

function describeRegistry(registry: RegistryState | undefined): string {
  switch (registry?.kind) {
    case undefined:
      return 'the registry has not been read yet';
    case 'empty':
      return 'no policies have been published';
    case 'current':
      return `revision ${registry.policies.revision} is active`;
    case 'doubtful':
      return registry.problem;
  }
}

/** Registers the gauges. */
export function observeReplica(metrics: ControlMetrics, read: () => ReplicaState): void {
  metrics.sidecars.observe((set) => {
    const { sidecars, registry } = read();
    const statuses = sidecars.map((sidecar) => revisionStatusOf(sidecar, revisionOf(registry)));
    for (const policies of ['newest', 'older', 'refused'] as const)
      set({ policies }, statuses.filter((each) => each === policies).length);
  });
  metrics.shards.observe((set) => {
    const states = [...savedShards(read()).values()];
    for (const state of ['loading', 'serving', 'broken'] as const)
      set({ state }, states.filter((each) => each === state).length);
  });
  metrics.isPublisher.observe((set) => set({}, read().isPublisher ? 1 : 0));
  metrics.directory.observe((set) => set({ state: read().source }, 1));
  metrics.policyRevision.observe((set) => set({}, revisionOf(read().registry)));
  metrics.delay.observe((set) => {
    const { standingMs } = read().delay;
    for (const observer of ['replica', 'sidecars'] as const) set({ observer }, standingMs[observer] / 1_000);
  });
  metrics.isOverloaded.observe((set) => set({}, read().delay.overload === undefined ? 0 : 1));
  metrics.storeSilence.observe((set) => set({}, (storeSilentMs(read()) ?? 0) / 1_000));
  metrics.storeUsage.observe((set) => {
    const { store } = read();
    if ('usedRatio' in store) set({}, store.usedRatio);
  });
  metrics.hubOutage.observe((set) => {
    const { hub } = read();
    if (hub !== undefined) set({}, (hub.outage?.durationMs ?? 0) / 1_000);
  });
}

function revisionOf(registry: RegistryState | undefined): number {
  return registry?.kind === 'current' ? registry.policies.revision : 0;
}

function revisionStatusOf(
  { revision, problem }: RegisteredSidecar,
  newest: number,
): 'newest' | 'older' | 'refused' {
  if (problem !== '') return 'refused';
  return revision >= newest ? 'newest' : 'older';
}

// The response to `GET /v1/control`: replicas, shard owners and sidecars.

import type { HubLinkState } from './clusters/hub-link.ts';
import type { ReplicaMember } from './membership/cluster-layout.ts';
import type { SourceState } from './registry/publisher.ts';
import { type ReplicaState, savedShards, storeSilentMs } from './replica-state.ts';
import type { ShardState } from './shards/owned-shard.ts';
import type { DelayStatus } from './sidecars/owner-delay.ts';
import type { RegisteredSidecar } from './sidecars/register-layout.ts';
import type { MissingSidecar } from './sidecars/sidecar-register.ts';
import type { StoreHealth } from './store/store.ts';

export type ControlView = {
  /** The name of the replica that produced this view. */
  readonly replica: string;
  readonly policies:
    | { readonly revision: number; readonly digest: string; readonly lineage: string }
    | undefined;
  /** Whether etcd is available and accepts writes. */
  readonly store: StoreHealth['kind'];
  /** How long etcd has been unavailable. Undefined while it is available. */
  readonly storeSilentMs: number | undefined;
  /** Why the replica may not use etcd, if `store` is `foreign`. */
  readonly storeProblem?: string;
  /** The link to the hub, if the cluster has one. */
  readonly hub?: HubLinkState;
  /** Set while the replica is overloaded. */
  readonly overload?: DelayStatus['overload'];
  readonly directory: SourceState;
  readonly publisher: string | undefined;
  readonly replicas: readonly ({ readonly name: string } & Pick<ReplicaMember, 'address' | 'healthPort'>)[];
  /**
   * The owned shards, as last read from etcd. `state` is set only for this replica's shards, while its lease is valid.
   */
  readonly shards: readonly {
    readonly shard: number;
    readonly owner: string;
    readonly epoch: number;
    readonly state: ShardState | undefined;
  }[];
  /** The sidecars that are connected to this replica. */
  readonly sidecars: readonly Omit<RegisteredSidecar, HiddenField>[];
  /** The names (NAMESPACE/NAME) that are used by more than one connected sidecar. */
  readonly namesakes: readonly string[];
  /** Sidecars that disconnected without announcing a shutdown. */
  readonly missing: readonly Omit<MissingSidecar, HiddenField>[];
};

export function toControlView(state: ReplicaState): ControlView {
  const { replica, registry, store, source, cluster, sidecars, missing } = state;
  const shards = savedShards(state);
  const policies = registry?.kind === 'current' ? registry.policies : undefined;
  return {
    replica,
    policies: policies && { revision: policies.revision, digest: policies.digest, lineage: policies.lineage },
    store: store.kind,
    storeSilentMs: storeSilentMs(state),
    ...(store.kind === 'foreign' && { storeProblem: store.problem }),
    ...(state.hub && { hub: state.hub }),
    ...(state.delay.overload && { overload: state.delay.overload }),
    directory: source,
    publisher: cluster?.holders.get('publisher')?.replica,
    replicas: [...(cluster?.members ?? [])].map(([name, { address, healthPort }]) => ({
      name,
      address,
      healthPort,
    })),
    shards: [...(cluster?.holders ?? [])].flatMap(([shard, { replica: owner, epoch }]) =>
      shard === 'publisher' ? [] : [{ shard, owner, epoch, state: shards.get(shard) }],
    ),
    sidecars: sidecars.map(toRow),
    namesakes: namesakesOf(sidecars),
    missing: missing.map(toRow),
  };
}

/** Internal fields that the view omits. */
type HiddenField = 'instance' | 'place' | 'podUid';

function toRow<Row extends RegisteredSidecar>({
  instance: _instance,
  place: _place,
  podUid: _podUid,
  ...row
}: Row): Omit<Row, HiddenField> {
  return row;
}

/** Returns each NAMESPACE/NAME that is used by more than one sidecar. */
function namesakesOf(sidecars: readonly RegisteredSidecar[]): readonly string[] {
  const names = sidecars.map(({ namespace, name }) => `${namespace}/${name}`).sort();
  return [...new Set(names.filter((name, at) => name === names[at + 1]))];
}

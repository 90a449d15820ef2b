// The answer to `GET /v1/control`: replicas, owners, sidecars.

import type { Member } from './membership/cluster-layout.ts';
import type { SourceState } from './registry/publisher.ts';
import { keptShards, type ReplicaState, storeSilentMs } from './replica-state.ts';
import type { ShardState } from './shards/owned-shard.ts';
import type { RegisteredSidecar } from './sidecars/register-layout.ts';
import type { MissingSidecar } from './sidecars/sidecar-register.ts';
import type { StoreHealth } from './store/store.ts';

export type ControlView = {
  /** Who answers. */
  readonly replica: string;
  readonly policies:
    | { readonly revision: number; readonly digest: string; readonly lineage: string }
    | undefined;
  /** Does etcd answer, and take what is written? */
  readonly store: StoreHealth['kind'];
  /** For how long it has not answered; undefined while it does, and from earlier versions. */
  readonly storeSilentMs: number | undefined;
  readonly directory: SourceState;
  readonly publisher: string | undefined;
  readonly replicas: readonly ({ readonly name: string } & Pick<Member, 'address' | 'healthPort'>)[];
  /** Those that are owned, as etcd said last. `state`: of those that are this replica's, while its lease is good. */
  readonly shards: readonly {
    readonly shard: number;
    readonly owner: string;
    readonly epoch: number;
    readonly state: ShardState | undefined;
  }[];
  /** Those that are connected to this replica. */
  readonly sidecars: readonly Omit<RegisteredSidecar, Hidden>[];
  /** NAMESPACE/NAME that several of them have. */
  readonly namesakes: readonly string[];
  /** Those that were connected, and went without a word. */
  readonly missing: readonly Omit<MissingSidecar, Hidden>[];
};

export function toControlView(state: ReplicaState): ControlView {
  const { replica, registry, store, source, cluster, sidecars, missing } = state;
  const shards = keptShards(state);
  const policies = registry?.kind === 'current' ? registry.policies : undefined;
  return {
    replica,
    policies: policies && { revision: policies.revision, digest: policies.digest, lineage: policies.lineage },
    store: store.kind,
    storeSilentMs: storeSilentMs(state),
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

/** What says nothing to people. */
type Hidden = 'instance' | 'place' | 'podUid';

function toRow<Row extends RegisteredSidecar>({
  instance: _instance,
  place: _place,
  podUid: _podUid,
  ...row
}: Row): Omit<Row, Hidden> {
  return row;
}

/** NAMESPACE/NAME that several sidecars have. */
function namesakesOf(sidecars: readonly RegisteredSidecar[]): readonly string[] {
  const names = sidecars.map(({ namespace, name }) => `${namespace}/${name}`).sort();
  return [...new Set(names.filter((name, at) => name === names[at + 1]))];
}

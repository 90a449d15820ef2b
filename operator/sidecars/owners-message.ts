// The message that announces the shard owners to sidecars.

import { create } from '@bufbuild/protobuf';
import { type Owners, OwnersSchema } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { Cluster } from '../membership/cluster-layout.ts';

/** The message for the cluster at one revision, with this many sidecars. */
export function toOwnersMessage({ revision, members, holders, offset = 0 }: Cluster, sidecars = 0): Owners {
  return create(OwnersSchema, {
    sidecars,
    revision: BigInt(revision + offset),
    replicas: [...members].map(([name, { address }]) => ({ name, address })),
    shards: [...holders].flatMap(([claim, { replica, epoch }]) =>
      claim === 'publisher' ? [] : [{ shard: claim, replica, epoch: BigInt(epoch + offset) }],
    ),
  });
}

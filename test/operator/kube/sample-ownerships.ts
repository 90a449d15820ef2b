// Who owns which shard, as a replica sees it.

import type { Ownerships } from '../../../operator/kube/status/start-status.ts';
import { CLAIMS } from '../../../operator/membership/cluster-layout.ts';

/** Another replica owns all shards but these. */
export function ownedBut(...ownerless: readonly number[]): Ownerships {
  const holders = new Map(CLAIMS.map((claim) => [claim, { replica: 'other', lease: '1', epoch: 1 }]));
  for (const shard of ownerless) holders.delete(shard);
  return {
    nowMs: 0,
    isMember: true,
    cluster: { revision: 1, members: new Map(), holders },
    shards: new Map(),
  };
}

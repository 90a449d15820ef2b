// Plans which claims a replica takes and releases. The store gives each claim to one replica, whatever is planned here.
// So a wrong or incomplete member list moves shards needlessly, but never gives a shard two owners.

import { preferredOwner } from '../../core/lease/protocol/shard.ts';
import { CLAIMS, type ReplicaClaim } from './cluster-layout.ts';

/** A shard moves only to a replica that has been a member this long. A crash-looping one would take its shards down. */
export const SETTLED_MS = 5_000;

/** What a replica knows when it plans. */
export type ClaimView = {
  /** The name of this replica. */
  readonly self: string;
  /** The members, each with the monotonic time when it was first seen. `self` counts even if it is not listed. */
  readonly members: ReadonlyMap<string, number>;
  /** Claims that any replica holds, this one included. */
  readonly held: ReadonlySet<ReplicaClaim>;
  /** Claims that this replica holds. */
  readonly own: ReadonlySet<ReplicaClaim>;
};

export type ClaimPlan = { readonly take: readonly ReplicaClaim[]; readonly give: readonly ReplicaClaim[] };

/**
 * Gives each shard to its preferred owner among the members. The publisher keeps its claim until it leaves: a change
 * has no benefit, and might publish different policies.
 */
export function planClaims({ self, members, held, own }: ClaimView, nowMs: number): ClaimPlan {
  const all = [...new Set([...members.keys(), self])];
  const settled = all.filter((name) => name === self || nowMs - (members.get(name) ?? nowMs) >= SETTLED_MS);
  const take = CLAIMS.filter((claim) => !held.has(claim) && isFor(self, claim, all));
  const give = [...own].filter((claim) => !isFor(self, claim, settled));
  return { take, give };
}

function isFor(name: string, claim: ReplicaClaim, members: readonly string[]): boolean {
  return claim === 'publisher' || preferredOwner(claim, members) === name;
}

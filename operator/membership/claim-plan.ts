// Plans which claims a replica acquires and releases. The store grants each claim to only one replica, regardless of
// the plan. So a wrong or incomplete member list can move shards needlessly, but never gives a shard two owners.

import { preferredOwner } from '../../core/lease/protocol/shard.ts';
import { CLAIMS, type ReplicaClaim } from './cluster-layout.ts';

/**
 * A shard moves only to a replica that has been a member this long, in addition to the connect window. Otherwise a
 * crash-looping replica would keep its shards unavailable.
 */
export const SETTLED_MS = 5_000;

/** If a shard has had no owner for this long, a new replica takes it even before the sidecars have connected. */
export const MAX_VACANCY_MS = 5_000;

/** The inputs to claim planning. */
export type ClaimView = {
  /** The name of this replica. */
  readonly self: string;
  /** The members, each with the monotonic time when it was first seen. `self` counts even if it is not listed. */
  readonly members: ReadonlyMap<string, number>;
  /** The replicas that hold a shard. */
  readonly owners: ReadonlySet<string>;
  /** Claims that any replica holds, this one included. */
  readonly held: ReadonlySet<ReplicaClaim>;
  /** Claims that this replica holds. */
  readonly own: ReadonlySet<ReplicaClaim>;
  /** How long the sidecars take to connect to a replica that has joined. */
  readonly connectWindowMs: number;
  /** Since when some claim has been without a holder; undefined if all are held. */
  readonly vacantSinceMs: number | undefined;
};

type ClaimPlan = { readonly take: readonly ReplicaClaim[]; readonly give: readonly ReplicaClaim[] };

/**
 * Assigns each shard to its preferred owner among the members. The publisher keeps its claim until it leaves, because
 * switching publishers has no benefit and might publish different policies.
 */
export function planClaims(view: ClaimView, nowMs: number): ClaimPlan {
  const { self, members, held, own, connectWindowMs, vacantSinceMs = nowMs } = view;
  const all = [...new Set([...members.keys(), self])];
  const connected = all.filter((name) => !isAwaitingSidecars(view, nowMs, name));
  const isOverdue = nowMs - vacantSinceMs >= MAX_VACANCY_MS;
  const settled = all.filter(
    (name) => name === self || nowMs - (members.get(name) ?? nowMs) >= SETTLED_MS + connectWindowMs,
  );
  const isWanted = (claim: ReplicaClaim): boolean =>
    isFor(self, claim, connected) || (isOverdue && isFor(self, claim, all));
  const take = CLAIMS.filter((claim) => !held.has(claim) && isWanted(claim));
  const give = [...own].filter((claim) => !isFor(self, claim, settled));
  return { take, give };
}

/** Whether sidecars are still connecting to the replica, and other members can own the shards meanwhile. */
export function isAwaitingSidecars(view: ClaimView, nowMs: number, replica = view.self): boolean {
  const { members, owners, connectWindowMs } = view;
  const isNew = nowMs - (members.get(replica) ?? nowMs) < connectWindowMs;
  return isNew && !owners.has(replica) && [...owners].some((owner) => members.has(owner));
}

function isFor(name: string, claim: ReplicaClaim, members: readonly string[]): boolean {
  return claim === 'publisher' || preferredOwner(claim, members) === name;
}

// Which claims a replica takes and gives up. The store lets nobody have what somebody has, whatever is planned here: a list of
// members that is wrong or incomplete makes shards move for nothing, and never gives one two owners.

import { preferredOwner } from '../../core/lease/protocol/shard.ts';
import { CLAIMS, type Claim } from './cluster-layout.ts';

/** A shard moves to a replica that has been there for so long: one that keeps crashing would take its shards down with it. */
export const SETTLED_MS = 5_000;

/** What a replica knows when it plans. */
export type ClaimView = {
  /** Its name. */
  readonly self: string;
  /** Replicas, and since when it knows of them, in monotonic milliseconds. It counts itself in, listed or not. */
  readonly members: ReadonlyMap<string, number>;
  /** Claims that somebody has, itself included. */
  readonly held: ReadonlySet<Claim>;
  /** Claims that it has. */
  readonly own: ReadonlySet<Claim>;
};

export type ClaimPlan = { readonly take: readonly Claim[]; readonly give: readonly Claim[] };

/**
 * Each shard belongs to its preferred owner among the members. Whoever publishes goes on until it leaves: a change brings
 * nothing, and may bring other policies.
 */
export function planClaims({ self, members, held, own }: ClaimView, nowMs: number): ClaimPlan {
  const all = [...new Set([...members.keys(), self])];
  const settled = all.filter((name) => name === self || nowMs - (members.get(name) ?? nowMs) >= SETTLED_MS);
  const take = CLAIMS.filter((claim) => !held.has(claim) && isFor(self, claim, all));
  const give = [...own].filter((claim) => !isFor(self, claim, settled));
  return { take, give };
}

function isFor(name: string, claim: Claim, members: readonly string[]): boolean {
  return claim === 'publisher' || preferredOwner(claim, members) === name;
}

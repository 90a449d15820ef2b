// Totals the leased and reserved units of each budget, for its saved record.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import type { Decider } from '../../decide/decider.ts';
import type { BucketShares } from './bucket-shares.ts';
import type { ShareAccount } from './lease-granter.ts';
import { budgetChargesOf, type OpenRequest } from './reserve-requests.ts';
import type { Outstanding } from './shard-books.ts';
import { toMark } from './share-mark.ts';

/** The components of an owner that track outstanding units. */
export type OwnerAccounts = {
  readonly decider: Decider;
  readonly shares: { readonly buckets: ReadonlyMap<BucketIndex, BucketShares> };
  readonly granted: Iterable<OpenRequest>;
};

/**
 * Returns a function that computes the outstanding units of a budget. The function is valid only until the owner's
 * state changes.
 */
export function findOutstanding(accounts: OwnerAccounts): (row: BucketIndex) => Outstanding {
  const { buckets } = accounts.decider.ownerBuckets.tables;
  let granted: ReadonlyMap<BucketIndex, ReadonlyMap<string, number>> | undefined;
  return (row) => {
    // There may be thousands of open requests, so they are read at most once.
    if (buckets.isOpen(row)) granted ??= sumGrants(accounts);
    const grants = granted?.get(row) ?? new Map<string, number>();
    const bucket = accounts.shares.buckets.get(row);
    const shares = bucket?.accounts ?? new Map<string, ShareAccount>();
    let units = bucket?.unsettled ?? 0;
    for (const reserved of grants.values()) units += reserved;
    return {
      units,
      markCount: shares.size,
      marks: () => Array.from(shares.values(), (account) => toMark(account, grants.get(account.id) ?? 0)),
      // A sidecar accounts for its grants only if it has a share.
      isComplete: [...grants.keys()].every((sidecar) => shares.has(sidecar)),
    };
  };
}

/** The units of open grants, by budget and sidecar. */
function sumGrants({
  decider,
  granted: requests,
}: OwnerAccounts): ReadonlyMap<BucketIndex, ReadonlyMap<string, number>> {
  const granted = new Map<BucketIndex, Map<string, number>>();
  for (const open of requests)
    for (const { row, units } of budgetChargesOf(open, decider)) {
      const bySidecar = granted.getOrInsertComputed(row, () => new Map());
      bySidecar.set(open.sidecar, (bySidecar.get(open.sidecar) ?? 0) + units);
    }
  return granted;
}

// Copies records into a store of owners that may lack them.

import { MAX_KEYS_PER_LOOKUP } from '../../../../core/gateway/owner-bounds.ts';
import type { OwnerClaim, OwnerStore } from './owner-store.ts';

/**
 * Saves the claims of those `keys` that have no owner in the store, in order. An existing record stays as it is, because
 * it may have been renewed. A claim that is deleted from `claims` in the meantime is skipped.
 *
 * @throws Problem (as a rejection) at the first failure of the store.
 */
export async function claimMissing(
  store: OwnerStore,
  keys: readonly string[],
  claims: ReadonlyMap<string, OwnerClaim>,
): Promise<void> {
  for (let at = 0; at < keys.length; at += MAX_KEYS_PER_LOOKUP) {
    const some = keys.slice(at, at + MAX_KEYS_PER_LOOKUP);
    const owners = await store.ownersOf(some);
    for (const key of some.filter((_, index) => owners[index] === undefined)) {
      const claim = claims.get(key);
      if (claim !== undefined) await store.claim(key, claim.user, claim.obsoleteMs);
    }
  }
}

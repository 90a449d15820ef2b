// The interface for recording which caller created each object that a provider stores.

/** The record of one object. `obsoleteMs` is when it no longer counts, or undefined for never. */
export type OwnerClaim = { readonly user: string; readonly obsoleteMs: number | undefined };

/**
 * The owners of stored objects, shared by the replicas of a gateway. A key has 1 to 256 printable ASCII characters. The
 * bounds are in core/gateway/owner-bounds.ts.
 *
 * @throws Problem (as a rejection) from any method: UNAVAILABLE if the store is, INVALID for a bad key, and EXHAUSTED
 * from `claim` if the user or the gateway has too many objects. A rejected write may have been applied, and is safe to
 * retry.
 * @example
 * await owners.claim('file-abc', 'ann');
 * const [owner] = await owners.ownersOf(['file-abc']);
 */
export interface OwnerStore {
  /**
   * Records the owner unless the object has another. After the `obsoleteMs` of the owner's latest claim, the record no
   * longer counts.
   */
  claim(key: string, user: string, obsoleteMs?: number): Promise<void>;
  /** The owner of each object, undefined if it has none. At most 1,000 keys. */
  ownersOf(keys: readonly string[]): Promise<readonly (string | undefined)[]>;
  /** Forgets a deleted object. */
  release(key: string): Promise<void>;
  /** 32 random bytes, created once and then stable for all replicas and across restarts. */
  secret(): Promise<Uint8Array>;
}

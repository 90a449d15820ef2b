// The interface to etcd that the control plane needs. etcd-store.ts is the real store; tests also have one in
// memory. Both pass test/operator/store/store-contract.ts.

/** A stored key-value pair. Revisions are store-wide and increase monotonically. */
export type StoreEntry = {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
};

/** A precondition on a key that must hold for a write to succeed. */
export type WriteCondition =
  | { readonly kind: 'absent'; readonly key: string }
  /** The key was last written at this revision. */
  | { readonly kind: 'unchanged'; readonly key: string; readonly modRevision: number };

/** A condition that the key is unchanged since it was read. `entry` is undefined if the key was absent. */
export function isAsRead(key: string, entry: Pick<StoreEntry, 'modRevision'> | undefined): WriteCondition {
  return entry === undefined
    ? { kind: 'absent', key }
    : { kind: 'unchanged', key, modRevision: entry.modRevision };
}

/** One change of a write. A key with a lease is deleted when the lease ends. Each put replaces the key's lease. */
export type StoreChange =
  | { readonly kind: 'put'; readonly key: string; readonly value: string; readonly lease?: StoreLease }
  | { readonly kind: 'delete'; readonly key: string };

/**
 * The result of a write. `written`: every key that was put has this revision. `conflict`: a condition failed or a lease
 * has ended, and nothing was written.
 */
export type Written = { readonly kind: 'written'; readonly revision: number } | { readonly kind: 'conflict' };

/** The prefix of all Flyball keys. It can be mapped to a different prefix in etcd: see etcd-store.ts. */
export const KEY_PREFIX = '/flyball/';

/** The maximum number of conditions, and of changes, per write. This is etcd's default. */
export const MAX_WRITE_CHANGES = 128;

/** The maximum number of bytes of all keys and values of one write. etcd's default is 1.5 MiB, framing included. */
export const MAX_WRITE_BYTES = 1.25 * 2 ** 20;

/**
 * A lease whose keys are deleted when its keepalives stop. It is kept alive until it is revoked or lost, or the store
 * is closed.
 */
export interface StoreLease {
  readonly id: string;
  /**
   * The monotonic time until which the lease is guaranteed to be valid, or 0 once it has ended. It is counted from when
   * the last acknowledged keepalive was *sent*. A safety margin is subtracted, as is any time that the machine has
   * slept since.
   *
   * The holder must pause at this time, and may continue once the value increases again. No other client can have held
   * the keys before `lost` is called.
   */
  readonly safeUntilMs: number;
  /** Revokes the lease. Its keys have been deleted when this resolves. */
  revoke(): Promise<void>;
}

/** A snapshot of all entries under a prefix at one revision, sorted by key. */
export type Reading = { readonly revision: number; readonly entries: readonly StoreEntry[] };

/** What a watch has learned since its last update. No key occurs twice, and the keys are in no particular order. */
export type StoreUpdate = {
  readonly revision: number;
  /** True if `entries` has all keys under the prefix, and replaces everything that was delivered before. */
  readonly isComplete: boolean;
  readonly entries: readonly StoreEntry[];
  readonly deleted: readonly string[];
};

/** The last known health of the store. */
export type StoreHealth =
  /**
   * A `full` store serves reads, but rejects writes and new leases until space is freed. `usedRatio` is the fraction of
   * its quota that the store has used; absent if that is unknown.
   */
  | { readonly kind: 'well' | 'full'; readonly usedRatio?: number }
  /** The store has been unavailable since this monotonic time. */
  | { readonly kind: 'silent'; readonly sinceMs: number }
  /** The keys belong to another installation. `problem` names that installation, and says how to fix the conflict. */
  | { readonly kind: 'foreign'; readonly problem: string };

/**
 * A transactional key-value store with leases and watches.
 *
 * @throws Problem (as a rejection) from any method, with one of these codes:
 * - UNAVAILABLE: no response within the deadline, or the store is closed. A write may have happened, or may still
 *   happen: retry it with the same conditions.
 * - EXHAUSTED: the store is full.
 * - TOO_LARGE: the write exceeds the bounds above.
 * - UNAUTHENTICATED or FORBIDDEN: access is denied.
 */
export interface Store {
  readonly health: StoreHealth;
  /**
   * Reads all keys with this prefix, which may be a complete key. It sees every write that finished before the call.
   */
  read(prefix: string): Promise<Reading>;
  /**
   * Applies all changes atomically if all conditions hold. A key may occur only once among the changes.
   *
   * @throws Problem with one of the codes listed on `Store`
   * @example
   * const entry = (await store.read(key)).entries.find((each) => each.key === key);
   * const written = await store.write([isAsRead(key, entry)], [{ kind: 'put', key, value }]);
   * const mustRetry = written.kind === 'conflict';
   */
  write(conditions: readonly WriteCondition[], changes: readonly StoreChange[]): Promise<Written>;
  /**
   * Grants a new lease. `lost` is called once if it ends other than by `revoke` or `close`.
   *
   * @throws Problem with one of the codes listed on `Store`
   * @example
   * const lease = await store.lease(5_000, rejoin);
   * await store.write([{ kind: 'absent', key }], [{ kind: 'put', key, value, lease }]);
   */
  lease(ttlMs: number, lost: () => void): Promise<StoreLease>;
  /**
   * Calls `changed` with all keys below the prefix, first when they are known and then after every change. States may
   * be skipped, but never the last one. Revisions only rise, unless the store was restored or emptied. It never calls
   * back before it has returned, or after it was stopped. Returns a function that stops the watch.
   */
  watch(prefix: string, changed: (reading: Reading) => void): () => void;
  /**
   * Like `watch`, but delivers only the keys that have changed. Use it for a prefix with many keys. The first update is
   * complete, and any later one may be.
   */
  watchUpdates(prefix: string, updated: (update: StoreUpdate) => void): () => void;
  /** Stops all watches and keepalives. Leases that were not revoked expire. */
  close(): Promise<void>;
}

/** Deletes these entries, in several writes if necessary. A write is skipped if one of its entries has changed. */
export async function deleteUnchanged(
  store: Pick<Store, 'write'>,
  entries: readonly StoreEntry[],
): Promise<void> {
  const rest = [...entries];
  while (rest.length > 0) {
    const part = rest.splice(-MAX_WRITE_CHANGES);
    await store.write(
      part.map((entry) => isAsRead(entry.key, entry)),
      part.map(({ key }) => ({ kind: 'delete', key })),
    );
  }
}

// What the control plane needs of etcd, and nothing more: the port. `etcd-store.ts` is the real one, `memory-store.ts` serves
// tests and a control plane that forgets. Both keep the same contract: test/operator/store/store-contract.ts.

/** One key as it is stored. Revisions are those of the whole store, ascending. */
export type Entry = {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
};

/** What must hold of a key for a write to happen. */
export type Condition =
  | { readonly kind: 'absent'; readonly key: string }
  /** It is still as it was written at this revision. */
  | { readonly kind: 'unchanged'; readonly key: string; readonly modRevision: number };

/** Holds while the key is as it was read. `entry` is undefined where it was not there. */
export function isAsRead(key: string, entry: Pick<Entry, 'modRevision'> | undefined): Condition {
  return entry === undefined
    ? { kind: 'absent', key }
    : { kind: 'unchanged', key, modRevision: entry.modRevision };
}

/** One change of a write. A key with a lease goes when the lease does; one that is put again has the lease of the last put. */
export type Change =
  | { readonly kind: 'put'; readonly key: string; readonly value: string; readonly lease?: StoreLease }
  | { readonly kind: 'delete'; readonly key: string };

/**
 * `written`: every key that was put has this revision. `conflict`: a condition did not hold, or a lease is over; nothing was
 * written.
 */
export type Written = { readonly kind: 'written'; readonly revision: number } | { readonly kind: 'conflict' };

/** Every key of Flyball begins so: an etcd with users lets ours read and write what does. */
export const KEY_PREFIX = '/flyball/';

/** The most conditions, and the most changes, of one write: etcd's own default. */
export const MAX_WRITE_CHANGES = 128;

/** What all keys and values of one write may have together, in bytes: etcd's default is 1.5 MiB, framing included. */
export const MAX_WRITE_BYTES = 1.25 * 2 ** 20;

/** Keys that vanish together when their owner is silent. Kept alive until it is given back, lost, or the store is closed. */
export interface StoreLease {
  readonly id: string;
  /**
   * Monotonic milliseconds until which the store certainly keeps the lease: counted from the *sending* of the last keepalive
   * that was answered, less a margin and the time that the machine slept since. Whoever owns something by the lease stops by
   * itself at this time, and goes on when it is later again: nobody else can have had the keys before `lost` is called. 0 once
   * the lease is over.
   */
  readonly safeUntilMs: number;
  /** Ends the lease: its keys are gone when this resolves. */
  revoke(): Promise<void>;
}

/** Everything below a prefix at one revision, by key. */
export type Reading = { readonly revision: number; readonly entries: readonly Entry[] };

/** How the store does, as far as it was heard of last. */
export type StoreHealth =
  | { readonly kind: 'well' }
  /** It is full: it answers reads, and refuses writes and new leases until somebody makes room. */
  | { readonly kind: 'full' }
  /** It does not answer, since this monotonic time. */
  | { readonly kind: 'silent'; readonly sinceMs: number };

/**
 * Every method rejects with a Problem when the store does not do as asked: UNAVAILABLE when it does not answer within its
 * deadline or is closed, EXHAUSTED when it is full, TOO_LARGE for a write beyond the bounds above, UNAUTHENTICATED or FORBIDDEN
 * when it does not let us. A write that rejects with UNAVAILABLE may have happened, or may still happen: repeat it with the
 * same conditions.
 */
export interface Store {
  readonly health: StoreHealth;
  /** Never older than what was written before the call. A whole key is a prefix too. */
  read(prefix: string): Promise<Reading>;
  /** All changes in one step if all conditions hold. No key twice among the changes. */
  write(conditions: readonly Condition[], changes: readonly Change[]): Promise<Written>;
  /** A new lease. `lost` is called once if it ends other than by `revoke` or `close`. */
  lease(ttlMs: number, lost: () => void): Promise<StoreLease>;
  /**
   * Calls `changed` with everything below the prefix: as soon as it is known, and after every change. States may be skipped,
   * the last one never is. None is older than the one before, unless the store itself was restored or emptied: its revision
   * is lower then. Never calls before it has returned, nor after it was stopped. Returns how to stop.
   */
  follow(prefix: string, changed: (reading: Reading) => void): () => void;
  /** Stops everything that was started here. Leases that were not given back run out. */
  close(): Promise<void>;
}

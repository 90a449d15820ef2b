// The store of the control plane: etcd, 3.4 or later.

import type { ICompare, IRequestOp } from 'etcd3';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { type CallTerms, type EtcdAddress, EtcdClient } from './etcd-client.ts';
import { type EtcdLease, grantLease } from './etcd-lease.ts';
import { rangeOf, readRange } from './etcd-range.ts';
import { EtcdWatcher, type EtcdWatcherOptions } from './etcd-watcher.ts';
import {
  KEY_PREFIX,
  type Reading,
  type Store,
  type StoreChange,
  type StoreHealth,
  type StoreUpdate,
  type WriteCondition,
  type Written,
} from './store.ts';
import { toReadings } from './to-readings.ts';

/** The maximum time that a caller waits for etcd, unless this process is stalled. */
const DEADLINE_MS = 4_000;
const READ: CallTerms = { deadlineMs: DEADLINE_MS, isRepeatable: true };
/**
 * The call options for writes. If etcd loses its leader, a write in flight never gets a response. An election takes one
 * or two seconds, so a caller that can retry should not wait much longer than that.
 */
const WRITE: CallTerms = { deadlineMs: 2_000, isRepeatable: false };

/** How long etcd keeps old versions of keys. Flyball never reads them, not even to resume a broken watch. */
const HISTORY_MS = 5 * 60_000;

export type EtcdStoreOptions = {
  readonly address: EtcdAddress;
  readonly clock: Clock;
  /** How long etcd keeps old versions: see `UpkeepOptions`. Defaults to five minutes. */
  readonly historyMs?: number;
};

/** Creates a store and connects immediately. It checks the health of etcd and compacts it until the store is closed. */
export function createEtcdStore({ address, clock, historyMs = HISTORY_MS }: EtcdStoreOptions): Store {
  const { prefix: root = KEY_PREFIX } = address;
  // Separate connections, so that a failure of one kind of call does not affect the others.
  const clients = {
    reads: new EtcdClient(address, clock),
    writes: new EtcdClient(address, clock),
    watches: new EtcdClient(address, clock),
    leases: new EtcdClient(address, clock),
  };
  const upkeep = new EtcdUpkeep({ client: clients.reads, terms: READ, clock, historyMs, root });
  const watches = new EtcdWatches({ ...clients, readTerms: READ });
  const leases = new Set<EtcdLease>();
  const store: Store = {
    get health() {
      return upkeep.health;
    },
    read: (prefix) => readRange(clients.reads, READ, prefix),
    write: (conditions, changes) => write(clients.writes, conditions, changes),
    lease: async (ttlMs, lost) => {
      const lease = await grantLease({ client: clients.leases, clock }, ttlMs, lost);
      leases.add(lease);
      return lease;
    },
    watch: (prefix, changed) => watches.watch(prefix, changed),
    watchUpdates: (prefix, updated) => watches.watchUpdates(prefix, updated),
    close: async () => {
      upkeep.stop();
      watches.close();
      for (const lease of leases) lease.abandon();
      for (const client of Object.values(clients)) client.close();
    },
  };
  return root === KEY_PREFIX ? store : withPrefix(store, root);
}

/** The running watches of a store. */
class EtcdWatches {
  readonly #options: EtcdWatcherOptions;
  readonly #watchers = new Set<EtcdWatcher>();
  #isClosed = false;

  constructor(options: EtcdWatcherOptions) {
    this.#options = options;
  }

  /** See `Store.watch`. */
  watch(prefix: string, changed: (reading: Reading) => void): () => void {
    // A reading is delivered later than its update, and the watch may be stopped in between.
    const deliver = (reading: Reading): void => {
      if (!watcher.isStopped) changed(reading);
    };
    const watcher = this.#start(prefix, toReadings(deliver));
    return () => this.#stop(watcher);
  }

  /** See `Store.watchUpdates`. */
  watchUpdates(prefix: string, updated: (update: StoreUpdate) => void): () => void {
    const watcher = this.#start(prefix, updated);
    return () => this.#stop(watcher);
  }

  close(): void {
    this.#isClosed = true;
    for (const watcher of this.#watchers) this.#stop(watcher);
  }

  #start(prefix: string, updated: (update: StoreUpdate) => void): EtcdWatcher {
    if (this.#isClosed) throw new Problem('UNAVAILABLE', 'the store is closed');
    const watcher = new EtcdWatcher(this.#options, prefix, updated);
    this.#watchers.add(watcher);
    return watcher;
  }

  #stop(watcher: EtcdWatcher): void {
    this.#watchers.delete(watcher);
    watcher.stop();
  }
}

async function write(
  client: EtcdClient,
  conditions: readonly WriteCondition[],
  changes: readonly StoreChange[],
): Promise<Written> {
  const request = { compare: conditions.map(toCompare), success: changes.map(toOperation) };
  try {
    const { succeeded, header } = await client.call(WRITE, (etcd, call) => etcd.kv.txn(request, call));
    return succeeded ? { kind: 'written', revision: Number(header.revision) } : { kind: 'conflict' };
  } catch (error) {
    // One of the changes uses a lease that has ended.
    if (error instanceof Problem && error.code === 'NOT_FOUND') return { kind: 'conflict' };
    throw error;
  }
}

function toCompare(condition: WriteCondition): ICompare {
  const key = Buffer.from(condition.key);
  return condition.kind === 'absent'
    ? { key, result: 'Equal', target: 'Create', create_revision: 0 }
    : { key, result: 'Equal', target: 'Mod', mod_revision: condition.modRevision };
}

function toOperation(change: StoreChange): IRequestOp {
  const key = Buffer.from(change.key);
  if (change.kind === 'delete') return { request_delete_range: { key } };
  const lease = change.lease === undefined ? {} : { lease: change.lease.id };
  return { request_put: { key, value: Buffer.from(change.value), ...lease } };
}

/** The interval of health checks. etcd serves them from memory. */
const CHECK_MS = 3_000;

/** Options for etcd health checks and compaction. */
type UpkeepOptions = {
  readonly client: EtcdClient;
  readonly terms: CallTerms;
  readonly clock: Clock;
  /** The prefix of all keys. The etcd user may lack permission to read other keys. */
  readonly root: string;
  /**
   * History is kept for at least this long, and at most twice as long. An etcd that compacts by itself may keep less.
   */
  readonly historyMs: number;
};

// Checks the health of etcd, and compacts its history. Without compaction etcd grows until it is full.

/** Checks the health of etcd and compacts it, from construction until `stop`. */
class EtcdUpkeep {
  readonly #options: UpkeepOptions;
  #health: StoreHealth;
  #timer: Timer | undefined;
  #isStopped = false;
  /** The revision to compact to, once `historyMs` have passed since `atMs`. */
  #mark: { readonly revision: string; readonly atMs: number } | undefined;

  constructor(options: UpkeepOptions) {
    this.#options = options;
    this.#health = { kind: 'silent', sinceMs: options.clock.nowMs() };
    void this.#check();
  }

  /** The result of the last check; `silent` before the first response. */
  get health(): StoreHealth {
    return this.#health;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #check(): Promise<void> {
    const { client, terms, root } = this.#options;
    const oneKey = { ...rangeOf(root), limit: 1, keys_only: true };
    try {
      // A linearizable read needs a quorum. A member without one would still answer other requests.
      const { header } = await client.call(terms, (etcd, call) => etcd.kv.range(oneKey, call));
      this.#health = await this.#readSpace();
      await this.#compact(header.revision);
    } catch {
      this.#health = this.#silent();
    }
    if (!this.#isStopped) this.#timer = this.#options.clock.after(CHECK_MS, () => void this.#check());
  }

  /** The store is full if etcd has raised the NOSPACE alarm, which stays until an administrator disarms it. */
  async #readSpace(): Promise<StoreHealth> {
    const { client, terms } = this.#options;
    try {
      const { errors, sizeBytes, quotaBytes } = await client.call(terms, (etcd, call) => etcd.status(call));
      const kind = errors.some((error) => error.includes('NOSPACE')) ? 'full' : 'well';
      return { kind, ...(quotaBytes > 0 && { usedRatio: sizeBytes / quotaBytes }) };
    } catch (error) {
      // Only etcd's root user may read the status. Other users notice the alarm when a write is rejected.
      if (error instanceof Problem && error.code === 'FORBIDDEN') return { kind: 'well' };
      throw error;
    }
  }

  #silent(): StoreHealth {
    return this.#health.kind === 'silent'
      ? this.#health
      : { kind: 'silent', sinceMs: this.#options.clock.nowMs() };
  }

  async #compact(revision: string): Promise<void> {
    const { client, terms, clock, historyMs } = this.#options;
    const nowMs = clock.nowMs();
    if (this.#mark !== undefined && nowMs - this.#mark.atMs < historyMs) return;
    const due = this.#mark?.revision;
    this.#mark = { revision, atMs: nowMs };
    if (due === undefined) return;
    await client
      .call(terms, (etcd, call) => etcd.kv.compact({ revision: due }, call))
      .catch(ignoreBenignCompactionError);
  }
}

/** Ignores "already compacted" and permission errors: since etcd 3.6.9, only root may compact. */
function ignoreBenignCompactionError(error: unknown): void {
  if (!(error instanceof Problem && ['NOT_FOUND', 'FORBIDDEN'].includes(error.code))) throw error;
}

/**
 * Returns a view of `store` that maps KEY_PREFIX to `prefix`, and accepts no keys outside it. This lets several
 * installations share one etcd. All other code and all backups use only KEY_PREFIX, so a backup can be restored under
 * any prefix.
 */
function withPrefix(store: Store, prefix: string): Store {
  const toStored = (key: string): string => prefix + key.slice(KEY_PREFIX.length);
  const move = <Keyed extends { readonly key: string }>(each: Keyed): Keyed => ({
    ...each,
    key: toStored(each.key),
  });
  const fromStoredKey = (key: string): string => KEY_PREFIX + key.slice(prefix.length);
  const fromStored = ({ revision, entries }: Reading): Reading => ({
    revision,
    entries: entries.map((entry) => ({ ...entry, key: fromStoredKey(entry.key) })),
  });
  return {
    get health() {
      return store.health;
    },
    read: (key) => store.read(toStored(key)).then(fromStored),
    write: (conditions, changes) => store.write(conditions.map(move), changes.map(move)),
    lease: (ttlMs, lost) => store.lease(ttlMs, lost),
    watch: (key, changed) => store.watch(toStored(key), (reading) => changed(fromStored(reading))),
    watchUpdates: (key, updated) =>
      store.watchUpdates(toStored(key), (update) =>
        updated({ ...update, ...fromStored(update), deleted: update.deleted.map(fromStoredKey) }),
      ),
    close: () => store.close(),
  };
}

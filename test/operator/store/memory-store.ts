// An in-memory store, for tests.

import { randomUUID } from 'node:crypto';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { oncePerTick } from '../../../operator/once-per-tick.ts';
import {
  MAX_WRITE_BYTES,
  MAX_WRITE_CHANGES,
  type Reading,
  type Store,
  type StoreChange,
  type StoreEntry,
  type StoreUpdate,
  type WriteCondition,
  type Written,
} from '../../../operator/store/store.ts';

/** A store on these keys; several stores on the same keys are like several clients of one etcd. */
export function createMemoryStore(clock: Clock, keys = new MemoryKeys()): Store {
  const held = new Map<string, number>();
  const watchers = new Set<() => void>();
  let isClosed = false;
  const open = (): void => {
    if (isClosed) throw new Problem('UNAVAILABLE', 'the store is closed');
  };
  const track = (start: () => () => void): (() => void) => {
    open();
    const stop = start();
    watchers.add(stop);
    return () => {
      watchers.delete(stop);
      stop();
    };
  };
  return {
    health: { kind: 'well' },
    read: async (prefix) => {
      open();
      return keys.read(prefix);
    },
    write: async (conditions, changes) => {
      open();
      checkSize(conditions.length, changes);
      return keys.write(conditions, changes);
    },
    lease: async (ttlMs, lost) => {
      open();
      const id = keys.grantLease(() => {
        held.delete(id);
        lost();
      });
      held.set(id, ttlMs);
      return {
        id,
        get safeUntilMs() {
          return held.has(id) ? clock.nowMs() + ttlMs : 0;
        },
        revoke: async () => {
          held.delete(id);
          keys.dropLease(id);
        },
      };
    },
    watch: (prefix, changed) => track(() => watch(keys, prefix, changed)),
    watchUpdates: (prefix, updated) => track(() => watchUpdates(keys, prefix, updated)),
    close: async () => {
      isClosed = true;
      for (const stop of watchers) stop();
      // No keepalives are sent from now on, so the leases expire.
      for (const [id, ttlMs] of held) clock.after(ttlMs, () => keys.dropLease(id)).unref();
      held.clear();
    },
  };
}

function watch(keys: MemoryKeys, prefix: string, changed: (reading: Reading) => void): () => void {
  let isWatching = true;
  const notify = oncePerTick(() => {
    if (isWatching) changed(keys.read(prefix));
  });
  notify();
  const stopListening = keys.listen((written) => {
    if (written.some((key) => key.startsWith(prefix))) notify();
  });
  return () => {
    isWatching = false;
    stopListening();
  };
}

/** Delivers each update before the writer continues. */
function watchUpdates(keys: MemoryKeys, prefix: string, updated: (update: StoreUpdate) => void): () => void {
  let isWatching = true;
  const deliver = (update: StoreUpdate): void => queueMicrotask(() => isWatching && updated(update));
  deliver({ ...keys.read(prefix), isComplete: true, deleted: [] });
  const stopListening = keys.listen((written) => {
    const watched = written.filter((key) => key.startsWith(prefix));
    if (watched.length > 0) deliver(keys.toUpdate(watched));
  });
  return () => {
    isWatching = false;
    stopListening();
  };
}

function checkSize(conditions: number, changes: readonly StoreChange[]): void {
  const bytes = changes.reduce(
    (sum, change) => sum + Buffer.byteLength(change.key + (change.kind === 'put' ? change.value : '')),
    0,
  );
  if (Math.max(conditions, changes.length) > MAX_WRITE_CHANGES) {
    throw new Problem('TOO_LARGE', `a write has more than ${MAX_WRITE_CHANGES} conditions or changes`);
  }
  if (bytes > MAX_WRITE_BYTES) {
    throw new Problem('TOO_LARGE', `a write of ${bytes} bytes is larger than ${MAX_WRITE_BYTES}`);
  }
}

/** Receives the keys that one write put or deleted. */
type Listener = (keys: readonly string[]) => void;

// Keys, revisions and leases as etcd keeps them, in memory. It is synchronous and has no clock: lease holders handle
// expiry.

/** The state that several stores share, like clients of one etcd. */
export class MemoryKeys {
  #revision = 1;
  readonly #entries = new Map<string, StoreEntry>();
  /** The `lost` callback of each lease, by id. */
  readonly #leases = new Map<string, () => void>();
  readonly #leaseOfKey = new Map<string, string>();
  readonly #listeners = new Set<Listener>();

  read(prefix: string): Reading {
    const entries = [...this.#entries.values()].filter(({ key }) => key.startsWith(prefix));
    return { revision: this.#revision, entries: entries.sort((a, b) => (a.key < b.key ? -1 : 1)) };
  }

  /** The current state of these keys. */
  toUpdate(keys: readonly string[]): StoreUpdate {
    const entries = keys.flatMap((key) => this.#entries.get(key) ?? []);
    const deleted = keys.filter((key) => !this.#entries.has(key));
    return { revision: this.#revision, isComplete: false, entries, deleted };
  }

  write(conditions: readonly WriteCondition[], changes: readonly StoreChange[]): Written {
    const isLeased = changes.every(
      (change) => change.kind === 'delete' || change.lease === undefined || this.#leases.has(change.lease.id),
    );
    if (!isLeased || !conditions.every((condition) => this.#holds(condition))) return { kind: 'conflict' };
    const changed = changes.filter(({ kind, key }) => kind === 'put' || this.#entries.has(key));
    if (changed.length > 0) this.#revision++;
    for (const change of changed) this.#apply(change);
    if (changed.length > 0) this.#notify(changed.map(({ key }) => key));
    return { kind: 'written', revision: this.#revision };
  }

  #holds(condition: WriteCondition): boolean {
    const entry = this.#entries.get(condition.key);
    return condition.kind === 'absent' ? entry === undefined : entry?.modRevision === condition.modRevision;
  }

  #apply(change: StoreChange): void {
    const { key } = change;
    this.#leaseOfKey.delete(key);
    if (change.kind === 'delete') {
      this.#entries.delete(key);
      return;
    }
    const createRevision = this.#entries.get(key)?.createRevision ?? this.#revision;
    this.#entries.set(key, { key, value: change.value, createRevision, modRevision: this.#revision });
    if (change.lease !== undefined) this.#leaseOfKey.set(key, change.lease.id);
  }

  #notify(keys: readonly string[]): void {
    for (const listener of [...this.#listeners]) listener(keys);
  }

  /** A new lease; `lost` is called when `endLease` ends it. Returns its id. */
  grantLease(lost: () => void): string {
    const id = randomUUID();
    this.#leases.set(id, lost);
    return id;
  }

  /** Ends a lease as expiry or an administrator would: deletes its keys, and notifies its holder. */
  endLease(id: string): void {
    const lost = this.#leases.get(id);
    this.dropLease(id);
    lost?.();
  }

  /** Ends a lease without notifying its holder. */
  dropLease(id: string): void {
    this.#leases.delete(id);
    const keys = [...this.#leaseOfKey].filter(([, lease]) => lease === id).map(([key]) => key);
    this.write(
      [],
      keys.map((key) => ({ kind: 'delete', key })),
    );
  }

  /** Calls the listener synchronously on every write. Returns an unsubscribe function. */
  listen(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

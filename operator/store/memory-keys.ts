// Keys, revisions and leases as etcd keeps them, in memory. It is synchronous and has no clock: lease holders handle
// expiry.

import { randomUUID } from 'node:crypto';
import type { Reading, StoreChange, StoreEntry, WriteCondition, Written } from './store.ts';

/** Put and deleted keys of one write. */
type Listener = (keys: readonly string[]) => void;

/** What several stores share, as clients of one etcd do. */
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

  /** Calls the listener within every write. Returns how to stop. */
  listen(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

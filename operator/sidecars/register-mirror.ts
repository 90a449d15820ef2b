// A copy of the registers of all replicas, which a watch keeps current. A change costs the same in a fleet of any size.

import type { Store, StoreUpdate } from '../store/store.ts';
import { REGISTERS_PREFIX, type RegisterEntry, readEntry } from './register-layout.ts';

/** Watches the registers from construction until `close`. It lags behind the store, especially during an outage. */
export class RegisterMirror {
  readonly close: () => void;
  readonly #entries = new Map<string, RegisterEntry>();
  /** The number of sidecars, by replica. */
  readonly #counts = new Map<string, number>();
  #revision = 0;

  constructor(store: Pick<Store, 'watchUpdates'>) {
    this.close = store.watchUpdates(REGISTERS_PREFIX, (update) => this.#apply(update));
  }

  /** The store revision of the copy; 0 until the registers have been read. */
  get revision(): number {
    return this.#revision;
  }

  /** All entries by key. The map is updated in place. */
  get entries(): ReadonlyMap<string, RegisterEntry> {
    return this.#entries;
  }

  /** The size of the fleet: the most sidecars that any replica has registered. */
  get fleetSize(): number {
    return Math.max(0, ...this.#counts.values());
  }

  #apply({ revision, isComplete, entries, deleted }: StoreUpdate): void {
    for (const key of isComplete ? [...this.#entries.keys()] : deleted) this.#replace(key, undefined);
    for (const entry of entries) this.#replace(entry.key, readEntry(entry));
    this.#revision = revision;
  }

  #replace(key: string, entry: RegisterEntry | undefined): void {
    this.#count(this.#entries.get(key), -1);
    this.#count(entry, 1);
    if (entry === undefined) this.#entries.delete(key);
    else this.#entries.set(key, entry);
  }

  #count(entry: RegisterEntry | undefined, sign: 1 | -1): void {
    if (entry === undefined) return;
    const count = (this.#counts.get(entry.replica) ?? 0) + sign * entry.sidecars.length;
    if (count === 0) this.#counts.delete(entry.replica);
    else this.#counts.set(entry.replica, count);
  }
}

// A copy of the registers of all replicas, which a watch keeps current. A change costs the same in a fleet of any size.

import type { Store, StoreUpdate } from '../store/store.ts';
import { REGISTERS_PREFIX, type RegisterEntry, readEntry } from './register-layout.ts';

/** Watches the registers from construction until `close`. It lags behind the store, especially during an outage. */
export class RegisterMirror {
  readonly close: () => void;
  readonly #entries = new Map<string, RegisterEntry>();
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

  #apply({ revision, isComplete, entries, deleted }: StoreUpdate): void {
    if (isComplete) this.#entries.clear();
    for (const key of deleted) this.#entries.delete(key);
    for (const entry of entries) this.#entries.set(entry.key, readEntry(entry));
    this.#revision = revision;
  }
}

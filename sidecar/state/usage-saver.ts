// Saves usage in a store, and reports when saving starts to fail and when it recovers.

import type { PersistentStorage } from '../call/usage-persistence.ts';
import type { UsageStore } from './usage-store.ts';

/** Notified when saving fails and when it recovers. */
export type SaverObserver = {
  /** Called when a write fails. `isFirst` is true for the first failure since the last success. */
  failed(error: unknown, isFirst: boolean): void;
  recovered(): void;
};

/** Saves a governor's usage in a store. */
export class UsageSaver implements PersistentStorage {
  readonly saved: PersistentStorage['saved'];
  readonly #store: UsageStore;
  readonly #observer: SaverObserver;
  #isFailing = false;

  /**
   * Loads the saved usage from the store.
   * @throws Problem if the store cannot be read.
   */
  constructor(store: UsageStore, observer: SaverObserver) {
    this.#store = store;
    this.#observer = observer;
    this.saved = store.load();
  }

  /** Whether the last write failed. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  save(due: Parameters<UsageStore['save']>[0]): boolean {
    try {
      this.#store.save(due);
    } catch (error) {
      this.#observer.failed(error, !this.#isFailing);
      this.#isFailing = true;
      return false;
    }
    if (this.#isFailing) this.#observer.recovered();
    this.#isFailing = false;
    return true;
  }
}

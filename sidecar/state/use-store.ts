// The port for storing usage that persists across restarts.

import type { DueUse, UseRecord } from '../../core/key/durable-use.ts';

/**
 * A usage store that is exclusive to one process.
 *
 * @example
 * ```ts
 * const store = openSqliteUseStore(folder);
 * const records = store.load();
 * store.save({ records, forgotten: [] });
 * ```
 */
export interface UseStore {
  /**
   * Returns all saved records.
   *
   * @throws A Problem (INVALID) if they are not in this version's format.
   */
  load(): readonly UseRecord[];
  /**
   * Saves `records` and deletes `forgotten`, atomically and durably.
   *
   * @throws A Problem if the write fails.
   */
  save(due: Pick<DueUse, 'forgotten' | 'records'>): void;
  close(): void;
}

// The interface for storing usage that persists across restarts.

import type { DueUsage, UsageRecord } from '../../core/key/durable-usage.ts';

/**
 * A usage store that is exclusive to one process.
 *
 * @example
 * ```ts
 * const store = openSqliteUsageStore(folder);
 * const records = store.load();
 * store.save({ records, forgotten: [] });
 * ```
 */
export interface UsageStore {
  /**
   * Returns all saved records.
   *
   * @throws A Problem (INVALID) if they are not in this version's format.
   */
  load(): readonly UsageRecord[];
  /**
   * Saves `records` and deletes `forgotten`, atomically and durably.
   *
   * @throws A Problem if the write fails.
   */
  save(due: Pick<DueUsage, 'forgotten' | 'records'>): void;
  close(): void;
}

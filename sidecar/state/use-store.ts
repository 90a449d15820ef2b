// The port for storing usage that persists across restarts.

import type { DueUse, UseRecord } from '../../core/key/durable-use.ts';

/** A store that one process has to itself. */
export interface UseStore {
  /** All saved records. Throws a Problem (INVALID) if they are not in this version's format. */
  load(): readonly UseRecord[];
  /** Saves `records` and deletes `forgotten` atomically; durable when it returns. Throws a Problem on failure. */
  save(due: Pick<DueUse, 'forgotten' | 'records'>): void;
  close(): void;
}

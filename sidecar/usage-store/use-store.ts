// Where use that must outlive the process is kept: the port.

import type { DueUse, UseRecord } from '../../core/key/durable-use.ts';

/** A store that one process has to itself. */
export interface UseStore {
  /** All that is saved. Throws a Problem (INVALID) when that is not what a store of this version wrote. */
  load(): readonly UseRecord[];
  /** Saves records and removes what is forgotten, all or nothing, durable when it returns. Throws a Problem when it cannot. */
  save(due: Pick<DueUse, 'forgotten' | 'records'>): void;
  close(): void;
}

// Prunes the histories of approval answers, budget changes, write-offs and sent notices in etcd. They need a bound: a
// webhook that approves automatically adds a record for every call.

import { ANSWERS } from './approvals/stored-books.ts';
import { ACTIONS_PREFIX, WRITE_OFFS_PREFIX } from './budgets/budget-register.ts';
import { NOTICES_PREFIX } from './notices/stored-sent.ts';
import { MAX_WRITE_CHANGES, type Store } from './store/store.ts';

/** Records kept for each history. */
export const MAX_RECORDS = 10_000;

/** Pruning reads all records, so it runs rarely. */
export const PRUNE_MS = 600_000;

/** Deletes all but the newest. Rejects with the Problems of the store. */
export async function pruneHistories(store: Store): Promise<void> {
  for (const prefix of [ANSWERS, ACTIONS_PREFIX, WRITE_OFFS_PREFIX, NOTICES_PREFIX]) {
    const { entries } = await store.read(prefix);
    const old = entries.toSorted((a, b) => b.modRevision - a.modRevision).slice(MAX_RECORDS);
    while (old.length > 0) {
      const part = old.splice(-MAX_WRITE_CHANGES);
      await store.write(
        part.map(({ key, modRevision }) => ({ kind: 'unchanged', key, modRevision })),
        part.map(({ key }) => ({ kind: 'delete', key })),
      );
    }
  }
}

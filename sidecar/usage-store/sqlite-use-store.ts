// The SQLite usage store of a single process. Each write is one transaction that is on disk before it returns.

import { DELETE, openUseDatabase, toRecord, toRow, toStateProblem, UPSERT } from './use-database.ts';
import type { UseStore } from './use-store.ts';

/** Takes an exclusive lock, which is held until the database is closed. */
const ALONE = 'PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;';

/** Opens the store in a directory. Throws the Problems of `openUseDatabase`. */
export function openSqliteUseStore(directory: string): UseStore {
  const { database, file, checkPlace } = openUseDatabase(directory, ALONE);
  const upsert = database.prepare(UPSERT);
  const remove = database.prepare(DELETE);
  return {
    load: () => {
      const rows = database.prepare('SELECT * FROM bucket_use').all();
      return rows.map((row) => toRecord(row, file));
    },
    save: ({ forgotten, records }) => {
      checkPlace();
      database.exec('BEGIN IMMEDIATE');
      try {
        for (const { ruleId, kind, key } of forgotten) remove.run(ruleId, kind, JSON.stringify(key));
        for (const record of records) upsert.run(...toRow(record));
        database.exec('COMMIT');
      } catch (error) {
        // SQLite has rolled back by itself after some errors.
        if (database.isTransaction) database.exec('ROLLBACK');
        throw toStateProblem(error, file);
      }
    },
    close: () => database.close(),
  };
}

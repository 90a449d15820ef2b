// Stores key records in `gateway-keys.db`, for gateways without a control plane. A gateway creates the file. Commands
// only use an existing one, so that they never report a revocation that no gateway will read.

import { parseJsonText } from '../../core/common/json-text.ts';
import {
  describeFull,
  KEYS_FORMAT,
  type KeyRecord,
  MAX_RECORDS_OF_KIND,
  nameOf,
  obsoleteAtMs,
  parseKeyRecord,
  raisesCount,
  supersedes,
  toRecordName,
} from '../../core/gateway/key-record.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { SqliteLayout } from './sqlite-connection.ts';
import { type Row, SqliteFile } from './sqlite-file.ts';

export const KEYS_LAYOUT: SqliteLayout = {
  name: 'gateway-keys.db',
  format: KEYS_FORMAT,
  schema: `
    CREATE TABLE IF NOT EXISTS record (
      position INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, kind TEXT NOT NULL,
      obsolete_ms INTEGER NOT NULL, json TEXT NOT NULL
    ) STRICT;
    CREATE INDEX IF NOT EXISTS record_kind ON record (kind);
    CREATE INDEX IF NOT EXISTS record_age ON record (obsolete_ms);
  `,
};

/** @throws Problem (UNAVAILABLE) from any method if the file cannot be used. */
export class SqliteKeyStore {
  readonly #file: SqliteFile;
  /** The position of the last record that `readNew` has returned. */
  #position = 0;
  /** The connection through which it was read. */
  #connection = 0;

  /** Without a `folder`, the records are kept in memory. */
  constructor(folder: string | undefined) {
    this.#file = new SqliteFile(folder, KEYS_LAYOUT);
  }

  get exists(): boolean {
    return this.#file.exists;
  }

  create(): void {
    this.#file.open();
  }

  /** All records or, with `id`, only the record of that token. */
  read(id?: string): KeyRecord[] {
    return id === undefined
      ? this.#toRecords(this.#file.run('SELECT * FROM record'))
      : this.#named(toRecordName('token', id));
  }

  /** The records that any process has written since the last call. */
  readNew(): KeyRecord[] {
    const file = this.#file;
    if (file.exists) file.open();
    // A file that was reopened may be another one, with other positions.
    const after = this.#connection === file.connections ? this.#position : 0;
    const rows = file.run('SELECT * FROM record WHERE position > ? ORDER BY position', after);
    const records = this.#toRecords(rows);
    [this.#connection, this.#position] = [file.connections, Number(rows.at(-1)?.position ?? after)];
    return records;
  }

  /** Merges records atomically, and deletes obsolete ones. Throws a Problem (EXHAUSTED) if one of them does not fit. */
  record(records: readonly KeyRecord[], wallMs: number): void {
    const file = this.#file;
    file.inTransaction(() => {
      const added = new Set<KeyRecord['kind']>();
      for (const record of records) {
        const [known] = this.#named(nameOf(record));
        if (!supersedes(record, known)) continue;
        const values = [nameOf(record), record.kind, obsoleteAtMs(record), JSON.stringify(record)];
        file.run('REPLACE INTO record (name, kind, obsolete_ms, json) VALUES (?, ?, ?, ?)', ...values);
        if (raisesCount(record, known)) added.add(record.kind);
      }
      file.run('DELETE FROM record WHERE obsolete_ms <= ?', Math.floor(wallMs));
      for (const kind of added) this.#checkRoom(kind);
    });
  }

  #checkRoom(kind: KeyRecord['kind']): void {
    const isActive = kind === 'cap' ? `json ->> 'micros' IS NOT NULL` : 'true';
    const [row] = this.#file.run(
      `SELECT count(*) AS records FROM record WHERE kind = ? AND ${isActive}`,
      kind,
    );
    if (Number(row?.records) > MAX_RECORDS_OF_KIND[kind]) throw new Problem('EXHAUSTED', describeFull(kind));
  }

  close(): void {
    this.#file.close();
  }

  #named(name: string): KeyRecord[] {
    return this.#toRecords(this.#file.run('SELECT * FROM record WHERE name = ?', name));
  }

  /** An invalid row is not skipped, because it may have been a revocation. */
  #toRecords(rows: readonly Row[]): KeyRecord[] {
    return rows.map((row) => {
      const record = parseKeyRow(row);
      if (record === undefined) throw this.#file.invalidRow();
      return record;
    });
  }
}

/** Returns the record in a row of the table `record`, or undefined if it is invalid or does not match its name. */
export function parseKeyRow({ name, json }: Row): KeyRecord | undefined {
  const record = parseKeyRecord(parseJsonText(String(json)));
  return record !== undefined && nameOf(record) === name ? record : undefined;
}

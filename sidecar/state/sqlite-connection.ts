// One connection to a SQLite file of a state folder. Opening it checks the file against the folder's manifest.
//
// The table `state_file` has the file's mark: a random id, and the number of writes. A different id reveals a replaced
// file. A lower number reveals an old copy, or a lost or truncated write-ahead log, which SQLite would accept silently.

import { appendFileSync, closeSync, existsSync, fdatasync, fdatasyncSync, openSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { promisify } from 'node:util';
import { attempt } from '../../core/common/attempt.ts';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { ACCEPTED, type FileMark, LostFile, type ManifestEntry } from '../../lib/state-file/manifest.ts';
import { isLocked, LOCK_WAIT_MS } from './sqlite-problem.ts';

export type SqliteLayout = {
  /** The file's path within a state folder. */
  readonly name: string;
  /** A file with a higher format is rejected. */
  readonly format: number;
  /** Marks the file as one of this kind. Defaults to 0. */
  readonly applicationId?: number;
  /** Settings for each connection. */
  readonly pragmas?: string;
  /** The statements that create the tables if they do not exist. */
  readonly schema: string;
  /** Optional TEXT columns by table. They are added to files that lack them. */
  readonly addedColumns?: Readonly<Record<string, readonly string[]>>;
};

/** A reader changes neither the file nor the manifest. */
export type Access = 'read' | 'write';

const MARK_TABLE = `
  CREATE TABLE IF NOT EXISTS state_file (id TEXT NOT NULL, writes INTEGER NOT NULL) STRICT;
  INSERT INTO state_file SELECT lower(hex(randomblob(12))), 0 WHERE NOT EXISTS (SELECT 1 FROM state_file);
`;

/** The suffixes of a database's files: itself, its write-ahead log, and the log's index. */
export const SQLITE_SUFFIXES = ['', '-wal', '-shm'] as const;

const syncData = promisify(fdatasync);

/** Any method may throw an error of SQLite or of the file system. */
export class SqliteConnection {
  readonly database: DatabaseSync;
  /** The id in the file's mark; '' if a reader finds a file without one. */
  readonly id: string;
  readonly #entry: ManifestEntry | undefined;
  readonly #statements = new Map<string, StatementSync>();
  readonly #files: readonly { readonly path: string; readonly ino: number; readonly size: number }[] = [];
  /** A descriptor of the write-ahead log. SQLite locks only the other two files, so closing it drops no lock. */
  readonly #log: number | undefined;
  #writes = 0;
  #waits = true;
  #syncing: Promise<unknown> | undefined;

  /**
   * Opens the file, or a database in memory if there is no `entry`. A writer creates what is missing.
   * @throws LostFile if the file does not match the manifest, or Problem (INVALID) if it has a newer format.
   */
  constructor(entry: ManifestEntry | undefined, layout: SqliteLayout, access: Access) {
    const expected = entry?.read();
    if (entry?.hasContent(expected) === false && access === 'write') createEmpty(entry.path);
    // Loaded lazily to save memory.
    const { DatabaseSync } = process.getBuiltinModule('node:sqlite');
    const options = { timeout: LOCK_WAIT_MS, readOnly: access === 'read' };
    this.database = new DatabaseSync(entry?.path ?? ':memory:', options);
    this.#entry = entry;
    try {
      let mark = entry && this.#check(entry, layout, expected);
      if (access === 'write') mark = this.#prepareWriting(layout, mark);
      this.id = mark?.id ?? '';
      if (entry === undefined || access === 'read') return;
      this.#log = openSync(`${entry.path}-wal`, 'r+');
      this.#files = SQLITE_SUFFIXES.map((suffix) => {
        const { ino, size } = statSync(entry.path + suffix);
        // Of the three files, only the log may shrink.
        return { path: entry.path + suffix, ino, size: suffix === '-wal' ? 0 : size };
      });
      // Count no writes, because those of other processes may not be on disk yet.
      if (expected?.id !== this.id) this.#mark(0);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** False once one of the files has been deleted, replaced or truncated. Other processes would miss further writes. */
  get isInPlace(): boolean {
    return this.#files.every(({ path, ino, size }) => {
      const now = attempt(() => statSync(path));
      return now?.ino === ino && now.size >= size;
    });
  }

  /** Returns the prepared statement. The number of different statements must be small. */
  prepare(sql: string): StatementSync {
    return this.#statements.getOrInsertComputed(sql, () => this.database.prepare(sql));
  }

  /** Takes the write lock. After one vain wait it does not wait again, so that a suspended process stalls no other. */
  begin(): void {
    try {
      this.prepare('BEGIN IMMEDIATE').run();
      this.#setWaits(true);
    } catch (error) {
      if (isLocked(error)) this.#setWaits(false);
      throw error;
    }
  }

  /** Commits a transaction that has written something. Other processes see it at once, but it is not on disk yet. */
  commitWrite(): void {
    const row = this.prepare('UPDATE state_file SET writes = writes + 1 RETURNING writes').get();
    this.prepare('COMMIT').run();
    this.#writes = Number(row?.writes);
  }

  /** Blocks until all commits are on disk. */
  syncNow(): void {
    if (this.#log === undefined) return;
    fdatasyncSync(this.#log);
    this.#mark(this.#writes);
  }

  /** Like `syncNow`, on another thread. Do not call it again before it has settled. */
  async sync(): Promise<void> {
    if (this.#log === undefined) return;
    const writes = this.#writes;
    const syncing = syncData(this.#log);
    this.#syncing = syncing.catch(() => undefined);
    await syncing;
    this.#mark(writes);
  }

  close(): void {
    const log = this.#log;
    if (log !== undefined) void Promise.resolve(this.#syncing).then(() => closeSync(log));
    this.database.close();
  }

  #setWaits(waits: boolean): void {
    if (waits !== this.#waits) this.database.exec(`PRAGMA busy_timeout = ${waits ? LOCK_WAIT_MS : 0}`);
    this.#waits = waits;
  }

  /** A failure is ignored, because the manifest may lag behind. Once the file is gone, the entry may be of another. */
  #mark(writes: number): void {
    if (this.database.isOpen && this.isInPlace) attempt(() => this.#entry?.write({ id: this.id, writes }));
  }

  /** Returns the file's own mark, if it has one. */
  #check(entry: ManifestEntry, layout: SqliteLayout, expected: FileMark | undefined): FileMark | undefined {
    const found = this.database
      .prepare(
        `SELECT application_id, user_version, (SELECT count(*) FROM sqlite_schema) AS objects,
          (SELECT count(*) FROM sqlite_schema WHERE name = 'state_file') AS marks
          FROM pragma_application_id, pragma_user_version`,
      )
      .get();
    const { format, applicationId = 0 } = layout;
    if (found?.objects !== 0 && found?.application_id !== applicationId)
      throw new LostFile(entry, 'belongs to another program');
    if (Number(found?.user_version) > format)
      throw new Problem(
        'INVALID',
        `the state file ${entry.path} was written by a newer flyball (format ${found?.user_version}, expected ${format}); run that version`,
      );
    const mark = found?.marks === 0 ? undefined : this.#readMark();
    if (expected === undefined || expected === ACCEPTED) return mark;
    if (mark?.id !== expected.id) throw new LostFile(entry, 'was replaced');
    if (mark.writes < expected.writes) throw new LostFile(entry, 'lacks its latest changes');
    return mark;
  }

  #readMark(): FileMark {
    const row = this.database.prepare('SELECT id, writes FROM state_file').get();
    return { id: String(row?.id), writes: Number(row?.writes) };
  }

  /** Adds what the file lacks. A complete file needs no lock for that. */
  #prepareWriting(layout: SqliteLayout, mark: FileMark | undefined): FileMark {
    const { database } = this;
    const { format, applicationId = 0, pragmas = '', schema, addedColumns = {} } = layout;
    useWriteAheadLog(database);
    if (mark === undefined || toColumnAdditions(database, addedColumns).length > 0) {
      database.exec(`PRAGMA synchronous = FULL; BEGIN IMMEDIATE; ${schema} ${MARK_TABLE}`);
      for (const statement of toColumnAdditions(database, addedColumns)) database.exec(statement);
      database.exec(`PRAGMA application_id = ${applicationId}; PRAGMA user_version = ${format}; COMMIT`);
    } else database.exec(schema);
    // With NORMAL, SQLite syncs only around checkpoints. Syncing the log after a commit makes that equal to FULL.
    database.exec(`PRAGMA synchronous = NORMAL; ${pragmas}`);
    return this.#readMark();
  }
}

/** Returns a statement for each of these columns that is missing. */
function toColumnAdditions(
  database: DatabaseSync,
  wanted: NonNullable<SqliteLayout['addedColumns']>,
): string[] {
  return Object.entries(wanted).flatMap(([table, columns]) => {
    const existing = database.prepare('SELECT name FROM pragma_table_info(?)').all(table);
    return columns
      .filter((column) => !existing.some(({ name }) => name === column))
      .map((column) => `ALTER TABLE ${table} ADD COLUMN ${column} TEXT`);
  });
}

/** Only the owner may read the file, because it has user names. SQLite gives its other files the same mode. */
function createEmpty(path: string): void {
  makeFolderSync(dirname(path));
  // Never open an existing file: closing it would drop SQLite's locks on it.
  if (!existsSync(path)) appendFileSync(path, '', { mode: 0o600 });
}

/** If two processes switch a new file at once, SQLite fails one without waiting, to avoid a deadlock. */
function useWriteAheadLog(database: DatabaseSync): void {
  try {
    database.exec('PRAGMA journal_mode = WAL');
  } catch (error) {
    if (!isLocked(error)) throw error;
    database.exec('BEGIN IMMEDIATE; COMMIT; PRAGMA journal_mode = WAL');
  }
}

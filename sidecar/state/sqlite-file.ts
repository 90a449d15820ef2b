// A SQLite database in a state folder, which several processes may share, or in memory. The first transaction creates
// the file. Node's built-in SQLite needs no installation, and is the embedded store with the best-tested durability.
//
// The file is reopened whenever it is no longer in place, so a process follows a restore without a restart.

import type { SQLInputValue, SQLOutputValue } from 'node:sqlite';
import { attempt } from '../../core/common/attempt.ts';
import { type Problem, toProblem } from '../../lib/runtime/problem.ts';
import { LostFile, ManifestEntry } from '../../lib/state-file/manifest.ts';
import { type Access, SqliteConnection, type SqliteLayout } from './sqlite-connection.ts';
import { toSqliteProblem } from './sqlite-problem.ts';

export type Row = Record<string, SQLOutputValue>;

/** @throws Problem from any method if the file cannot be used. It is a LostFile if its records are unknown. */
export class SqliteFile {
  readonly #entry: ManifestEntry | undefined;
  readonly #problem: Problem | undefined;
  readonly #layout: SqliteLayout;
  readonly #access: Access;
  #connection: SqliteConnection | undefined;
  #connections = 0;
  /** The id in the mark of the file that was opened last. */
  #id: string | undefined;
  #hasUnsyncedCommits = false;
  /** Set once SQLite has found a corrupt page, until the whole file passes a check. */
  #isSuspect = false;
  /** The sync in progress or, if there is none, the last one. */
  #sync = Promise.resolve();
  /** The sync that starts when that one ends. It covers all commits made until then. */
  #nextSync: Promise<void> | undefined;

  /** Without a `folder`, the data is kept in memory. If it is a Problem, every attempt to write throws that. */
  constructor(folder: string | Problem | undefined, layout: SqliteLayout, access: Access = 'write') {
    this.#entry = typeof folder === 'string' ? new ManifestEntry(folder, layout.name) : undefined;
    this.#problem = typeof folder === 'string' ? undefined : folder;
    this.#layout = layout;
    this.#access = access;
  }

  /** Whether any process has created the database. */
  get exists(): boolean {
    return this.#id !== undefined || this.#entry?.hasContent() === true;
  }

  /** How often the file has been opened. What was read through an earlier connection may be outdated. */
  get connections(): number {
    return this.#connections;
  }

  /** Opens the file, and creates it if necessary. */
  open(): void {
    this.#guarded(() => this.#connect());
  }

  /** Runs a statement. Returns no rows if the database does not exist. */
  run(statement: string, ...values: SQLInputValue[]): Row[] {
    if (!this.exists) return [];
    return this.#guarded(() =>
      this.#connect()
        .prepare(statement)
        .all(...values),
    );
  }

  /** Runs `step` with the write lock. Its writes are on disk when this returns, and are discarded if it throws. */
  inTransaction<Result>(step: () => Result): Result {
    this.begin();
    try {
      const result = step();
      this.commit(true);
      this.syncNow();
      return result;
    } finally {
      this.rollBack();
    }
  }

  /** Takes the write lock until `commit` or `rollBack`. */
  begin(): void {
    this.#guarded(() => this.#connect().begin());
  }

  /** Releases the lock. A commit survives the crash of this process at once, and a power failure after a sync. */
  commit(hasWritten: boolean): void {
    this.#guarded(() =>
      hasWritten ? this.#connect().commitWrite() : this.#connect().prepare('COMMIT').run(),
    );
    this.#hasUnsyncedCommits ||= hasWritten;
  }

  /** Discards the open transaction, if there is one. SQLite does that by itself after some errors. */
  rollBack(): void {
    const database = this.#connection?.database;
    if (database?.isTransaction) database.exec('ROLLBACK');
  }

  /** Blocks until all commits so far are on disk. */
  syncNow(): void {
    this.#guarded(() => this.#connection?.syncNow());
  }

  /** Resolves once all commits so far are on disk. Concurrent callers share one sync, which runs on another thread. */
  sync(): Promise<void> {
    if (!this.#hasUnsyncedCommits) return this.#sync;
    const start = (): Promise<void> => {
      this.#nextSync = undefined;
      this.#hasUnsyncedCommits = false;
      this.#sync = this.#syncConnection();
      return this.#sync;
    };
    this.#nextSync ??= this.#sync.then(start, start);
    return this.#nextSync;
  }

  /** Returns the error for a row that cannot be parsed. */
  invalidRow(): Problem {
    const symptom = 'has an invalid row';
    return this.#entry === undefined ? toProblem(new Error(symptom)) : new LostFile(this.#entry, symptom);
  }

  close(): void {
    if (this.#hasUnsyncedCommits) attempt(() => this.syncNow());
    this.#hasUnsyncedCommits = false;
    this.#disconnect();
  }

  async #syncConnection(): Promise<void> {
    try {
      await this.#connection?.sync();
    } catch (error) {
      this.#hasUnsyncedCommits = true;
      throw this.#toProblem(error);
    }
  }

  /** A file that was truncated beside its log lacks only some pages, but none of it may count as known. */
  #connect(): SqliteConnection {
    const connection = this.#findConnection();
    if (!this.#isSuspect || connection.database.isTransaction) return connection;
    if (this.#entry !== undefined && connection.prepare('PRAGMA quick_check(1)').get()?.quick_check !== 'ok')
      throw new LostFile(this.#entry, 'is corrupt');
    this.#isSuspect = false;
    return connection;
  }

  #findConnection(): SqliteConnection {
    const current = this.#connection;
    if (current !== undefined && (current.database.isTransaction || current.isInPlace)) return current;
    if (this.#problem !== undefined) throw this.#problem;
    this.close();
    const entry = this.#entry;
    // If the manifest was deleted together with the file, only this process knows that there was one.
    if (entry !== undefined && this.#id !== undefined)
      entry.hasContent(entry.read() ?? { id: this.#id, writes: 0 });
    const connection = new SqliteConnection(entry, this.#layout, this.#access);
    this.#connection = connection;
    this.#connections += 1;
    this.#id = connection.id;
    return connection;
  }

  #disconnect(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    connection?.close();
  }

  #guarded<Result>(step: () => Result): Result {
    try {
      return step();
    } catch (error) {
      throw this.#toProblem(error);
    }
  }

  #toProblem(error: unknown): Problem {
    const problem = this.#entry === undefined ? toProblem(error) : toSqliteProblem(error, this.#entry);
    this.#isSuspect ||= problem instanceof LostFile && problem !== error;
    return problem;
  }
}

// Stores open jobs in `late.db` in a state folder, which several processes may share, or in memory. The file is created
// with the first job or note. Each write is on disk before it returns.

import { appendFileSync, existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { DatabaseSync, SQLInputValue, SQLOutputValue } from 'node:sqlite';
import { type Correction, parseCorrection } from '../../core/budgets/correction.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import {
  ABANDONED_MS,
  decisionOf,
  JOB_LIFETIME_MS,
  LATE_FORMAT,
  type LateJob,
  MAX_OPEN_JOBS,
  NOTE_LIFETIME_MS,
} from '../../core/late/late-job.ts';
import {
  type Closing,
  type LateStore,
  MAX_EXPIRED_PER_CALL,
  type PutResult,
  type StoredJob,
} from '../../core/late/late-store.ts';
import { type OpenJob, toOpenJobs } from '../../core/late/open-job.ts';
import { formatJob, parseJob } from '../../core/late/parse-job.ts';
import { type Clock, createClock } from '../../lib/runtime/clock.ts';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { LOCK_WAIT_MS } from '../state/usage-database.ts';

const SCHEMA = `
  PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;
  CREATE TABLE IF NOT EXISTS job (
    key TEXT PRIMARY KEY, decision TEXT NOT NULL, started_ms INTEGER NOT NULL, json TEXT NOT NULL
  ) STRICT;
  CREATE INDEX IF NOT EXISTS job_age ON job (started_ms);
  CREATE TABLE IF NOT EXISTS note (key TEXT PRIMARY KEY, wall_ms INTEGER NOT NULL, json TEXT NOT NULL) STRICT;
  CREATE TABLE IF NOT EXISTS correction (rule_id TEXT NOT NULL, wall_ms INTEGER NOT NULL, json TEXT NOT NULL) STRICT;
  PRAGMA user_version = ${LATE_FORMAT};
`;

const RULES_CONDITION = 'rule_id IN (SELECT value FROM json_each(?))';

type Row = Record<string, SQLOutputValue>;

/**
 * A `LateStore` backed by SQLite.
 * @throws Problem (UNAVAILABLE) from the synchronous methods if the file cannot be used.
 */
export class SqliteLateStore implements LateStore {
  readonly #file: string | undefined;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #onCorrections: (() => void) | undefined;
  #database: DatabaseSync | undefined;

  /** Without a `folder`, jobs are kept in memory. `onCorrections` is called after `close` has queued corrections. */
  constructor(folder: string | undefined, clock: Pick<Clock, 'wallMs'>, onCorrections?: () => void) {
    this.#file = folder && join(folder, 'late.db');
    this.#clock = clock;
    this.#onCorrections = onCorrections;
  }

  async capacity(): ReturnType<LateStore['capacity']> {
    const untilMs = Math.floor(this.#clock.wallMs() - JOB_LIFETIME_MS);
    return {
      hasRoom: this.#count() < MAX_OPEN_JOBS,
      expired: this.#select(`started_ms <= ? LIMIT ${MAX_EXPIRED_PER_CALL}`, untilMs),
    };
  }

  async put(key: string, job: LateJob): Promise<PutResult> {
    try {
      return this.#inTransaction(() => {
        const [earlier] = this.#select('key = ?', key);
        if (earlier !== undefined && decisionOf(earlier.job) !== decisionOf(job))
          return { kind: 'taken', job: earlier.job };
        if (this.#count() >= 2 * MAX_OPEN_JOBS) return { kind: 'refused', reason: 'too many jobs are open' };
        this.#run(
          'REPLACE INTO job VALUES (?, ?, ?, ?)',
          key,
          decisionOf(job),
          job.startedMs,
          formatJob(job),
        );
        return { kind: 'stored' };
      });
    } catch (error) {
      return { kind: 'refused', reason: toProblem(error).message };
    }
  }

  async get(key: string): Promise<LateJob | undefined> {
    return this.#select('key = ?', key)[0]?.job;
  }

  async close({ key, decision, corrections }: Closing): Promise<boolean> {
    const nowMs = Math.floor(this.#clock.wallMs());
    const isClosed = this.#inTransaction(() => {
      const deleted = this.#run(
        'DELETE FROM job WHERE key = ? AND decision = ? RETURNING key',
        key,
        decision,
      );
      if (deleted.length === 0) return false;
      // Delete old corrections. They must belong to a removed policy, or some process would have applied them by now.
      this.#run('DELETE FROM correction WHERE wall_ms < ?', nowMs - ABANDONED_MS);
      for (const each of corrections)
        this.#run('INSERT INTO correction VALUES (?, ?, ?)', each.bucket.ruleId, nowMs, JSON.stringify(each));
      return true;
    });
    if (isClosed && corrections.length > 0) this.#onCorrections?.();
    return isClosed;
  }

  async remember(key: string, note: string): Promise<void> {
    this.#inTransaction(() => {
      this.#run('REPLACE INTO note VALUES (?, ?, ?)', key, Math.floor(this.#clock.wallMs()), note);
      this.#run(
        `DELETE FROM note WHERE rowid IN (SELECT rowid FROM note ORDER BY rowid DESC LIMIT -1 OFFSET ${MAX_OPEN_JOBS})`,
      );
    });
  }

  async recall(key: string): Promise<string | undefined> {
    const sinceMs = Math.floor(this.#clock.wallMs() - NOTE_LIFETIME_MS);
    const [row] = this.#run('SELECT json FROM note WHERE key = ? AND wall_ms > ?', key, sinceMs);
    return row && String(row.json);
  }

  /** All open jobs. */
  list(): LateJob[] {
    return this.#select('true').map(({ job }) => job);
  }

  /** Removes and returns the queued corrections of these limits. No other process gets them. */
  drainCorrections(ruleIds: readonly string[]): Correction[] {
    // Check with a read first, to avoid taking the write lock.
    if (this.#run('SELECT 1 FROM correction LIMIT 1').length === 0) return [];
    const rows = this.#run(
      `DELETE FROM correction WHERE ${RULES_CONDITION} RETURNING json`,
      JSON.stringify(ruleIds),
    );
    return toCorrections(rows);
  }

  queuedCorrections(): Correction[] {
    return toCorrections(this.#run('SELECT json FROM correction'));
  }

  /** Closes the database. */
  disconnect(): void {
    this.#database?.close();
    this.#database = undefined;
  }

  #count(): number {
    return Number(this.#run('SELECT count(*) AS jobs FROM job')[0]?.jobs ?? 0);
  }

  #select(condition: string, ...values: SQLInputValue[]): StoredJob[] {
    return this.#run(`SELECT key, json FROM job WHERE ${condition}`, ...values).map(({ key, json }) => {
      const job = parseJob(String(json));
      if (job === undefined) throw this.#toProblem(new Error('the database contains an invalid row'));
      return { key: String(key), job };
    });
  }

  #inTransaction<Result>(step: () => Result): Result {
    const database = this.#guarded(() => this.#connect());
    this.#run('BEGIN IMMEDIATE');
    try {
      const result = step();
      this.#run('COMMIT');
      return result;
    } finally {
      if (database.isTransaction) database.exec('ROLLBACK');
    }
  }

  /** Runs a statement. Returns no rows if no process has created the database yet. */
  #run(statement: string, ...values: SQLInputValue[]): Row[] {
    if (this.#database === undefined && (this.#file === undefined || !existsSync(this.#file))) return [];
    return this.#guarded(() =>
      this.#connect()
        .prepare(statement)
        .all(...values),
    );
  }

  #connect(): DatabaseSync {
    this.#database ??= openDatabase(this.#file);
    return this.#database;
  }

  #guarded<Result>(step: () => Result): Result {
    try {
      return step();
    } catch (error) {
      throw this.#toProblem(error);
    }
  }

  #toProblem(error: unknown): Problem {
    const cause = error instanceof Error ? error.message : 'unknown error';
    const fix =
      'check the disk, or move the file aside (its open jobs then remain charged at their estimated cost)';
    return new Problem('UNAVAILABLE', `cannot use ${this.#file}: ${cause}; ${fix}`, error);
  }
}

/**
 * Returns the open jobs in a state folder.
 * @throws Problem if the folder's database cannot be used.
 */
export function listOpenJobs(folder: string): OpenJob[] {
  return readFolder(folder, (store) => toOpenJobs(store.list()));
}

/**
 * Returns the corrections in a state folder that no process has applied yet.
 * @throws Problem if the folder's database cannot be used.
 */
export function listCorrections(folder: string): Correction[] {
  return readFolder(folder, (store) => store.queuedCorrections());
}

function readFolder<Result>(folder: string, read: (store: SqliteLateStore) => Result): Result {
  // biome-ignore lint/plugin: only commands read a folder in this way, outside any sidecar.
  const store = new SqliteLateStore(folder, createClock());
  try {
    return read(store);
  } finally {
    store.disconnect();
  }
}

function toCorrections(rows: readonly Row[]): Correction[] {
  return rows.flatMap(({ json }) => parseCorrection(parseJsonText(String(json))) ?? []);
}

function openDatabase(file: string | undefined): DatabaseSync {
  if (file !== undefined) makeFolderSync(dirname(file));
  // Create the file with private permissions, because jobs contain user names. SQLite gives its write-ahead log the
  // same mode.
  if (file !== undefined && !existsSync(file)) appendFileSync(file, '', { mode: 0o600 });
  const { DatabaseSync } = process.getBuiltinModule('node:sqlite');
  const database = new DatabaseSync(file ?? ':memory:', { timeout: LOCK_WAIT_MS });
  try {
    const format = Number(database.prepare('PRAGMA user_version').get()?.user_version);
    if (format > LATE_FORMAT) throw new Error(`the file was written by a newer flyball (format ${format})`);
    database.exec(format === 0 ? SCHEMA : 'PRAGMA synchronous = FULL');
    return database;
  } catch (error) {
    database.close();
    throw error;
  }
}

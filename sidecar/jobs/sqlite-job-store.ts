// Stores open jobs in `late.db` in a state folder, which several processes may share, or in memory. The file is created
// with the first job or note. Each write is on disk before it returns.

import type { SQLInputValue } from 'node:sqlite';
import { type Correction, parseCorrection } from '../../core/budgets/correction.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import {
  ABANDONED_MS,
  decisionOf,
  JOB_FORMAT,
  JOB_LIFETIME_MS,
  type Job,
  MAX_OPEN_JOBS,
  NOTE_LIFETIME_MS,
} from '../../core/jobs/job.ts';
import {
  type Closing,
  type JobStore,
  MAX_EXPIRED_PER_CALL,
  type PutResult,
  type StoredJob,
} from '../../core/jobs/job-store.ts';
import { type OpenJob, toOpenJobs } from '../../core/jobs/open-job.ts';
import { formatJob, parseJob } from '../../core/jobs/parse-job.ts';
import { type Clock, createClock } from '../../lib/runtime/clock.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import type { SqliteLayout } from '../state/sqlite-connection.ts';
import { type Row, SqliteFile } from '../state/sqlite-file.ts';

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS job (
    key TEXT PRIMARY KEY, decision TEXT NOT NULL, started_ms INTEGER NOT NULL, json TEXT NOT NULL
  ) STRICT;
  CREATE INDEX IF NOT EXISTS job_age ON job (started_ms);
  CREATE TABLE IF NOT EXISTS note (key TEXT PRIMARY KEY, wall_ms INTEGER NOT NULL, json TEXT NOT NULL) STRICT;
  CREATE TABLE IF NOT EXISTS correction (rule_id TEXT NOT NULL, wall_ms INTEGER NOT NULL, json TEXT NOT NULL) STRICT;
`;

export const JOBS_LAYOUT: SqliteLayout = { name: 'late.db', format: JOB_FORMAT, schema: SCHEMA };

const RULES_CONDITION = 'rule_id IN (SELECT value FROM json_each(?))';

/**
 * A `JobStore` backed by SQLite.
 * @throws Problem (UNAVAILABLE) from the synchronous methods if the file cannot be used.
 */
export class SqliteJobStore implements JobStore {
  readonly #file: SqliteFile;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #onCorrections: (() => void) | undefined;

  /** `file` has the layout `JOBS_LAYOUT`. `onCorrections` is called after `close` has queued corrections. */
  constructor(file: SqliteFile, clock: Pick<Clock, 'wallMs'>, onCorrections?: () => void) {
    this.#file = file;
    this.#clock = clock;
    this.#onCorrections = onCorrections;
  }

  async capacity(): ReturnType<JobStore['capacity']> {
    const untilMs = Math.floor(this.#clock.wallMs() - JOB_LIFETIME_MS);
    return {
      hasRoom: this.#count() < MAX_OPEN_JOBS,
      expired: this.#select(`started_ms <= ? LIMIT ${MAX_EXPIRED_PER_CALL}`, untilMs),
    };
  }

  async put(key: string, job: Job): Promise<PutResult> {
    try {
      return this.#file.inTransaction(() => {
        const [earlier] = this.#select('key = ?', key);
        if (earlier !== undefined && decisionOf(earlier.job) !== decisionOf(job))
          return { kind: 'taken', job: earlier.job };
        if (this.#count() >= 2 * MAX_OPEN_JOBS) return { kind: 'refused', reason: 'too many jobs are open' };
        this.#file.run(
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

  async get(key: string): Promise<Job | undefined> {
    return this.#select('key = ?', key)[0]?.job;
  }

  async close({ key, decision, corrections }: Closing): Promise<boolean> {
    const nowMs = Math.floor(this.#clock.wallMs());
    const isClosed = this.#file.inTransaction(() => {
      const deleted = this.#file.run(
        'DELETE FROM job WHERE key = ? AND decision = ? RETURNING key',
        key,
        decision,
      );
      if (deleted.length === 0) return false;
      // Delete old corrections. They must belong to a removed policy, or some process would have applied them by now.
      this.#file.run('DELETE FROM correction WHERE wall_ms < ?', nowMs - ABANDONED_MS);
      for (const each of corrections)
        this.#file.run(
          'INSERT INTO correction VALUES (?, ?, ?)',
          each.bucket.ruleId,
          nowMs,
          JSON.stringify(each),
        );
      return true;
    });
    if (isClosed && corrections.length > 0) this.#onCorrections?.();
    return isClosed;
  }

  async remember(key: string, note: string): Promise<void> {
    this.#file.inTransaction(() => {
      this.#file.run('REPLACE INTO note VALUES (?, ?, ?)', key, Math.floor(this.#clock.wallMs()), note);
      this.#file.run(
        `DELETE FROM note WHERE rowid IN (SELECT rowid FROM note ORDER BY rowid DESC LIMIT -1 OFFSET ${MAX_OPEN_JOBS})`,
      );
    });
  }

  async recall(key: string): Promise<string | undefined> {
    const sinceMs = Math.floor(this.#clock.wallMs() - NOTE_LIFETIME_MS);
    const [row] = this.#file.run('SELECT json FROM note WHERE key = ? AND wall_ms > ?', key, sinceMs);
    return row && String(row.json);
  }

  /** All open jobs. */
  list(): Job[] {
    return this.#select('true').map(({ job }) => job);
  }

  /** Removes and returns the queued corrections of these limits. No other process gets them. */
  drainCorrections(ruleIds: readonly string[]): Correction[] {
    // Check with a read first, to avoid taking the write lock.
    const ids = JSON.stringify(ruleIds);
    if (this.#file.run(`SELECT 1 FROM correction WHERE ${RULES_CONDITION} LIMIT 1`, ids).length === 0)
      return [];
    const rows = this.#file.inTransaction(() =>
      this.#file.run(`DELETE FROM correction WHERE ${RULES_CONDITION} RETURNING json`, ids),
    );
    return toCorrections(rows);
  }

  queuedCorrections(): Correction[] {
    return toCorrections(this.#file.run('SELECT json FROM correction'));
  }

  /** Closes the database. */
  disconnect(): void {
    this.#file.close();
  }

  #count(): number {
    return Number(this.#file.run('SELECT count(*) AS jobs FROM job')[0]?.jobs ?? 0);
  }

  #select(condition: string, ...values: SQLInputValue[]): StoredJob[] {
    return this.#file.run(`SELECT key, json FROM job WHERE ${condition}`, ...values).map(({ key, json }) => {
      const job = parseJob(String(json));
      if (job === undefined) throw this.#file.invalidRow();
      return { key: String(key), job };
    });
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

function readFolder<Result>(folder: string, read: (store: SqliteJobStore) => Result): Result {
  // biome-ignore lint/plugin: only commands read a folder in this way, outside any sidecar.
  const store = new SqliteJobStore(new SqliteFile(folder, JOBS_LAYOUT, 'read'), createClock());
  try {
    return read(store);
  } finally {
    store.disconnect();
  }
}

function toCorrections(rows: readonly Row[]): Correction[] {
  return rows.flatMap(({ json }) => parseCorrection(parseJsonText(String(json))) ?? []);
}

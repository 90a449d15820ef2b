// Budgets that several processes spend: each does one step at a time on what all of them have used. Whichever is killed, what it
// was charged stays, and nobody waits for it.
//
// The table `bucket_use` has what is used, as for one process. `open_call` adds what open calls of each process may give back, so
// that the others wait for it and do not take the budget for used up.

import { randomUUID } from 'node:crypto';
import type { DatabaseSync } from 'node:sqlite';
import type { BucketName, DueUse, SharedUse, UseRecord } from '../../core/key/durable-use.ts';
import { MOST_IDLE_MS } from '../../core/policy/rules/idle-rules.ts';
import type { Clock } from '../../runtime/clock.ts';
import {
  DELETE,
  DELETE_OPEN,
  OF_BUCKET,
  OPEN_CALLS,
  openUseDatabase,
  toRecord,
  toRow,
  toStateProblem,
  UPSERT,
  type UseDatabase,
} from './use-database.ts';

/** What was committed survives the end of any process; after a power failure the last moments may be missing. */
const TOGETHER = 'PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;';

/** Processes may have different numbers for one limit: what any of them allowed in a period is no debt of the next. */
const UPSERT_MOST = UPSERT.replace(
  'most_allowed = excluded.most_allowed',
  'most_allowed = iif(period_end_ms = excluded.period_end_ms, max(most_allowed, excluded.most_allowed), excluded.most_allowed)',
);

/** A process that was not seen for so long has gone: what its open calls held counts as used. */
export const GONE_MS = 15_000;
const SEEN_EVERY_MS = GONE_MS / 4;
/** It may only have slept, with the machine, and then its calls still give back. What it left is kept for so long. */
const KEPT_MS = 86_400_000;

/** A store that several processes have together. All methods throw a Problem when the file cannot be used. */
export class SharedUseStore {
  readonly #clock: Clock;
  readonly #opened: UseDatabase;
  readonly #statements: ReturnType<typeof prepare>;
  readonly #self = randomUUID();
  #version: unknown;
  /** When the others were looked at, and when this process last showed that it is there. */
  #lookedMs = 0;
  #seenMs = 0;

  /** Throws the Problems of `openUseDatabase`. */
  constructor(directory: string, clock: Clock) {
    this.#clock = clock;
    this.#opened = openUseDatabase(directory, TOGETHER);
    this.#statements = prepare(this.#opened.database, clock.wallMs());
  }

  /**
   * From now until `end` nobody else reads or writes. `look` is called first; `isChanged`: others wrote since the last time, or may have
   * gone. If it throws, nothing has begun.
   */
  begin(look: (isChanged: boolean) => void): void {
    this.#opened.checkPlace();
    this.#try(() => {
      this.#opened.database.exec('BEGIN IMMEDIATE');
      const version = this.#statements.version.get()?.data_version;
      const isChanged = version !== this.#version || this.#isLongAgo(this.#lookedMs);
      look(isChanged);
      this.#version = version;
      if (isChanged) this.#lookedMs = this.#clock.wallMs();
    });
  }

  load(): UseRecord[] {
    const { database, file } = this.#opened;
    const rows = database.prepare('SELECT * FROM bucket_use WHERE period_end_ms > 0').all();
    return rows.map((row) => toRecord(row, file));
  }

  find(name: BucketName): SharedUse {
    const bucket = valuesOf(name);
    const row = this.#statements.select.get(...bucket);
    const open = this.#statements.open.get(this.#self, this.#clock.wallMs(), this.#self, ...bucket);
    return {
      saved: row && toRecord(row, this.#opened.file),
      held: typeof open?.held === 'number' ? open.held : undefined,
      hasOwn: open?.own === 1,
    };
  }

  /** Saves what is due, all or nothing, and lets the others go on. */
  end(due: Pick<DueUse, 'records'> | undefined): void {
    const nowMs = this.#clock.wallMs();
    this.#try(() => {
      for (const record of due?.records ?? []) this.#save(record, nowMs);
      if (this.#isLongAgo(this.#seenMs)) {
        this.#statements.see.run(nowMs, this.#self);
        this.#seenMs = nowMs;
      }
      this.#opened.database.exec('COMMIT');
    });
  }

  close(): void {
    try {
      this.#statements.leave.run(this.#self, this.#clock.wallMs());
    } finally {
      this.#opened.database.close();
    }
  }

  #isLongAgo(wallMs: number): boolean {
    return Math.abs(this.#clock.wallMs() - wallMs) >= SEEN_EVERY_MS;
  }

  #save(record: UseRecord, nowMs: number): void {
    const bucket = valuesOf(record);
    const isAsNew = record.used === 0 && record.extras === undefined && !Number.isFinite(record.periodEndMs);
    if (isAsNew) this.#statements.remove.run(...bucket);
    else this.#statements.upsert.run(...toRow(record));
    if (record.held === undefined) this.#statements.letGo.run(...bucket, this.#self);
    else this.#statements.hold.run(...bucket, this.#self, record.held, nowMs);
  }

  #try<T>(step: () => T): T {
    const { database, file } = this.#opened;
    try {
      return step();
    } catch (error) {
      this.#version = undefined;
      // SQLite has rolled back by itself after some errors.
      if (database.isTransaction) database.exec('ROLLBACK');
      throw toStateProblem(error, file);
    }
  }
}

function prepare(database: DatabaseSync, wallMs: number) {
  database.exec(OPEN_CALLS);
  // Of these nothing is used any more.
  database
    .prepare(
      `DELETE FROM bucket_use WHERE period_end_ms > 0 AND ((used = 0 AND extras IS NULL) OR
        (period_end_ms <= ? AND used <= most_allowed + iif(json_valid(extras), ifnull(extras ->> '$.extras.units', 0), 0)))`,
    )
    .run(wallMs);
  // Runs may be too short to sweep, or have other policies. No idle time is so long.
  database
    .prepare('DELETE FROM bucket_use WHERE idle_end IS NOT NULL AND wall_ms < ?')
    .run(wallMs - 2 * MOST_IDLE_MS);
  const isThere = `abs(? - seen_ms) < ${GONE_MS}`;
  return {
    version: database.prepare('PRAGMA data_version'),
    select: database.prepare(`SELECT * FROM bucket_use WHERE ${OF_BUCKET}`),
    remove: database.prepare(DELETE),
    upsert: database.prepare(UPSERT_MOST),
    open: database.prepare(
      `SELECT sum(iif(process <> ? AND ${isThere}, held, NULL)) AS held, max(process = ?) AS own FROM open_call WHERE ${OF_BUCKET}`,
    ),
    hold: database.prepare('INSERT OR REPLACE INTO open_call VALUES (?, ?, ?, ?, ?, ?)'),
    letGo: database.prepare(`${DELETE_OPEN} AND process = ?`),
    see: database.prepare('UPDATE open_call SET seen_ms = ? WHERE process = ?'),
    leave: database.prepare(`DELETE FROM open_call WHERE process = ? OR abs(? - seen_ms) > ${KEPT_MS}`),
  };
}

function valuesOf({ ruleId, kind, key }: BucketName): [string, string, string] {
  return [ruleId, kind, JSON.stringify(key)];
}

// The usage that the processes of one machine share through `use.db`. One process at a time runs a step on it. If a
// process is killed, its charges remain and it blocks no other.
//
// The slots of a concurrency limit are saved as a margin (core/bucket/margins.ts), because the same rules apply: they
// count only while their process is alive, and not at the outer sidecars of their calls.
//
// While a process has forwarded calls open under a budget, its row there lists the outer sidecars, and `held` is what
// those calls have reserved. The outer sidecars then neither count that amount nor wait for it.

import { randomUUID } from 'node:crypto';
import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import type { BucketName } from '../../../core/key/key-name.ts';
import type { MachineRecord, OpenUsage, StoredBudget } from '../../../core/key/machine-buckets.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { SavedBucket } from '../../call/usage-persistence.ts';
import type { Row, SqliteFile } from '../sqlite-file.ts';
import { parseRateName, RateTable } from './rate-table.ts';
import { pruneUsage } from './usage-pruning.ts';
import {
  BUCKET_CONDITION,
  findRecord,
  parseRecord,
  toBucketValues,
  toRecord,
  toRow,
  UPSERT,
} from './usage-rows.ts';

/**
 * A process is considered dead if it has not been seen for this long. The reservations of its open calls then count as
 * used.
 */
export const DEAD_AFTER_MS = 15_000;
const SEEN_EVERY_MS = DEAD_AFTER_MS / 4;

/**
 * How long a dead process's rows are kept. The machine may only have been suspended, in which case its calls can still
 * be refunded.
 */
const RETENTION_MS = 86_400_000;

const PAGE_ROWS = 100;

/**
 * Keeps the highest quota, because processes may have different quotas for one limit. Only usage above the highest
 * quota carries over as debt into the next period.
 */
const UPSERT_MAX_QUOTA = UPSERT.replace(
  'most_allowed = excluded.most_allowed',
  'most_allowed = iif(period_end_ms = excluded.period_end_ms, max(most_allowed, excluded.most_allowed), excluded.most_allowed)',
);

// The parameters are a bucket's three values, this process, the time and this process's pid.
const OF_BUCKET = 'rule_id = ?1 AND kind = ?2 AND key = ?3';
const IS_OTHER = `process <> ?4 AND abs(?5 - seen_ms) < ${DEAD_AFTER_MS}`;
const OPEN_CALLS = `open_call LEFT JOIN open_margin USING (rule_id, kind, key, process) WHERE ${OF_BUCKET} AND ${IS_OTHER}`;
const IS_INCOMING = '?6 IN (SELECT value FROM json_each(outer_pids))';
const MARGIN = `SELECT total(margin) AS margin FROM ${OPEN_CALLS} AND NOT ${IS_INCOMING}`;
/** The last parameter is the key without its trust. */
const BUDGET = `
  SELECT saved.*, past.used AS past_used, past.period_end_ms AS past_end_ms, (${MARGIN}) AS margin,
    (SELECT sum(held) FROM ${OPEN_CALLS} AND NOT ${IS_INCOMING}) AS held,
    (SELECT total(held) FROM ${OPEN_CALLS} AND ${IS_INCOMING}) AS incoming,
    EXISTS (SELECT 1 FROM open_call WHERE ${OF_BUCKET} AND process = ?4) AS has_own
  FROM (SELECT 1)
  LEFT JOIN bucket_use AS saved ON saved.rule_id = ?1 AND saved.kind = ?2 AND saved.key = ?3
  LEFT JOIN past_use AS past ON past.rule_id = ?1 AND past.kind = ?2 AND past.key = ?7`;

/** @throws Problem from any method if the file cannot be used. */
export class UsageStore {
  readonly rates: RateTable;
  readonly #file: SqliteFile;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #outerPids: string;
  #id: string | undefined;
  /** Identifies the content that this process has last seen. */
  #version: string | undefined;
  /** When this process last assumed that others may have died, and when it last wrote its own heartbeat. */
  #checkedMs = 0;
  #seenMs = 0;
  #hasSavedSincePruning = false;

  /**
   * `outerPids` are the sidecars that this process's calls also pass through. They ignore the reservations and margins
   * of those calls, or else a call would wait there for its own end.
   */
  constructor(file: SqliteFile, clock: Pick<Clock, 'wallMs'>, outerPids: readonly number[]) {
    this.rates = new RateTable(file);
    this.#file = file;
    this.#clock = clock;
    this.#outerPids = JSON.stringify(outerPids);
  }

  /**
   * Locks out other processes until `end`. Returns true if another process has written since the last step, or may have
   * died.
   */
  begin(): boolean {
    const file = this.#file;
    return this.#orRollBack(() => {
      file.begin();
      const version = `${file.connections} ${file.run('PRAGMA data_version')[0]?.data_version}`;
      if (version === this.#version && !this.#isStale(this.#checkedMs)) return false;
      [this.#version, this.#checkedMs] = [version, this.#clock.wallMs()];
      return true;
    });
  }

  /** Makes the next `begin` return true. Call it after this process has written outside a step. */
  invalidate(): void {
    this.#version = undefined;
  }

  budgetOf(name: BucketName): StoredBudget {
    const values = JSON.stringify(name.key.slice(1));
    const [row = {}] = this.#file.run(BUDGET, ...this.#toOpenValues(name), values);
    const saved = row.rule_id === null ? undefined : toRecord(row, this.#file);
    const past = { used: Number(row.past_used), periodEndMs: Number(row.past_end_ms) };
    return {
      saved,
      earlier: saved === undefined ? this.#findWithOtherTrust(name) : undefined,
      past: row.past_used === null ? undefined : past,
      held: row.held === null ? undefined : Number(row.held),
      margin: Number(row.margin),
      incoming: Number(row.incoming),
      hasOwn: row.has_own === 1,
    };
  }

  /** The slots of the open calls in other processes. */
  slotsOf(name: BucketName): number {
    return Number(this.#file.run(MARGIN, ...this.#toOpenValues(name))[0]?.margin);
  }

  /**
   * Yields the saved buckets of a rule in pages, overflow buckets first. An invalid row is skipped, and denies the calls
   * of its key later.
   */
  *bucketsOf({ id, shape }: LimitRule): Iterable<SavedBucket[]> {
    if (shape.windowMs === 0) return;
    const isBudget = shape.calendar !== undefined;
    for (const rows of this.#pagesOf('bucket_use', id))
      yield rows
        .flatMap((row) => parseRecord(row) ?? [])
        .map((saved) => ({ name: toName(saved), saved: isBudget ? saved : undefined }));
    if (isBudget) return;
    for (const rows of this.#pagesOf('rate_state', id))
      yield rows.flatMap((row) => parseRateName(row) ?? []).map((name) => ({ name, saved: undefined }));
  }

  /** Saves the records atomically and releases the lock. */
  end(records: readonly MachineRecord[]): void {
    const [file, wallMs] = [this.#file, this.#clock.wallMs()];
    this.#orRollBack(() => {
      for (const record of records) this.#save(record, wallMs);
      this.#hasSavedSincePruning ||= records.length > 0;
      if (this.#isStale(this.#seenMs)) {
        file.run('UPDATE open_call SET seen_ms = ? WHERE process = ?', wallMs, this.#self);
        this.#seenMs = wallMs;
        this.#prune(wallMs);
      }
      file.commit(records.length > 0);
    });
  }

  /** Removes this process's open calls. Their reservations count as used. */
  leave(): void {
    const [file, wallMs] = [this.#file, this.#clock.wallMs()];
    this.#orRollBack(() => {
      file.begin();
      file.run(
        `DELETE FROM open_call WHERE process = ? OR abs(? - seen_ms) > ${RETENTION_MS}`,
        this.#self,
        wallMs,
      );
      file.run('DELETE FROM open_margin WHERE process NOT IN (SELECT process FROM open_call)');
      this.#prune(wallMs);
      file.commit(false);
    });
  }

  /** Identifies this process's rows. It is generated lazily, so that a sidecar can start without loading node:crypto. */
  get #self(): string {
    this.#id ??= randomUUID();
    return this.#id;
  }

  #prune(wallMs: number): void {
    if (this.#hasSavedSincePruning) pruneUsage(this.#file, wallMs);
    this.#hasSavedSincePruning = false;
  }

  /** An agent's key is verified in a process that lists the agent, and unverified in any other. */
  #findWithOtherTrust(name: BucketName): StoredBudget['earlier'] {
    if (name.kind !== 'key' || !partsOfRule(name.ruleId).per.includes('agent')) return undefined;
    const key = name.key.with(0, name.key[0] === 'trusted' ? 'claimed' : 'trusted');
    return findRecord(this.#file, { ...name, key });
  }

  *#pagesOf(table: 'bucket_use' | 'rate_state', ruleId: string): Iterable<Row[]> {
    const sql = `SELECT * FROM ${table} WHERE rule_id = ? AND (kind, key) < (?, ?)
      ORDER BY kind DESC, key DESC LIMIT ${PAGE_ROWS}`;
    for (let last: Row | undefined = { kind: '~', key: '' }; last !== undefined;) {
      const rows = this.#file.run(sql, ruleId, String(last.kind), String(last.key));
      yield rows;
      last = rows[PAGE_ROWS - 1];
    }
  }

  #toOpenValues(name: BucketName): (string | number)[] {
    return [...toBucketValues(name), this.#self, this.#clock.wallMs(), process.pid];
  }

  #isStale(wallMs: number): boolean {
    return Math.abs(this.#clock.wallMs() - wallMs) >= SEEN_EVERY_MS;
  }

  #save(record: MachineRecord, wallMs: number): void {
    const { name } = record;
    switch (record.kind) {
      case 'budget': {
        const { used, extras, periodEndMs } = record.usage;
        if (used === 0 && extras === undefined && !Number.isFinite(periodEndMs))
          this.#file.run(`DELETE FROM bucket_use WHERE ${BUCKET_CONDITION}`, ...toBucketValues(name));
        else this.#file.run(UPSERT_MAX_QUOTA, ...toRow({ ...name, ...record.usage }));
        this.#saveOpen(name, record, wallMs);
        return;
      }
      case 'rate':
        this.rates.save(name, record.snapshot, record.ttlMs);
        return;
      case 'slots':
        this.#saveOpen(
          name,
          { held: record.slots > 0 ? 0 : undefined, margin: record.slots, isForwarded: record.slots > 0 },
          wallMs,
        );
    }
  }

  #saveOpen(name: BucketName, { held, margin, isForwarded }: OpenUsage, wallMs: number): void {
    const [file, own] = [this.#file, [...toBucketValues(name), this.#self]];
    if (held === undefined)
      file.run(`DELETE FROM open_call WHERE ${BUCKET_CONDITION} AND process = ?`, ...own);
    else file.run('INSERT OR REPLACE INTO open_call VALUES (?, ?, ?, ?, ?, ?)', ...own, held, wallMs);
    if (margin === 0 && !isForwarded)
      file.run(`DELETE FROM open_margin WHERE ${BUCKET_CONDITION} AND process = ?`, ...own);
    else
      file.run(
        'INSERT OR REPLACE INTO open_margin VALUES (?, ?, ?, ?, ?, ?)',
        ...own,
        margin,
        isForwarded ? this.#outerPids : '[]',
      );
  }

  #orRollBack<Result>(step: () => Result): Result {
    try {
      return step();
    } catch (error) {
      this.invalidate();
      this.#file.rollBack();
      throw error;
    }
  }
}

function toName({ ruleId, kind, key, payer }: BucketName): BucketName {
  return { ruleId, kind, key, payer };
}

// The saved rates, in the table `rate_state`. Its column `state` has the other fields of a `RateSnapshot`, as JSON.
// A different format of `RateSnapshot` needs a new table, because two versions may run at the same time.

import type { RateSnapshot } from '../../../core/bucket/rate-snapshot.ts';
import { isRefundSnapshot } from '../../../core/bucket/refund-history.ts';
import type { SavedUsage } from '../../../core/bucket/saved-usage.ts';
import { parseBucketName } from '../../../core/budgets/budget-name.ts';
import { parseJsonText } from '../../../core/common/json-text.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import type { BucketName } from '../../../core/key/key-name.ts';
import type { StoredRate } from '../../../core/key/machine-buckets.ts';
import { ReplacedRates } from '../../../core/key/replaced-rates.ts';
import type { Row, SqliteFile } from '../sqlite-file.ts';
import { BUCKET_CONDITION, findRecord, toBucketValues } from './usage-rows.ts';

/** Call the methods inside a transaction. They throw as those of `SqliteFile` do. */
export class RateTable {
  readonly #file: SqliteFile;
  #activeIds: ReadonlySet<string> = new Set();
  /** For each rate, the saved ids of its limit's earlier windows. */
  readonly #replaced = new Map<string, readonly string[]>();

  constructor(file: SqliteFile) {
    this.#file = file;
  }

  /** Call with the ids of all rules whenever they change. */
  activate(ids: ReadonlySet<string>): void {
    this.#activeIds = ids;
    this.#replaced.clear();
  }

  /** Throws a LostFile if the rate's row is invalid. */
  find(name: BucketName): StoredRate {
    const snapshot = this.snapshotOf(name);
    const replaced = this.#replaced.getOrInsertComputed(name.ruleId, (id) => this.#findReplaced(id));
    const earlier = [
      snapshot === undefined ? findRecord(this.#file, name) : undefined,
      ...replaced.map((ruleId) => this.usageOf({ ...name, ruleId })),
    ].flatMap((usage) => (usage !== undefined && usage.wallMs > (snapshot?.wallMs ?? 0) ? usage : []));
    const lastMark = snapshot?.mark ?? this.#file.run('SELECT max(mark) AS mark FROM rate_state')[0]?.mark;
    return { snapshot, earlier, lastMark: Number(lastMark) };
  }

  /** Saves a snapshot, and keeps it for at least `ttlMs`. */
  save(name: BucketName, { mark, wallMs, ...state }: RateSnapshot, ttlMs: number): void {
    const values = [
      ...toBucketValues(name),
      mark,
      wallMs,
      ttlMs,
      JSON.stringify({ ...state, payer: name.payer }),
    ];
    this.#file.run('INSERT OR REPLACE INTO rate_state VALUES (?, ?, ?, ?, ?, ?, ?)', ...values);
  }

  /** Throws a LostFile if the rate's row is invalid. */
  snapshotOf(name: BucketName): RateSnapshot | undefined {
    const [row] = this.#file.run(
      `SELECT * FROM rate_state WHERE ${BUCKET_CONDITION}`,
      ...toBucketValues(name),
    );
    const snapshot = row && parseSnapshot(row);
    if (row !== undefined && snapshot === undefined) throw this.#file.invalidRow();
    return snapshot;
  }

  /** The usage in the bucket's snapshot, or else in its row of `bucket_use`. */
  usageOf(name: BucketName): SavedUsage | undefined {
    const snapshot = this.snapshotOf(name);
    if (snapshot === undefined) return findRecord(this.#file, name);
    const { capacity, level, forgiven, wallMs } = snapshot;
    return { used: capacity - level + forgiven, wallMs, mostAllowed: capacity + forgiven, periodEndMs: 0 };
  }

  #findReplaced(id: string): string[] {
    const limit = id.slice(0, id.lastIndexOf('/') + 1);
    const ids = new Set<string>();
    // Jump from id to id in the primary key, because DISTINCT would visit every key. A window begins with a digit.
    for (const table of ['rate_state', 'bucket_use']) {
      const sql = `SELECT min(rule_id) AS id FROM ${table} WHERE rule_id > ? AND rule_id < ?`;
      const after = (last: string): unknown => this.#file.run(sql, last, `${limit}:`)[0]?.id;
      for (let next = after(limit); typeof next === 'string'; next = after(next)) ids.add(next);
    }
    return new ReplacedRates(ids.difference(this.#activeIds)).of(id);
  }
}

/** Returns the name of a row's bucket, or undefined if it is invalid. */
export function parseRateName({ rule_id: ruleId, kind, key, state }: Row): BucketName | undefined {
  const { payer = '' } = mapOf(parseJsonText(String(state)));
  return parseBucketName({ ruleId, kind, key: parseJsonText(String(key)), payer });
}

/** Returns the snapshot in a row, or undefined if it is invalid. */
export function parseSnapshot(row: Row): RateSnapshot | undefined {
  const fields = { ...mapOf(parseJsonText(String(row.state))), mark: row.mark, wallMs: row.wall_ms };
  return isSnapshot(fields) ? fields : undefined;
}

function isSnapshot(fields: Readonly<Record<string, unknown>>): fields is RateSnapshot {
  const { capacity, limit, level, fraction, forgiven, refunds, log = [] } = fields;
  return (
    areIntegers([capacity, limit, level, fraction, forgiven]) &&
    areIntegers(refunds) &&
    isRefundSnapshot(refunds) &&
    Array.isArray(log) &&
    log.every((charge) => areIntegers(charge) && charge.length === 3)
  );
}

function areIntegers(value: unknown): value is number[] {
  return Array.isArray(value) && value.every(Number.isInteger);
}

// Deletes the rows of `use.db` that no longer limit anything. Each call examines only the next few rows of each table,
// so its time does not grow with the file. The position is saved, so short runs also make progress.

import { UNSTEADY_MS } from '../../../core/bucket/wall-clock.ts';
import { MOST_IDLE_MS } from '../../../core/policy/rules/idle-rules.ts';
import type { SqliteFile } from '../sqlite-file.ts';

const ROWS_AT_ONCE = 1_000;

/** A full rate is kept this long, so that running processes see its last change. */
const FULL_RATE_MS = 60_000;

/** No rate takes this long to refill. */
const MAX_REFILL_MS = 400 * 86_400_000;

/**
 * The condition for deleting a row, by table. `now` is the wall-clock time. A clock that runs ahead can make a period
 * appear to have ended, so usage is judged by the time `trusted`. Ended periods stay unless the table `is_large`.
 */
const OBSOLETE = {
  // The threshold for idle keys is longer than any idle timeout. No running process may have their policy.
  bucket_use: `iif(period_end_ms = 0, wall_ms < trusted - ${MAX_REFILL_MS},
    (used = 0 AND extras IS NULL AND set_back IS NULL) OR (idle_end NOT NULL AND wall_ms < trusted - ${2 * MOST_IDLE_MS}) OR
    (is_large AND period_end_ms <= trusted
      AND used <= most_allowed + iif(json_valid(extras), ifnull(extras ->> '$.extras.units', 0), 0)))`,
  // The row with the last mark stays, so that marks never restart.
  rate_state: `abs(now - wall_ms) > ttl_ms + ${FULL_RATE_MS} AND mark < (SELECT max(mark) FROM rate_state)`,
  past_use: 'is_large AND period_end_ms <= trusted',
  unassigned_use: 'is_large AND period_end_ms <= trusted',
};

const NAME = 'rule_id, kind, key';
const START = ['', '', ''];

/** Call it in a transaction. */
export function pruneUsage(file: SqliteFile, wallMs: number): void {
  const trustedMs = advanceTrustedTime(file, wallMs);
  for (const [table, isObsolete] of Object.entries(OBSOLETE)) {
    const [cursor] = file.run(`DELETE FROM prune_cursor WHERE name = ? RETURNING ${NAME}`, table);
    const after = cursor === undefined ? START : Object.values(cursor);
    const next = `FROM ${table} WHERE (${NAME}) > (?, ?, ?) ORDER BY ${NAME}`;
    const [last] = file.run(`SELECT ${NAME} ${next} LIMIT 1 OFFSET ${ROWS_AT_ONCE - 1}`, ...after);
    if (last !== undefined)
      file.run('INSERT INTO prune_cursor VALUES (?, ?, ?, ?)', table, ...Object.values(last));
    file.run(
      `DELETE FROM ${table} WHERE (${NAME}) IN (
        SELECT ${NAME} FROM (SELECT *, ? AS now, ? AS trusted, ? AS is_large ${next} LIMIT ${ROWS_AT_ONCE})
        WHERE ${isObsolete})`,
      wallMs,
      trustedMs,
      Number((cursor ?? last) !== undefined),
      ...after,
    );
  }
}

/**
 * Returns a time that has passed even if the clock has just jumped ahead: an earlier reading, after which the clock has
 * advanced by a day without being set back. The readings are saved, because most runs are shorter than that.
 */
function advanceTrustedTime(file: SqliteFile, wallMs: number): number {
  const [row] = file.run('SELECT * FROM prune_clock');
  const seenMs = Number(row?.seen_ms ?? Number.POSITIVE_INFINITY);
  const trustedMs = Number(row?.trusted_ms ?? 0);
  if (wallMs >= seenMs && wallMs < seenMs + UNSTEADY_MS) return trustedMs;
  const nextMs = wallMs < seenMs ? Math.min(trustedMs, wallMs) : seenMs;
  file.run('REPLACE INTO prune_clock VALUES (1, ?, ?)', wallMs, nextMs);
  return nextMs;
}

// Deletes the rows of `use.db` that no longer limit anything. Each call examines only the next few rows of each table,
// so its time does not grow with the file. The position is saved, so short runs also make progress.

import { MOST_IDLE_MS } from '../../../core/policy/rules/idle-rules.ts';
import type { SqliteFile } from '../sqlite-file.ts';

const ROWS_AT_ONCE = 1_000;

/** A full rate is kept this long, so that running processes see its last change. */
const FULL_RATE_MS = 60_000;

/** No rate takes this long to refill. */
const MAX_REFILL_MS = 400 * 86_400_000;

/**
 * The condition for deleting a row, by table. `now` is the wall-clock time. Ended periods are deleted only from a table
 * that `is_large`, because a clock that runs ahead can make a period appear to have ended.
 */
const OBSOLETE = {
  // The threshold for idle keys is longer than any idle timeout. No running process may have their policy.
  bucket_use: `iif(period_end_ms = 0, wall_ms < now - ${MAX_REFILL_MS},
    (used = 0 AND extras IS NULL AND set_back IS NULL) OR (idle_end NOT NULL AND wall_ms < now - ${2 * MOST_IDLE_MS}) OR
    (is_large AND period_end_ms <= now
      AND used <= most_allowed + iif(json_valid(extras), ifnull(extras ->> '$.extras.units', 0), 0)))`,
  // The row with the last mark stays, so that marks never restart.
  rate_state: `abs(now - wall_ms) > ttl_ms + ${FULL_RATE_MS} AND mark < (SELECT max(mark) FROM rate_state)`,
  past_use: 'is_large AND period_end_ms <= now',
  unassigned_use: 'is_large AND period_end_ms <= now',
};

const NAME = 'rule_id, kind, key';
const START = ['', '', ''];

/** Call it in a transaction. */
export function pruneUsage(file: SqliteFile, wallMs: number): void {
  for (const [table, isObsolete] of Object.entries(OBSOLETE)) {
    const [cursor] = file.run(`DELETE FROM prune_cursor WHERE name = ? RETURNING ${NAME}`, table);
    const after = cursor === undefined ? START : Object.values(cursor);
    const next = `FROM ${table} WHERE (${NAME}) > (?, ?, ?) ORDER BY ${NAME}`;
    const [last] = file.run(`SELECT ${NAME} ${next} LIMIT 1 OFFSET ${ROWS_AT_ONCE - 1}`, ...after);
    if (last !== undefined)
      file.run('INSERT INTO prune_cursor VALUES (?, ?, ?, ?)', table, ...Object.values(last));
    file.run(
      `DELETE FROM ${table} WHERE (${NAME}) IN (
        SELECT ${NAME} FROM (SELECT *, ? AS now, ? AS is_large ${next} LIMIT ${ROWS_AT_ONCE}) WHERE ${isObsolete})`,
      wallMs,
      Number((cursor ?? last) !== undefined),
      ...after,
    );
  }
}

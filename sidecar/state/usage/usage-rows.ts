// Converts between usage records and the rows of the table `bucket_use`.

import { isSetBack } from '../../../core/bucket/budget-period.ts';
import type { IdleEnd } from '../../../core/bucket/saved-usage.ts';
import { isExtras, isSkippedUsage } from '../../../core/budgets/change-extras.ts';
import { isIdleEnd } from '../../../core/chain/idle-budgets.ts';
import { parseJsonText } from '../../../core/common/json-text.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import type { BucketName, UsageRecord } from '../../../core/key/durable-usage.ts';
import type { Row, SqliteFile } from '../sqlite-file.ts';

/** Selects the rows of one bucket, in any table. Bind `toBucketValues`. */
export const BUCKET_CONDITION = 'rule_id = ? AND kind = ? AND key = ?';

/** Writes the values of `toRow`. */
export const UPSERT = `
  INSERT INTO bucket_use (rule_id, kind, key, payer, used, wall_ms, most_allowed, period_end_ms, extras, idle_end,
    set_back)
  VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
  ON CONFLICT DO UPDATE SET payer = excluded.payer, used = excluded.used, wall_ms = excluded.wall_ms,
    most_allowed = excluded.most_allowed, period_end_ms = excluded.period_end_ms, extras = excluded.extras,
    idle_end = excluded.idle_end, set_back = excluded.set_back
`;

/** The values of the columns `rule_id`, `kind` and `key`. */
export function toBucketValues({ ruleId, kind, key }: BucketName): [string, string, string] {
  return [ruleId, kind, JSON.stringify(key)];
}

/** Reads the record of one bucket. Throws as `toRecord` does. */
export function findRecord(file: SqliteFile, name: BucketName): UsageRecord | undefined {
  const [row] = file.run(`SELECT * FROM bucket_use WHERE ${BUCKET_CONDITION}`, ...toBucketValues(name));
  return row && toRecord(row, file);
}

/** The values of a row, in the order of its columns. */
export function toRow(record: UsageRecord): (string | number | null)[] {
  const { payer, used, wallMs, mostAllowed, periodEndMs, needed, setBack, skipped } = record;
  // Save the period's end time along with the top-ups and the need, because an older Flyball version may move the row to the next
  // period.
  const extras =
    (record.extras ?? needed)
      ? JSON.stringify({ until: String(periodEndMs), extras: record.extras, needed })
      : null;
  const savedMs = Math.floor(wallMs);
  const idleEnd = record.idleEnd ? JSON.stringify({ savedMs, end: record.idleEnd }) : null;
  const jumps = (setBack ?? skipped) ? JSON.stringify({ savedMs, setBack, skipped }) : null;
  return [...toBucketValues(record), payer, used, savedMs, mostAllowed, periodEndMs, extras, idleEnd, jumps];
}

/**
 * Converts a row of `file` to a record.
 * @throws LostFile if the row is invalid.
 */
export function toRecord(row: Row, file: SqliteFile): UsageRecord {
  const record = parseRecord(row);
  if (record === undefined) throw file.invalidRow();
  return record;
}

/** Returns the record in a row, or undefined if it is invalid. The table already enforces the column types. */
export function parseRecord(row: Row): UsageRecord | undefined {
  const key = parseKey(String(row.key));
  const numbers = [row.used, row.wall_ms, row.most_allowed, row.period_end_ms].map(Number);
  const [used = Number.NaN, wallMs = Number.NaN, mostAllowed = Number.NaN, periodEndMs = Number.NaN] =
    numbers;
  if (key === undefined || numbers.some(Number.isNaN) || used < 0) return undefined;
  const idleEnd = parseIdleEnd(row.idle_end, wallMs);
  return {
    ruleId: String(row.rule_id),
    kind: row.kind as BucketName['kind'], // The table schema guarantees this.
    key,
    payer: String(row.payer),
    used,
    wallMs,
    mostAllowed,
    periodEndMs,
    ...parseExtras(row.extras, periodEndMs),
    ...(idleEnd && { idleEnd }),
    ...parseJumps(row.set_back, wallMs),
  };
}

/** Parses the saved top-ups and need, ignoring any that are unreadable or belong to another period. */
function parseExtras(text: unknown, periodEndMs: number): Pick<UsageRecord, 'extras' | 'needed'> {
  const { until, extras, needed } = mapOf(typeof text === 'string' ? parseJsonText(text) : undefined);
  if (until !== String(periodEndMs)) return {};
  return { ...(isExtras(extras) && { extras }), ...(typeof needed === 'number' && { needed }) };
}

/**
 * Parses the saved idle expiry. Returns undefined if an older Flyball version has written the row since then, because
 * that version does not update the expiry.
 */
function parseIdleEnd(text: unknown, wallMs: number): IdleEnd | undefined {
  const { savedMs, end } = mapOf(typeof text === 'string' ? parseJsonText(text) : undefined);
  return savedMs === wallMs && isIdleEnd(end) ? end : undefined;
}

/** Parses what clock jumps have left. Returns nothing if an older version has since written the row. */
function parseJumps(text: unknown, wallMs: number): Pick<UsageRecord, 'setBack' | 'skipped'> {
  const { savedMs, setBack, skipped } = mapOf(typeof text === 'string' ? parseJsonText(text) : undefined);
  if (savedMs !== wallMs) return {};
  return { ...(isSetBack(setBack) && { setBack }), ...(isSkippedUsage(skipped) && { skipped }) };
}

function parseKey(text: string): readonly string[] | undefined {
  const key = parseJsonText(text);
  return Array.isArray(key) && key.every((part) => typeof part === 'string') ? key : undefined;
}

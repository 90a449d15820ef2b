// The schema and SQL statements for the usage history (format 8 in docs/reference/compatibility.md).

import { DAY_MS } from '../../core/common/time-units.ts';
import {
  AMOUNTS,
  CACHE_AMOUNTS,
  CAUSE_AMOUNTS,
  CAUSE_COLUMNS,
  CUSTOM_COLUMNS,
  DIMENSIONS,
  type HourSum,
  LOCAL_COLUMNS,
  MEASURES,
  OTHERS,
  TIMES,
} from '../../core/history/hour-sum.ts';
import type { HistoryQuery, Span } from '../../core/history/usage-history.ts';
import type { EarlierFormat, SqlFile, SqlStep } from './sql-thread.ts';

const KEY = ['hourMs', ...DIMENSIONS] as const;
const COLUMNS = [...KEY, ...MEASURES] as const;

/** Quotes a column's name, because `limit` is a keyword. */
const quote = (name: string): string => `"${name}"`;

const SUM_TABLE = `
  CREATE TABLE hour_sum (
    hourMs INTEGER NOT NULL,
    ${DIMENSIONS.map((name) => `${quote(name)} TEXT NOT NULL`)},
    ${MEASURES.map((name) => `${name} REAL NOT NULL`)},
    PRIMARY KEY (${KEY.map(quote)})
  ) STRICT, WITHOUT ROWID;`;

/** Returns the SQL default for a column that an older format lacks. */
function defaultOf(name: string): string {
  if (name === 'cacheUnknownTokens') return 'inputTokens';
  return MEASURES.some((measure) => measure === name) ? '0.0' : "''";
}

/**
 * Describes an earlier format that lacks these columns. Its primary key may differ, so the migration copies the table.
 * Its days are marked as final, so that they lose no detail.
 */
function lacking(missing: readonly string[]): EarlierFormat {
  const select = `SELECT ${COLUMNS.map((name) => (missing.includes(name) ? `${defaultOf(name)} AS ${quote(name)}` : quote(name)))}`;
  return {
    migration: `ALTER TABLE hour_sum RENAME TO earlier; ${SUM_TABLE}
      INSERT INTO hour_sum ${select} FROM earlier; DROP TABLE earlier; UPDATE hour SET grain = 1;`,
    views: `CREATE TEMP VIEW hour_sum AS ${select} FROM main.hour_sum;`,
  };
}

const SINCE_FORMAT_8 = [...CAUSE_COLUMNS, ...CAUSE_AMOUNTS];

const SINCE_FORMAT_5 = [
  ...SINCE_FORMAT_8,
  ...LOCAL_COLUMNS,
  ...TIMES,
  'subscriptionMicros',
  'cacheWriteTokens',
  'unpricedCalls',
];

/** The format of the history file. `hour.grain` is 0 until the hour's day has been reduced to its final size. */
export const FORMAT: Omit<SqlFile, 'path' | 'waitMs'> = {
  // "Flyh" in ASCII.
  applicationId: 0x46_6c_79_68,
  version: 8,
  schema: `${SUM_TABLE}
    CREATE TABLE hour (hourMs INTEGER PRIMARY KEY, revision INTEGER NOT NULL, grain INTEGER NOT NULL) STRICT;`,
  earlier: {
    1: lacking([...SINCE_FORMAT_5, ...CACHE_AMOUNTS, ...CUSTOM_COLUMNS, 'guessedMicros']),
    2: lacking([...SINCE_FORMAT_5, ...CACHE_AMOUNTS, ...CUSTOM_COLUMNS]),
    3: lacking([...SINCE_FORMAT_5, ...CACHE_AMOUNTS]),
    4: lacking(SINCE_FORMAT_5),
    5: lacking([...SINCE_FORMAT_8, 'policies', 'unpricedCalls']),
    6: lacking([...SINCE_FORMAT_8, 'unpricedCalls']),
    7: lacking(SINCE_FORMAT_8),
  },
};

/** `addAmounts` in SQL. */
const ADD_UP = `ON CONFLICT DO UPDATE SET ${AMOUNTS.map((name) => `${name} = ${name} + excluded.${name}`)},
  firstMs = iif(firstMs = 0 OR excluded.firstMs BETWEEN 1 AND firstMs, excluded.firstMs, firstMs),
  lastMs = max(lastMs, excluded.lastMs)`;
const SUMS = `${AMOUNTS.map((name) => `total(${name}) AS ${name}`)},
  coalesce(min(nullif(firstMs, 0)), 0) AS firstMs, max(lastMs) AS lastMs`;
const IN_SPAN = 'hourMs >= ? AND hourMs < ?';
const TOUCH =
  'INSERT INTO hour VALUES (?, 1, 0) ON CONFLICT DO UPDATE SET revision = revision + 1, grain = 0';

export function toAdding(sums: readonly HourSum[]): SqlStep[] {
  return [
    {
      sql: `INSERT INTO hour_sum VALUES (${COLUMNS.map(() => '?')}) ${ADD_UP}`,
      values: sums.map((sum) => COLUMNS.map((name) => sum[name])),
    },
    { sql: TOUCH, values: [...new Set(sums.map(({ hourMs }) => hourMs))].map((hourMs) => [hourMs]) },
  ];
}

/** Builds the steps of a query. The last step returns the rows. The transaction must be rolled back. */
export function toQuerying({ fromMs, toMs, by, where = {} }: HistoryQuery): SqlStep[] {
  const groups = KEY.filter((name) => by.includes(name)).map(quote);
  const named = DIMENSIONS.filter((name) => where[name] !== undefined);
  const conditions = [IN_SPAN, ...named.map((name) => `${quote(name)} IN (SELECT value FROM json_each(?))`)];
  const rows = `FROM hour_sum WHERE ${conditions.join(' AND ')}`;
  const values = [[fromMs, toMs, ...named.map((name) => JSON.stringify(where[name]))]];
  if (groups.length === 0) return [{ sql: `SELECT ${SUMS} ${rows} HAVING count(*) > 0`, values }];
  return [
    ...toGrouping('temp.grouped', groups, { sql: `SELECT ${[...groups, ...MEASURES]} ${rows}`, values }),
    { sql: 'SELECT * FROM temp.grouped' },
  ];
}

/** Aggregates the selected rows into a new table. GROUP BY would first sort a copy of all of them in memory. */
function toGrouping(table: string, key: readonly string[], select: SqlStep): SqlStep[] {
  return [
    {
      sql: `CREATE TABLE ${table} (${[...key, ...MEASURES.map((name) => `${name} REAL`)]}, PRIMARY KEY (${key})) WITHOUT ROWID`,
    },
    { ...select, sql: `INSERT OR FAIL INTO ${table} ${select.sql} ${ADD_UP}` },
  ];
}

/** Builds a query that returns one row per time span. Each row sums the revision numbers of the hours in that span. */
export function toRevisions(spans: readonly Span[]): SqlStep {
  return {
    sql: `SELECT total(revision) AS revision FROM hour WHERE ${IN_SPAN}`,
    values: spans.map(({ fromMs, toMs }) => [fromMs, toMs]),
  };
}

/** Selects one row per UTC day, oldest first. */
export const DAYS: SqlStep = {
  sql: `SELECT hourMs - hourMs % ${DAY_MS} AS dayMs, min(grain) AS grain FROM hour GROUP BY 1 ORDER BY 1`,
};

/** Builds a query that returns one row, with the `count` of sums in the span and its `revision`. */
export function toCounting({ fromMs, toMs }: Span): SqlStep {
  return {
    sql: `SELECT count(*) AS count, (SELECT total(revision) FROM hour WHERE ${IN_SPAN}) AS revision
      FROM hour_sum WHERE ${IN_SPAN}`,
    values: [[fromMs, toMs, fromMs, toMs]],
  };
}

/** Builds a query that returns the sums in the span as they are stored. */
export function toListing({ fromMs, toMs }: Span): SqlStep {
  return { sql: `SELECT * FROM hour_sum WHERE ${IN_SPAN}`, values: [[fromMs, toMs]] };
}

export function toForgetting(beforeMs: number): SqlStep[] {
  return ['hour_sum', 'hour'].map((table) => ({
    sql: `DELETE FROM ${table} WHERE hourMs < ?`,
    values: [[beforeMs]],
  }));
}

/** Merges all sessions in the span, without reading its rows into memory. */
export function toMergingSessions({ fromMs, toMs }: Span): SqlStep[] {
  const key = KEY.map((name) =>
    name === 'session' || name === 'client' ? `iif(${name} = '', '', '${OTHERS}')` : quote(name),
  );
  const values = [[fromMs, toMs]];
  const select = { sql: `SELECT ${[...key, ...MEASURES]} FROM hour_sum WHERE ${IN_SPAN}`, values };
  return [
    // Use an on-disk table, because a temporary table lives in memory and may be nearly as large as the span's data.
    ...toGrouping('coarse', KEY.map(quote), select),
    { sql: `DELETE FROM hour_sum WHERE ${IN_SPAN}`, values },
    { sql: 'INSERT OR FAIL INTO hour_sum SELECT * FROM coarse' },
    { sql: 'DROP TABLE coarse' },
    { sql: `UPDATE hour SET revision = revision + 1 WHERE ${IN_SPAN}`, values },
  ];
}

/** Replaces the sums in the span. The transaction fails if the span no longer has this revision. */
export function toReplacing({ fromMs, toMs }: Span, revision: number, sums: readonly HourSum[]): SqlStep[] {
  const values = [[fromMs, toMs]];
  return [
    {
      // The row violates a constraint, so inserting it aborts the transaction.
      sql: `INSERT INTO hour SELECT 0, NULL, NULL WHERE (SELECT total(revision) FROM hour WHERE ${IN_SPAN}) != ?`,
      values: [[fromMs, toMs, revision]],
    },
    { sql: `DELETE FROM hour_sum WHERE ${IN_SPAN}`, values },
    { sql: `UPDATE hour SET revision = revision + 1 WHERE ${IN_SPAN}`, values },
    ...toAdding(sums),
  ];
}

/** Marks the day as reduced to its final size, until more sums are added to it. */
export function toFinishing({ fromMs, toMs }: Span): SqlStep {
  return { sql: `UPDATE hour SET grain = 1 WHERE ${IN_SPAN}`, values: [[fromMs, toMs]] };
}

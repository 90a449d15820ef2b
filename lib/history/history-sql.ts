// The schema and SQL statements for the usage history (format 7 in docs/reference/compatibility.md).

import { DAY_MS } from '../../core/common/time-units.ts';
import {
  AMOUNTS,
  CACHE_AMOUNTS,
  CUSTOM_COLUMNS,
  DIMENSIONS,
  type Dimension,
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

const SUM_TABLE = `
  CREATE TABLE hour_sum (
    hourMs INTEGER NOT NULL,
    ${DIMENSIONS.map((name) => `${name} TEXT NOT NULL`)},
    ${MEASURES.map((name) => `${name} REAL NOT NULL`)},
    PRIMARY KEY (${KEY})
  ) STRICT, WITHOUT ROWID;`;

/** Returns the SQL default for a column that an older format lacks. */
function defaultOf(name: string): string {
  if (name === 'cacheUnknownTokens') return 'inputTokens';
  return MEASURES.some((measure) => measure === name) ? '0.0' : "''";
}

/**
 * Describes an earlier format that lacks these columns. Its primary key may differ, so the migration copies the table.
 */
function lacking(missing: readonly string[]): EarlierFormat {
  const select = `SELECT ${COLUMNS.map((name) => (missing.includes(name) ? `${defaultOf(name)} AS ${name}` : name))}`;
  return {
    migration: `ALTER TABLE hour_sum RENAME TO earlier; ${SUM_TABLE}
      INSERT INTO hour_sum ${select} FROM earlier; DROP TABLE earlier;`,
    views: `CREATE TEMP VIEW hour_sum AS ${select} FROM main.hour_sum;`,
  };
}

const SINCE_FORMAT_5 = [
  ...LOCAL_COLUMNS,
  ...TIMES,
  'subscriptionMicros',
  'cacheWriteTokens',
  'unpricedCalls',
];

/** The format of the history file. `hour.grain` is the number of `GRAINS` steps applied to that hour. */
export const FORMAT: Omit<SqlFile, 'path' | 'waitMs'> = {
  // "Flyh" in ASCII.
  applicationId: 0x46_6c_79_68,
  version: 7,
  schema: `${SUM_TABLE}
    CREATE TABLE hour (hourMs INTEGER PRIMARY KEY, revision INTEGER NOT NULL, grain INTEGER NOT NULL) STRICT;`,
  earlier: {
    1: lacking([...SINCE_FORMAT_5, ...CACHE_AMOUNTS, ...CUSTOM_COLUMNS, 'guessedMicros']),
    2: lacking([...SINCE_FORMAT_5, ...CACHE_AMOUNTS, ...CUSTOM_COLUMNS]),
    3: lacking([...SINCE_FORMAT_5, ...CACHE_AMOUNTS]),
    4: lacking(SINCE_FORMAT_5),
    5: lacking(['policies', 'unpricedCalls']),
    6: lacking(['unpricedCalls']),
  },
};

/**
 * The downsampling steps that are applied to a day, in order, as it ages or space runs low. When a day's hours are
 * merged, they are stored under noon, which falls on the same date in nearly every time zone.
 */
export const GRAINS: readonly {
  readonly afterDays: number;
  readonly joins: readonly (Dimension | 'hourMs')[];
}[] = [
  { afterDays: 62, joins: ['session', 'client'] },
  { afterDays: 100, joins: ['hourMs'] },
  { afterDays: Number.POSITIVE_INFINITY, joins: ['user', 'tool', 'tags'] },
  { afterDays: Number.POSITIVE_INFINITY, joins: ['agent', 'project', 'policies'] },
  { afterDays: Number.POSITIVE_INFINITY, joins: ['claims'] },
];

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
  const groups = KEY.filter((name) => by.includes(name));
  const named = DIMENSIONS.filter((name) => where[name] !== undefined);
  const conditions = [IN_SPAN, ...named.map((name) => `${name} IN (SELECT value FROM json_each(?))`)];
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

export const ROW_COUNT: SqlStep = { sql: 'SELECT count(*) AS count FROM hour_sum' };

export function toForgetting(beforeMs: number): SqlStep[] {
  return ['hour_sum', 'hour'].map((table) => ({
    sql: `DELETE FROM ${table} WHERE hourMs < ?`,
    values: [[beforeMs]],
  }));
}

/** Applies the first `grain` steps of `GRAINS` to a UTC day, preserving its totals. */
export function toCoarsening(dayMs: number, grain: number): SqlStep[] {
  const joined = GRAINS.slice(0, grain).flatMap(({ joins }) => joins);
  const noonMs = dayMs + DAY_MS / 2;
  const key = KEY.map((name) => {
    if (!joined.includes(name)) return name;
    return name === 'hourMs' ? String(noonMs) : `iif(${name} = '', '', '${OTHERS}')`;
  });
  const values = [[dayMs, dayMs + DAY_MS]];
  const select = { sql: `SELECT ${[...key, ...MEASURES]} FROM hour_sum WHERE ${IN_SPAN}`, values };
  return [
    // Use an on-disk table, because a temporary table lives in memory and may be nearly as large as the day's data.
    ...toGrouping('coarse', KEY, select),
    { sql: `DELETE FROM hour_sum WHERE ${IN_SPAN}`, values },
    { sql: 'INSERT OR FAIL INTO hour_sum SELECT * FROM coarse' },
    { sql: 'DROP TABLE coarse' },
    ...(joined.includes('hourMs') ? [{ sql: TOUCH, values: [[noonMs]] }] : []),
    { sql: `UPDATE hour SET revision = revision + 1, grain = ${grain} WHERE ${IN_SPAN}`, values },
  ];
}

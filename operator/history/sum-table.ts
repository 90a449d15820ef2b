// Usage sums in columns, with each name stored once. This is their form in etcd and in the query cache.

import { HOUR_MS } from '../../core/common/time-units.ts';
import {
  AMOUNTS,
  CAUSE_COLUMNS,
  CUSTOM_COLUMNS,
  type Dimension,
  type HourSum,
  NAME_COLUMNS,
} from '../../core/history/hour-sum.ts';

type Column = Dimension | (typeof AMOUNTS)[number] | 'hour' | 'start' | 'seconds';

/**
 * A columnar table of usage sums. Empty CUSTOM_COLUMNS and CAUSE_COLUMNS are omitted. Tables from earlier versions lack
 * those, `guessedMicros`, CACHE_AMOUNTS, `subscriptionMicros`, `cacheWriteTokens`, `unpricedCalls`, CAUSE_AMOUNTS and
 * the times. No table has LOCAL_COLUMNS.
 */
export type SumTable = {
  readonly names: Readonly<Partial<Record<Dimension, readonly string[]>>>;
  /**
   * The columns. A dimension's column contains indexes into `names`. An index of -1 refers to the next name that has
   * not appeared yet. `hour` counts from 1970. The times are stored as small numbers, which compress well: `start` is
   * in seconds from the hour, and `seconds` is the duration, or -1 if the times are unknown.
   */
  readonly columns: Readonly<Partial<Record<Column, readonly number[]>>> & {
    readonly hour: readonly number[];
  };
};

export function toTable(sums: readonly HourSum[]): SumTable {
  const names: Partial<Record<Dimension, string[]>> = {};
  const columns: Partial<Record<Column, number[]>> = { hour: sums.map(({ hourMs }) => hourMs / HOUR_MS) };
  for (const name of AMOUNTS) columns[name] = sums.map((sum) => sum[name]);
  const toSeconds = (ms: number): number => Math.floor(ms / 1_000);
  columns.start = sums.map(({ firstMs, hourMs }) => firstMs && toSeconds(firstMs - hourMs));
  columns.seconds = sums.map(({ firstMs, lastMs }) =>
    firstMs ? toSeconds(lastMs) - toSeconds(firstMs) : -1,
  );
  const optional = [...CUSTOM_COLUMNS, ...CAUSE_COLUMNS].filter((name) =>
    sums.some((sum) => sum[name] !== ''),
  );
  for (const name of [...NAME_COLUMNS, ...optional]) {
    const positions = new Map<string, number>();
    columns[name] = sums.map((sum) => {
      const known = positions.get(sum[name]);
      if (known === undefined) positions.set(sum[name], positions.size);
      return known ?? -1;
    });
    names[name] = [...positions.keys()];
  }
  return { names, columns } as SumTable; // The cast is safe: `hour` was filled above.
}

/** Converts a table back to rows, in the order in which they were passed to `toTable`. */
export function toSums({ names, columns }: SumTable): HourSum[] {
  const text = (name: Dimension): ((row: number) => string) => {
    let next = 0;
    const values = columns[name]?.map((at) => names[name]?.[at < 0 ? next++ : at]);
    return (row) => values?.[row] ?? '';
  };
  const [namespace, agent, user, session] = [text('namespace'), text('agent'), text('user'), text('session')];
  const [tool, model, upstream] = [text('tool'), text('model'), text('upstream')];
  const [labels, claims, tags] = [text('labels'), text('claims'), text('tags')];
  const [reason, limit] = [text('reason'), text('limit')];
  const amount = (column: readonly number[] | undefined, row: number): number => column?.[row] ?? 0;
  const timeAfter = (seconds: number, hour: number, row: number): number =>
    (columns.seconds?.[row] ?? -1) < 0 ? 0 : hour * HOUR_MS + (amount(columns.start, row) + seconds) * 1_000;
  // Use a single object literal: rows built field by field are several times slower to create and read.
  return columns.hour.map((hour, row) => ({
    hourMs: hour * HOUR_MS,
    namespace: namespace(row),
    agent: agent(row),
    user: user(row),
    session: session(row),
    tool: tool(row),
    model: model(row),
    upstream: upstream(row),
    labels: labels(row),
    claims: claims(row),
    tags: tags(row),
    project: '',
    client: '',
    policies: '',
    reason: reason(row),
    limit: limit(row),
    calls: amount(columns.calls, row),
    held: amount(columns.held, row),
    denied: amount(columns.denied, row),
    askedTools: amount(columns.askedTools, row),
    inputTokens: amount(columns.inputTokens, row),
    outputTokens: amount(columns.outputTokens, row),
    spendMicros: amount(columns.spendMicros, row),
    guessedMicros: amount(columns.guessedMicros, row),
    cacheReadTokens: amount(columns.cacheReadTokens, row),
    cacheUnknownTokens: amount(columns.cacheUnknownTokens ?? columns.inputTokens, row),
    cacheLostMicros: amount(columns.cacheLostMicros, row),
    subscriptionMicros: amount(columns.subscriptionMicros, row),
    cacheWriteTokens: amount(columns.cacheWriteTokens, row),
    unpricedCalls: amount(columns.unpricedCalls, row),
    shadowDenied: amount(columns.shadowDenied, row),
    longHolds: amount(columns.longHolds, row),
    heldMs: amount(columns.heldMs, row),
    firstMs: timeAfter(0, hour, row),
    lastMs: timeAfter(amount(columns.seconds, row), hour, row),
  }));
}

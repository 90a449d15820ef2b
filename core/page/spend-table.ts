// The spend table: the rows of one grouping, searched, ordered and paginated.

import type { HistoryRow, Span } from '../history/usage-history.ts';
import type { AgentState, Grouping, LimitRow, ORDERS, RowsReply, SpendRow } from './page-api.ts';
import type { Scene } from './scene.ts';
import { SUMMARY_COLUMNS, toSessionSummary } from './session-summary.ts';
import { shareOf } from './shown-limits.ts';
import { toNameKey } from './viewer-context.ts';

export const PAGE_ROWS = 50;

/** Days before today that a row shows. */
export const PAST_DAYS = 13;

/** The history rows behind a row, if it is a session. They are summarized only if the row is shown. */
type SessionRows = readonly HistoryRow[] | undefined;

/** A row's spend before today. `namespace` is '' unless the name is an agent. */
export type PastSpend = {
  readonly namespace: string;
  readonly name: string;
  readonly days: number[];
  month: number;
  guessedInWeek: number;
  guessedInMonth: number;
  unpricedInWeek: number;
  unpricedInMonth: number;
  subscriptionInWeek: number;
  subscriptionInMonth: number;
  sessionRows: SessionRows;
};

/** A row's usage in one time span. */
export type SpanUsage = Pick<SpendRow, 'namespace' | 'name' | 'calls' | 'denied'> & {
  readonly spent: number;
  readonly guessed: number;
  readonly unpriced: number;
  readonly subscription: number;
  readonly sessionRows?: SessionRows;
};

export type Tally = Pick<
  SpendRow,
  | 'namespace'
  | 'name'
  | 'today'
  | 'week'
  | 'month'
  | 'calls'
  | 'denied'
  | 'guessed'
  | 'unpriced'
  | 'subscription'
> & {
  readonly past: readonly number[];
  readonly sessionRows?: SessionRows;
};

export type RowsQuery = {
  readonly by: Grouping;
  readonly order: (typeof ORDERS)[number];
  readonly isDescending: boolean;
  readonly search: string;
  /** The days that the viewer has chosen, if any. */
  readonly range?: Span | undefined;
  /** The number of rows to skip. */
  readonly offset: number;
};

/** The index in the list of past days at which the last 7 days begin. */
const WEEK_START = PAST_DAYS - 6;

const NO_DAYS: readonly number[] = new Array(PAST_DAYS).fill(0);
const STATES: readonly AgentState[] = ['asks', 'stopped', 'denied', 'partly', 'held', 'running', 'idle'];

/**
 * Adds the usage of a past time span to the rows, which are keyed by `toNameKey`. If the span is one of the last
 * PAST_DAYS days, `day` is its index.
 */
export function addPast(
  rows: Map<string, PastSpend>,
  usages: readonly SpanUsage[],
  { day, isInMonth }: { readonly day: number | undefined; readonly isInMonth: boolean },
): void {
  for (const { namespace, name, spent, guessed, unpriced, subscription, sessionRows } of usages) {
    const place = toNameKey(namespace, name);
    const row = rows.getOrInsertComputed(place, () => ({
      namespace,
      name,
      days: [...NO_DAYS],
      month: 0,
      guessedInWeek: 0,
      guessedInMonth: 0,
      unpricedInWeek: 0,
      unpricedInMonth: 0,
      subscriptionInWeek: 0,
      subscriptionInMonth: 0,
      sessionRows: undefined,
    }));
    if (day !== undefined) row.days[day] = spent;
    row.sessionRows = concat(row.sessionRows, sessionRows);
    if (day !== undefined && day >= WEEK_START) {
      row.guessedInWeek += guessed;
      row.unpricedInWeek += unpriced;
      row.subscriptionInWeek += subscription;
    }
    if (isInMonth) {
      row.month += spent;
      row.guessedInMonth += guessed;
      row.unpricedInMonth += unpriced;
      row.subscriptionInMonth += subscription;
    }
  }
}

function concat(a: SessionRows, b: SessionRows): SessionRows {
  return a && b ? [...a, ...b] : (a ?? b);
}

/** One tally for each name in `past` or `today`. */
export function toTallies(
  past: ReadonlyMap<string, PastSpend>,
  today: readonly SpanUsage[],
): Map<string, Tally> {
  const tallies = new Map<string, Tally>();
  for (const usage of today) {
    const place = toNameKey(usage.namespace, usage.name);
    tallies.set(place, toTally(usage, past.get(place)));
  }
  for (const [place, row] of past) if (!tallies.has(place)) tallies.set(place, toTally(toUnused(row), row));
  return tallies;
}

/** Returns a zero usage entry for a name that has no usage today. */
export function toUnused({ namespace, name }: Pick<SpanUsage, 'namespace' | 'name'>): SpanUsage {
  return { namespace, name, spent: 0, guessed: 0, unpriced: 0, subscription: 0, calls: 0, denied: 0 };
}

export function toTally(usage: SpanUsage, before?: PastSpend): Tally {
  const { namespace, name, spent, calls, denied } = usage;
  const past = before?.days ?? NO_DAYS;
  let week = spent;
  for (let day = WEEK_START; day < PAST_DAYS; day++) week += past[day] ?? 0;
  const guessed = toPeriods(
    usage.guessed,
    usage.guessed + (before?.guessedInWeek ?? 0),
    usage.guessed + (before?.guessedInMonth ?? 0),
  );
  return {
    namespace,
    name,
    today: spent,
    week,
    month: spent + (before?.month ?? 0),
    calls,
    denied,
    past,
    guessed,
    unpriced: toPeriods(
      usage.unpriced,
      usage.unpriced + (before?.unpricedInWeek ?? 0),
      usage.unpriced + (before?.unpricedInMonth ?? 0),
    ),
    subscription:
      usage.subscription + Math.max(before?.subscriptionInWeek ?? 0, before?.subscriptionInMonth ?? 0) ||
      undefined,
    sessionRows: concat(before?.sessionRows, usage.sessionRows),
  };
}

function toPeriods(today: number, week: number, month: number): SpendRow['guessed'] {
  return week + month > 0 ? { today, week, month } : undefined;
}

/** One page of the table. Running agents without any usage have a row too, except in a date range. */
export function toRows(tallies: ReadonlyMap<string, Tally>, query: RowsQuery, scene: Scene): RowsReply {
  const { by, offset } = query;
  const all = [...tallies.values()];
  if (by === 'agent' && query.range === undefined)
    for (const [place, { namespace, agent: name, hasEnded }] of scene.agents)
      if (!tallies.has(place) && (!hasEnded || scene.blocked.has(place)))
        all.push(toTally(toUnused({ namespace, name })));
  const search = query.search.trim().toLowerCase();
  const has = (text = ''): boolean => text.toLowerCase().includes(search);
  const matches = ({ name, sessionRows = [] }: Tally): boolean =>
    has(name) || sessionRows.some((row) => SUMMARY_COLUMNS.some((column) => has(row[column])));
  const found = search === '' ? all : all.filter(matches);
  const end = offset + PAGE_ROWS;
  return {
    count: found.length,
    sum: toSum(found),
    rows: toOrdered(found, query, scene)
      .slice(offset, end)
      .map((tally) => toSpendRow(tally, by, scene)),
    after: end < found.length ? String(end) : null,
  };
}

export function toSpendRow({ past, sessionRows, ...tally }: Tally, by: Grouping, scene: Scene): SpendRow {
  return {
    ...tally,
    session: sessionRows && toSessionSummary(sessionRows),
    days: [...past, tally.today],
    limit: fullestOf(tally, by, scene) ?? null,
    state: by === 'agent' ? scene.stateOf(tally.namespace, tally.name) : null,
  };
}

function fullestOf({ namespace, name }: Pick<Tally, 'namespace' | 'name'>, by: Grouping, scene: Scene) {
  return (by === 'agent' ? scene.limitsOf(namespace, name) : scene.limits.withValue(by, name))[0];
}

function toOrdered(found: readonly Tally[], { by, order, isDescending }: RowsQuery, scene: Scene): Tally[] {
  const fill = (limit: LimitRow | undefined): number => (limit === undefined ? -1 : shareOf(limit));
  const rankOf = (tally: Tally): number => {
    if (order === 'state') return STATES.indexOf(scene.stateOf(tally.namespace, tally.name) ?? 'idle');
    if (order === 'limit') return fill(fullestOf(tally, by, scene));
    return order === 'name' ? 0 : tally[order];
  };
  const sign = isDescending ? -1 : 1;
  const byName = order === 'name' ? sign : 1;
  return found
    .map((tally) => ({ tally, rank: rankOf(tally) }))
    .sort((a, b) => sign * (a.rank - b.rank) || byName * compareNames(a.tally, b.tally))
    .map(({ tally }) => tally);
}

function compareNames(a: Tally, b: Tally): number {
  if (a.name !== b.name) return a.name < b.name ? -1 : 1;
  return a.namespace < b.namespace ? -1 : 1;
}

function toSum(tallies: readonly Tally[]): SpendRow {
  const sum = { today: 0, week: 0, month: 0, calls: 0, denied: 0 };
  const past = [...NO_DAYS];
  for (const tally of tallies) {
    sum.today += tally.today;
    sum.week += tally.week;
    sum.month += tally.month;
    sum.calls += tally.calls;
    sum.denied += tally.denied;
    for (let day = 0; day < PAST_DAYS; day++) past[day] = (past[day] ?? 0) + (tally.past[day] ?? 0);
  }
  const sumOf = (name: 'guessed' | 'unpriced'): SpendRow['guessed'] => {
    const within = (span: 'today' | 'week' | 'month'): number =>
      tallies.reduce((total, tally) => total + (tally[name]?.[span] ?? 0), 0);
    return toPeriods(within('today'), within('week'), within('month'));
  };
  const subscription = tallies.reduce((total, tally) => total + (tally.subscription ?? 0), 0) || undefined;
  return {
    name: '',
    namespace: '',
    state: null,
    limit: null,
    ...sum,
    days: [...past, sum.today],
    guessed: sumOf('guessed'),
    unpriced: sumOf('unpriced'),
    subscription,
  };
}

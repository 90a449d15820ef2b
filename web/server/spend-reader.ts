// Reads the usage history for the web UI. The totals for a time span are recomputed only if that span's revision has
// changed. The reader yields to the event loop between steps, so that it does not delay calls.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { HOUR_MS } from '../../core/common/time-units.ts';
import { sumAmounts, type UsageAmounts } from '../../core/history/hour-sum.ts';
import type { HistoryQuery, HistoryReader, HistoryRow, Span } from '../../core/history/usage-history.ts';
import { dimensionOf, valueOfGroup } from '../../core/history/usage-report.ts';
import type { AgentParts } from '../../core/page/agent-view.ts';
import type { NamedAgent } from '../../core/page/causes.ts';
import type { Days } from '../../core/page/days.ts';
import type { Grouping } from '../../core/page/page-api.ts';
import { SUMMARY_COLUMNS } from '../../core/page/session-summary.ts';
import {
  addPast,
  PAST_DAYS,
  type PastSpend,
  type SpanUsage,
  type Tally,
  toTallies,
} from '../../core/page/spend-table.ts';
import type { NamespaceScope } from '../../core/page/viewer-context.ts';
import { AsyncCache, type Freshness } from './async-cache.ts';
import { toId } from './page-input.ts';

/** The maximum number of rows per cache. Each entry counts as its row count plus OVERHEAD. */
const MAX_ROWS = 200_000;
const OVERHEAD = 20;

/** Selects the totals to read. If `agent` is set, only agents with that name are included. */
export type Selection = { readonly reach: NamespaceScope; readonly agent?: string };

type SpendQuery = Selection & Pick<HistoryQuery, 'by'>;

/** Reads and caches spend totals. Methods propagate errors from the history reader. */
export class SpendReader {
  readonly #history: HistoryReader;
  readonly #freshness: () => Freshness | undefined;
  readonly #revisions = new AsyncCache<readonly number[]>(256);
  readonly #rows = new AsyncCache<readonly HistoryRow[]>(MAX_ROWS, ({ length }) => length + OVERHEAD);
  readonly #past = new AsyncCache<Map<string, PastSpend>>(MAX_ROWS / 2, ({ size }) => size + OVERHEAD);
  readonly #tallies = new AsyncCache<Map<string, Tally>>(MAX_ROWS / 2, ({ size }) => size + OVERHEAD);

  /** `freshness` returns how stale cached totals may be, or undefined if they must be current. */
  constructor(history: HistoryReader, freshness: () => Freshness | undefined) {
    this.#freshness = freshness;
    this.#history = history;
  }

  /** Returns the spend for each past day, and for each hour of today up to `wallMs`. */
  async totals(reach: NamespaceScope, { past, today }: Days, wallMs: number) {
    const [ofToday = 0, ...revisions] = await this.#revisionsOf([today, ...past]);
    const days = past.map((day, at) => this.#query({ reach, by: [] }, day, revisions[at]));
    const [rows, ...ofDays] = await Promise.all([
      this.#query({ reach, by: ['hourMs'] }, today, ofToday),
      ...days,
    ]);
    const hourOf = (ms: number): number => Math.floor((ms - today.fromMs) / HOUR_MS);
    // Rows may be later than `wallMs`, because a sidecar's clock may be ahead.
    const last = Math.max(hourOf(wallMs), ...rows.map(({ hourMs = 0 }) => hourOf(hourMs)));
    const hours = new Array<number>(last + 1).fill(0);
    for (const { hourMs = 0, spendMicros } of rows) hours[hourOf(hourMs)] = spendMicros;
    const sums = [...ofDays, rows].map(sumAmounts);
    const guessed = sums.map((sum) => sum.guessedMicros);
    const subscription = sums.map((sum) => sum.subscriptionMicros);
    return { past: ofDays.map(([row]) => row?.spendMicros ?? 0), hours, guessed, subscription };
  }

  /**
   * Returns the totals for each name, keyed by `toNameKey`. Only names with usage in this month or in the last 14 days
   * are included.
   */
  async tallies(selection: Selection, grouping: Grouping, days: Days): Promise<ReadonlyMap<string, Tally>> {
    const question: SpendQuery = { ...selection, by: columnsOf(grouping) };
    const spans = toPastSpans(days);
    const revisions = await this.#revisionsOf([...spans, days.today]);
    const key = grouping + keyOf(question, days.today);
    const usesOf = async (span: Span, at: number): Promise<SpanUsage[]> =>
      toUsages(await this.#query(question, span, revisions[at]), grouping);
    const sumPast = async (): Promise<Map<string, PastSpend>> => {
      const rows = new Map<string, PastSpend>();
      for (const [at, span] of spans.entries()) {
        addPast(rows, await usesOf(span, at), span);
        await nextTurn();
      }
      return rows;
    };
    return this.#tallies.get(key, { version: revisions.join() }, async () => {
      const past = await this.#past.get(key, { version: revisions.slice(0, -1).join() }, sumPast);
      const today = await usesOf(days.today, spans.length);
      await nextTurn();
      return toTallies(past, today);
    });
  }

  /** Like `tallies`, but each amount is the total of `range`. */
  async talliesIn(
    reach: NamespaceScope,
    grouping: Grouping,
    range: Span,
  ): Promise<ReadonlyMap<string, Tally>> {
    const [revision] = await this.#revisionsOf([range]);
    const rows = await this.#query({ reach, by: columnsOf(grouping) }, range, revision);
    await nextTurn();
    return toTallies(new Map(), toUsages(rows, grouping));
  }

  async parts({ namespace, name: agent }: NamedAgent, today: Span): Promise<AgentParts> {
    const [revision] = await this.#revisionsOf([today]);
    const by = (part: keyof AgentParts) =>
      this.#query({ reach: new Set([namespace]), agent, by: columnsOf(part) }, today, revision);
    const [model, tool, session] = await Promise.all([by('model'), by('tool'), by('session')]);
    return { model, tool, session };
  }

  #revisionsOf(spans: readonly Span[]): Promise<readonly number[]> {
    const [fresh, read] = [this.#freshness(), () => this.#history.revisions(spans)];
    return fresh
      ? this.#revisions.get(spans.map(({ fromMs, toMs }) => [fromMs, toMs]).join(), fresh, read)
      : read();
  }

  async #query(question: SpendQuery, { fromMs, toMs }: Span, revision = 0): Promise<readonly HistoryRow[]> {
    const { reach, agent, by } = question;
    if (revision === 0 || (reach !== 'all' && reach.size === 0)) return [];
    const where = {
      ...(reach !== 'all' && { namespace: [...reach] }),
      ...(agent !== undefined && { agent: [agent] }),
    };
    return this.#rows.get(keyOf(question, { fromMs, toMs }), { version: String(revision) }, () =>
      this.#history.query({ fromMs, toMs, by, where }),
    );
  }
}

/**
 * Returns a cache key for a set of namespaces. The key is short even for a large set, because thousands of keys are
 * kept in memory.
 */
export function keyOfReach(reach: NamespaceScope): string {
  return reach === 'all' ? reach : toId(JSON.stringify([...reach].sort()));
}

function keyOf({ reach, agent, by }: SpendQuery, { fromMs, toMs }: Span): string {
  return JSON.stringify([keyOfReach(reach), agent, by, fromMs, toMs]);
}

/**
 * Returns the past time spans to query. There is one span for each day shown in a table row, and one more for the
 * earlier part of the month.
 */
function toPastSpans({ past, month }: Days) {
  const days = past
    .slice(-PAST_DAYS)
    .map((span, day) => ({ ...span, day, isInMonth: span.fromMs >= month.fromMs }));
  const toMs = days[0]?.fromMs ?? month.fromMs;
  return month.fromMs < toMs
    ? [{ fromMs: month.fromMs, toMs, day: undefined, isInMonth: true }, ...days]
    : days;
}

function columnsOf(grouping: Grouping): HistoryQuery['by'] {
  if (grouping === 'session') return SUMMARY_COLUMNS;
  return grouping === 'agent' ? ['namespace', 'agent'] : [dimensionOf(grouping)];
}

function toUsages(rows: readonly HistoryRow[], grouping: Grouping): SpanUsage[] {
  if (grouping === 'agent') return rows.map((row) => toUsage(row.namespace ?? '', row.agent ?? '', row));
  const named = Map.groupBy(rows, (row) => valueOfGroup(row, grouping));
  return Array.from(named, ([name, own]) => ({
    ...toUsage('', name, sumAmounts(own)),
    sessionRows: grouping === 'session' ? own : undefined,
  }));
}

function toUsage(namespace: string, name: string, row: UsageAmounts): SpanUsage {
  return {
    namespace,
    name,
    spent: row.spendMicros,
    guessed: row.guessedMicros,
    unpriced: row.unpricedCalls,
    subscription: row.subscriptionMicros,
    calls: row.calls,
    denied: row.denied,
  };
}

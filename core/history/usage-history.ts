// The port for the usage history, which stores hourly usage totals per caller.

import type { Dimension, HourSum, UsageAmounts } from './hour-sum.ts';

/** A half-open wall-clock interval, covering the hours that begin within it. */
export type Span = { readonly fromMs: number; readonly toMs: number };

export type HistoryQuery = Span & {
  /** The fields to group by. If empty, the result is one total row. */
  readonly by: readonly (Dimension | 'hourMs')[];
  /** Filters the sums: each listed dimension must have one of the given values. */
  readonly where?: Readonly<Partial<Record<Dimension, readonly string[]>>> | undefined;
};

/** A result row, with the fields that the query groups by. */
export type HistoryRow = UsageAmounts & Partial<Pick<HourSum, Dimension | 'hourMs'>>;

/**
 * Reads the usage history. No method blocks the event loop.
 *
 * @throws Problem (as a rejection) if the store is unavailable.
 * @example
 * const [revision] = await history.revisions([{ fromMs, toMs }]);
 * if (revision !== cachedRevision) rows = await history.query(query);
 */
export interface HistoryReader {
  /** Returns unordered rows, and none for groups without usage. Every grouping of one span has the same total. */
  query(query: HistoryQuery): Promise<HistoryRow[]>;
  /**
   * For each span, a number that changes whenever its sums do; 0 if it never had any. Cheap, so it can validate a
   * cache.
   */
  revisions(spans: readonly Span[]): Promise<number[]>;
}

export interface UsageHistory extends HistoryReader {
  /** Adds these sums to the stored ones, atomically. */
  add(sums: readonly HourSum[]): Promise<void>;
}

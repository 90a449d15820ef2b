// The storage interface for the usage history, which contains hourly usage totals per caller.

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
  /**
   * Returns the matching rows in no particular order. Groups without usage are omitted. For a given span, the total is
   * the same under every grouping.
   */
  query(query: HistoryQuery): Promise<HistoryRow[]>;
  /**
   * Returns a revision number for each span. The number changes whenever the span's sums change, and is 0 if the span
   * never had any. This call is cheap, so it can be used to validate a cache.
   */
  revisions(spans: readonly Span[]): Promise<number[]>;
}

export interface UsageHistory extends HistoryReader {
  /** Adds these sums to the stored ones, atomically. */
  add(sums: readonly HourSum[]): Promise<void>;
}

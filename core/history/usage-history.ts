// The port of the usage history: who spent what, in sums per hour.

import type { Dimension, HourSum, UsageAmounts } from './hour-sum.ts';

/** A wall-clock interval without its end. It covers the hours that begin in it. */
export type Span = { readonly fromMs: number; readonly toMs: number };

export type HistoryQuery = Span & {
  /** The fields to group by. If empty, the result is one total row. */
  readonly by: readonly (Dimension | 'hourMs')[];
  /** Only sums that have one of these values, in each dimension that is named. */
  readonly where?: Readonly<Partial<Record<Dimension, readonly string[]>>> | undefined;
};

/** A result row, with the fields that the query groups by. */
export type HistoryRow = UsageAmounts & Partial<Pick<HourSum, Dimension | 'hourMs'>>;

/** No method blocks the event loop. Each rejects with a Problem if the store cannot be used. */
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

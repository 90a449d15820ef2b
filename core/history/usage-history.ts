// The port of the usage history: who spent what, in sums per hour.

import type { Amounts, Dimension, HourSum } from './hour-sum.ts';

/** The hours that begin in it, by the wall clock; the end is excluded. */
export type Span = { readonly fromMs: number; readonly toMs: number };

export type HistoryQuery = Span & {
  /** None: one row of everything. */
  readonly by: readonly (Dimension | 'hourMs')[];
  /** Only sums that have one of these values, in each dimension that is named. */
  readonly where?: Readonly<Partial<Record<Dimension, readonly string[]>>> | undefined;
};

/** It has the fields that the query groups by. */
export type HistoryRow = Amounts & Partial<Pick<HourSum, Dimension | 'hourMs'>>;

/** No method keeps the event loop waiting. Each rejects with a Problem where the store cannot be used. */
export interface HistoryReader {
  /** In no order; no row where nothing was used. Every grouping of one span has the same total. */
  query(query: HistoryQuery): Promise<HistoryRow[]>;
  /** For each span a number that changes whenever its sums do, and is 0 where it never had any. Cheap: answers can be kept by it. */
  revisions(spans: readonly Span[]): Promise<number[]>;
}

export interface UsageHistory extends HistoryReader {
  /** Adds all of these to what is there, or none. */
  add(sums: readonly HourSum[]): Promise<void>;
}

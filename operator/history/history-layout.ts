// The usage history of a control plane, in etcd below /flyball/v1/usage/:
//
//   open/at/tail        the number of entries ever appended to the journal
//   open/at/head        the list of pieces, and the progress of journal compaction
//   open/journal/007    reports as received, with duplicates. A ring buffer: if it is full, sidecars keep their reports
//   open/marks          the last report of each sidecar that is in the pieces
//   open/counters       running totals for Prometheus, without the entries that are still in the journal
//   pieces/ID           the sums of one hour, or of one day. Never changed: replaced together with the head
//
// One read of open/, plus the pieces that it names, yields every sum exactly once.

import { DAY_MS, HOUR_MS } from '../../core/common/time-units.ts';
import { parseJsonMap } from '../store/json-map.ts';
import { KEY_PREFIX, type Reading, type StoreEntry } from '../store/store.ts';

export const USAGE_PREFIX = `${KEY_PREFIX}v1/usage/`;
export const OPEN_PREFIX = `${USAGE_PREFIX}open/`;
export const ENDS_PREFIX = `${OPEN_PREFIX}at/`;
export const TAIL_KEY = `${ENDS_PREFIX}tail`;
export const HEAD_KEY = `${ENDS_PREFIX}head`;
export const JOURNAL_PREFIX = `${OPEN_PREFIX}journal/`;
export const MARKS_KEY = `${OPEN_PREFIX}marks`;
export const COUNTERS_KEY = `${OPEN_PREFIX}counters`;

/** The capacity of the journal, which is small enough for one transaction to delete all entries. */
export const JOURNAL_CAPACITY = 120;

export function journalKey(count: number): string {
  return JOURNAL_PREFIX + String(count % JOURNAL_CAPACITY).padStart(3, '0');
}

export function pieceKey({ id }: Pick<HistoryPiece, 'id'>): string {
  return `${USAGE_PREFIX}pieces/${id}`;
}

export type HistoryPiece = {
  /** The id of the piece. All ids have the same length. */
  readonly id: string;
  /** The span of the piece. `old` is a day that version 0.7 compacted to fewer rows. */
  readonly kind: 'hour' | 'day' | 'old';
  readonly fromMs: number;
  /** A bit mask of the hours that have usage data, counted from `fromMs`. */
  readonly hours: number;
};

export type Head = {
  readonly pieces: readonly HistoryPiece[];
  /**
   * Set during journal compaction. The listed hours are already compacted into pieces, for all journal entries up to
   * this revision.
   */
  readonly folding?: { readonly revision: number; readonly hoursMs: readonly number[] } | undefined;
  /** The revision of the last entry that was compacted and deleted. */
  readonly folded: number;
  /** The earliest wall-clock time at which any replica may start the next compaction. */
  readonly nextMs: number;
};

export function entryOf({ entries }: Reading, key: string): StoreEntry | undefined {
  return entries.find((entry) => entry.key === key);
}

/** Returns a string that changes whenever the head or the tail changes. */
export function versionOf({ entries }: Reading): string {
  return entries.flatMap(({ key, modRevision }) => (key.startsWith(ENDS_PREFIX) ? modRevision : [])).join();
}

/** Parses the head; an empty one if the key is absent. */
export function readHead(reading: Reading): Head {
  const data = parseJsonMap(entryOf(reading, HEAD_KEY)?.value ?? '');
  // The cast is safe because only replicas write this key.
  return Array.isArray(data.pieces) ? (data as Head) : { pieces: [], folded: 0, nextMs: 0 };
}

/** Returns the start time of each hour for which the piece has usage data. */
export function hoursOf({ fromMs, hours }: HistoryPiece): number[] {
  const all = Array.from({ length: DAY_MS / HOUR_MS }, (_, hour) => hour);
  return all.filter((hour) => (hours >> hour) & 1).map((hour) => fromMs + hour * HOUR_MS);
}

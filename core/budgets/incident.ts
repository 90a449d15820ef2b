// An incident: the write-offs of one fault, across all keys, budgets and replicas.
//
// No replica sees a whole fault: after a crash, a shard may change owners twice before its write-offs are known. So an
// incident is not stored, but derived from the history, as write-offs of one cause in quick succession. This also
// covers the write-offs of earlier versions.

import { withCommas } from '../common/with-commas.ts';
import { isDone } from './budget-action.ts';
import { type HistoryRecord, isWriteOff, type WriteOff } from './write-off.ts';

/** The write-offs of one incident, in the order of the history. */
export type Incident = readonly [WriteOff<string>, ...WriteOff<string>[]];

/** The sum of some records of one budget. `keys` is the number of distinct keys, and `first` the oldest record. */
export type BudgetTotal<Row extends HistoryRecord = HistoryRecord> = {
  readonly first: Row;
  readonly keys: number;
  readonly units: number;
};

/** The longest pause between two write-offs of one incident. After a restore, owners wait minutes for sidecars. */
const GAP_MS = new Map([
  ['sidecar-lost', 20_000],
  ['sidecar-restart', 20_000],
  ['restore', 3_600_000],
]);
const DEFAULT_GAP_MS = 60_000;

/** An incident lasts at most this many gaps, or a fleet that keeps losing sidecars would have one endless incident. */
const MAX_GAPS = 10;

/**
 * Splits write-offs, given in the order in which they were stored, into incidents. An incident keeps its first
 * write-off when later ones are appended, or when whole incidents are deleted.
 */
export function toIncidents(writeOffs: readonly WriteOff<string>[]): Incident[] {
  const incidents: Incident[] = [];
  const open = new Map<string, { readonly rows: [...Incident]; lastMs: number }>();
  for (const writeOff of writeOffs) {
    const { cause, atMs } = writeOff.act;
    const [gapMs, last] = [GAP_MS.get(cause) ?? DEFAULT_GAP_MS, open.get(cause)];
    const firstMs = last?.rows[0].act.atMs ?? atMs;
    if (
      last &&
      atMs >= firstMs - gapMs &&
      atMs <= Math.min(last.lastMs + gapMs, firstMs + MAX_GAPS * gapMs)
    ) {
      last.rows.push(writeOff);
      last.lastMs = Math.max(last.lastMs, atMs);
    } else {
      const rows: [...Incident] = [writeOff];
      incidents.push(rows);
      open.set(cause, { rows, lastMs: atMs });
    }
  }
  return incidents;
}

/**
 * Groups records into the entries that a person reads: an incident, one user's refund of it, or any other record by
 * itself. Entries are in the order of their first records.
 */
export function toEntries(records: readonly HistoryRecord[]): (readonly HistoryRecord[])[] {
  const entryOf = (record: HistoryRecord): unknown => {
    const { incident, act: action } = record;
    if (incident === undefined) return record;
    return isWriteOff(record) ? incident : JSON.stringify([incident, action.by, action.reason]);
  };
  return [...Map.groupBy(records, entryOf).values()];
}

/** Sums records by budget, sorted by rule id. */
export function toTotals<Row extends HistoryRecord>(records: readonly Row[]): BudgetTotal<Row>[] {
  const budgets = Map.groupBy(records, ({ act: action }) => action.bucket.ruleId);
  return [...budgets]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, rows]) => ({
      first: rows[0] as Row, // The cast is safe because no group is empty.
      keys: new Set(rows.map(({ act: { bucket } }) => JSON.stringify([bucket.kind, bucket.key]))).size,
      units: rows.reduce((sum, { result }) => sum + (isDone(result) ? result.units : 0), 0),
    }));
}

/** Formats a number of keys, such as `1,975 keys`. */
export function describeKeys(count: number): string {
  return count === 1 ? '1 key' : `${withCommas(String(count))} keys`;
}

/** The reason of an entry. If the records name several sidecars or clusters, it names the first and counts the rest. */
export function describeReason(records: readonly HistoryRecord[]): string {
  const [first = '', ...others] = new Set(records.map(({ act: action }) => action.reason));
  return others.length === 0 ? first : `${first} (and ${withCommas(String(others.length))} more)`;
}

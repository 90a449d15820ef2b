// Serves usage queries from etcd, so that every replica reports the same totals. Data stays cached as long as queries
// keep arriving.

import { hash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import { addAmounts, DIMENSIONS, type HourSum, NO_AMOUNTS } from '../../core/history/hour-sum.ts';
import type { HistoryQuery, HistoryReader, HistoryRow, Span } from '../../core/history/usage-history.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { Store } from '../store/store.ts';
import {
  ENDS_PREFIX,
  type HistoryPiece,
  hoursOf,
  OPEN_PREFIX,
  pieceKey,
  readHead,
  versionOf,
} from './history-layout.ts';
import { JournalReader, type OpenEntry } from './journal.ts';
import { unpack } from './packed.ts';
import { type SumTable, toSums } from './sum-table.ts';

/** The maximum number of rows in a result. */
const MAX_ROWS = 250_000;

/** The maximum number of rows in the cache of unpacked pieces. The newest hours have priority. */
const MAX_CACHED_ROWS = 500_000;

/** The maximum number of rows in the result cache, and the per-result overhead in rows. */
const MAX_RESULT_ROWS = 100_000;
const RESULT_OVERHEAD_ROWS = 1_000;

/**
 * The maximum number of attempts for a query. A query is retried if compaction replaces its pieces while it reads them.
 */
const TRIES = 5;

/** A consistent snapshot of the usage history. */
type Snapshot = {
  /** Changes whenever the head or tail key changes. */
  readonly version: string;
  readonly pieces: readonly (HistoryPiece & { readonly hoursMs: readonly number[] })[];
  readonly entries: readonly (OpenEntry & { readonly hoursMs: readonly number[] })[];
};

/** A cached query result. `of` has the ids of the pieces that were summed. */
type CachedResult = { readonly of: string; readonly groups: Groups };

export class StoredHistory implements HistoryReader {
  readonly #store: Store;
  #journal = new JournalReader();
  #snapshot: Snapshot | undefined;
  /** Unpacked pieces by id. */
  readonly #tables = new Map<string, SumTable>();
  /** Cached results by query. `top` and the web UI repeat the same queries. */
  readonly #results = new BoundedMap<CachedResult>(
    MAX_RESULT_ROWS,
    ({ groups }) => RESULT_OVERHEAD_ROWS + groups.size,
  );
  #wasQueried = false;
  /** Queries are serialized, which bounds memory and avoids unpacking the same data twice. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(store: Store) {
    this.#store = store;
  }

  /**
   * Runs a usage query.
   *
   * @throws Problem (TOO_LARGE) if the result would have more than 250,000 rows.
   */
  query(query: HistoryQuery): Promise<HistoryRow[]> {
    return this.#runSerially(async (first) => {
      let snapshot = first;
      for (let tries = 0; tries < TRIES; tries++) {
        const { rows, missing } = await this.#sum(snapshot, query);
        if (missing.length === 0) return rows;
        snapshot = await this.#read();
        // The missing pieces were lost, not replaced. The rest of the result is still useful.
        if (missing.every((id) => snapshot.pieces.some((piece) => piece.id === id))) return rows;
      }
      throw new Problem('UNAVAILABLE', 'the usage history changes faster than it can be read: try again');
    });
  }

  revisions(spans: readonly Span[]): Promise<number[]> {
    return this.#runSerially(async ({ pieces, entries }) =>
      spans.map((span) => {
        const parts = [
          ...pieces.filter((piece) => touches(piece, span)).map(({ id }) => id),
          ...entries.filter((entry) => touches(entry, span)).map(({ revision }) => revision),
        ];
        return parts.length === 0 ? 0 : 1 + hash('sha256', parts.join(), 'buffer').readUIntBE(0, 6);
      }),
    );
  }

  /** Evicts the caches, unless there was a query since the last call. */
  rest(): void {
    if (!this.#wasQueried) {
      this.#tables.clear();
      this.#results.clear();
      this.#snapshot = undefined;
      this.#journal = new JournalReader();
    }
    this.#wasQueried = false;
  }

  #runSerially<Result>(work: (snapshot: Snapshot) => Promise<Result>): Promise<Result> {
    this.#wasQueried = true;
    // Start the read immediately, so that all queued queries time out together if the store is unavailable.
    const result = Promise.all([this.#store.read(ENDS_PREFIX), this.#last]).then(async ([ends]) =>
      work(versionOf(ends) === this.#snapshot?.version ? this.#snapshot : await this.#read()),
    );
    this.#last = Promise.allSettled([this.#last, result]).then(() => undefined);
    return result;
  }

  async #read(): Promise<Snapshot> {
    const open = await this.#store.read(OPEN_PREFIX);
    const { entries } = await this.#journal.read(open);
    const pieces = readHead(open).pieces.map((piece) => ({ ...piece, hoursMs: hoursOf(piece) }));
    this.#snapshot = {
      version: versionOf(open),
      pieces: pieces.sort((a, b) => b.fromMs - a.fromMs),
      entries: entries.map((entry) => ({
        ...entry,
        hoursMs: [...new Set(entry.sums.map(({ hourMs }) => hourMs))],
      })),
    };
    return this.#snapshot;
  }

  async #sum(snapshot: Snapshot, query: HistoryQuery): Promise<{ rows: HistoryRow[]; missing: string[] }> {
    const pieces = snapshot.pieces.filter((each) => touches(each, query));
    const [question, of] = [JSON.stringify(query), pieces.map(({ id }) => id).join()];
    const known = this.#results.get(question);
    const groups: Groups = known?.of === of ? known.groups : new Map();
    const missing: string[] = [];
    for (const piece of known?.of === of ? [] : pieces) {
      await nextTurn();
      const table = this.#tables.get(piece.id) ?? (await this.#load(piece, snapshot));
      if (table === undefined) missing.push(piece.id);
      else if (mayMatch(table, query)) addTo(groups, toSums(table), query);
    }
    if (missing.length === 0) this.#results.setNewest(question, { of, groups });
    const all: Groups = new Map();
    for (const [key, row] of groups) all.set(key, { ...row });
    for (const { sums } of snapshot.entries) addTo(all, sums, query);
    return { rows: [...all.values()], missing };
  }

  async #load(piece: HistoryPiece, { pieces }: Snapshot): Promise<SumTable | undefined> {
    const table = await unpack<SumTable>((await this.#store.read(pieceKey(piece))).entries[0]?.value);
    if (table === undefined) return undefined;
    const tables = new Map(this.#tables).set(piece.id, table);
    this.#tables.clear();
    let rows = 0;
    for (const { id } of pieces) {
      const kept = tables.get(id);
      rows += kept?.columns.hour.length ?? 0;
      if (kept !== undefined && rows <= MAX_CACHED_ROWS) this.#tables.set(id, kept);
    }
    return table;
  }
}

function touches({ hoursMs }: { readonly hoursMs: readonly number[] }, { fromMs, toMs }: Span): boolean {
  return hoursMs.some((hourMs) => hourMs >= fromMs && hourMs < toMs);
}

function mayMatch({ names }: SumTable, { where }: HistoryQuery): boolean {
  return DIMENSIONS.every(
    (name) => where?.[name]?.some((value) => (names[name] ?? ['']).includes(value)) ?? true,
  );
}

type Groups = Map<string, { -readonly [Field in keyof HistoryRow]: HistoryRow[Field] }>;

function toFilter({ fromMs, toMs, where }: HistoryQuery): (sum: HourSum) => boolean {
  const filters = DIMENSIONS.flatMap((name) => (where?.[name] ? { name, values: new Set(where[name]) } : []));
  return (sum) =>
    sum.hourMs >= fromMs && sum.hourMs < toMs && filters.every(({ name, values }) => values.has(sum[name]));
}

function addTo(groups: Groups, sums: readonly HourSum[], query: HistoryQuery): void {
  for (const sum of sums.filter(toFilter(query))) {
    let key = '';
    for (const name of query.by) key += `${sum[name]}\n`;
    const row = groups.get(key);
    if (row === undefined) groups.set(key, toRow(sum, query));
    else addAmounts(row, sum);
  }
  if (groups.size > MAX_ROWS)
    throw new Problem(
      'TOO_LARGE',
      `the result has more than ${MAX_ROWS} rows: group by fewer fields, or use a shorter time range`,
    );
}

function toRow(sum: HourSum, { by }: HistoryQuery): HistoryRow {
  const row = { ...NO_AMOUNTS };
  addAmounts(row, sum);
  return Object.assign(row, Object.fromEntries(by.map((name) => [name, sum[name]])));
}

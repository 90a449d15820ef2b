// Compacts ("folds") the journal into hourly and daily pieces, and deletes the oldest months. Each write preserves
// the totals and is conditional on the head key. So any replica may compact, two may do so concurrently, and compaction
// may stop at any step.

import { randomBytes } from 'node:crypto';
import { HOUR_MS } from '../../core/common/time-units.ts';
import { dayStartOf, isDayOver, monthStartOf } from '../../core/history/closed-months.ts';
import { coarsenInSteps } from '../../core/history/coarse-sums.ts';
import type { HourSum } from '../../core/history/hour-sum.ts';
import { inSteps } from '../../lib/runtime/in-steps.ts';
import { isAsRead, type Reading, type Store, type StoreChange, type StoreEntry } from '../store/store.ts';
import {
  COUNTERS_KEY,
  ENDS_PREFIX,
  entryOf,
  HEAD_KEY,
  type Head,
  type HistoryPiece,
  MARKS_KEY,
  OPEN_PREFIX,
  pieceKey,
  readHead,
  TAIL_KEY,
} from './history-layout.ts';
import { JournalReader } from './journal.ts';
import { pack, unpack } from './packed.ts';
import { toRetainedMarks } from './report-marks.ts';
import { type SumTable, toSums, toTable } from './sum-table.ts';
import { readCounters } from './usage-counters.ts';

type PieceKind = 'hour' | 'day';

/** The size limits of each kind of piece. A day is written once, so its limit holds for as long as it is kept. */
export type PieceRooms = Readonly<Record<PieceKind, { readonly rows: number; readonly bytes: number }>> & {
  /**
   * A month is deleted once this many later days exist. Only days that have usage data count, so a wrong clock cannot
   * cause deletions.
   */
  readonly keptDays: number;
};

export const ROOMS: PieceRooms = {
  hour: { rows: 16_000, bytes: 600_000 },
  day: { rows: 16_000, bytes: 300_000 },
  keptDays: 400,
};

/** The maximum write rate. It is limited because etcd retains every write for up to ten minutes. */
const BYTES_PER_MS = 100;

/** The maximum delay until the next compaction. A longer one can only result from clock skew. */
const MAX_PAUSE_MS = 600_000;

/** The most days that one write deletes, which is within the store's limit on changes. */
const MAX_DELETED_DAYS = 100;

/** The minimum interval between compactions, across all replicas. */
export const FOLD_MS = 30_000;

/**
 * Compacts the journal, and the hours of days that are over, if compaction is due.
 *
 * @throws If the store operation fails.
 */
export async function foldJournal(store: Store, wallMs: number, rooms = ROOMS): Promise<void> {
  const ends = await store.read(ENDS_PREFIX);
  const { folded, nextMs, pieces } = readHead(ends);
  const isWaiting = nextMs > wallMs && nextMs <= wallMs + MAX_PAUSE_MS;
  const hasEntries = (entryOf(ends, TAIL_KEY)?.modRevision ?? 0) !== folded;
  // Days are joined even without new reports, or else the next report could change a month that has closed.
  if (isWaiting || !(hasEntries || pieces.some((piece) => isDueToJoin(piece, wallMs)))) return;
  const open = await store.read(OPEN_PREFIX);
  const fold = new Fold(store, open, wallMs, rooms);
  if ((await fold.consumeJournal(open)) && (await fold.joinDays())) await fold.deleteMonths();
}

function isDueToJoin({ kind, fromMs }: HistoryPiece, wallMs: number): boolean {
  return kind === 'hour' && isDayOver(dayStartOf(fromMs), wallMs);
}

type PackedPiece = { readonly piece: HistoryPiece; readonly value: string };

/** One compaction run. Each step resolves to false if another replica wrote first. */
class Fold {
  readonly #store: Store;
  readonly #wallMs: number;
  readonly #rooms: PieceRooms;
  #head: Head;
  #asRead: Pick<StoreEntry, 'modRevision'> | undefined;
  #bytes = 0;

  constructor(store: Store, open: Reading, wallMs: number, rooms: PieceRooms) {
    this.#store = store;
    this.#wallMs = wallMs;
    this.#rooms = rooms;
    this.#head = readHead(open);
    this.#asRead = entryOf(open, HEAD_KEY);
  }

  async consumeJournal(open: Reading): Promise<boolean> {
    const revision = this.#head.folding?.revision ?? entryOf(open, TAIL_KEY)?.modRevision ?? 0;
    const { entries, marks } = await new JournalReader().read(open, revision);
    const all = entries.flatMap(({ sums }) => sums);
    for (const [hourMs, sums] of Map.groupBy(all, (sum) => sum.hourMs)) {
      const old = this.#head.pieces.filter(({ kind, fromMs }) => kind === 'hour' && fromMs === hourMs);
      const folding = { revision, hoursMs: [...(this.#head.folding?.hoursMs ?? []), hourMs] };
      if (!(await this.#replace(old, await this.#make('hour', hourMs, old, sums), { folding }))) return false;
    }
    return this.#write({ folding: undefined, folded: revision }, [
      { kind: 'put', key: MARKS_KEY, value: await pack([...toRetainedMarks(marks, this.#wallMs)]) },
      { kind: 'put', key: COUNTERS_KEY, value: await pack(await readCounters(open, entries)) },
      ...entries.map(({ key }): StoreChange => ({ kind: 'delete', key })),
    ]);
  }

  /** Merges the hourly pieces of each day that is over into a daily one. */
  async joinDays(): Promise<boolean> {
    for (const [dayMs, old] of Map.groupBy(this.#head.pieces, ({ fromMs }) => dayStartOf(fromMs))) {
      if (!old.some((piece) => isDueToJoin(piece, this.#wallMs))) continue;
      if (!(await this.#replace(old, await this.#make('day', dayMs, old)))) return false;
    }
    return true;
  }

  /** Deletes whole months, so that no report shows a part of one. */
  async deleteMonths(): Promise<void> {
    const days = this.#head.pieces.filter(({ kind }) => kind !== 'hour').sort((a, b) => b.fromMs - a.fromMs);
    const keptFromMs = monthStartOf(days[this.#rooms.keptDays - 1]?.fromMs ?? 0);
    const expired = days.filter(({ fromMs }) => fromMs < keptFromMs).slice(-MAX_DELETED_DAYS);
    if (expired.length > 0) await this.#replace(expired, undefined);
  }

  /** Reads the pieces one at a time, and merges their rows whenever they exceed twice the limit, which bounds memory. */
  async #make(
    kind: PieceKind,
    fromMs: number,
    old: readonly HistoryPiece[],
    more: HourSum[] = [],
  ): Promise<PackedPiece> {
    const { rows, bytes } = this.#rooms[kind];
    let sums = more;
    for (const piece of old) {
      if (sums.length > 2 * rows) sums = await fitted(sums, rows, kind);
      sums = sums.concat(await readPiece(this.#store, piece));
    }
    sums = await fitted(sums, rows, kind);
    let value = await pack(toTable(sums));
    for (let fewer = sums.length; value.length > bytes && fewer > 1; value = await pack(toTable(sums))) {
      fewer = Math.floor(0.9 * Math.min(fewer, (sums.length * bytes) / value.length));
      sums = await fitted(sums, fewer, kind);
    }
    const hours = sums.reduce((bits, { hourMs }) => bits | (1 << ((hourMs - fromMs) / HOUR_MS)), 0);
    return { piece: { id: randomBytes(6).toString('hex'), kind, fromMs, hours }, value };
  }

  #replace(
    old: readonly HistoryPiece[],
    made: PackedPiece | undefined,
    changed: Partial<Head> = {},
  ): Promise<boolean> {
    const pieces = this.#head.pieces.filter((piece) => !old.includes(piece)).concat(made?.piece ?? []);
    const changes = old.map((piece): StoreChange => ({ kind: 'delete', key: pieceKey(piece) }));
    if (made !== undefined) changes.push({ kind: 'put', key: pieceKey(made.piece), value: made.value });
    return this.#write({ ...changed, pieces }, changes);
  }

  async #write(changed: Partial<Head>, changes: readonly StoreChange[]): Promise<boolean> {
    for (const change of changes) if (change.kind === 'put') this.#bytes += change.value.length;
    const pauseMs = Math.min(MAX_PAUSE_MS, Math.max(FOLD_MS, this.#bytes / BYTES_PER_MS));
    const head = { ...this.#head, ...changed, nextMs: Math.floor(this.#wallMs + pauseMs) };
    const value = JSON.stringify(head);
    this.#bytes += value.length;
    const written = await this.#store.write(
      [isAsRead(HEAD_KEY, this.#asRead)],
      [...changes, { kind: 'put', key: HEAD_KEY, value }],
    );
    if (written.kind === 'conflict') return false;
    this.#head = head;
    this.#asRead = { modRevision: written.revision };
    return true;
  }
}

/**
 * Returns the rows of a piece, or none if it no longer exists. In that case the head has changed too, unless the piece
 * was deleted by hand.
 */
async function readPiece(store: Store, piece: HistoryPiece): Promise<HourSum[]> {
  const table = await unpack<SumTable>((await store.read(pieceKey(piece))).entries[0]?.value);
  return table === undefined ? [] : toSums(table);
}

/** Downsamples the rows incrementally, so that the replica stays responsive. */
function fitted(sums: readonly HourSum[], rows: number, kind: PieceKind): Promise<HourSum[]> {
  return inSteps(coarsenInSteps(sums, { rows, joinsHours: kind !== 'hour' }));
}

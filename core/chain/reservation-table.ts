// Open reservations as a structure of arrays, so that making one allocates no object.
// A row is reused after its reservation has ended, under a new id.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { CallMargin } from '../bucket/margins.ts';
import type { CallCost } from '../call/cost.ts';
import type { CostVector } from '../call/unit.ts';
import type { Chain } from './chain.ts';

/** Identifies one open reservation. Ids are never reused, so a stale id matches nothing. */
export type ReservationId = number;

/** The index of an open reservation in the table's arrays. */
export type ReservationRow = number;

/** The result of `find` if no open reservation has the id. */
export const NO_ROW: ReservationRow = -1;

/** The amount recorded for a Shadow rule that was not charged. The reservation still keeps its bucket alive. */
export const NOT_CHARGED = -1;

/** An open reservation is settled at its reserved amount after this long without a progress report or renewal. */
export const RESERVATION_DEADLINE_MS = 15 * 60_000;

/**
 * At most 2^20 reservations can be open. An id's low bits give its row, and the remaining bits count how often that row
 * has been used.
 */
const MAX_ROWS = 2 ** 20;

/** Extracts the row from the low bits of an id. The mask also works for ids wider than 32 bits. */
const ROW_MASK = MAX_ROWS - 1;

/**
 * Ids start beyond V8's small integers. Otherwise the first such id, after some thousand calls, would make V8 compile the
 * whole request path again, which blocks the event loop for most of a second.
 */
const FIRST_ID = 2 ** 31;

const INITIAL_ROWS = 64;

/** Indexing the reservations by bucket costs about as much as this many full scans. */
const SCANS_PER_INDEX = 16;

/** The amounts charged to a running call beyond its reservation, by position in the chain. */
export type ProgressCharges = {
  readonly amounts: Float64Array;
  /**
   * The mark (sequence number) of the first additional charge on each bucket. Later additional charges are refunded as
   * if they had been made together with the first.
   */
  readonly marks: Float64Array;
};

/** The chain, cost and deadline of each open reservation. */
export class ReservationTable {
  #ids = new Float64Array(INITIAL_ROWS);
  #marks = new Float64Array(INITIAL_ROWS);
  #startedAtMs = new Float64Array(INITIAL_ROWS);
  #deadlineMs = new Float64Array(INITIAL_ROWS);
  readonly #chains: (Chain | undefined)[] = [];
  readonly #costs: CallCost[] = [];
  /** Charges by position in the chain, if they differ from the cost. */
  readonly #adjusted: (Float64Array | undefined)[] = [];
  readonly #progressCharges: (ProgressCharges | undefined)[] = [];
  readonly #usedSoFar: (CostVector | undefined)[] = [];
  readonly #releasedMarks: (number | undefined)[] = [];
  readonly #margins: (readonly (CallMargin | undefined)[] | undefined)[] = [];
  readonly #stalled = new Map<ReservationRow, number>();
  /** For each bucket, how many open reservations have it in `chain.whole`. */
  readonly #wholeCounts = new Map<BucketIndex, number>();
  readonly #free: ReservationRow[] = [];
  #changes = 0;
  /** The number of scans since `changes` was last incremented, and the index that is built to avoid further scans. */
  #scanned:
    | { readonly changes: number; scans: number; index?: Map<BucketIndex, ReservationRow[]> }
    | undefined;

  /** A counter that increments whenever a reservation is opened, reports usage, stalls, resumes or ends. */
  get changes(): number {
    return this.#changes;
  }

  /** The number of open reservations. */
  get size(): number {
    return this.#chains.length - this.#free.length;
  }

  /** Opens a reservation over this chain. Its charges are those of `cost`, unless `adjust` overrides them. */
  open(chain: Chain, cost: CallCost, mark: number, nowMs: number): ReservationRow {
    const row = this.#free.pop() ?? this.#newRow(cost);
    this.#changes += 1;
    this.#chains[row] = chain;
    if (chain.whole !== undefined) this.#countWhole(chain.whole, 1);
    this.#costs[row] = cost;
    this.#marks[row] = mark;
    this.#startedAtMs[row] = nowMs;
    this.#deadlineMs[row] = nowMs + RESERVATION_DEADLINE_MS;
    return row;
  }

  /** The row of an open reservation, or NO_ROW. */
  find(reservation: ReservationId): ReservationRow {
    const row = reservation & ROW_MASK;
    return this.#chains[row] !== undefined && this.#ids[row] === reservation ? row : NO_ROW;
  }

  /** Ends the reservation. Its id is stale from now on. */
  close(row: ReservationRow): void {
    this.#changes += 1;
    const { whole } = this.chainOf(row);
    if (whole !== undefined) this.#countWhole(whole, -1);
    this.#chains[row] = undefined;
    this.#adjusted[row] = undefined;
    this.#progressCharges[row] = undefined;
    this.#usedSoFar[row] = undefined;
    this.#releasedMarks[row] = undefined;
    this.#margins[row] = undefined;
    if (this.#stalled.size > 0) this.#stalled.delete(row);
    this.#ids[row] = this.idOf(row) + MAX_ROWS;
    this.#free.push(row);
  }

  /** See `Engine.isPinned`. */
  isPinned(bucketRow: BucketIndex): boolean {
    return this.#wholeCounts.has(bucketRow);
  }

  #countWhole({ rows }: Chain, change: 1 | -1): void {
    for (const bucketRow of rows) {
      const count = (this.#wholeCounts.get(bucketRow) ?? 0) + change;
      if (count === 0) this.#wholeCounts.delete(bucketRow);
      else this.#wholeCounts.set(bucketRow, count);
    }
  }

  idOf(row: ReservationRow): ReservationId {
    return this.#ids[row] as number;
  }

  /** The chain of an open reservation. */
  chainOf(row: ReservationRow): Chain {
    return this.#chains[row] as Chain; // The cast is safe because the row is open.
  }

  /** The cost with which the reservation was made. */
  costOf(row: ReservationRow): CallCost {
    return this.#costs[row] as CallCost; // The cast is safe because the row is open.
  }

  /** The reservation's initial charge at this position, or NOT_CHARGED. */
  chargedAt(row: ReservationRow, at: number): number {
    const { chargeAt } = this.chainOf(row);
    return (this.#adjusted[row]?.[at] ?? this.costOf(row)[chargeAt[at] as number]) as number;
  }

  /** The initial charges by position in the chain; undefined if they equal the cost. */
  adjustedOf(row: ReservationRow): Float64Array | undefined {
    return this.#adjusted[row];
  }

  /** Returns an array for the caller to fill with initial charges that differ from the cost. */
  adjust(row: ReservationRow): Float64Array {
    const amounts = new Float64Array(this.chainOf(row).rows.length);
    this.#adjusted[row] = amounts;
    return amounts;
  }

  /** Adds `amount` to the initial charge at this position. */
  raise(row: ReservationRow, at: number, amount: number): void {
    const cost = this.costOf(row);
    const amounts =
      this.#adjusted[row] ??
      Float64Array.from(this.chainOf(row).chargeAt, (chargeAt) => cost[chargeAt] as number);
    amounts[at] = (amounts[at] as number) + amount;
    this.#adjusted[row] = amounts;
  }

  /** The charges added while the call was running; undefined if there are none. */
  progressChargesOf(row: ReservationRow): ProgressCharges | undefined {
    return this.#progressCharges[row];
  }

  /** The charges added while the call is running, for the caller to modify. Created on first use. */
  openProgressCharges(row: ReservationRow): ProgressCharges {
    const known = this.#progressCharges[row];
    if (known !== undefined) return known;
    const { length } = this.chainOf(row).rows;
    const added = { amounts: new Float64Array(length), marks: new Float64Array(length) };
    this.#progressCharges[row] = added;
    return added;
  }

  /** The call's confirmed usage so far, by unit; undefined before its first report. */
  usedSoFarOf(row: ReservationRow): CostVector | undefined {
    return this.#usedSoFar[row];
  }

  /** Records what the call has used so far. */
  setUsedSoFar(row: ReservationRow, usedSoFar: CostVector): void {
    this.#usedSoFar[row] = usedSoFar;
    this.#changes += 1;
  }

  /** The call's margins by position in the chain; undefined if none of its limits keeps margins. */
  marginsOf(row: ReservationRow): readonly (CallMargin | undefined)[] | undefined {
    return this.#margins[row];
  }

  setMargins(row: ReservationRow, margins: readonly (CallMargin | undefined)[]): void {
    this.#margins[row] = margins;
  }

  /** Returns the mark (sequence number) of the reservation's initial charges. */
  markOf(row: ReservationRow): number {
    return this.#marks[row] as number;
  }

  /**
   * Records that the reservation's units are no longer withheld (see `Engine.withhold`). From then on, token buckets
   * track the charge under the new `mark`.
   */
  release(row: ReservationRow, mark: number): void {
    this.#releasedMarks[row] = mark;
  }

  /** Returns the mark that was passed to `release`, or undefined if the reservation was not released. */
  releasedMarkOf(row: ReservationRow): number | undefined {
    return this.#releasedMarks[row];
  }

  startedAtMs(row: ReservationRow): number {
    return this.#startedAtMs[row] as number;
  }

  /** Moves the deadline to `ttlMs` from now. */
  renew(row: ReservationRow, ttlMs: number, nowMs: number): void {
    this.#deadlineMs[row] = nowMs + ttlMs;
  }

  /** The reservations whose calls are not expected to report their end, with the time by which each will be settled. */
  get stalled(): ReadonlyMap<ReservationRow, number> {
    return this.#stalled;
  }

  /** Adds the reservation to `stalled`, or removes it if `untilMs` is undefined. Returns whether that is a change. */
  setStalled(row: ReservationRow, untilMs: number | undefined): boolean {
    if (this.#stalled.get(row) === untilMs) return false;
    if (untilMs === undefined) this.#stalled.delete(row);
    else this.#stalled.set(row, untilMs);
    this.#changes += 1;
    return true;
  }

  /**
   * Calls `visit` for every open reservation that includes this bucket, passing the bucket's position in the
   * reservation's chain. Calling this method for all buckets takes linear time in total.
   */
  forEachAt(bucketRow: BucketIndex, visit: (row: ReservationRow, at: number) => void): void {
    if (this.#scanned?.changes !== this.#changes) this.#scanned = { changes: this.#changes, scans: 0 };
    if (++this.#scanned.scans > SCANS_PER_INDEX) {
      this.#scanned.index ??= this.#indexRows();
      for (const row of this.#scanned.index.get(bucketRow) ?? [])
        visit(row, this.chainOf(row).rows.indexOf(bucketRow));
      return;
    }
    for (let row = 0; row < this.#chains.length; row++) {
      const at = this.#chains[row]?.rows.indexOf(bucketRow) ?? -1;
      if (at >= 0) visit(row, at);
    }
  }

  /** Open reservations whose deadline has passed. */
  overdue(nowMs: number): ReservationId[] {
    return this.#chains.flatMap((chain, row) =>
      chain !== undefined && (this.#deadlineMs[row] as number) <= nowMs ? [this.idOf(row)] : [],
    );
  }

  #indexRows(): Map<BucketIndex, ReservationRow[]> {
    const index = new Map<BucketIndex, ReservationRow[]>();
    this.#chains.forEach((chain, row) => {
      for (const bucketRow of chain?.rows ?? []) {
        const rows = index.getOrInsert(bucketRow, []);
        if (rows.at(-1) !== row) rows.push(row);
      }
    });
    return index;
  }

  #newRow(cost: CallCost): ReservationRow {
    const row = this.#chains.length;
    if (row === MAX_ROWS) throw new Error(`too many open reservations: the maximum is ${MAX_ROWS}`);
    if (row === this.#ids.length) this.#grow();
    this.#chains.push(undefined);
    this.#costs.push(cost);
    this.#adjusted.push(undefined);
    this.#progressCharges.push(undefined);
    this.#usedSoFar.push(undefined);
    this.#releasedMarks.push(undefined);
    this.#margins.push(undefined);
    this.#ids[row] = FIRST_ID + row;
    return row;
  }

  #grow(): void {
    this.#ids = doubled(this.#ids);
    this.#marks = doubled(this.#marks);
    this.#startedAtMs = doubled(this.#startedAtMs);
    this.#deadlineMs = doubled(this.#deadlineMs);
  }
}

function doubled(array: Float64Array): Float64Array<ArrayBuffer> {
  const larger = new Float64Array(2 * array.length);
  larger.set(array);
  return larger;
}

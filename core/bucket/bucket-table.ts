// The state of all buckets, with their refill, charge and refund. Each bucket is a row of numbers in one typed array,
// so a decision reads one cache line for each bucket and no objects. Everything else is a module of functions over this
// table: budget-rows.ts, lease-rows.ts, chunk-rows.ts, bucket-lifecycle.ts, bucket-usage.ts and bucket-waits.ts.
//
// A token bucket conserves units, and its refill stops at `capacity - withheld`:
//
//   level + fraction / window = initial level + refilled - charged + refunded
//
// Example: a full bucket of 10 refills 10 a second. A call reserves 6: level 4. After 250 ms the level is 6, and the
// fraction 500/1000. The call then closes, having used 1. If it had reserved only 1, the bucket would be full by now.
// The refund is therefore 3.5 rather than 5, and the level is 10.
//
// Invariants:
// - Levels are integers, and a partly refilled unit is a whole numerator over the window. So rounding gains and
//   loses nothing, however often a bucket is read.
// - A refill never moves the time of a bucket back. Times are integer monotonic milliseconds.
// - A refund never leaves a bucket fuller than if the call had reserved only what it used.

import { BUDGET_WINDOW_MS, type BucketIndex, type BucketShape, type WindowKind } from './bucket-shape.ts';
import { Budget } from './budget.ts';
import type { Chunk, ChunkAccount } from './chunk.ts';
import { ForgivenUsage } from './forgiven-usage.ts';
import { Margins } from './margins.ts';
import { EXACT_PRODUCT } from './refill.ts';
import { RefundHistory } from './refund-history.ts';
import { SessionSet } from './session-set.ts';
import type { BucketRow, SideBucket } from './side-bucket.ts';
import { WallClock } from './wall-clock.ts';
import { WindowBucket } from './window-bucket.ts';
import { WindowLog } from './window-log.ts';

/**
 * The buckets that a call is charged to. For each bucket, `chargeAt` gives the index of the amount to charge in the
 * call's cost vector.
 */
type ChargedBuckets = { readonly rows: Int32Array; readonly chargeAt: Uint16Array };

/**
 * The owner's lease state for a token bucket. It exists while any sidecar has a share or a fallback allowance from that
 * bucket.
 */
export type LeasedBucket = {
  /**
   * Refill rates in units per window: `limit` is the rate that the owner has not leased out, and `wholeLimit` is the
   * total.
   */
  readonly limit: number;
  readonly wholeLimit: number;
  /** Units of capacity set aside for leases. The bucket never refills this part of its capacity. */
  readonly held: number;
  /** Units that were deducted from the bucket but do not count as usage. */
  readonly aside: number;
};

/**
 * The rate at which an owner is expected to lease more units, in thousandths of a unit per second. If the limit is a
 * budget, `periodEndMs` is the end of its period.
 */
export type ExpectedUnits = { readonly milliPerS: number; readonly periodEndMs: number };

const INITIAL_ROWS = 256;

// The fields of a row.
/** Units left; below 0 is debt. Valid as of UPDATED_AT. */
const LEVEL = 0;
const UPDATED_AT = 1;
const CAPACITY = 2;
const LIMIT = 3;
const WINDOW = 4;
/** The partly refilled unit, as a numerator over the window, in [0, window). */
const FRACTION = 5;
/**
 * The first mark (reservation sequence number) issued since the level last rose. Reservations with a lower mark are
 * called "old".
 */
const FRESH_MARK = 6;
/**
 * The number of open reservations made before the level last rose. The bucket may not have room for their full refund.
 * See `#closeOld`.
 */
const OPEN_OLD = 7;
const ROW_SHIFT = 3;

/** The fields, for `at` and `put`. The constants are not exported themselves, so that the hot loops can inline them. */
export const FIELDS = { LEVEL, UPDATED_AT, CAPACITY, LIMIT, WINDOW, FRACTION, FRESH_MARK };

/**
 * Buckets of every kind, by row. It grows by doubling; the key table bounds its size. Code outside core/bucket/ may read
 * the public fields, but changes them only through the functions of this folder.
 */
export class BucketTable {
  #state = new Float64Array(INITIAL_ROWS << ROW_SHIFT);
  /** The number of open reservations of each bucket. */
  #open = new Int32Array(INITIAL_ROWS);
  /**
   * The part of each bucket's capacity that must stay unfilled, in units. It applies to token buckets and to budgets
   * leased from the hub.
   */
  withheld = new Float64Array(INITIAL_ROWS);
  readonly forgiven = new ForgivenUsage();
  /** Additional state per bucket. Token buckets and gauges have none. */
  readonly sides: (SideBucket | undefined)[] = [];
  readonly history = new RefundHistory(INITIAL_ROWS);
  readonly #free: BucketIndex[] = [];
  #used = 0;
  #nextMark = 0;

  /** What the running calls under each budget may cost beyond their charges. */
  readonly margins = new Margins();

  // State managed by budget-rows.ts.
  readonly clock = new WallClock();
  /** The rows that are budgets, so that a period rollover need not scan all buckets. */
  readonly budgetRows = new Set<BucketIndex>();
  /** No budget resets before this wall-clock time. It is Infinity if there are no budgets. */
  nextResetWallMs = Number.POSITIVE_INFINITY;

  // State managed by lease-rows.ts.
  readonly leased = new Map<BucketIndex, LeasedBucket>();
  /** The buckets that represent this sidecar's share of a shared bucket. */
  readonly shares = new Set<BucketIndex>();
  /** The rate at which each share's owner is expected to lease more units. */
  readonly expected = new Map<BucketIndex, ExpectedUnits>();
  /** An owner's buckets whose waits are computed from the whole rate. Set only during `OwnerBuckets.withWholeRate`. */
  expectsWholeRate: readonly BucketIndex[] = [];

  // State managed by chunk-rows.ts. Chunks and accounts are retained after their period ends, until they are replaced.
  readonly drawn = new Set<BucketIndex>();
  readonly chunks = new Map<BucketIndex, Chunk>();
  readonly accounts = new Map<BucketIndex, readonly ChunkAccount[]>();

  /** State managed by needs.ts. */
  readonly needs = new Map<
    BucketIndex,
    { readonly amount: number; readonly used: number; readonly untilMs: number }
  >();

  // State managed by bucket-usage.ts.
  /** Units that open calls in other processes may refund to each budget. A budget without such calls has no entry. */
  readonly heldElsewhere = new Map<BucketIndex, number>();

  /** The number of rows in use. */
  get size(): number {
    return this.#used - this.#free.length;
  }

  /** Adds a row with `level` units, at most its capacity. Only for `allocateBucket`, which also sets up budgets. */
  addRow(shape: BucketShape, level: number, nowMs: number): BucketIndex {
    const index = this.#free.pop() ?? this.#used++;
    const row = index << ROW_SHIFT;
    if (row >= this.#state.length) this.#grow();
    const state = this.#state;
    state[row + LEVEL] = Math.min(level, shape.capacity);
    state[row + UPDATED_AT] = nowMs;
    state[row + CAPACITY] = shape.capacity;
    state[row + LIMIT] = shape.limit;
    state[row + WINDOW] = shape.windowMs;
    this.#open[index] = 0;
    this.withheld[index] = 0;
    this.begin(index, shape);
    return index;
  }

  /** Frees a row. The bucket must satisfy `isForgettable`; releasing any other bucket would reset its limit. */
  release(index: BucketIndex): void {
    if (this.isOpen(index)) throw new Error(`bucket ${index} released with open reservations`);
    this.forgiven.forget(index);
    this.sides[index] = undefined;
    this.budgetRows.delete(index);
    this.leased.delete(index);
    this.shares.delete(index);
    this.expected.delete(index);
    this.drawn.delete(index);
    this.heldElsewhere.delete(index);
    this.margins.forget(index);
    this.#free.push(index);
  }

  /** Units left; below 0 is debt. Valid as of the last refill. */
  levelOf(index: BucketIndex): number {
    return this.at(index, LEVEL);
  }

  capacityOf(index: BucketIndex): number {
    return this.at(index, CAPACITY);
  }

  /**
   * Returns the units of a multi-cluster budget that the hub has not leased to this cluster. Returns 0 for any other
   * bucket.
   */
  undrawnOf(index: BucketIndex): number {
    return this.isBudget(index) ? (this.withheld[index] as number) : 0;
  }

  /** The size of a bucket, excluding top-ups. */
  limitOf(index: BucketIndex): number {
    return this.at(index, this.isBudget(index) ? LIMIT : CAPACITY);
  }

  /**
   * The units needed to fill a token bucket. Negative if the bucket is overfull because its limit was lowered while
   * units were leased. Leased units never put the bucket into debt.
   */
  missingOf(index: BucketIndex): number {
    const level = this.at(index, LEVEL);
    const missing = this.at(index, CAPACITY) - (this.withheld[index] as number) - level;
    if (missing >= 0) return missing;
    // A share is never overfull: it retains all units that were leased to it.
    return this.shares.has(index) ? 0 : Math.max(missing, Math.min(0, -level));
  }

  /** True for a gauge (a concurrency limit), which regains units only when calls end. */
  isGauge(index: BucketIndex): boolean {
    return this.at(index, WINDOW) === 0;
  }

  /** True for a budget. It does not refill before its period ends. */
  isBudget(index: BucketIndex): boolean {
    return this.at(index, WINDOW) === BUDGET_WINDOW_MS;
  }

  /** True for a token bucket, which refills evenly. */
  isEven(index: BucketIndex): boolean {
    return !this.isGauge(index) && this.sides[index] === undefined;
  }

  /** True if the bucket has an open reservation. */
  isOpen(index: BucketIndex): boolean {
    return this.#open[index] !== 0;
  }

  /** Like `isSpending`, but only considers this process. */
  isSpendingHere(index: BucketIndex): boolean {
    return this.#open[index] !== this.at(index, OPEN_OLD);
  }

  /** Converts a monotonic time to wall-clock time, based on the last `setWallClock`. */
  wallMs(nowMs: number): number {
    return this.clock.at(nowMs);
  }

  /** The wall-clock end of a budget's current period, as an integer; 0 for other buckets. */
  periodEndMs(index: BucketIndex): number {
    const expected = this.expected.get(index);
    if (expected !== undefined) return expected.periodEndMs;
    return this.isBudget(index) ? Math.min(this.budgetOf(index).endMs, Number.MAX_SAFE_INTEGER) : 0;
  }

  /** Refills a bucket up to `nowMs`. A no-op if `nowMs` is before the last refill. */
  refill(index: BucketIndex, nowMs: number): void {
    const row = index << ROW_SHIFT;
    if (nowMs > (this.#state[row + UPDATED_AT] as number)) this.#advance(index, nowMs);
  }

  /**
   * Returns the index of the first bucket with insufficient units, searching from `from`. Returns the bucket count if
   * all have enough. An amount of 0 always fits. The only side effect is that the inspected buckets are refilled.
   */
  firstShort(charged: ChargedBuckets, cost: ArrayLike<number>, nowMs: number, from: number): number {
    const { rows: indexes, chargeAt } = charged;
    const state = this.#state;
    const count = indexes.length;
    let i = from;
    // Rare cases are handled outside the loop, because a function call inside it halves its speed.
    for (; i < count; i++) {
      const row = (indexes[i] as number) << ROW_SHIFT;
      if (nowMs > (state[row + UPDATED_AT] as number)) break;
      if ((cost[chargeAt[i] as number] as number) > (state[row + LEVEL] as number)) break;
    }
    return i === count ? count : this.#firstShortFrom(charged, cost, nowMs, i);
  }

  /** Charges each bucket its amount. Refill them first. */
  chargeAll({ rows: indexes, chargeAt }: ChargedBuckets, cost: ArrayLike<number>): void {
    const state = this.#state;
    const open = this.#open;
    const count = indexes.length;
    for (let i = 0; i < count; i++) {
      const index = indexes[i] as number;
      const row = index << ROW_SHIFT;
      state[row + LEVEL] = (state[row + LEVEL] as number) - (cost[chargeAt[i] as number] as number);
      open[index] = (open[index] as number) + 1;
    }
  }

  /**
   * Returns a new mark, which is the sequence number used to charge and close a reservation. Refill all of the
   * reservation's buckets first.
   */
  nextMark(): number {
    return this.#nextMark++;
  }

  /** Ensures that all later marks are greater than `mark`, which another process has issued. */
  skipMarks(mark: number): void {
    this.#nextMark = Math.max(this.#nextMark, mark + 1);
  }

  /** Charges `amount` for a new reservation. Refill the bucket first. */
  charge(index: BucketIndex, amount: number): void {
    this.chargeMore(index, amount);
    this.#open[index] = (this.#open[index] as number) + 1;
  }

  /** Charges an additional `amount`, going into debt if necessary. */
  chargeMore(index: BucketIndex, amount: number): void {
    this.#state[(index << ROW_SHIFT) + LEVEL] = this.at(index, LEVEL) - amount;
  }

  /**
   * Closes a reservation. Refill the bucket first. Usage beyond the reservation is charged, even if that puts the
   * bucket into debt.
   *
   * - A token bucket is refunded only up to the level it would have if the actual cost had been charged from the start.
   * - A gauge is refunded everything that was reserved.
   * - A budget applies the difference to the period in which the reservation was made.
   */
  close(index: BucketIndex, mark: number, reserved: number, used: number): void {
    const row = index << ROW_SHIFT;
    const state = this.#state;
    this.#open[index] = (this.#open[index] as number) - 1;
    const unused = state[row + WINDOW] === 0 ? reserved : reserved - used;
    if (mark < (state[row + FRESH_MARK] as number)) this.#closeOld(index, mark, unused);
    // The level has not risen since the reservation, so the whole refund fits.
    else state[row + LEVEL] = (state[row + LEVEL] as number) + unused;
  }

  /** Reads one of the `FIELDS` of a row. Only for core/bucket/. */
  at(index: BucketIndex, field: number): number {
    return this.#state[(index << ROW_SHIFT) + field] as number; // The index comes from addRow(), so the row exists.
  }

  /** Writes one of the `FIELDS` of a row. Only for core/bucket/. */
  put(index: BucketIndex, field: number, value: number): void {
    this.#state[(index << ROW_SHIFT) + field] = value;
  }

  /** Returns a copy of the row to pass to its SideBucket. */
  rowOf(index: BucketIndex): BucketRow {
    return {
      level: this.levelOf(index),
      capacity: this.capacityOf(index),
      limit: this.limitOf(index),
      atMs: this.at(index, UPDATED_AT),
      mark: this.at(index, FRESH_MARK),
      open: (this.#open[index] as number) - this.at(index, OPEN_OLD),
    };
  }

  /** The additional state of a window log or session set; undefined for other buckets. */
  windowOf(index: BucketIndex): WindowBucket | undefined {
    const side = this.sides[index];
    return side instanceof WindowBucket ? side : undefined;
  }

  /** The sessions of a bucket that counts them; undefined for other buckets. */
  sessionsOf(index: BucketIndex): SessionSet | undefined {
    const side = this.sides[index];
    return side instanceof SessionSet ? side : undefined;
  }

  /**
   * Returns the additional state of a budget.
   *
   * @throws Error if the bucket is not a budget.
   */
  budgetOf(index: BucketIndex): Budget {
    const side = this.sides[index];
    if (side instanceof Budget) return side;
    throw new Error(`bucket ${index} is not a budget`);
  }

  /** Initializes the bucket as the kind that the shape specifies. Earlier reservations get no refund. */
  begin(index: BucketIndex, { side, windowMs }: BucketShape): void {
    const row = index << ROW_SHIFT;
    const created = side === undefined ? undefined : createWindow(side, windowMs);
    this.sides[index] = created;
    this.#state[row + FRACTION] = 0;
    this.#state[row + FRESH_MARK] = created?.freshMark(this.#nextMark) ?? this.#nextMark;
    this.#state[row + OPEN_OLD] = this.#open[index] as number;
    this.history.clear(index);
  }

  /** Ensures that the reservations that are open now get no refund. */
  forgetReserved(index: BucketIndex): void {
    const row = index << ROW_SHIFT;
    this.#state[row + FRESH_MARK] = this.#nextMark;
    this.#state[row + OPEN_OLD] = this.#open[index] as number;
    this.history.clear(index);
  }

  /** Records a rate's latest reservations in its refund history or its log, without waiting for the next refill. */
  recordReserved(index: BucketIndex): void {
    const side = this.sides[index];
    if (side === undefined) this.#recordRise(index, this.#open[index] as number);
    else this.advanceSide(index, side, this.at(index, UPDATED_AT));
  }

  /** The slow path of `firstShort`: the bucket at `at` needs a refill, or has insufficient units. */
  #firstShortFrom(charged: ChargedBuckets, cost: ArrayLike<number>, nowMs: number, at: number): number {
    const { rows: indexes, chargeAt } = charged;
    const state = this.#state;
    const first = (indexes[at] as number) << ROW_SHIFT;
    if (nowMs <= (state[first + UPDATED_AT] as number)) {
      const costsNothing = cost[chargeAt[at] as number] === 0;
      return costsNothing ? this.firstShort(charged, cost, nowMs, at + 1) : at;
    }
    for (let i = at; i < indexes.length; i++) {
      const index = indexes[i] as number;
      if (nowMs > (state[(index << ROW_SHIFT) + UPDATED_AT] as number)) this.#advance(index, nowMs);
    }
    return this.firstShort(charged, cost, nowMs, at);
  }

  #closeOld(index: BucketIndex, mark: number, unused: number): void {
    const row = index << ROW_SHIFT;
    this.#state[row + OPEN_OLD] = this.at(index, OPEN_OLD) - 1;
    const side = this.sides[index];
    if (side !== undefined) {
      // Cap the level, because the refund may repay a debt that has since been reset manually.
      this.#state[row + LEVEL] = Math.min(
        this.levelOf(index) + side.close(mark, unused),
        this.capacityOf(index) - this.undrawnOf(index),
      );
      return;
    }
    const windowMs = this.at(index, WINDOW);
    if (unused < 0) this.chargeMore(index, -unused);
    if (!this.history.end(index, mark, Math.max(0, unused), windowMs)) return;
    const fraction = this.at(index, FRACTION) - this.history.refundPart;
    this.#state[row + LEVEL] = this.levelOf(index) + this.history.refundUnits - (fraction < 0 ? 1 : 0);
    this.#state[row + FRACTION] = fraction < 0 ? fraction + windowMs : fraction;
  }

  /** Refills the bucket, and records its new headroom in the refund history. */
  #advance(index: BucketIndex, nowMs: number): void {
    const state = this.#state;
    const row = index << ROW_SHIFT;
    const side = this.sides[index];
    if (side !== undefined) {
      this.advanceSide(index, side, nowMs);
      return;
    }
    const elapsedMs = nowMs - (state[row + UPDATED_AT] as number);
    state[row + UPDATED_AT] = nowMs;
    const windowMs = state[row + WINDOW] as number;
    if (windowMs === 0) return;
    const missing = this.missingOf(index);
    if (!this.forgiven.isNone) this.#payForgiven(index, elapsedMs, missing);
    const refilled = elapsedMs * (state[row + LIMIT] as number) + (state[row + FRACTION] as number);
    // `refilled` may have a floating-point rounding error, but `wanted` is exact.
    const wanted = missing * windowMs;
    const open = this.#open[index] as number;
    if (refilled >= wanted && wanted <= EXACT_PRODUCT) {
      state[row + LEVEL] = (state[row + LEVEL] as number) + missing;
      state[row + FRACTION] = 0;
      state[row + FRESH_MARK] = this.#nextMark;
      state[row + OPEN_OLD] = open;
      this.history.clear(index);
      return;
    }
    if (refilled > EXACT_PRODUCT) this.#addLargeRefill(row, elapsedMs, missing);
    else this.#addRefill(row, refilled);
    // The history may also have reservations of other processes (rate-snapshot.ts).
    if (open !== 0 || this.history.has(index)) this.#recordRise(index, open);
  }

  /** Pays off forgiven usage with the excess refill that a full bucket cannot store. */
  #payForgiven(index: BucketIndex, elapsedMs: number, missing: number): void {
    const refilled = BigInt(elapsedMs) * BigInt(this.at(index, LIMIT)) + BigInt(this.at(index, FRACTION));
    const surplus = refilled - BigInt(missing) * BigInt(this.at(index, WINDOW));
    if (surplus > 0n) this.forgiven.pay(index, surplus);
  }

  /** Advances a bucket with a SideBucket to `nowMs`. */
  advanceSide(index: BucketIndex, side: SideBucket, nowMs: number): void {
    const state = this.#state;
    const row = index << ROW_SHIFT;
    const before = this.rowOf(index);
    state[row + LEVEL] = side.advance(before, nowMs);
    // Top-ups expire at the end of the period.
    state[row + CAPACITY] = before.limit;
    state[row + UPDATED_AT] = Math.max(before.atMs, nowMs);
    state[row + FRESH_MARK] = side.freshMark(this.#nextMark);
    state[row + OPEN_OLD] = this.#open[index] as number;
  }

  #recordRise(index: BucketIndex, open: number): void {
    const state = this.#state;
    const row = index << ROW_SHIFT;
    const units = this.missingOf(index);
    const part = state[row + FRACTION] as number;
    const fresh = open - (state[row + OPEN_OLD] as number);
    if (fresh > 0) this.history.add(index, state[row + FRESH_MARK] as number, fresh);
    this.history.recordPeak(index, units, part);
    state[row + FRESH_MARK] = this.#nextMark;
    state[row + OPEN_OLD] = open;
  }

  /** Adds a refill that leaves the bucket below its capacity. `refilled` is an exact numerator over the window. */
  #addRefill(row: number, refilled: number): void {
    const state = this.#state;
    const windowMs = state[row + WINDOW] as number;
    const gained = Math.floor(refilled / windowMs);
    state[row + LEVEL] = (state[row + LEVEL] as number) + gained;
    state[row + FRACTION] = refilled - gained * windowMs;
  }

  /**
   * Adds a refill using BigInt arithmetic, for amounts that are too large for a double. The refill may fill the bucket.
   */
  #addLargeRefill(row: number, elapsedMs: number, missing: number): void {
    const state = this.#state;
    const window = BigInt(state[row + WINDOW] as number);
    const limit = BigInt(state[row + LIMIT] as number);
    const refilled = BigInt(elapsedMs) * limit + BigInt(state[row + FRACTION] as number);
    const isFull = refilled >= BigInt(missing) * window;
    const gained = isFull ? missing : Number(refilled / window);
    state[row + LEVEL] = (state[row + LEVEL] as number) + gained;
    state[row + FRACTION] = isFull ? 0 : Number(refilled % window);
  }

  #grow(): void {
    const larger = new Float64Array(2 * this.#state.length);
    larger.set(this.#state);
    this.#state = larger;
    const indexes = larger.length >> ROW_SHIFT;
    const open = new Int32Array(indexes);
    open.set(this.#open);
    this.#open = open;
    const withheld = new Float64Array(indexes);
    withheld.set(this.withheld);
    this.withheld = withheld;
    this.history.grow(indexes);
  }
}

/** Creates the state of a window log or session set. */
function createWindow(kind: WindowKind, windowMs: number): WindowBucket {
  switch (kind) {
    case 'Log':
      return new WindowLog(windowMs);
    case 'Sessions':
      return new SessionSet(windowMs);
  }
}

// The state of all buckets. Each is a row of numbers in one typed array, so a decision reads one cache line for each
// bucket and no objects. Token buckets and gauges need only their row; the other kinds also have a `SideBucket`.
//
// The arithmetic is exact. Levels are whole numbers, and a partly refilled unit is a whole numerator over the window.
// So rounding gains and loses nothing, however often a bucket is read.

import { type Calendar, periodAt } from '../common/calendar.ts';
import { BUDGET_WINDOW_MS, type BucketShape, type Slot, type WindowKind } from './bucket-shape.ts';
import { Budget } from './budget.ts';
import type { Extras } from './extras.ts';
import { ForgivenUse } from './forgiven-use.ts';
import { EXACT_PRODUCT, msToRefill } from './refill.ts';
import { RefundHistory } from './refund-history.ts';
import { type IdleEnd, regained, type SavedUse } from './saved-use.ts';
import { SessionSet } from './session-set.ts';
import type { BucketRow, SideBucket } from './side-bucket.ts';
import { JUMP_MS, WallClock } from './wall-clock.ts';
import { WindowBucket } from './window-bucket.ts';
import { WindowLog } from './window-log.ts';
import type { WindowRoom } from './window-room.ts';

/** The buckets that a call is charged to, and for each the position of its amount in the call's cost. */
export type ChargedBuckets = { readonly slots: Int32Array; readonly chargeAt: Uint16Array };

/** The use of a budget by other processes: see `useElsewhere`. */
type ElsewhereUse = {
  readonly before: SavedUse | undefined;
  readonly saved: SavedUse | undefined;
  readonly held: number | undefined;
};

const INITIAL_SLOTS = 256;

/** The window of a share, in which its limit counts millionths of a unit per second. */
const MICRO_WINDOW_MS = 1e9;

/**
 * The rate at which an owner is expected to lease, in thousandths of a unit per second. `periodEndMs` is 0 except for
 * budgets.
 */
type ExpectedUnits = { readonly milliPerS: number; readonly periodEndMs: number };

/** The refill rate of a share, in thousandths of a unit per second, and its capacity. */
type ShareShape = { readonly milliPerS: number; readonly burst: number };

/** A token bucket at its owner, while sidecars hold shares or fallback allowances of it. */
type LeasedBucket = {
  /** Units per window: those that still refill here, and those of the whole limit. */
  readonly limit: number;
  readonly wholeLimit: number;
  /** The bucket stays this many units below its capacity. */
  readonly held: number;
  /** Units that were taken from the bucket, but do not count as used. */
  readonly aside: number;
};

// The fields of a row.
/** Units left; below 0 is debt. Valid as of UPDATED_AT. */
const LEVEL = 0;
const UPDATED_AT = 1;
const CAPACITY = 2;
const LIMIT = 3;
const WINDOW = 4;
/** The partly refilled unit, as a numerator over the window, in [0, window). */
const FRACTION = 5;
/** The level has not risen since the reservations with this mark or a later one. Earlier ones are "old". */
const FRESH_MARK = 6;
/** How many old reservations are open. Their refund may not fit in full: see `#closeOld`. */
const OPEN_OLD = 7;
const ROW_SHIFT = 3;

/**
 * Buckets of every kind, by slot. The table grows by doubling; the key table bounds its size. Time is whole monotonic
 * milliseconds, and the time of a bucket never goes back.
 */
export class BucketTable {
  #state = new Float64Array(INITIAL_SLOTS << ROW_SHIFT);
  /** The number of open reservations of each bucket. */
  #open = new Int32Array(INITIAL_SLOTS);
  /** A token bucket stays this many units below its capacity. */
  #withheld = new Float64Array(INITIAL_SLOTS);
  readonly #leased = new Map<Slot, LeasedBucket>();
  /** The buckets that hold this sidecar's share of a shared bucket. */
  readonly #shares = new Set<Slot>();
  /** How fast their owners are expected to lease more. */
  readonly #expected = new Map<Slot, ExpectedUnits>();
  readonly #history = new RefundHistory(INITIAL_SLOTS);
  readonly #clock = new WallClock();
  readonly #forgiven = new ForgivenUse();
  /** Units that open calls of other processes may refund to a budget. No entry if they have no call open. */
  readonly #heldElsewhere = new Map<Slot, number>();
  /** Undefined for token buckets and gauges. */
  readonly #sides: (SideBucket | undefined)[] = [];
  /** The end of a period visits only these, however many other buckets there are. */
  readonly #budgetSlots = new Set<Slot>();
  readonly #free: Slot[] = [];
  #used = 0;
  #nextMark = 0;
  #nextResetWallMs = Number.POSITIVE_INFINITY;

  /** Slots in use. */
  get size(): number {
    return this.#used - this.#free.length;
  }

  /** A slot for a new bucket that starts with `level` units, at most its capacity. */
  allocate(shape: BucketShape, level: number, nowMs: number): Slot {
    const slot = this.#free.pop() ?? this.#used++;
    const row = slot << ROW_SHIFT;
    if (row >= this.#state.length) this.#grow();
    const state = this.#state;
    state[row + LEVEL] = Math.min(level, shape.capacity);
    state[row + UPDATED_AT] = nowMs;
    state[row + CAPACITY] = shape.capacity;
    state[row + LIMIT] = shape.limit;
    state[row + WINDOW] = shape.windowMs;
    this.#open[slot] = 0;
    this.#withheld[slot] = 0;
    this.#begin(slot, shape);
    if (shape.calendar !== undefined) this.#beginBudget(slot, shape.calendar, nowMs);
    return slot;
  }

  /**
   * Sets the wall clock, and resets each budget whose period has ended. Until the first call, the wall clock equals
   * `nowMs`. Returns the budgets that have kept their use although their period has another end now.
   */
  setWallClock(nowMs: number, wallMs: number): readonly Slot[] {
    const isSetBack = wallMs < this.#clock.at(nowMs) - JUMP_MS;
    this.#clock.set(nowMs, wallMs);
    const moved: Slot[] = [];
    if (wallMs < this.#nextResetWallMs && !isSetBack) return moved;
    this.#nextResetWallMs = Number.POSITIVE_INFINITY;
    for (const slot of this.#budgetSlots) {
      const budget = this.#budgetOf(slot);
      const { endMs } = budget;
      if ((isSetBack || endMs <= wallMs) && budget.follow(nowMs)) this.#advanceSide(slot, budget, nowMs);
      else if (budget.endMs !== endMs) moved.push(slot);
      this.#expectReset(budget);
    }
    return moved;
  }

  /** No budget resets before this wall-clock time; Infinity without budgets. */
  get nextResetWallMs(): number {
    return this.#nextResetWallMs;
  }

  /**
   * Keeps a token bucket `amount` units further below its capacity, because a sidecar may still spend units that were
   * taken from it. A negative `amount` ends that. Does nothing to other kinds.
   */
  withhold(slot: Slot, amount: number, nowMs: number): void {
    if (!this.isEven(slot)) return;
    this.refill(slot, nowMs);
    this.#withheld[slot] = (this.#withheld[slot] as number) + amount;
  }

  /** Says how much of a token bucket is leased, until the next call. Units above the rest are lost. Refill it first. */
  setLeased(slot: Slot, leased: LeasedBucket): void {
    const state = this.#state;
    const row = slot << ROW_SHIFT;
    state[row + LIMIT] = leased.limit;
    this.#withheld[slot] =
      (this.#withheld[slot] as number) + leased.held - (this.#leased.get(slot)?.held ?? 0);
    this.#leased.set(slot, leased);
    state[row + LEVEL] = this.levelOf(slot) + Math.min(0, this.missingOf(slot));
  }

  /** Takes back units that were leased, as far as the bucket has room. */
  giveBack(slot: Slot, units: number): void {
    const row = slot << ROW_SHIFT;
    this.#state[row + LEVEL] = this.levelOf(slot) + Math.min(units, this.missingOf(slot));
    if (this.missingOf(slot) <= 0) this.roundDown(slot);
  }

  /** Drops the partly refilled unit, because the bucket was full a moment ago. */
  roundDown(slot: Slot): void {
    this.#state[(slot << ROW_SHIFT) + FRACTION] = 0;
  }

  /**
   * Makes the bucket hold this sidecar's share, with this rate and capacity. A new share starts empty. An existing one
   * keeps its units as far as they fit.
   */
  setShare(slot: Slot, part: ShareShape, nowMs: number): void {
    const row = slot << ROW_SHIFT;
    const state = this.#state;
    // A share that does not refill must keep room for the refunds of all open calls.
    const staysWithoutRefill = this.#shares.has(slot) && state[row + LIMIT] === 0 && part.milliPerS === 0;
    if (this.#shares.has(slot)) this.refill(slot, nowMs);
    else {
      if (this.#budgetSlots.delete(slot)) this.#sides[slot] = undefined;
      state[row + LEVEL] = 0;
      state[row + FRACTION] = 0;
      state[row + UPDATED_AT] = nowMs;
    }
    this.#shares.add(slot);
    state[row + CAPACITY] = staysWithoutRefill ? Math.max(part.burst, this.capacityOf(slot)) : part.burst;
    state[row + LIMIT] = Math.floor(1_000 * part.milliPerS);
    state[row + WINDOW] = MICRO_WINDOW_MS;
    if (!staysWithoutRefill) this.#forgetReserved(slot);
    this.#forgiven.forget(slot);
    state[row + LEVEL] = Math.min(this.levelOf(slot), part.burst);
    // The owner counts only the whole units that a share has refilled.
    if (part.milliPerS === 0) state[row + FRACTION] = 0;
  }

  /** Says how fast the owner will lease more to this share. Announced waits are computed from that. */
  expect(slot: Slot, expected: ExpectedUnits): void {
    this.#expected.set(slot, expected);
  }

  /** True if the bucket holds this sidecar's share of a shared bucket. */
  isShare(slot: Slot): boolean {
    return this.#shares.has(slot);
  }

  /** Ends a share. The bucket gets this shape, and only mirrors the owner's bucket again. */
  endShare(slot: Slot, { capacity, limit, windowMs, calendar }: BucketShape): void {
    if (!this.#shares.delete(slot)) return;
    this.#expected.delete(slot);
    const row = slot << ROW_SHIFT;
    this.#state[row + CAPACITY] = capacity;
    this.#state[row + LIMIT] = limit;
    this.#state[row + WINDOW] = windowMs;
    this.#state[row + FRACTION] = 0;
    if (calendar !== undefined) this.#beginBudget(slot, calendar, this.#at(slot, UPDATED_AT));
  }

  /** Copies the level that the owner has reported. Does nothing while the bucket has open reservations here. */
  mirror(slot: Slot, level: number, nowMs: number): void {
    if (this.isOpen(slot)) return;
    this.refill(slot, nowMs);
    // A side knows only what was charged here.
    if (this.#windowOf(slot) !== undefined) this.#begin(slot, this.shapeOf(slot));
    this.#state[(slot << ROW_SHIFT) + LEVEL] = Math.min(level, this.capacityOf(slot));
  }

  /**
   * This process enforces the bucket from now on, starting at the mirrored level. A gauge without open reservations
   * starts full instead, because the calls of other sidecars would never release their units here.
   */
  takeOver(slot: Slot): void {
    if (this.isGauge(slot) && !this.isOpen(slot))
      this.#state[(slot << ROW_SHIFT) + LEVEL] = this.capacityOf(slot);
  }

  /** The use of a bucket now, as it is saved. Refill it first. */
  useOf(slot: Slot, nowMs: number): SavedUse {
    const capacity = this.capacityOf(slot);
    const used = capacity - this.levelOf(slot) - (this.#leased.get(slot)?.aside ?? 0);
    const wallMs = this.#clock.at(nowMs);
    if (this.isBudget(slot)) {
      const { endMs, lowered, extras, idleEnd, setBack } = this.#budgetOf(slot);
      const use = { used, wallMs, mostAllowed: this.limitOf(slot) + lowered, periodEndMs: endMs };
      return (extras ?? idleEnd ?? setBack) === undefined ? use : { ...use, extras, idleEnd, setBack };
    }
    const forgiven = this.#forgiven.of(slot, this.#at(slot, WINDOW));
    return { used: used + forgiven, wallMs, mostAllowed: capacity + forgiven, periodEndMs: 0 };
  }

  /** The units of saved use that still count, less those that have come back since by the wall clock. */
  usedSince(slot: Slot, saved: SavedUse, nowMs: number): number {
    const wallMs = this.#clock.at(nowMs);
    return (
      this.#sides[slot]?.usedSince(saved, this.limitOf(slot), wallMs) ??
      Math.max(0, saved.used - regained(saved, this.shapeOf(slot), wallMs).units)
    );
  }

  /** True if a process that resumed from `saved` would forget charges that were made since. */
  isStale(slot: Slot, saved: SavedUse, nowMs: number): boolean {
    return this.#sides[slot]?.isStale(saved, this.#clock.at(nowMs)) === true;
  }

  /** Takes over use that an earlier run, or another process, has saved. */
  resume(slot: Slot, saved: SavedUse, nowMs: number): void {
    const row = slot << ROW_SHIFT;
    const capacity = this.limitOf(slot);
    // This comes first: after a change of the calendar, the saved period may seem to have ended early.
    if (this.isBudget(slot)) {
      this.#budgetOf(slot).resume(saved, capacity, nowMs);
      this.#expectReset(this.#budgetOf(slot));
    }
    const used = this.usedSince(slot, saved, nowMs);
    if (this.isBudget(slot)) this.#adoptSaved(slot, saved, nowMs);
    this.#state[row + LEVEL] = this.capacityOf(slot) - used;
    if (this.isEven(slot)) this.#forgive(slot, Math.max(0, saved.mostAllowed - capacity));
    if (this.#sides[slot] === undefined && used > 0)
      this.#state[row + FRACTION] = regained(saved, this.shapeOf(slot), this.#clock.at(nowMs)).part;
  }

  /**
   * Applies what other processes have spent of a budget: the difference between the use that was saved `before` and is
   * `saved` now. Their open calls may refund `held` units; undefined if they have none open. Returns true if anything
   * changed.
   */
  useElsewhere(slot: Slot, { before, saved, held }: ElsewhereUse, nowMs: number): boolean {
    const usedOf = (use: SavedUse | undefined): number =>
      use === undefined ? 0 : this.usedSince(slot, use, nowMs);
    const used = usedOf(saved) - usedOf(before);
    const capacity = this.capacityOf(slot);
    this.#adoptSaved(slot, saved, nowMs);
    if (used > 0) this.chargeMore(slot, used);
    else this.giveBack(slot, -used);
    const heldBefore = this.#heldElsewhere.get(slot);
    if (held === undefined) this.#heldElsewhere.delete(slot);
    else this.#heldElsewhere.set(slot, held);
    return used !== 0 || held !== heldBefore || capacity !== this.capacityOf(slot);
  }

  /** Starts a budget from zero. Earlier reservations get no refund. */
  restart(slot: Slot, nowMs: number): void {
    this.setExtras(slot, undefined);
    this.#beginBudget(slot, this.#budgetOf(slot).calendar, nowMs);
    this.#state[(slot << ROW_SHIFT) + LEVEL] = this.capacityOf(slot);
    this.#forgetReserved(slot);
  }

  /** The extra amounts of a budget; undefined for other buckets. */
  extrasOf(slot: Slot): Extras | undefined {
    return this.isBudget(slot) ? this.#budgetOf(slot).extras : undefined;
  }

  /** Enlarges a budget by these amounts until its period ends. Its use stays. */
  setExtras(slot: Slot, extras: Extras | undefined): void {
    const more = this.limitOf(slot) + (extras?.units ?? 0) - this.capacityOf(slot);
    this.#budgetOf(slot).extras = extras;
    this.#state[(slot << ROW_SHIFT) + CAPACITY] = this.capacityOf(slot) + more;
    this.chargeMore(slot, -more);
  }

  #adoptSaved(slot: Slot, saved: SavedUse | undefined, nowMs: number): void {
    const isRunning = saved !== undefined && this.#budgetOf(slot).isRunning(saved, this.#clock.at(nowMs));
    this.setExtras(slot, isRunning ? saved.extras : undefined);
    this.setIdleEnd(slot, saved?.idleEnd);
  }

  /** When a budget resets for lack of calls: see `IdleBudgets`. */
  idleEndOf(slot: Slot): IdleEnd | undefined {
    return this.#budgetOf(slot).idleEnd;
  }

  setIdleEnd(slot: Slot, end: IdleEnd | undefined): void {
    this.#budgetOf(slot).idleEnd = end;
  }

  /** The wall clock at a monotonic time, by the last `setWallClock`. */
  wallMs(nowMs: number): number {
    return this.#clock.at(nowMs);
  }

  /** The size of a bucket without extras. */
  limitOf(slot: Slot): number {
    return this.#at(slot, this.isBudget(slot) ? LIMIT : CAPACITY);
  }

  /** The start of a budget's running period, by the wall clock. */
  periodStartMs(slot: Slot, nowMs: number): number {
    return periodAt(this.#budgetOf(slot).calendar, this.#clock.at(nowMs)).startMs;
  }

  /** Units that may come back to a budget when calls of other processes end. */
  heldElsewhere(slot: Slot): number {
    return this.#heldElsewhere.get(slot) ?? 0;
  }

  /** Frees a slot. Release only a bucket that `isForgettable`: anything else would reset a limit. */
  release(slot: Slot): void {
    if (this.isOpen(slot)) throw new Error(`bucket ${slot} released with open reservations`);
    this.#forgiven.forget(slot);
    this.#heldElsewhere.delete(slot);
    this.#leased.delete(slot);
    this.#shares.delete(slot);
    this.#expected.delete(slot);
    this.#sides[slot] = undefined;
    this.#budgetSlots.delete(slot);
    this.#free.push(slot);
  }

  /** True if the bucket is full and no reservation can change it. A new bucket would then be the same. */
  isForgettable(slot: Slot, nowMs: number): boolean {
    if (this.isOpen(slot) || this.#shares.has(slot) || this.extrasOf(slot) !== undefined) return false;
    if (this.isBudget(slot) && this.#budgetOf(slot).doubtsClock(nowMs)) return false;
    this.refill(slot, nowMs);
    return (
      this.levelOf(slot) >= this.capacityOf(slot) && this.#forgiven.of(slot, this.#at(slot, WINDOW)) === 0
    );
  }

  /** The whole limit that the bucket enforces, including what is leased. */
  shapeOf(slot: Slot): BucketShape {
    const capacity = this.limitOf(slot);
    const limit = this.#leased.get(slot)?.wholeLimit ?? this.#at(slot, LIMIT);
    const shape = { capacity, limit, windowMs: this.#at(slot, WINDOW) };
    if (this.isBudget(slot)) return { ...shape, calendar: this.#budgetOf(slot).calendar };
    const side = this.#windowOf(slot)?.kind;
    return side === undefined ? shape : { ...shape, side };
  }

  /** Units left; below 0 is debt. Valid as of the last refill. */
  levelOf(slot: Slot): number {
    return this.#at(slot, LEVEL);
  }

  /** Bucket size in units. */
  capacityOf(slot: Slot): number {
    return this.#at(slot, CAPACITY);
  }

  /** True for a gauge (concurrency). It gets units back only when calls end. */
  isGauge(slot: Slot): boolean {
    return this.#at(slot, WINDOW) === 0;
  }

  /** True for a budget. It does not refill before its period ends. */
  isBudget(slot: Slot): boolean {
    return this.#at(slot, WINDOW) === BUDGET_WINDOW_MS;
  }

  /** When the running period of a budget ends, by the wall clock, as a whole number; 0 for other buckets. */
  periodEndMs(slot: Slot): number {
    const expected = this.#expected.get(slot);
    if (expected !== undefined) return expected.periodEndMs;
    return this.isBudget(slot) ? Math.min(this.#budgetOf(slot).endMs, Number.MAX_SAFE_INTEGER) : 0;
  }

  /** True for a budget whose clock was set back in this period or the one before. */
  wasSetBack(slot: Slot): boolean {
    return this.isBudget(slot) && this.#budgetOf(slot).setBack !== undefined;
  }

  /** See `Budget.isMoved`. */
  isPeriodMoved(slot: Slot): boolean {
    return this.isBudget(slot) && this.#budgetOf(slot).isMoved;
  }

  /** Milliseconds until the period ends; Infinity for a budget that never resets. */
  periodLeftMs(slot: Slot, nowMs: number): number {
    const endMs = this.periodEndMs(slot);
    if (endMs === Number.MAX_SAFE_INTEGER) return Number.POSITIVE_INFINITY;
    return Math.max(1, Math.ceil(endMs - this.#clock.at(nowMs)));
  }

  /** True for a token bucket, which refills evenly. */
  isEven(slot: Slot): boolean {
    return !this.isGauge(slot) && this.#sides[slot] === undefined;
  }

  /** True if the bucket has an open reservation. */
  isOpen(slot: Slot): boolean {
    return this.#open[slot] !== 0;
  }

  /** True if a budget has an open call of its running period, here or in another process. */
  isSpending(slot: Slot): boolean {
    return this.isSpendingHere(slot) || this.#heldElsewhere.has(slot);
  }

  /** As `isSpending`, for this process alone. */
  isSpendingHere(slot: Slot): boolean {
    return this.#open[slot] !== this.#at(slot, OPEN_OLD);
  }

  /** False if the bucket is a budget, and the period of this mark has ended. */
  isOfPeriod(slot: Slot, mark: number): boolean {
    return !this.isBudget(slot) || mark >= this.#at(slot, FRESH_MARK);
  }

  /** Brings a bucket to `nowMs`. Going back in time does nothing. */
  refill(slot: Slot, nowMs: number): void {
    const row = slot << ROW_SHIFT;
    if (nowMs > (this.#state[row + UPDATED_AT] as number)) this.#advance(slot, nowMs);
  }

  /**
   * The position of the first bucket, from `from` on, that lacks its amount; the number of buckets if none does.
   * Refills the buckets that it reads, and changes nothing else. An amount of 0 fits any level.
   */
  firstShort(asked: ChargedBuckets, cost: ArrayLike<number>, nowMs: number, from: number): number {
    const { slots, chargeAt } = asked;
    const state = this.#state;
    const count = slots.length;
    let i = from;
    // The rare cases leave the loop: with a function call inside, the compiled loop is half as fast.
    for (; i < count; i++) {
      const row = (slots[i] as number) << ROW_SHIFT;
      if (nowMs > (state[row + UPDATED_AT] as number)) break;
      if ((cost[chargeAt[i] as number] as number) > (state[row + LEVEL] as number)) break;
    }
    return i === count ? count : this.#firstShortFrom(asked, cost, nowMs, i);
  }

  /** Charges each bucket its amount. Refill them first. */
  chargeAll({ slots, chargeAt }: ChargedBuckets, cost: ArrayLike<number>): void {
    const state = this.#state;
    const open = this.#open;
    const count = slots.length;
    for (let i = 0; i < count; i++) {
      const slot = slots[i] as number;
      const row = slot << ROW_SHIFT;
      state[row + LEVEL] = (state[row + LEVEL] as number) - (cost[chargeAt[i] as number] as number);
      open[slot] = (open[slot] as number) + 1;
    }
  }

  /**
   * Whole milliseconds until the bucket holds `amount`, if nothing else is charged; Infinity for never. Refill it
   * first.
   */
  waitMs(slot: Slot, amount: number, nowMs: number): number {
    const missing = amount - this.levelOf(slot);
    if (missing <= 0) return 0;
    const side = this.#sides[slot];
    if (side !== undefined) return side.waitMs(this.#rowOf(slot), amount, nowMs);
    // It is a share of a budget.
    if (this.periodEndMs(slot) > 0) return this.periodLeftMs(slot, nowMs);
    const limit = this.#refillLimit(slot);
    if (limit === 0 || amount > this.capacityOf(slot)) return Number.POSITIVE_INFINITY;
    return msToRefill({ limit, windowMs: this.#at(slot, WINDOW) }, missing, this.#at(slot, FRACTION));
  }

  /**
   * Milliseconds, with their fraction, in which the bucket refills `amount`; Infinity at a rate of 0. Not for budgets.
   */
  refillMs(slot: Slot, amount: number): number {
    const limit = this.#refillLimit(slot);
    return limit === 0 ? Number.POSITIVE_INFINITY : (amount * this.#at(slot, WINDOW)) / limit;
  }

  /**
   * When the bucket would have been empty, had it only refilled since; after `nowMs` if it is in debt. Milliseconds
   * with their fraction; -Infinity at a rate of 0. Refill it first.
   */
  emptyAtMs(slot: Slot, nowMs: number): number {
    const held = this.levelOf(slot) * this.#at(slot, WINDOW) + this.#at(slot, FRACTION);
    const limit = this.#at(slot, LIMIT);
    return limit === 0 ? Number.NEGATIVE_INFINITY : nowMs - held / limit;
  }

  /** When the used units of a window log or session set come back, as of the last refill; undefined for other kinds. */
  roomOf(slot: Slot): WindowRoom | undefined {
    return this.#windowOf(slot)?.roomOf(this.#rowOf(slot));
  }

  /** The sessions of a bucket that counts them; undefined for other buckets. */
  sessionsOf(slot: Slot): SessionSet | undefined {
    const side = this.#sides[slot];
    return side instanceof SessionSet ? side : undefined;
  }

  /**
   * A new mark: the ascending number under which a reservation is charged and closed. Refill all buckets of the
   * reservation first.
   */
  nextMark(): number {
    return this.#nextMark++;
  }

  /** Charges `amount` for a new reservation. Refill the bucket first. */
  charge(slot: Slot, amount: number): void {
    this.chargeMore(slot, amount);
    this.#open[slot] = (this.#open[slot] as number) + 1;
  }

  /** Charges a budget `amount` more for an open reservation, in the period of that reservation. */
  chargeBudgetMore(slot: Slot, mark: number, amount: number): void {
    const isRunning = mark >= this.#at(slot, FRESH_MARK);
    const change = isRunning ? -amount : this.#budgetOf(slot).chargeMore(mark, amount);
    this.#state[(slot << ROW_SHIFT) + LEVEL] = this.levelOf(slot) + change;
  }

  /** Charges `amount` more, into debt if need be. */
  chargeMore(slot: Slot, amount: number): void {
    this.#state[(slot << ROW_SHIFT) + LEVEL] = this.#at(slot, LEVEL) - amount;
  }

  /**
   * Closes a reservation. Refill the bucket first. Use beyond the reservation is charged, into debt if need be.
   *
   * - A token bucket gets back only what it would still hold, had it been charged the actual cost from the start.
   * - A gauge gets back all that was reserved.
   * - A budget changes the period in which the reservation was made.
   */
  close(slot: Slot, mark: number, reserved: number, used: number): void {
    const row = slot << ROW_SHIFT;
    const state = this.#state;
    this.#open[slot] = (this.#open[slot] as number) - 1;
    const unused = state[row + WINDOW] === 0 ? reserved : reserved - used;
    if (mark < (state[row + FRESH_MARK] as number)) this.#closeOld(slot, mark, unused);
    // The level has not risen since, so the whole refund fits.
    else state[row + LEVEL] = (state[row + LEVEL] as number) + unused;
  }

  /** Gives a bucket a new shape. Its use (capacity - level) stays, but a lower limit puts no token bucket into debt. */
  reshape(slot: Slot, shape: BucketShape, nowMs: number): void {
    // The owner sets the shape of a share.
    if (this.#shares.has(slot)) return;
    if (this.#at(slot, WINDOW) !== shape.windowMs) {
      throw new Error(`bucket ${slot} cannot change its window`);
    }
    this.refill(slot, nowMs);
    const row = slot << ROW_SHIFT;
    const more = shape.capacity - this.limitOf(slot);
    if (shape.calendar !== undefined) {
      const limit = { before: this.limitOf(slot), now: shape.capacity };
      this.#budgetOf(slot).reshape(shape.calendar, limit);
    }
    this.#state[row + CAPACITY] = this.capacityOf(slot) + more;
    this.#state[row + LIMIT] = shape.limit;
    const leased = this.#leased.get(slot);
    if (leased !== undefined) this.#leased.set(slot, { ...leased, wholeLimit: shape.limit });
    const isOther = this.#windowOf(slot)?.kind !== shape.side;
    const takenBack = this.#forgiven.takeBack(
      slot,
      isOther ? Number.POSITIVE_INFINITY : more,
      shape.windowMs,
    );
    this.#state[row + LEVEL] = this.levelOf(slot) + more - takenBack;
    if (isOther) this.#begin(slot, shape);
    else if (this.isEven(slot)) this.#forgive(slot, -more);
  }

  /** Forgives up to `most` units of a token bucket's debt. Earlier reservations then get no refund. */
  #forgive(slot: Slot, most: number): void {
    const units = Math.min(most, -this.levelOf(slot));
    if (units <= 0) return;
    this.#forgiven.add(slot, units, this.#at(slot, WINDOW));
    this.#state[(slot << ROW_SHIFT) + LEVEL] = this.levelOf(slot) + units;
    this.#forgetReserved(slot);
  }

  #forgetReserved(slot: Slot): void {
    const row = slot << ROW_SHIFT;
    this.#state[row + FRESH_MARK] = this.#nextMark;
    this.#state[row + OPEN_OLD] = this.#open[slot] as number;
    this.#history.clear(slot);
  }

  #at(slot: Slot, field: number): number {
    return this.#state[(slot << ROW_SHIFT) + field] as number; // Slots come from allocate(), so the row exists.
  }

  /**
   * The rate from which waits are computed. Of a leased bucket, a tenth of the rate comes back as soon as a call wants
   * it.
   */
  #refillLimit(slot: Slot): number {
    const leased = this.#leased.get(slot);
    const tenth = leased === undefined ? 0 : Math.ceil(leased.wholeLimit / 10);
    return Math.max(
      this.#at(slot, LIMIT),
      tenth,
      Math.ceil(1_000 * (this.#expected.get(slot)?.milliPerS ?? 0)),
    );
  }

  /**
   * Units that a token bucket can still refill. Negative if it holds too much, because its limit was lowered while
   * units were leased. Leased units never put the bucket into debt.
   */
  missingOf(slot: Slot): number {
    const level = this.#at(slot, LEVEL);
    const missing = this.#at(slot, CAPACITY) - (this.#withheld[slot] as number) - level;
    if (missing >= 0) return missing;
    // A share may keep all that its owner has leased.
    return this.#shares.has(slot) ? 0 : Math.max(missing, Math.min(0, -level));
  }

  /** The slow path of `firstShort`: the bucket at `at` needs a refill, or lacks its amount. */
  #firstShortFrom(asked: ChargedBuckets, cost: ArrayLike<number>, nowMs: number, at: number): number {
    const { slots, chargeAt } = asked;
    const state = this.#state;
    const first = (slots[at] as number) << ROW_SHIFT;
    if (nowMs <= (state[first + UPDATED_AT] as number)) {
      const costsNothing = cost[chargeAt[at] as number] === 0;
      return costsNothing ? this.firstShort(asked, cost, nowMs, at + 1) : at;
    }
    for (let i = at; i < slots.length; i++) {
      const slot = slots[i] as number;
      if (nowMs > (state[(slot << ROW_SHIFT) + UPDATED_AT] as number)) this.#advance(slot, nowMs);
    }
    return this.firstShort(asked, cost, nowMs, at);
  }

  #rowOf(slot: Slot): BucketRow {
    return {
      level: this.levelOf(slot),
      capacity: this.capacityOf(slot),
      limit: this.limitOf(slot),
      atMs: this.#at(slot, UPDATED_AT),
      mark: this.#at(slot, FRESH_MARK),
      open: (this.#open[slot] as number) - this.#at(slot, OPEN_OLD),
    };
  }

  #windowOf(slot: Slot): WindowBucket | undefined {
    const side = this.#sides[slot];
    return side instanceof WindowBucket ? side : undefined;
  }

  #budgetOf(slot: Slot): Budget {
    const side = this.#sides[slot];
    if (side instanceof Budget) return side;
    throw new Error(`bucket ${slot} is no budget`);
  }

  #beginBudget(slot: Slot, calendar: Calendar, nowMs: number): void {
    const budget = new Budget(calendar, this.#clock, nowMs);
    this.#sides[slot] = budget;
    this.#budgetSlots.add(slot);
    // Only the wall clock advances a budget, so a decision never leaves its loop for one.
    this.#state[(slot << ROW_SHIFT) + UPDATED_AT] = Number.POSITIVE_INFINITY;
    this.#expectReset(budget);
  }

  #expectReset({ endMs }: Budget): void {
    this.#nextResetWallMs = Math.min(this.#nextResetWallMs, endMs);
  }

  /** Starts the bucket as this kind. Earlier reservations get no refund. */
  #begin(slot: Slot, { side, windowMs }: BucketShape): void {
    const row = slot << ROW_SHIFT;
    const created = side === undefined ? undefined : createWindow(side, windowMs);
    this.#sides[slot] = created;
    this.#state[row + FRACTION] = 0;
    this.#state[row + FRESH_MARK] = created?.freshMark(this.#nextMark) ?? this.#nextMark;
    this.#state[row + OPEN_OLD] = this.#open[slot] as number;
    this.#history.clear(slot);
  }

  #closeOld(slot: Slot, mark: number, unused: number): void {
    const row = slot << ROW_SHIFT;
    this.#state[row + OPEN_OLD] = this.#at(slot, OPEN_OLD) - 1;
    const side = this.#sides[slot];
    if (side !== undefined) {
      // A refund may pay back a debt that a person has reset since.
      this.#state[row + LEVEL] = Math.min(
        this.levelOf(slot) + side.close(mark, unused),
        this.capacityOf(slot),
      );
      return;
    }
    const windowMs = this.#at(slot, WINDOW);
    if (unused < 0) this.chargeMore(slot, -unused);
    if (!this.#history.end(slot, mark, Math.max(0, unused), windowMs)) return;
    const fraction = this.#at(slot, FRACTION) - this.#history.keptPart;
    this.#state[row + LEVEL] = this.levelOf(slot) + this.#history.keptUnits - (fraction < 0 ? 1 : 0);
    this.#state[row + FRACTION] = fraction < 0 ? fraction + windowMs : fraction;
  }

  /** Refills the bucket, and records its new headroom in the refund history. */
  #advance(slot: Slot, nowMs: number): void {
    const state = this.#state;
    const row = slot << ROW_SHIFT;
    const side = this.#sides[slot];
    if (side !== undefined) {
      this.#advanceSide(slot, side, nowMs);
      return;
    }
    const elapsedMs = nowMs - (state[row + UPDATED_AT] as number);
    state[row + UPDATED_AT] = nowMs;
    const windowMs = state[row + WINDOW] as number;
    if (windowMs === 0) return;
    const missing = this.missingOf(slot);
    if (!this.#forgiven.isNone) this.#payForgiven(slot, elapsedMs, missing);
    const refilled = elapsedMs * (state[row + LIMIT] as number) + (state[row + FRACTION] as number);
    // `refilled` may be rounded, but `wanted` is exact.
    const wanted = missing * windowMs;
    const open = this.#open[slot] as number;
    if (refilled >= wanted && wanted <= EXACT_PRODUCT) {
      state[row + LEVEL] = (state[row + LEVEL] as number) + missing;
      state[row + FRACTION] = 0;
      state[row + FRESH_MARK] = this.#nextMark;
      state[row + OPEN_OLD] = open;
      if (open !== 0) this.#history.clear(slot);
      return;
    }
    if (refilled > EXACT_PRODUCT) this.#addLargeRefill(row, elapsedMs, missing);
    else this.#addRefill(row, refilled);
    if (open !== 0) this.#recordRise(slot, open);
  }

  /** Pays off forgiven use with the refill that a full bucket cannot hold. */
  #payForgiven(slot: Slot, elapsedMs: number, missing: number): void {
    const refilled = BigInt(elapsedMs) * BigInt(this.#at(slot, LIMIT)) + BigInt(this.#at(slot, FRACTION));
    const surplus = refilled - BigInt(missing) * BigInt(this.#at(slot, WINDOW));
    if (surplus > 0n) this.#forgiven.pay(slot, surplus);
  }

  #advanceSide(slot: Slot, side: SideBucket, nowMs: number): void {
    const state = this.#state;
    const row = slot << ROW_SHIFT;
    const before = this.#rowOf(slot);
    state[row + LEVEL] = side.advance(before, nowMs);
    // The extra amounts of a budget end with its period.
    state[row + CAPACITY] = before.limit;
    state[row + UPDATED_AT] = Math.max(before.atMs, nowMs);
    state[row + FRESH_MARK] = side.freshMark(this.#nextMark);
    state[row + OPEN_OLD] = this.#open[slot] as number;
  }

  #recordRise(slot: Slot, open: number): void {
    const state = this.#state;
    const row = slot << ROW_SHIFT;
    const units = this.missingOf(slot);
    const part = state[row + FRACTION] as number;
    const fresh = open - (state[row + OPEN_OLD] as number);
    if (fresh > 0) this.#history.add(slot, state[row + FRESH_MARK] as number, fresh);
    this.#history.recordPeak(slot, units, part);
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

  /** Adds a refill that is too large for a double, in BigInt. It may fill the bucket. */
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
    const slots = larger.length >> ROW_SHIFT;
    const open = new Int32Array(slots);
    open.set(this.#open);
    this.#open = open;
    const withheld = new Float64Array(slots);
    withheld.set(this.#withheld);
    this.#withheld = withheld;
    this.#history.grow(slots);
  }
}

/** The side of a new window log or session set. */
export function createWindow(kind: WindowKind, windowMs: number): WindowBucket {
  switch (kind) {
    case 'Log':
      return new WindowLog(windowMs);
    case 'Sessions':
      return new SessionSet(windowMs);
  }
}

// The state of every bucket: a row of numbers in one typed array, so that a decision touches one cache line for each
// bucket and no objects. Arithmetic is exact: levels are whole numbers, and the part of a unit that is not yet
// earned is kept as a whole-number numerator over the window, so nothing is gained or lost by rounding however often one
// asks.

import { periodAt } from '../common/calendar.ts';
import { BUDGET_WINDOW_MS, type BucketShape, type Slot } from './bucket-shape.ts';
import { BudgetTable } from './wall-clock.ts';
import type { Extras } from './extras.ts';
import { ForgivenUse } from './forgiven-use.ts';
import { EXACT_PRODUCT, msToRefill } from './refill.ts';
import { RefundHistory } from './refund-history.ts';
import { type IdleEnd, isOutdated, regained, type SavedUse } from './saved-use.ts';
import { SessionSet } from './session-set.ts';
import { releasesOf, type SideBucket, type SideKind } from './side-bucket.ts';
import { WindowLog } from './window-log.ts';
import { roomAtMs, type WindowRoom } from './window-room.ts';

/** Which buckets are asked, and where each finds its amount in a cost. */
export type Asked = { readonly slots: Int32Array; readonly chargeAt: Uint16Array };

/** What other processes do with a budget: see `useElsewhere`. */
type ElsewhereUse = {
  readonly before: SavedUse | undefined;
  readonly saved: SavedUse | undefined;
  readonly held: number | undefined;
};

const INITIAL_SLOTS = 256;

/** A part earns millionths of units a second: so many units in so long. */
const MICRO_WINDOW_MS = 1e9;

/** Thousandths of a unit per second. `periodEndMs`: of a budget, when its period ends by the wall clock; 0 for others. */
type ExpectedUnits = { readonly milliPerS: number; readonly periodEndMs: number };

/** A part of a token bucket: thousandths of a unit that it earns per second, and the most units that it holds. */
type BucketPart = { readonly milliPerS: number; readonly burst: number };

/** A token bucket of which others have something. */
type LentBucket = {
  /** Units a window by which it still refills, and by which the whole limit does. */
  readonly limit: number;
  readonly wholeLimit: number;
  /** Units by which it may not fill. */
  readonly held: number;
  /** Units that were taken from it, and do not count as used. */
  readonly aside: number;
};

// Where the numbers of a bucket stand in its row.
/** Units left; below 0 is debt. Valid as of UPDATED_AT. */
const LEVEL = 0;
const UPDATED_AT = 1;
const CAPACITY = 2;
const LIMIT = 3;
const WINDOW = 4;
/** Numerator over the window of the unit that is being earned, in [0, window). */
const FRACTION = 5;
/** The bucket has not risen since reservations with this mark and later ones; those before are in the refund history. */
const FRESH_MARK = 6;
/** Open reservations that are in the refund history, or have nothing to expect from it. */
const SEEN = 7;
const ROW_SHIFT = 3;

/**
 * Buckets of every kind in slots; grows by doubling (the key table bounds how many there are).
 * Time is whole monotonic milliseconds, and a bucket's time never goes back.
 */
export class BucketTable {
  #state = new Float64Array(INITIAL_SLOTS << ROW_SHIFT);
  /** What was charged to each bucket under a mark and not closed yet. */
  #open = new Int32Array(INITIAL_SLOTS);
  /** Units by which a token bucket may not fill. */
  #withheld = new Float64Array(INITIAL_SLOTS);
  readonly #lent = new Map<Slot, LentBucket>();
  /** Buckets that have the numbers of a part of somebody else's. */
  readonly #borrowed = new Set<Slot>();
  /** What comes to them from their owners. */
  readonly #expected = new Map<Slot, ExpectedUnits>();
  readonly #history = new RefundHistory(INITIAL_SLOTS);
  readonly #budgets = new BudgetTable();
  readonly #forgiven = new ForgivenUse();
  /** Units that open calls of other processes may give back to a budget; no entry where they have none open. */
  readonly #heldElsewhere = new Map<Slot, number>();
  /** What keeps the level of a bucket in place of an even refill; only buckets whose units come back one by one have one. */
  readonly #sides: (SideBucket | undefined)[] = [];
  readonly #free: Slot[] = [];
  #used = 0;
  #nextMark = 0;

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
    if (shape.calendar !== undefined) {
      // Never brought to now: time as such changes nothing.
      state[row + UPDATED_AT] = Number.POSITIVE_INFINITY;
      this.#budgets.add(slot, shape.calendar, nowMs);
    }
    return slot;
  }

  /**
   * Tells the wall clock, by which budgets turn: those whose period has ended begin a new one. Before the first time the
   * wall clock is taken to be `nowMs`.
   */
  setWallClock(nowMs: number, wallMs: number): void {
    this.#budgets.setWallClock(nowMs, wallMs, (slot) => this.#turn(slot, wallMs));
  }

  /** When `setWallClock` has something to do, by the wall clock: no period of a budget ends before. Infinity for none. */
  get nextResetWallMs(): number {
    return this.#budgets.nextResetWallMs;
  }

  /**
   * Somebody else may yet use units of this token bucket that were taken from it: until as much is given back by a negative
   * `amount`, the bucket fills by so much less. Does nothing to buckets that do not refill evenly.
   */
  withhold(slot: Slot, amount: number, nowMs: number): void {
    if (!this.isEven(slot)) return;
    this.refill(slot, nowMs);
    this.#withheld[slot] = (this.#withheld[slot] as number) + amount;
  }

  /** Others have something of this token bucket, until this is called again. What it holds beyond is lost. It must have been refilled. */
  lend(slot: Slot, lent: LentBucket): void {
    const state = this.#state;
    const row = slot << ROW_SHIFT;
    state[row + LIMIT] = lent.limit;
    this.#withheld[slot] = (this.#withheld[slot] as number) + lent.held - (this.#lent.get(slot)?.held ?? 0);
    this.#lent.set(slot, lent);
    state[row + LEVEL] = this.levelOf(slot) + Math.min(0, this.missingOf(slot));
  }

  /** Units come back from those who held a part, as far as there is room. */
  giveBack(slot: Slot, units: number): void {
    const row = slot << ROW_SHIFT;
    this.#state[row + LEVEL] = this.levelOf(slot) + Math.min(units, this.missingOf(slot));
    if (this.missingOf(slot) <= 0) this.roundDown(slot);
  }

  /** The bucket was full a moment ago, and so has nothing of its next unit. */
  roundDown(slot: Slot): void {
    this.#state[(slot << ROW_SHIFT) + FRACTION] = 0;
  }

  /**
   * This process may use a part of somebody else's bucket: from now on the bucket has these numbers. What it held under an
   * earlier part stays as far as it fits; a first part is empty.
   */
  borrow(slot: Slot, part: BucketPart, nowMs: number): void {
    const row = slot << ROW_SHIFT;
    const state = this.#state;
    // A bucket that does not refill keeps room for all that open calls give back.
    const isStill = this.#borrowed.has(slot) && state[row + LIMIT] === 0 && part.milliPerS === 0;
    if (this.#borrowed.has(slot)) this.refill(slot, nowMs);
    else {
      this.#budgets.remove(slot);
      state[row + LEVEL] = 0;
      state[row + FRACTION] = 0;
      state[row + UPDATED_AT] = nowMs;
    }
    this.#borrowed.add(slot);
    state[row + CAPACITY] = isStill ? Math.max(part.burst, this.capacityOf(slot)) : part.burst;
    state[row + LIMIT] = Math.floor(1_000 * part.milliPerS);
    state[row + WINDOW] = MICRO_WINDOW_MS;
    if (!isStill) this.#forgetReserved(slot);
    this.#forgiven.forget(slot);
    state[row + LEVEL] = Math.min(this.levelOf(slot), part.burst);
    // Its owner counts whole units that are earned under a part.
    if (part.milliPerS === 0) state[row + FRACTION] = 0;
  }

  /** Its owner gives units to this borrowed bucket. Waits are told by that. */
  expect(slot: Slot, expected: ExpectedUnits): void {
    this.#expected.set(slot, expected);
  }

  /** Does this bucket have the numbers of a part that this process may use? */
  isShare(slot: Slot): boolean {
    return this.#borrowed.has(slot);
  }

  /** The part is over: the bucket is only a picture of that of its owner again, and has these numbers. */
  endShare(slot: Slot, { capacity, limit, windowMs, calendar }: BucketShape): void {
    if (!this.#borrowed.delete(slot)) return;
    this.#expected.delete(slot);
    const row = slot << ROW_SHIFT;
    this.#state[row + CAPACITY] = capacity;
    this.#state[row + LIMIT] = limit;
    this.#state[row + WINDOW] = windowMs;
    this.#state[row + FRACTION] = 0;
    if (calendar === undefined) return;
    this.#budgets.add(slot, calendar, this.#at(slot, UPDATED_AT));
    this.#state[row + UPDATED_AT] = Number.POSITIVE_INFINITY;
  }

  /** Somebody else keeps this bucket, and said how much is left of it. What is open here counts for more until it has ended. */
  mirror(slot: Slot, level: number, nowMs: number): void {
    if (this.isOpen(slot)) return;
    this.refill(slot, nowMs);
    // A side knows only what was charged here.
    if (this.#sides[slot] !== undefined) this.#begin(slot, this.shapeOf(slot));
    this.#state[(slot << ROW_SHIFT) + LEVEL] = Math.min(level, this.capacityOf(slot));
  }

  /**
   * The bucket is kept here from now on. It goes on from what was said of it; but what calls of others hold of a gauge would
   * never come back here, so that is forgotten.
   */
  takeOver(slot: Slot): void {
    if (this.isGauge(slot) && !this.isOpen(slot))
      this.#state[(slot << ROW_SHIFT) + LEVEL] = this.capacityOf(slot);
  }

  /** What is used of a bucket now. It must have been refilled. */
  useOf(slot: Slot, nowMs: number): SavedUse {
    const capacity = this.capacityOf(slot);
    const used = capacity - this.levelOf(slot) - (this.#lent.get(slot)?.aside ?? 0);
    const wallMs = this.#budgets.wallMs(nowMs);
    if (this.isBudget(slot)) {
      const { endMs, lowered, extras, idleEnd } = this.#budgets.of(slot);
      const use = { used, wallMs, mostAllowed: this.limitOf(slot) + lowered, periodEndMs: endMs };
      return (extras ?? idleEnd) === undefined ? use : { ...use, extras, idleEnd };
    }
    const forgiven = this.#forgiven.of(slot, this.#at(slot, WINDOW));
    return { used: used + forgiven, wallMs, mostAllowed: capacity + forgiven, periodEndMs: 0 };
  }

  /** Units that are still used now of what was saved: all that has come back since, by the wall clock, is not. */
  usedSince(slot: Slot, saved: SavedUse, nowMs: number): number {
    const wallMs = this.#budgets.wallMs(nowMs);
    if (this.isBudget(slot)) return this.#budgets.of(slot).usedSince(saved, this.limitOf(slot), wallMs);
    return Math.max(0, saved.used - regained(saved, this.shapeOf(slot), wallMs).units);
  }

  /**
   * Would a process that resumes from `saved` forget what was charged since? Of a bucket with a side only the time of
   * saving is known, and everything used lasts from then.
   */
  isStale(slot: Slot, saved: SavedUse, nowMs: number): boolean {
    const side = this.#sides[slot];
    return side !== undefined && isOutdated(saved, side.lastsMs, this.#budgets.wallMs(nowMs));
  }

  /** Takes over the use of an earlier run, right after `allocate`. */
  resume(slot: Slot, saved: SavedUse, nowMs: number): void {
    const row = slot << ROW_SHIFT;
    const capacity = this.limitOf(slot);
    // First: by another calendar the saved period may seem to be over before its end.
    if (this.isBudget(slot)) this.#budgets.resume(slot, saved, capacity, nowMs);
    const used = this.usedSince(slot, saved, nowMs);
    if (this.isBudget(slot)) this.#adoptSaved(slot, saved);
    this.#state[row + LEVEL] = this.capacityOf(slot) - used;
    if (this.isEven(slot)) this.#forgive(slot, Math.max(0, saved.mostAllowed - capacity));
    if (!this.isBudget(slot) && used > 0) {
      this.#state[row + FRACTION] = regained(saved, this.shapeOf(slot), this.#budgets.wallMs(nowMs)).part;
    }
  }

  /**
   * Other processes spend this budget too: `before` is what was saved of it when this one last looked, `saved` what is now. What
   * was used there meanwhile is used here, and `held` units may come back when calls end there; undefined: none is open there.
   * True if that changes anything.
   */
  useElsewhere(slot: Slot, { before, saved, held }: ElsewhereUse, nowMs: number): boolean {
    const usedOf = (use: SavedUse | undefined): number =>
      use === undefined ? 0 : this.usedSince(slot, use, nowMs);
    const used = usedOf(saved) - usedOf(before);
    const capacity = this.capacityOf(slot);
    this.#adoptSaved(slot, saved);
    if (used > 0) this.chargeMore(slot, used);
    else this.giveBack(slot, -used);
    const heldBefore = this.#heldElsewhere.get(slot);
    if (held === undefined) this.#heldElsewhere.delete(slot);
    else this.#heldElsewhere.set(slot, held);
    return used !== 0 || held !== heldBefore || capacity !== this.capacityOf(slot);
  }

  /** Somebody has reset this budget: it is as new, and nothing comes back of what was reserved before. */
  restart(slot: Slot, nowMs: number): void {
    this.setExtras(slot, undefined);
    this.#budgets.add(slot, this.#budgets.of(slot).calendar, nowMs);
    this.#state[(slot << ROW_SHIFT) + LEVEL] = this.capacityOf(slot);
    this.#forgetReserved(slot);
  }

  /** What was given to a budget beyond its limit; undefined for other buckets. */
  extrasOf(slot: Slot): Extras | undefined {
    return this.isBudget(slot) ? this.#budgets.of(slot).extras : undefined;
  }

  /** Until its period ends a budget is larger by these. What is used of it stays. */
  setExtras(slot: Slot, extras: Extras | undefined): void {
    const more = this.limitOf(slot) + (extras?.units ?? 0) - this.capacityOf(slot);
    this.#budgets.of(slot).extras = extras;
    this.#state[(slot << ROW_SHIFT) + CAPACITY] = this.capacityOf(slot) + more;
    this.chargeMore(slot, -more);
  }

  #adoptSaved(slot: Slot, saved: SavedUse | undefined): void {
    const isRunning = saved !== undefined && saved.periodEndMs >= this.#budgets.of(slot).endMs;
    this.setExtras(slot, isRunning ? saved.extras : undefined);
    this.setIdleEnd(slot, saved?.idleEnd);
  }

  /** Of a budget: see IdleBudgets. */
  idleEndOf(slot: Slot): IdleEnd | undefined {
    return this.#budgets.of(slot).idleEnd;
  }

  setIdleEnd(slot: Slot, end: IdleEnd | undefined): void {
    this.#budgets.of(slot).idleEnd = end;
  }

  /** The wall clock at a monotonic time, as it was told last. */
  wallMs(nowMs: number): number {
    return this.#budgets.wallMs(nowMs);
  }

  /** The size of a bucket without extras. */
  limitOf(slot: Slot): number {
    return this.#at(slot, this.isBudget(slot) ? LIMIT : CAPACITY);
  }

  /** When the period of a budget began that runs now, by the wall clock. */
  periodStartMs(slot: Slot, nowMs: number): number {
    return periodAt(this.#budgets.of(slot).calendar, this.#budgets.wallMs(nowMs)).startMs;
  }

  /** Units that may come back to a budget when calls of other processes end. */
  heldElsewhere(slot: Slot): number {
    return this.#heldElsewhere.get(slot) ?? 0;
  }

  /** Gives a slot back. Only a bucket that `isForgettable` may be released: anything else would reset a limit. */
  release(slot: Slot): void {
    if (this.isOpen(slot)) throw new Error(`bucket ${slot} released with open reservations`);
    this.#budgets.remove(slot);
    this.#forgiven.forget(slot);
    this.#heldElsewhere.delete(slot);
    this.#lent.delete(slot);
    this.#borrowed.delete(slot);
    this.#expected.delete(slot);
    this.#sides[slot] = undefined;
    this.#free.push(slot);
  }

  /** Full, and no reservation can still change it: forgetting it and starting a full one anew is the same. */
  isForgettable(slot: Slot, nowMs: number): boolean {
    if (this.isOpen(slot) || this.#borrowed.has(slot) || this.extrasOf(slot) !== undefined) return false;
    this.refill(slot, nowMs);
    return (
      this.levelOf(slot) >= this.capacityOf(slot) && this.#forgiven.of(slot, this.#at(slot, WINDOW)) === 0
    );
  }

  /** What the bucket enforces, whoever has parts of it. */
  shapeOf(slot: Slot): BucketShape {
    const capacity = this.limitOf(slot);
    const limit = this.#lent.get(slot)?.wholeLimit ?? this.#at(slot, LIMIT);
    const shape = { capacity, limit, windowMs: this.#at(slot, WINDOW) };
    if (this.isBudget(slot)) return { ...shape, calendar: this.#budgets.of(slot).calendar };
    const side = this.#sides[slot]?.kind;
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

  /** Is it a gauge (concurrency), which gets back only what ended calls held? */
  isGauge(slot: Slot): boolean {
    return this.#at(slot, WINDOW) === 0;
  }

  /** Is it a budget, which gets nothing back before its period ends? */
  isBudget(slot: Slot): boolean {
    return this.#at(slot, WINDOW) === BUDGET_WINDOW_MS;
  }

  /** When the running period of a budget ends, by the wall clock, as a whole number; 0 for other buckets. */
  periodEndMs(slot: Slot): number {
    const expected = this.#expected.get(slot);
    if (expected !== undefined) return expected.periodEndMs;
    return this.isBudget(slot) ? Math.min(this.#budgets.of(slot).endMs, Number.MAX_SAFE_INTEGER) : 0;
  }

  /** Milliseconds until then; Infinity for a budget that never begins anew. */
  periodLeftMs(slot: Slot, nowMs: number): number {
    const endMs = this.periodEndMs(slot);
    if (endMs === Number.MAX_SAFE_INTEGER) return Number.POSITIVE_INFINITY;
    return Math.max(1, Math.ceil(endMs - this.#budgets.wallMs(nowMs)));
  }

  /** Does it refill evenly, as a token bucket does? */
  isEven(slot: Slot): boolean {
    return !this.isGauge(slot) && !this.isBudget(slot) && this.#sides[slot] === undefined;
  }

  /** Has a reservation charged this bucket that has not ended? */
  isOpen(slot: Slot): boolean {
    return this.#open[slot] !== 0;
  }

  /** Is a call open that was charged to this budget in its running period, here or in another process? */
  isSpending(slot: Slot): boolean {
    return this.isSpendingHere(slot) || this.#heldElsewhere.has(slot);
  }

  /** The same of this process alone. */
  isSpendingHere(slot: Slot): boolean {
    return this.#open[slot] !== this.#at(slot, SEEN);
  }

  /** May what was charged under this mark come back to the bucket? Not to a budget whose period has ended. */
  isOfPeriod(slot: Slot, mark: number): boolean {
    return !this.isBudget(slot) || mark >= this.#at(slot, FRESH_MARK);
  }

  /** Brings a bucket to `nowMs`. Going back in time does nothing. */
  refill(slot: Slot, nowMs: number): void {
    const row = slot << ROW_SHIFT;
    if (nowMs > (this.#state[row + UPDATED_AT] as number)) this.#advance(slot, nowMs);
  }

  /**
   * Position of the first bucket, from `from` on, that holds less than it is asked; the number of buckets when all hold
   * enough. Refills what it looks at and changes nothing else. What costs nothing fits any level.
   */
  firstShort(asked: Asked, cost: ArrayLike<number>, nowMs: number, from: number): number {
    const { slots, chargeAt } = asked;
    const state = this.#state;
    const count = slots.length;
    let i = from;
    // Whatever is not plain leaves the loop: with a call inside, the compiler makes it half as fast.
    for (; i < count; i++) {
      const row = (slots[i] as number) << ROW_SHIFT;
      if (nowMs > (state[row + UPDATED_AT] as number)) break;
      if ((cost[chargeAt[i] as number] as number) > (state[row + LEVEL] as number)) break;
    }
    return i === count ? count : this.#firstShortFrom(asked, cost, nowMs, i);
  }

  /** Charges every bucket what it is asked. They must have been refilled to now. */
  chargeAll({ slots, chargeAt }: Asked, cost: ArrayLike<number>): void {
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
   * Least whole milliseconds after which the bucket, which must have been refilled to `nowMs`, holds `amount` if nobody
   * else takes from it; Infinity if never.
   */
  waitMs(slot: Slot, amount: number, nowMs: number): number {
    const missing = amount - this.levelOf(slot);
    if (missing <= 0) return 0;
    if (this.isBudget(slot)) {
      const capacity = this.limitOf(slot);
      // Once its extras are over, no more is asked of it than its limit.
      const asked = amount > this.capacityOf(slot) ? amount : Math.min(amount, capacity);
      const wanted = { amount: asked, level: this.levelOf(slot), capacity };
      return this.#budgets.waitMs(slot, wanted, nowMs);
    }
    // A share of one.
    if (this.periodEndMs(slot) > 0) return this.periodLeftMs(slot, nowMs);
    const room = this.roomOf(slot);
    if (room !== undefined) return roomAtMs(room, [], amount) - nowMs;
    const limit = this.#earnedLimit(slot);
    if (limit === 0 || amount > this.capacityOf(slot)) return Number.POSITIVE_INFINITY;
    return msToRefill({ limit, windowMs: this.#at(slot, WINDOW) }, missing, this.#at(slot, FRACTION));
  }

  /**
   * Milliseconds, with their fraction, in which `amount` is earned at this bucket's rate; Infinity where nothing is. Not
   * for budgets.
   */
  refillMs(slot: Slot, amount: number): number {
    const limit = this.#earnedLimit(slot);
    return limit === 0 ? Number.POSITIVE_INFINITY : (amount * this.#at(slot, WINDOW)) / limit;
  }

  /**
   * Since when the bucket would have been empty, had it earned all that it holds since then; later than now for debt.
   * Milliseconds with their fraction; the bucket must have been refilled to `nowMs`. -Infinity where nothing is earned.
   */
  emptyAtMs(slot: Slot, nowMs: number): number {
    const held = this.levelOf(slot) * this.#at(slot, WINDOW) + this.#at(slot, FRACTION);
    const limit = this.#at(slot, LIMIT);
    return limit === 0 ? Number.NEGATIVE_INFINITY : nowMs - held / limit;
  }

  /** When what is used of a bucket with a side comes back; undefined for other buckets. As of the last refill. */
  roomOf(slot: Slot): WindowRoom | undefined {
    const side = this.#sides[slot];
    if (side === undefined) return undefined;
    const capacity = this.capacityOf(slot);
    const used = capacity - this.levelOf(slot);
    const nowMs = this.#at(slot, UPDATED_AT);
    return { nowMs, capacity, used, lastsMs: side.lastsMs, releases: () => releasesOf(side, used, nowMs) };
  }

  /** The sessions of a bucket that counts them; undefined for other buckets. */
  sessionsOf(slot: Slot): SessionSet | undefined {
    const side = this.#sides[slot];
    return side instanceof SessionSet ? side : undefined;
  }

  /**
   * The mark of what is charged now, under which it must be closed. Every bucket that it charges must have been refilled
   * to now before the mark is taken. Marks ascend.
   */
  nextMark(): number {
    return this.#nextMark++;
  }

  /** Takes `amount` under a new mark. The bucket must have been refilled to now. */
  charge(slot: Slot, amount: number): void {
    this.chargeMore(slot, amount);
    this.#open[slot] = (this.#open[slot] as number) + 1;
  }

  /** Takes `amount` more for an open reservation of a budget, from the period in which it was made. */
  chargeBudgetMore(slot: Slot, mark: number, amount: number): void {
    const isRunning = mark >= this.#at(slot, FRESH_MARK);
    const change = isRunning ? -amount : this.#budgets.of(slot).chargeMore(mark, amount);
    this.#state[(slot << ROW_SHIFT) + LEVEL] = this.levelOf(slot) + change;
  }

  /** Takes `amount` more, into debt if need be. */
  chargeMore(slot: Slot, amount: number): void {
    this.#state[(slot << ROW_SHIFT) + LEVEL] = this.#at(slot, LEVEL) - amount;
  }

  /**
   * Ends a reservation of this bucket. What it used beyond what was reserved is charged, into debt if need be; of what
   * it did not use a token bucket takes back only what it would still hold had it charged the actual cost at admission.
   * A gauge takes back all that was reserved; a budget changes the period in which the reservation was made. The bucket
   * must have been refilled to now.
   */
  close(slot: Slot, mark: number, reserved: number, used: number): void {
    const row = slot << ROW_SHIFT;
    const state = this.#state;
    this.#open[slot] = (this.#open[slot] as number) - 1;
    const unused = state[row + WINDOW] === 0 ? reserved : reserved - used;
    if (mark < (state[row + FRESH_MARK] as number)) this.#closeOld(slot, mark, unused);
    // The bucket has not risen since: it has room for all of it.
    else state[row + LEVEL] = (state[row + LEVEL] as number) + unused;
  }

  /**
   * New numbers for a bucket. Its usage (capacity - level) stays, not its level; but no token bucket gets into debt by it.
   */
  reshape(slot: Slot, shape: BucketShape, nowMs: number): void {
    // Its owner says which numbers a part has.
    if (this.#borrowed.has(slot)) return;
    if (this.#at(slot, WINDOW) !== shape.windowMs) {
      throw new Error(`bucket ${slot} cannot change its window`);
    }
    this.refill(slot, nowMs);
    const row = slot << ROW_SHIFT;
    const more = shape.capacity - this.limitOf(slot);
    if (shape.calendar !== undefined) {
      const limit = { before: this.limitOf(slot), now: shape.capacity };
      this.#budgets.of(slot).reshape(shape.calendar, limit);
    }
    this.#state[row + CAPACITY] = this.capacityOf(slot) + more;
    this.#state[row + LIMIT] = shape.limit;
    const lent = this.#lent.get(slot);
    if (lent !== undefined) this.#lent.set(slot, { ...lent, wholeLimit: shape.limit });
    const isOther = this.#sides[slot]?.kind !== shape.side;
    const takenBack = this.#forgiven.takeBack(
      slot,
      isOther ? Number.POSITIVE_INFINITY : more,
      shape.windowMs,
    );
    this.#state[row + LEVEL] = this.levelOf(slot) + more - takenBack;
    if (isOther) this.#begin(slot, shape);
    else if (this.isEven(slot)) this.#forgive(slot, -more);
  }

  /** Of the debt of a token bucket up to so many units are forgiven. Then nothing comes back of what was reserved before. */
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
    this.#state[row + SEEN] = this.#open[slot] as number;
    this.#history.clear(slot);
  }

  #at(slot: Slot, field: number): number {
    return this.#state[(slot << ROW_SHIFT) + field] as number; // Slots come from allocate(), so the row exists.
  }

  /** The limit by which waits are told. Of a bucket that is lent a tenth comes back as soon as somebody wants it. */
  #earnedLimit(slot: Slot): number {
    const lent = this.#lent.get(slot);
    const tenth = lent === undefined ? 0 : Math.ceil(lent.wholeLimit / 10);
    return Math.max(
      this.#at(slot, LIMIT),
      tenth,
      Math.ceil(1_000 * (this.#expected.get(slot)?.milliPerS ?? 0)),
    );
  }

  /**
   * Units that a token bucket can still earn. Below 0 it holds too much: others have more of it than its limit leaves, now that
   * that is lower. What they have is no debt of the bucket.
   */
  missingOf(slot: Slot): number {
    const level = this.#at(slot, LEVEL);
    const missing = this.#at(slot, CAPACITY) - (this.#withheld[slot] as number) - level;
    if (missing >= 0) return missing;
    // Its owner has given it what it holds.
    return this.#borrowed.has(slot) ? 0 : Math.max(missing, Math.min(0, -level));
  }

  /** The bucket at `at` must be refilled, or it is short of its amount. */
  #firstShortFrom(asked: Asked, cost: ArrayLike<number>, nowMs: number, at: number): number {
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

  /** The period of a budget has ended: its open reservations stay with it. */
  #turn(slot: Slot, wallMs: number): void {
    const row = slot << ROW_SHIFT;
    const state = this.#state;
    const open = this.#open[slot] as number;
    const ended = {
      level: this.levelOf(slot),
      capacity: this.limitOf(slot),
      firstMark: this.#at(slot, FRESH_MARK),
      open: open - this.#at(slot, SEEN),
    };
    state[row + LEVEL] = this.#budgets.of(slot).turn(ended, wallMs);
    state[row + CAPACITY] = ended.capacity;
    state[row + FRESH_MARK] = this.#nextMark;
    state[row + SEEN] = open;
  }

  /** The bucket is charged in a new way from now on; of what was reserved before nothing comes back. */
  #begin(slot: Slot, { side, windowMs }: BucketShape): void {
    const row = slot << ROW_SHIFT;
    const created = side === undefined ? undefined : createSide(side, windowMs);
    this.#sides[slot] = created;
    this.#state[row + FRACTION] = 0;
    this.#state[row + FRESH_MARK] = created?.freshMark(this.#nextMark) ?? this.#nextMark;
    this.#state[row + SEEN] = this.#open[slot] as number;
    this.#history.clear(slot);
  }

  #closeOld(slot: Slot, mark: number, unused: number): void {
    const row = slot << ROW_SHIFT;
    const side = this.#sides[slot];
    if (side !== undefined) {
      this.#state[row + LEVEL] = this.levelOf(slot) + side.close(mark, unused);
      return;
    }
    const windowMs = this.#at(slot, WINDOW);
    this.#state[row + SEEN] = this.#at(slot, SEEN) - 1;
    if (this.isBudget(slot)) {
      const level = this.levelOf(slot) + this.#budgets.of(slot).close(mark, unused);
      // The debt that is paid back may have been reset.
      this.#state[row + LEVEL] = Math.min(level, this.capacityOf(slot));
      return;
    }
    if (unused < 0) this.chargeMore(slot, -unused);
    if (!this.#history.end(slot, mark, Math.max(0, unused), windowMs)) return;
    const fraction = this.#at(slot, FRACTION) - this.#history.keptPart;
    this.#state[row + LEVEL] = this.levelOf(slot) + this.#history.keptUnits - (fraction < 0 ? 1 : 0);
    this.#state[row + FRACTION] = fraction < 0 ? fraction + windowMs : fraction;
  }

  /** Time has passed for this bucket: it earns, and its history learns how little room it had. */
  #advance(slot: Slot, nowMs: number): void {
    const state = this.#state;
    const row = slot << ROW_SHIFT;
    const side = this.#sides[slot];
    if (side !== undefined) {
      this.#advanceSide(row, side, nowMs);
      return;
    }
    const elapsedMs = nowMs - (state[row + UPDATED_AT] as number);
    state[row + UPDATED_AT] = nowMs;
    const windowMs = state[row + WINDOW] as number;
    if (windowMs === 0) return;
    const missing = this.missingOf(slot);
    if (!this.#forgiven.isNone) this.#payForgiven(slot, elapsedMs, missing);
    const earned = elapsedMs * (state[row + LIMIT] as number) + (state[row + FRACTION] as number);
    // `earned` may be rounded, what it must reach is not.
    const wanted = missing * windowMs;
    const open = this.#open[slot] as number;
    if (earned >= wanted && wanted <= EXACT_PRODUCT) {
      state[row + LEVEL] = (state[row + LEVEL] as number) + missing;
      state[row + FRACTION] = 0;
      state[row + FRESH_MARK] = this.#nextMark;
      state[row + SEEN] = open;
      if (open !== 0) this.#history.clear(slot);
      return;
    }
    if (earned > EXACT_PRODUCT) this.#earnLarge(row, elapsedMs, missing);
    else this.#earn(row, earned);
    if (open !== 0) this.#recordRise(slot, open);
  }

  /** What a full bucket earns and cannot hold. */
  #payForgiven(slot: Slot, elapsedMs: number, missing: number): void {
    const earned = BigInt(elapsedMs) * BigInt(this.#at(slot, LIMIT)) + BigInt(this.#at(slot, FRACTION));
    const surplus = earned - BigInt(missing) * BigInt(this.#at(slot, WINDOW));
    if (surplus > 0n) this.#forgiven.pay(slot, surplus);
  }

  #advanceSide(row: number, side: SideBucket, nowMs: number): void {
    const state = this.#state;
    const capacity = state[row + CAPACITY] as number;
    const past = {
      used: capacity - (state[row + LEVEL] as number),
      atMs: state[row + UPDATED_AT] as number,
      mark: state[row + FRESH_MARK] as number,
    };
    state[row + LEVEL] = capacity - side.advance(past, nowMs);
    state[row + UPDATED_AT] = nowMs;
    state[row + FRESH_MARK] = side.freshMark(this.#nextMark);
  }

  #recordRise(slot: Slot, open: number): void {
    const state = this.#state;
    const row = slot << ROW_SHIFT;
    const units = this.missingOf(slot);
    const part = state[row + FRACTION] as number;
    const fresh = open - (state[row + SEEN] as number);
    if (fresh > 0) this.#history.add(slot, state[row + FRESH_MARK] as number, fresh);
    this.#history.recordPeak(slot, units, part);
    state[row + FRESH_MARK] = this.#nextMark;
    state[row + SEEN] = open;
  }

  /** Earns what does not fill the bucket: `earned` is the numerator over the window, exact. */
  #earn(row: number, earned: number): void {
    const state = this.#state;
    const windowMs = state[row + WINDOW] as number;
    const gained = Math.floor(earned / windowMs);
    state[row + LEVEL] = (state[row + LEVEL] as number) + gained;
    state[row + FRACTION] = earned - gained * windowMs;
  }

  /** Earns in exact arithmetic what a double does not hold exactly. It may fill the bucket. */
  #earnLarge(row: number, elapsedMs: number, missing: number): void {
    const state = this.#state;
    const window = BigInt(state[row + WINDOW] as number);
    const limit = BigInt(state[row + LIMIT] as number);
    const earned = BigInt(elapsedMs) * limit + BigInt(state[row + FRACTION] as number);
    const isFull = earned >= BigInt(missing) * window;
    const gained = isFull ? missing : Number(earned / window);
    state[row + LEVEL] = (state[row + LEVEL] as number) + gained;
    state[row + FRACTION] = isFull ? 0 : Number(earned % window);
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

/** The side of a new bucket. */
export function createSide(kind: SideKind, windowMs: number): SideBucket {
  switch (kind) {
    case 'Log':
      return new WindowLog(windowMs);
    case 'Sessions':
      return new SessionSet(windowMs);
  }
}

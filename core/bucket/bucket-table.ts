// The state of all buckets, in layers over the same rows: bucket-rows.ts, budget-rows.ts, lease-rows.ts, chunk-rows.ts
// and this file. This one edits limits, saves and resumes use, and computes waits. Invariants:
// - An edit of a limit forgets no use: what was used stays used, or is remembered as forgiven.
// - Only a bucket that equals a new one is forgettable, so an eviction resets no limit.

import { FIELDS } from './bucket-rows.ts';
import type { BucketShape, Slot } from './bucket-shape.ts';
import { ChunkRows } from './chunk-rows.ts';
import { msToRefill } from './refill.ts';
import { regained, type SavedUse } from './saved-use.ts';
import { SessionSet } from './session-set.ts';
import type { WindowRoom } from './window-room.ts';

const { LEVEL, CAPACITY, LIMIT, WINDOW, FRACTION } = FIELDS;

/** The use of a budget by other processes: see `useElsewhere`. */
type ElsewhereUse = {
  readonly before: SavedUse | undefined;
  readonly saved: SavedUse | undefined;
  readonly held: number | undefined;
};

/** Buckets of every kind, by slot. */
export class BucketTable extends ChunkRows {
  /** Units that open calls of other processes may refund to a budget. No entry if they have no call open. */
  readonly #heldElsewhere = new Map<Slot, number>();

  override release(slot: Slot): void {
    super.release(slot);
    this.#heldElsewhere.delete(slot);
  }

  /** True if the bucket is full and no reservation can change it. A new bucket would then be the same. */
  isForgettable(slot: Slot, nowMs: number): boolean {
    if (this.isOpen(slot) || this.shares.has(slot) || this.extrasOf(slot) !== undefined) return false;
    if ((this.chunkAt(slot) ?? this.accountsAt(slot)) !== undefined) return false;
    // A new budget could hand out a period that this one has handed out.
    if (this.isBudget(slot) && this.budgetOf(slot).doubtsClock(nowMs)) return false;
    this.refill(slot, nowMs);
    const isFull = this.levelOf(slot) + this.undrawnOf(slot) >= this.capacityOf(slot);
    return isFull && this.forgiven.of(slot, this.at(slot, WINDOW)) === 0;
  }

  /** Gives a bucket a new shape. Its use (capacity - level) stays, but a lower limit puts no token bucket into debt. */
  reshape(slot: Slot, shape: BucketShape, nowMs: number): void {
    // The owner sets the shape of a share.
    if (this.shares.has(slot)) return;
    if (this.at(slot, WINDOW) !== shape.windowMs) {
      throw new Error(`bucket ${slot} cannot change its window`);
    }
    this.refill(slot, nowMs);
    const more = shape.capacity - this.limitOf(slot);
    if (shape.calendar !== undefined) {
      const limit = { before: this.limitOf(slot), now: shape.capacity };
      this.budgetOf(slot).reshape(shape.calendar, limit);
    }
    this.put(slot, CAPACITY, this.capacityOf(slot) + more);
    this.put(slot, LIMIT, shape.limit);
    const leased = this.leased.get(slot);
    if (leased !== undefined) this.leased.set(slot, { ...leased, wholeLimit: shape.limit });
    const isOther = this.windowOf(slot)?.kind !== shape.side;
    const takenBack = this.forgiven.takeBack(slot, isOther ? Number.POSITIVE_INFINITY : more, shape.windowMs);
    this.put(slot, LEVEL, this.levelOf(slot) + more - takenBack);
    if (isOther) this.begin(slot, shape);
    else if (this.isEven(slot)) this.#forgive(slot, -more);
    if (this.isBudget(slot)) this.setDrawn(slot, shape.isDrawn === true);
  }

  /** The use of a bucket now, as it is saved. Refill it first. */
  useOf(slot: Slot, nowMs: number): SavedUse {
    const capacity = this.capacityOf(slot) - this.undrawnOf(slot);
    const used = capacity - this.levelOf(slot) - (this.leased.get(slot)?.aside ?? 0);
    const wallMs = this.wallMs(nowMs);
    if (this.isBudget(slot)) {
      const { endMs, lowered, extras, idleEnd, setBack } = this.budgetOf(slot);
      const [chunk, accounts] = [this.chunkAt(slot), this.accountsAt(slot)];
      const mostAllowed = this.isDrawn(slot) ? capacity : this.limitOf(slot) + lowered;
      const use = { used, wallMs, mostAllowed, periodEndMs: endMs };
      const isPlain = (extras ?? idleEnd ?? setBack ?? chunk ?? accounts) === undefined;
      return isPlain ? use : { ...use, extras, idleEnd, setBack, chunk, accounts };
    }
    const forgiven = this.forgiven.of(slot, this.at(slot, WINDOW));
    return { used: used + forgiven, wallMs, mostAllowed: capacity + forgiven, periodEndMs: 0 };
  }

  /** The units of saved use that still count, less those that have come back since by the wall clock. */
  usedSince(slot: Slot, saved: SavedUse, nowMs: number): number {
    const wallMs = this.wallMs(nowMs);
    return (
      this.sides[slot]?.usedSince(saved, this.limitOf(slot), wallMs) ??
      Math.max(0, saved.used - regained(saved, this.shapeOf(slot), wallMs).units)
    );
  }

  /** True if a process that resumed from `saved` would forget charges that were made since. */
  isStale(slot: Slot, saved: SavedUse, nowMs: number): boolean {
    return this.sides[slot]?.isStale(saved, this.wallMs(nowMs)) === true;
  }

  /** Takes over use that an earlier run, or another process, has saved. */
  resume(slot: Slot, saved: SavedUse, nowMs: number): void {
    const capacity = this.limitOf(slot);
    // This comes first: after a change of the calendar, the saved period may seem to have ended early.
    if (this.isBudget(slot)) {
      this.budgetOf(slot).resume(saved, capacity, nowMs);
      this.expectReset(this.budgetOf(slot));
    }
    const used = this.usedSince(slot, saved, nowMs);
    if (this.isBudget(slot)) this.#adoptSaved(slot, saved, nowMs);
    this.put(slot, LEVEL, this.capacityOf(slot) - this.undrawnOf(slot) - used);
    if (this.isEven(slot)) this.#forgive(slot, Math.max(0, saved.mostAllowed - capacity));
    if (this.sides[slot] === undefined && used > 0)
      this.put(slot, FRACTION, regained(saved, this.shapeOf(slot), this.wallMs(nowMs)).part);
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

  /** Units that may come back to a budget when calls of other processes end. */
  heldElsewhere(slot: Slot): number {
    return this.#heldElsewhere.get(slot) ?? 0;
  }

  /** True if a budget has an open call of its running period, here or in another process. */
  isSpending(slot: Slot): boolean {
    return this.isSpendingHere(slot) || this.#heldElsewhere.has(slot);
  }

  /** Milliseconds until the period ends; Infinity for a budget that never resets. */
  periodLeftMs(slot: Slot, nowMs: number): number {
    const endMs = this.periodEndMs(slot);
    if (endMs === Number.MAX_SAFE_INTEGER) return Number.POSITIVE_INFINITY;
    return Math.max(1, Math.ceil(endMs - this.wallMs(nowMs)));
  }

  /** Whole milliseconds until the bucket holds `amount`, without other charges; Infinity for never. Refill it first. */
  waitMs(slot: Slot, amount: number, nowMs: number): number {
    const missing = amount - this.levelOf(slot);
    if (missing <= 0) return 0;
    const side = this.sides[slot];
    if (side !== undefined) return side.waitMs(this.rowOf(slot), amount, nowMs);
    // It is a share of a budget.
    if (this.periodEndMs(slot) > 0) return this.periodLeftMs(slot, nowMs);
    const limit = this.refillLimit(slot);
    if (limit === 0 || amount > this.capacityOf(slot)) return Number.POSITIVE_INFINITY;
    return msToRefill({ limit, windowMs: this.at(slot, WINDOW) }, missing, this.at(slot, FRACTION));
  }

  /** Fractional milliseconds in which the bucket refills `amount`; Infinity at a rate of 0. Not for budgets. */
  refillMs(slot: Slot, amount: number): number {
    const limit = this.refillLimit(slot);
    return limit === 0 ? Number.POSITIVE_INFINITY : (amount * this.at(slot, WINDOW)) / limit;
  }

  /**
   * When the bucket would have been empty, had it only refilled since; after `nowMs` if it is in debt. Milliseconds
   * with their fraction; -Infinity at a rate of 0. Refill it first.
   */
  emptyAtMs(slot: Slot, nowMs: number): number {
    const held = this.levelOf(slot) * this.at(slot, WINDOW) + this.at(slot, FRACTION);
    const limit = this.at(slot, LIMIT);
    return limit === 0 ? Number.NEGATIVE_INFINITY : nowMs - held / limit;
  }

  /** When the used units of a window log or session set come back, as of the last refill; undefined for other kinds. */
  roomOf(slot: Slot): WindowRoom | undefined {
    return this.windowOf(slot)?.roomOf(this.rowOf(slot));
  }

  /** The sessions of a bucket that counts them; undefined for other buckets. */
  sessionsOf(slot: Slot): SessionSet | undefined {
    const side = this.sides[slot];
    return side instanceof SessionSet ? side : undefined;
  }

  #adoptSaved(slot: Slot, saved: SavedUse | undefined, nowMs: number): void {
    const isRunning = saved !== undefined && this.budgetOf(slot).isRunning(saved, this.wallMs(nowMs));
    this.setExtras(slot, isRunning ? saved.extras : undefined);
    this.setIdleEnd(slot, saved?.idleEnd);
    this.setChunk(slot, saved?.chunk);
    this.setAccounts(slot, saved?.accounts);
  }

  /** Forgives up to `most` units of a token bucket's debt. Earlier reservations then get no refund. */
  #forgive(slot: Slot, most: number): void {
    const units = Math.min(most, -this.levelOf(slot));
    if (units <= 0) return;
    this.forgiven.add(slot, units, this.at(slot, WINDOW));
    this.put(slot, LEVEL, this.levelOf(slot) + units);
    this.forgetReserved(slot);
  }
}

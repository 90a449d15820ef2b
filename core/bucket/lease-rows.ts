// The rows of shared limits: an owner's bucket with leased units, and a sidecar's share or mirror of it. Invariants:
// - An owner's bucket does not refill into the room of leased units. Otherwise they could be spent twice.
// - A share starts empty, and refills only at the rate that `setShare` gives it.

import { FIELDS } from './bucket-rows.ts';
import type { BucketShape, Slot } from './bucket-shape.ts';
import { BudgetRows } from './budget-rows.ts';

const { LEVEL, UPDATED_AT, CAPACITY, LIMIT, WINDOW, FRACTION } = FIELDS;

/** The window of a share, in which its limit counts millionths of a unit per second. */
const MICRO_WINDOW_MS = 1e9;

/** The rate at which an owner is expected to lease, in thousandths of a unit per second, and a budget's period. */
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

/** The layer of `BucketTable` for core/lease/. */
export abstract class LeaseRows extends BudgetRows {
  protected readonly leased = new Map<Slot, LeasedBucket>();
  /** How fast the owners of shares are expected to lease more. */
  readonly #expected = new Map<Slot, ExpectedUnits>();

  override release(slot: Slot): void {
    super.release(slot);
    this.leased.delete(slot);
    this.shares.delete(slot);
    this.#expected.delete(slot);
  }

  /**
   * Keeps a token bucket `amount` units further below its capacity, because a sidecar may still spend units that were
   * taken from it. A negative `amount` ends that. Does nothing to other kinds.
   */
  withhold(slot: Slot, amount: number, nowMs: number): void {
    if (!this.isEven(slot)) return;
    this.refill(slot, nowMs);
    this.withheld[slot] = (this.withheld[slot] as number) + amount;
  }

  /** Says how much of a token bucket is leased, until the next call. Units above the rest are lost. Refill it first. */
  setLeased(slot: Slot, leased: LeasedBucket): void {
    this.put(slot, LIMIT, leased.limit);
    this.withheld[slot] = (this.withheld[slot] as number) + leased.held - (this.leased.get(slot)?.held ?? 0);
    this.leased.set(slot, leased);
    this.put(slot, LEVEL, this.levelOf(slot) + Math.min(0, this.missingOf(slot)));
  }

  /** Takes back units that were leased, as far as the bucket has room. */
  giveBack(slot: Slot, units: number): void {
    this.put(slot, LEVEL, this.levelOf(slot) + Math.min(units, this.missingOf(slot)));
    if (this.missingOf(slot) <= 0) this.roundDown(slot);
  }

  /** Drops the partly refilled unit, because the bucket was full a moment ago. */
  roundDown(slot: Slot): void {
    this.put(slot, FRACTION, 0);
  }

  /**
   * Makes the bucket hold this sidecar's share, with this rate and capacity. A new share starts empty. An existing one
   * keeps its units as far as they fit.
   */
  setShare(slot: Slot, part: ShareShape, nowMs: number): void {
    // A share that does not refill must keep room for the refunds of all open calls.
    const staysWithoutRefill = this.shares.has(slot) && this.at(slot, LIMIT) === 0 && part.milliPerS === 0;
    if (this.shares.has(slot)) this.refill(slot, nowMs);
    else {
      if (this.budgetSlots.delete(slot)) this.sides[slot] = undefined;
      this.put(slot, LEVEL, 0);
      this.put(slot, FRACTION, 0);
      this.put(slot, UPDATED_AT, nowMs);
    }
    this.shares.add(slot);
    this.put(slot, CAPACITY, staysWithoutRefill ? Math.max(part.burst, this.capacityOf(slot)) : part.burst);
    this.put(slot, LIMIT, Math.floor(1_000 * part.milliPerS));
    this.put(slot, WINDOW, MICRO_WINDOW_MS);
    if (!staysWithoutRefill) this.forgetReserved(slot);
    this.forgiven.forget(slot);
    this.put(slot, LEVEL, Math.min(this.levelOf(slot), part.burst));
    // The owner counts only the whole units that a share has refilled.
    if (part.milliPerS === 0) this.put(slot, FRACTION, 0);
  }

  /** Makes a gauge hold this sidecar's idle slots of a limit of `max`. A new share has none, and no open reservation. */
  setSlotShare(slot: Slot, max: number): void {
    if (!this.shares.has(slot)) this.put(slot, LEVEL, 0);
    this.shares.add(slot);
    this.put(slot, CAPACITY, max);
  }

  /** Says how fast the owner will lease more to this share. Announced waits are computed from that. */
  expect(slot: Slot, expected: ExpectedUnits): void {
    this.#expected.set(slot, expected);
  }

  /** True if the bucket holds this sidecar's share of a shared bucket. */
  isShare(slot: Slot): boolean {
    return this.shares.has(slot);
  }

  /** Ends a share. The bucket gets this shape, and only mirrors the owner's bucket again. */
  endShare(slot: Slot, { capacity, limit, windowMs, calendar }: BucketShape): void {
    if (!this.shares.delete(slot)) return;
    this.#expected.delete(slot);
    this.put(slot, CAPACITY, capacity);
    this.put(slot, LIMIT, limit);
    this.put(slot, WINDOW, windowMs);
    this.put(slot, FRACTION, 0);
    if (calendar !== undefined) this.beginBudget(slot, calendar, this.at(slot, UPDATED_AT));
  }

  /** Copies the level that the owner has reported. Does nothing while the bucket has open reservations here. */
  mirror(slot: Slot, level: number, nowMs: number): void {
    if (this.isOpen(slot)) return;
    this.refill(slot, nowMs);
    // A side knows only what was charged here.
    if (this.windowOf(slot) !== undefined) this.begin(slot, this.shapeOf(slot));
    this.put(slot, LEVEL, Math.min(level, this.capacityOf(slot)));
  }

  /**
   * This process enforces the bucket from now on, starting at the mirrored level. A gauge without open reservations
   * starts full instead, because the calls of other sidecars would never release their units here.
   */
  takeOver(slot: Slot): void {
    if (this.isGauge(slot) && !this.isOpen(slot)) this.put(slot, LEVEL, this.capacityOf(slot));
  }

  /** The whole limit that the bucket enforces, including what is leased. */
  shapeOf(slot: Slot): BucketShape {
    const capacity = this.limitOf(slot);
    const limit = this.leased.get(slot)?.wholeLimit ?? this.at(slot, LIMIT);
    const shape = { capacity, limit, windowMs: this.at(slot, WINDOW) };
    if (this.isBudget(slot)) return { ...shape, calendar: this.budgetOf(slot).calendar };
    const side = this.windowOf(slot)?.kind;
    return side === undefined ? shape : { ...shape, side };
  }

  /** When the running period of a budget ends, by the wall clock, as a whole number; 0 for other buckets. */
  periodEndMs(slot: Slot): number {
    const expected = this.#expected.get(slot);
    if (expected !== undefined) return expected.periodEndMs;
    return this.isBudget(slot) ? Math.min(this.budgetOf(slot).endMs, Number.MAX_SAFE_INTEGER) : 0;
  }

  /** The rate from which waits are computed. A tenth of a leased rate comes back as soon as a call wants it. */
  protected refillLimit(slot: Slot): number {
    const leased = this.leased.get(slot);
    const tenth = leased === undefined ? 0 : Math.ceil(leased.wholeLimit / 10);
    return Math.max(
      this.at(slot, LIMIT),
      tenth,
      Math.ceil(1_000 * (this.#expected.get(slot)?.milliPerS ?? 0)),
    );
  }
}

// Usage that was forgiven when a limit was lowered, to keep the token bucket out of debt. Invariant: lowering and then
// raising a limit grants no extra units. Forgiven usage counts again if the limit is raised, unless refill overflowing
// the full bucket has already paid it off.

import type { Slot } from './bucket-shape.ts';

/** The forgiven usage of each bucket, as an exact numerator over its window. */
export class ForgivenUse {
  readonly #owed = new Map<Slot, bigint>();

  /** True if all forgiven usage is paid off. */
  get isNone(): boolean {
    return this.#owed.size === 0;
  }

  /** The forgiven units that have not been paid off, rounded up. */
  of(slot: Slot, windowMs: number): number {
    const owed = this.#owed.get(slot);
    return owed === undefined ? 0 : Number((owed + BigInt(windowMs) - 1n) / BigInt(windowMs));
  }

  add(slot: Slot, units: number, windowMs: number): void {
    this.pay(slot, -BigInt(units) * BigInt(windowMs));
  }

  /** Counts up to `most` forgiven units as used again, and returns how many. */
  takeBack(slot: Slot, most: number, windowMs: number): number {
    const units = Math.min(this.of(slot, windowMs), Math.max(0, most));
    if (units > 0) this.add(slot, -units, windowMs);
    return units;
  }

  /** Pays off forgiven usage with overflowing refill, given as a numerator over the window. */
  pay(slot: Slot, numerator: bigint): void {
    const owed = (this.#owed.get(slot) ?? 0n) - numerator;
    if (owed > 0n) this.#owed.set(slot, owed);
    else this.#owed.delete(slot);
  }

  forget(slot: Slot): void {
    this.#owed.delete(slot);
  }
}

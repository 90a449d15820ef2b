// Use that was forgiven when limits were lowered: a token bucket is never in debt because its limit has changed. What was
// forgiven is kept in mind, because a limit that is raised again must not give it back: it gives so much less. A bucket that is
// full pays it off with what it earns and cannot hold, so in the end lowering and raising have given nothing away.

import type { Slot } from './bucket-shape.ts';

/** By bucket, exact: as numerators over its window. */
export class ForgivenUse {
  readonly #owed = new Map<Slot, bigint>();

  /** Was nothing forgiven that is not paid off? */
  get isNone(): boolean {
    return this.#owed.size === 0;
  }

  /** Units that are not paid off, rounded up. */
  of(slot: Slot, windowMs: number): number {
    const owed = this.#owed.get(slot);
    return owed === undefined ? 0 : Number((owed + BigInt(windowMs) - 1n) / BigInt(windowMs));
  }

  /** So many more units are forgiven. */
  add(slot: Slot, units: number, windowMs: number): void {
    this.pay(slot, -BigInt(units) * BigInt(windowMs));
  }

  /** Up to so many units count as used again. How many do. */
  takeBack(slot: Slot, most: number, windowMs: number): number {
    const units = Math.min(this.of(slot, windowMs), Math.max(0, most));
    if (units > 0) this.add(slot, -units, windowMs);
    return units;
  }

  /** The bucket did not get what it would have got: a numerator over its window. */
  pay(slot: Slot, numerator: bigint): void {
    const owed = (this.#owed.get(slot) ?? 0n) - numerator;
    if (owed > 0n) this.#owed.set(slot, owed);
    else this.#owed.delete(slot);
  }

  forget(slot: Slot): void {
    this.#owed.delete(slot);
  }
}

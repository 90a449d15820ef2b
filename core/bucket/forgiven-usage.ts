// Tracks usage that was forgiven to keep a token bucket out of debt when its limit was lowered. Invariant: lowering and
// then raising a limit grants no extra units, because forgiven usage counts again when the limit is raised. While the
// bucket is full, its excess refill pays off the forgiven usage.

import type { BucketIndex } from './bucket-shape.ts';

/** The forgiven usage of each bucket, as an exact numerator over its window. */
export class ForgivenUsage {
  readonly #owed = new Map<BucketIndex, bigint>();

  /** True if all forgiven usage is paid off. */
  get isNone(): boolean {
    return this.#owed.size === 0;
  }

  /** The forgiven units that have not been paid off, rounded up. */
  of(row: BucketIndex, windowMs: number): number {
    const owed = this.#owed.get(row);
    return owed === undefined ? 0 : Number((owed + BigInt(windowMs) - 1n) / BigInt(windowMs));
  }

  add(row: BucketIndex, units: number, windowMs: number): void {
    this.pay(row, -BigInt(units) * BigInt(windowMs));
  }

  /** Charges previously forgiven units again, at most `most`. Returns the number charged. */
  reinstate(row: BucketIndex, most: number, windowMs: number): number {
    const units = Math.min(this.of(row, windowMs), Math.max(0, most));
    if (units > 0) this.add(row, -units, windowMs);
    return units;
  }

  /**
   * Pays off forgiven usage with the excess refill of a full bucket. The amount is `numerator` divided by the window
   * length.
   */
  pay(row: BucketIndex, numerator: bigint): void {
    const owed = (this.#owed.get(row) ?? 0n) - numerator;
    if (owed > 0n) this.#owed.set(row, owed);
    else this.#owed.delete(row);
  }

  forget(row: BucketIndex): void {
    this.#owed.delete(row);
  }
}

// Tracks the fallback allowances that disconnected sidecars may be using, and computes how many units the sidecars may
// have refilled from them. Invariant: a set is immutable, and each allowance refills at most its fraction of the burst.

import { refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';

/** A fallback allowance, from 0 to 1. The sidecar may have been using it since `sinceMs`. */
export type AllowanceInUse = { readonly allowance: number; readonly sinceMs: number };

export class AllowancesInUse {
  /** The sum of the allowances. */
  readonly allowance: number;
  /** The earliest `sinceMs`; Infinity if there are none. */
  readonly sinceMs: number;
  readonly #allowances: readonly AllowanceInUse[];
  /** Caches the last result, because every bucket of a rule needs the same one. */
  #last: { readonly limit: SharedLimit; readonly atMs: number; readonly units: number } | undefined;

  constructor(allowances: readonly AllowanceInUse[]) {
    this.#allowances = allowances.filter(({ allowance }) => allowance > 0);
    this.allowance = this.#allowances.reduce((sum, { allowance }) => sum + allowance, 0);
    this.sinceMs = this.#allowances.reduce(
      (first, { sinceMs }) => Math.min(first, sinceMs),
      Number.POSITIVE_INFINITY,
    );
  }

  /** The units that the allowances may have refilled in one bucket. Not rounded. */
  refilled(limit: SharedLimit, nowMs: number): number {
    if (this.allowance === 0) return 0;
    if (this.#last?.limit === limit && this.#last.atMs === nowMs) return this.#last.units;
    let units = 0;
    for (const { allowance, sinceMs } of this.#allowances)
      units += allowance * refilledIn(limit, nowMs - sinceMs);
    this.#last = { limit, atMs: nowMs, units };
    return units;
  }
}

/** The empty set, used when every sidecar is connected. */
export const NO_ALLOWANCES_IN_USE = new AllowancesInUse([]);

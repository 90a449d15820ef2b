// Parts of a rate on which sidecars may be living, and what these may have refilled by now.

import { refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';

/** A part, from 0 to 1, and since when its sidecar may live on it. */
export type FallbackPart = { readonly part: number; readonly sinceMs: number };

/** Immutable. */
export class FallbackParts {
  /** All of them together. */
  readonly part: number;
  /** Of the earliest; Infinity for none. */
  readonly sinceMs: number;
  readonly #parts: readonly FallbackPart[];
  /** Every bucket of a rule asks the same. */
  #last: { readonly limit: SharedLimit; readonly atMs: number; readonly units: number } | undefined;

  constructor(parts: readonly FallbackPart[]) {
    this.#parts = parts.filter(({ part }) => part > 0);
    this.part = this.#parts.reduce((sum, { part }) => sum + part, 0);
    this.sinceMs = this.#parts.reduce(
      (first, { sinceMs }) => Math.min(first, sinceMs),
      Number.POSITIVE_INFINITY,
    );
  }

  /** Units of one bucket, with their fraction. */
  refilled(limit: SharedLimit, nowMs: number): number {
    if (this.part === 0) return 0;
    if (this.#last?.limit === limit && this.#last.atMs === nowMs) return this.#last.units;
    let units = 0;
    for (const { part, sinceMs } of this.#parts) units += part * refilledIn(limit, nowMs - sinceMs);
    this.#last = { limit, atMs: nowMs, units };
    return units;
  }
}

/** Nobody is silent. */
export const NO_FALLBACK_PARTS = new FallbackParts([]);

// The fallback allowances that disconnected sidecars may be using, and how many units those may have refilled.

import { refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';

/** An allowance, from 0 to 1, and the time since which its sidecar may be using it. */
export type FallbackPart = { readonly part: number; readonly sinceMs: number };

/** An immutable set of such allowances. */
export class FallbackParts {
  /** The sum of the allowances. */
  readonly part: number;
  /** The earliest `sinceMs`; Infinity if there are none. */
  readonly sinceMs: number;
  readonly #parts: readonly FallbackPart[];
  /** Caches the last result, because every bucket of a rule needs the same one. */
  #last: { readonly limit: SharedLimit; readonly atMs: number; readonly units: number } | undefined;

  constructor(parts: readonly FallbackPart[]) {
    this.#parts = parts.filter(({ part }) => part > 0);
    this.part = this.#parts.reduce((sum, { part }) => sum + part, 0);
    this.sinceMs = this.#parts.reduce(
      (first, { sinceMs }) => Math.min(first, sinceMs),
      Number.POSITIVE_INFINITY,
    );
  }

  /** The units that the allowances may have refilled in one bucket. Not rounded. */
  refilled(limit: SharedLimit, nowMs: number): number {
    if (this.part === 0) return 0;
    if (this.#last?.limit === limit && this.#last.atMs === nowMs) return this.#last.units;
    let units = 0;
    for (const { part, sinceMs } of this.#parts) units += part * refilledIn(limit, nowMs - sinceMs);
    this.#last = { limit, atMs: nowMs, units };
    return units;
  }
}

/** For when every sidecar is connected. */
export const NO_FALLBACK_PARTS = new FallbackParts([]);

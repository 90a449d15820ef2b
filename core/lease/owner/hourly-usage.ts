// Tracks one sidecar's hourly usage of a budget. This determines the size of its share, and therefore how much is lost
// if the sidecar dies. Invariant: the result is at most its usage in the last hour, so a lost share never costs more
// than its sidecar has spent. With `isExtrapolated`, the rest of the first hour is added, but only from a sustained rate.

import { HOUR_MS } from '../../common/time-units.ts';
import { SLACK } from '../protocol/safety.ts';
import type { OwnerTuning } from './tuning.ts';

/**
 * How budget shares are sized. With `large`, a sidecar gets its fraction of the leasable units. With `by-use`, that
 * amount is also capped at `HourlyUsage.largestShare`. `by-pace` is the same, but extrapolates a sidecar's first hour.
 */
export const BUDGET_SHARES = ['by-use', 'by-pace', 'large'] as const;
export type BudgetShares = (typeof BUDGET_SHARES)[number];

/** A sample of the cumulative usage before `atMs`. */
type Mark = { readonly atMs: number; readonly total: number };

export class HourlyUsage {
  readonly #tuning: OwnerTuning['budgets'];
  readonly #isExtrapolated: boolean;
  readonly #sinceMs: number;
  /** Oldest first. */
  #marks: Mark[] = [];
  #total = 0;

  /**
   * Resumes tracking after an owner change. The earlier owner sized the `held` units to one hour of the holder's usage.
   * `used` is the holder's total usage, and is assumed to be spread evenly up to now. Both are 0 for a new holder.
   */
  constructor(
    {
      held,
      used,
      isExtrapolated,
    }: { readonly held: number; readonly used: number; readonly isExtrapolated: boolean },
    tuning: OwnerTuning['budgets'],
    nowMs: number,
  ) {
    this.#tuning = tuning;
    this.#isExtrapolated = isExtrapolated;
    const hourly = SLACK * held;
    const units = Math.min(hourly, used);
    const ageMs = units > 0 ? (HOUR_MS * units) / hourly : 0;
    this.#sinceMs = nowMs - ageMs;
    const steps = Math.ceil(HOUR_MS / tuning.maxIntervalMs);
    for (let step = 0; step < steps && units > 0; step++)
      this.add(units / steps, this.#sinceMs + (ageMs * (step + 0.5)) / steps);
  }

  /** Counts units that calls have reserved or used. A refund is negative. */
  add(units: number, nowMs: number): void {
    if (units === 0) return;
    const { intervalFraction, minIntervalMs, maxIntervalMs } = this.#tuning;
    const intervalMs = Math.min(
      maxIntervalMs,
      Math.max(minIntervalMs, (nowMs - this.#sinceMs) * intervalFraction),
    );
    if (nowMs >= (this.#marks.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) + intervalMs) {
      this.#marks = this.#marks.filter(({ atMs }) => atMs > nowMs - HOUR_MS);
      this.#marks.push({ atMs: nowMs, total: this.#total });
    }
    this.#total += units;
  }

  /**
   * The maximum size of a share or chunk. Including slack, the holder has at most an hour of its usage or five
   * `typical` calls, whichever is more. This bounds the loss if the holder dies.
   */
  largestShare(typical: number, nowMs: number): number {
    return Math.max(this.#unitsOfHour(typical, nowMs) / SLACK, Math.ceil(this.#tuning.fewCalls * typical));
  }

  #unitsOfHour(typical: number, nowMs: number): number {
    const used = Math.max(0, this.#total - this.#markAfter(nowMs - HOUR_MS, nowMs).total);
    const missingMs = this.#sinceMs + HOUR_MS - nowMs;
    return this.#isExtrapolated && missingMs > 0
      ? used + missingMs * this.#sustainedPerMs(typical, nowMs)
      : used;
  }

  /**
   * Estimates the sustained usage rate. It splits the observed time in half and takes the lower of the two rates, so
   * that a finished burst does not count. One call is excluded from each half, because a single call does not establish
   * a rate.
   */
  #sustainedPerMs(typical: number, nowMs: number): number {
    const { atMs, total } = this.#markAfter((this.#sinceMs + nowMs) / 2, nowMs);
    const perMs = (units: number, ms: number): number =>
      (units - typical) / Math.max(this.#tuning.minPaceMs, ms);
    return Math.max(
      0,
      Math.min(perMs(total, atMs - this.#sinceMs), perMs(this.#total - total, nowMs - atMs)),
    );
  }

  #markAfter(afterMs: number, nowMs: number): Mark {
    return this.#marks.find(({ atMs }) => atMs > afterMs) ?? { atMs: nowMs, total: this.#total };
  }
}

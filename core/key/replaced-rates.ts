// Finds the rate that an edit of a window has replaced.
//
// The window is the last part of a rule's id, because one limit may have several rates. So an edited window makes a new
// rule, which must take over the use of the old one.

import type { SavedUse } from '../bucket/saved-use.ts';

const RATE_ID = /^(?<limit>.*)\/(?<windowMs>[1-9]\d*)$/;

/** The ids of rates that the policies no longer have. */
export class ReplacedRates {
  readonly #byLimit = new Map<string, { readonly id: string; readonly windowMs: number }[]>();

  /** Ids of budgets and gauges are ignored. */
  constructor(ids: Iterable<string>) {
    for (const id of ids) {
      const { limit, windowMs } = RATE_ID.exec(id)?.groups ?? {};
      if (limit === undefined) continue;
      this.#byLimit.set(limit, [...(this.#byLimit.get(limit) ?? []), { id, windowMs: Number(windowMs) }]);
    }
  }

  /** Those that belong to the same limit as the rate `id`, the nearest window first. */
  of(id: string): string[] {
    if (this.#byLimit.size === 0) return [];
    const { limit = '', windowMs } = RATE_ID.exec(id)?.groups ?? {};
    const distanceOf = (other: number): number => Math.abs(Math.log(other / Number(windowMs)));
    return (this.#byLimit.get(limit) ?? [])
      .toSorted((a, b) => distanceOf(a.windowMs) - distanceOf(b.windowMs))
      .map((rate) => rate.id);
  }
}

/** The use that a bucket of this capacity takes over. As with a lowered limit, the edit adds no debt. */
export function fitUse(use: SavedUse, capacity: number): SavedUse {
  return { ...use, used: Math.min(use.used, capacity + Math.max(0, use.used - use.mostAllowed)) };
}

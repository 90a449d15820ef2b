// Finds the rate that was replaced when a window was edited.
//
// The window is the last part of a rule's id, because one limit may have several rates. Editing the window therefore
// creates a new rule, which must inherit the old rule's usage.

const RATE_ID = /^(?<limit>.*)\/(?<windowMs>[1-9]\d*)$/;

/** The ids of rates that were removed from the policies. */
export class ReplacedRates {
  readonly #byLimit = new Map<string, { readonly id: string; readonly windowMs: number }[]>();

  /** Ids of budgets and gauges are ignored. */
  constructor(ids: Iterable<string>) {
    for (const id of ids) {
      const { limit, windowMs } = RATE_ID.exec(id)?.groups ?? {};
      if (limit === undefined) continue;
      this.#byLimit.getOrInsert(limit, []).push({ id, windowMs: Number(windowMs) });
    }
  }

  /**
   * Returns the removed rates that belonged to the same limit as the rate `id`. The rate with the closest window comes
   * first.
   */
  of(id: string): string[] {
    if (this.#byLimit.size === 0) return [];
    const { limit = '', windowMs } = RATE_ID.exec(id)?.groups ?? {};
    const distanceOf = (other: number): number => Math.abs(Math.log(other / Number(windowMs)));
    return (this.#byLimit.get(limit) ?? [])
      .toSorted((a, b) => distanceOf(a.windowMs) - distanceOf(b.windowMs))
      .map((rate) => rate.id);
  }
}

// An owner does not know the labels of sidecars, so each says its priority. It is believed as far as the policies give that to anybody in
// its namespace.

import type { LimitRule } from '../../policy/plan.ts';
import { highestIn, type Priorities, type PriorityRule, weightUnder } from '../../policy/priority.ts';

/** Under one revision of the policies. */
export class CappedPriority {
  readonly #rules: readonly PriorityRule[];
  /** By namespace. */
  readonly #highest = new Map<string, Priorities>();

  constructor(rules: readonly PriorityRule[] = []) {
    this.#rules = rules;
  }

  /** The weight under this limit of a sidecar of this namespace. */
  weightOf(said: Priorities, namespace: string, limit: LimitRule): number {
    const highest = this.#highest.get(namespace) ?? highestIn(namespace, this.#rules);
    this.#highest.set(namespace, highest);
    return Math.min(weightUnder(said, limit), weightUnder(highest, limit));
  }
}

// Caps the priority that a sidecar reports. An owner does not know the sidecar's labels, so it cannot verify it.
// Invariant: no weight is above the highest one that the policies give in the sidecar's namespace.

import type { LimitRule } from '../../policy/plan.ts';
import { highestIn, type Priorities, type PriorityRule, weightUnder } from '../../policy/priority.ts';

/** Valid for one revision of the policies. */
export class CappedPriority {
  readonly #rules: readonly PriorityRule[];
  /** By namespace. */
  readonly #highest = new Map<string, Priorities>();

  constructor(rules: readonly PriorityRule[] = []) {
    this.#rules = rules;
  }

  /** The weight under `limit` of a sidecar in `namespace`. */
  weightOf(reported: Priorities, namespace: string, limit: LimitRule): number {
    const highest = this.#highest.get(namespace) ?? highestIn(namespace, this.#rules);
    this.#highest.set(namespace, highest);
    return Math.min(weightUnder(reported, limit), weightUnder(highest, limit));
  }
}

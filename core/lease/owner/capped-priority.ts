import type { LimitRule } from '../../policy/plan.ts';
import { highestIn, type Priorities, type PriorityRule, weightUnder } from '../../policy/priority.ts';

/**
 * Caps the priority that a sidecar reports, because the owner does not know the sidecar's labels and cannot verify it.
 * The cap is the highest weight that the policies assign in the sidecar's namespace. An instance is valid for one
 * policy revision.
 */
export class CappedPriority {
  readonly #rules: readonly PriorityRule[];
  /** Keyed by namespace. */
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

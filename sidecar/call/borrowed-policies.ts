// Adds the limits of calling agents to the policies of this process. A policy is borrowed from the first call that is
// made for an agent that it selects, and stays so while it exists.

import type { Delegation } from '../../core/call/delegation.ts';
import type { Lenders } from '../../core/policy/borrowed-rules.ts';
import type { LimitRule, PolicySet } from '../../core/policy/plan.ts';

export class BorrowedPolicies {
  #own: PolicySet | undefined;
  #lenders: Lenders = new Map();
  /** By label. */
  #borrowed: ReadonlySet<string> = new Set();

  /** Takes new policies, and returns the set to enforce. */
  apply(own: PolicySet, lenders: Lenders = new Map()): PolicySet {
    this.#own = own;
    this.#lenders = lenders;
    this.#borrowed = new Set([...this.#borrowed].filter((label) => lenders.has(label)));
    return this.#withBorrowed(own);
  }

  /** Borrows the policies of these payers. Returns the set to enforce; undefined if it has not changed. */
  add({ payers }: Delegation): PolicySet | undefined {
    const added = payers
      .flatMap(({ policies = [] }) => policies)
      .filter((label) => this.#lenders.has(label) && !this.#borrowed.has(label));
    if (added.length === 0 || this.#own === undefined) return undefined;
    this.#borrowed = new Set([...this.#borrowed, ...added]);
    return this.#withBorrowed(this.#own);
  }

  /** These rules without the borrowed ones. */
  without(rules: readonly LimitRule[]): readonly LimitRule[] {
    return this.#borrowed.size === 0 ? rules : rules.filter(({ isBorrowed }) => isBorrowed !== true);
  }

  #withBorrowed(own: PolicySet): PolicySet {
    const rules = [...this.#borrowed].flatMap((label) => this.#lenders.get(label)?.() ?? []);
    return rules.length === 0 ? own : { ...own, rules: [...own.rules, ...rules] };
  }
}

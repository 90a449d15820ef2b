// Adds the limits of calling agents to the policies of this process. A policy is active from the first call that is
// made for an agent that it selects, and stays so while it exists.

import type { Delegation } from '../../core/call/delegation.ts';
import type { PayerPolicies } from '../../core/policy/delegated-rules.ts';
import type { LimitRule, PolicySet } from '../../core/policy/plan.ts';

export class DelegatedPolicies {
  #own: PolicySet | undefined;
  #payerPolicies: PayerPolicies = new Map();
  /** By label. */
  #active: ReadonlySet<string> = new Set();

  /** Takes new policies, and returns the set to enforce. */
  apply(own: PolicySet, payerPolicies: PayerPolicies = new Map()): PolicySet {
    this.#own = own;
    this.#payerPolicies = payerPolicies;
    this.#active = new Set([...this.#active].filter((label) => payerPolicies.has(label)));
    return this.#withDelegated(own);
  }

  /** Activates the policies of these payers. Returns the set to enforce; undefined if it has not changed. */
  add({ payers }: Delegation): PolicySet | undefined {
    const added = payers
      .flatMap(({ policies = [] }) => policies)
      .filter((label) => this.#payerPolicies.has(label) && !this.#active.has(label));
    if (added.length === 0 || this.#own === undefined) return undefined;
    this.#active = new Set([...this.#active, ...added]);
    return this.#withDelegated(this.#own);
  }

  /** These rules without the delegated ones. */
  without(rules: readonly LimitRule[]): readonly LimitRule[] {
    return this.#active.size === 0 ? rules : rules.filter(({ isDelegated }) => isDelegated !== true);
  }

  #withDelegated(own: PolicySet): PolicySet {
    const rules = [...this.#active].flatMap((label) => this.#payerPolicies.get(label)?.() ?? []);
    return rules.length === 0 ? own : { ...own, rules: [...own.rules, ...rules] };
  }
}

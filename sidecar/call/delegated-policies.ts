// Adds the limits of calling agents to the policies of this process. A policy is active from the first call that is
// made for an agent that it selects, and stays so while it exists.

import type { Delegation } from '../../core/call/delegation.ts';
import type { PlannedPolicies } from './active-rules.ts';

export class DelegatedPolicies {
  #own: PlannedPolicies | undefined;
  /** By label. */
  #active: ReadonlySet<string> = new Set();

  /** Takes new policies, and returns those to enforce. */
  apply(own: PlannedPolicies): PlannedPolicies {
    this.#own = own;
    this.#active = new Set([...this.#active].filter((label) => own.payerPolicies?.has(label)));
    return this.#withDelegated(own);
  }

  /** Activates the policies of these payers. Returns the policies to enforce; undefined if they have not changed. */
  add({ payers }: Delegation): PlannedPolicies | undefined {
    const own = this.#own;
    const added = payers
      .flatMap(({ policies = [] }) => policies)
      .filter((label) => own?.payerPolicies?.has(label) && !this.#active.has(label));
    if (added.length === 0 || own === undefined) return undefined;
    this.#active = new Set([...this.#active, ...added]);
    return this.#withDelegated(own);
  }

  #withDelegated(own: PlannedPolicies): PlannedPolicies {
    const rules = [...this.#active].flatMap((label) => own.payerPolicies?.get(label)?.() ?? []);
    return rules.length === 0 ? own : { ...own, rules: [...own.rules, ...rules] };
  }
}

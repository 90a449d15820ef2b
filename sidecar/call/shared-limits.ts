// Limits whose buckets are with the control plane: the port through which the governor asks for them.

import type { CostVector } from '../../core/call/unit.ts';
import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { LimitRule } from '../../core/policy/plan.ts';

/** What owners have set aside for one call. */
export interface Grant {
  /** The call is over, or was never sent: what it used; undefined = as reserved. Exactly once. */
  settle(actual: CostVector | undefined): void;
  /** What the call has used so far, and what it is to hold under learned limits, cumulative. */
  topUp(usedSoFar: CostVector, held: CostVector): void;
}

/** Every owner has granted what the call asks of it, or nothing is set aside anywhere. */
export type SharedAnswer = {
  /** How long owners held the call because it did not fit, in milliseconds. */
  readonly heldMs: number;
} & (
  | {
      readonly kind: 'granted';
      readonly grant: Grant;
      /** Units left, by rule, as far as owners have said. */
      readonly remaining: ReadonlyMap<string, number>;
      /** The output tokens that they have left the call as its cap; infinite where they left it as it was. */
      readonly outputCap: number;
      /** The rules that have no owner at the moment: this process decides about them. */
      readonly alone: readonly LimitRule[];
      /** Those of them of which it enforces the whole limit. Of the others it has its share. */
      readonly whole: readonly LimitRule[];
    }
  | { readonly kind: 'refused'; readonly denial: Denial }
);

/** Asks owners. */
export interface SharedLimits {
  /**
   * Asks the owners of these rules for what the call costs, all or none. They may hold it for as long as the request allows.
   * `answered` is called once, never before this returns, and not at all after the returned function, with which the caller
   * gives up.
   */
  ask(
    request: DecideRequest,
    rules: readonly LimitRule[],
    answered: (answer: SharedAnswer) => void,
  ): () => void;
}

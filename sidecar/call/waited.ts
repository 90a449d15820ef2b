// How long a call waited for its decision, and for what.

import type { PolicyName } from '../../core/denial/denial.ts';
import type { LimitRule } from '../../core/policy/plan.ts';

/** The policy that held a call for a reason other than a limit, and that reason. */
export type HoldCause = { readonly policy: PolicyName; readonly detail: string };

/** A call's wait times, in whole milliseconds. */
export type Waited = {
  /** The wait for capacity under limits, here or at their owners. */
  readonly heldMs: number;
  /** The wait for replies from the owners of shared limits, excluding time held there. */
  readonly askedMs: number;
  /** The limit that first held the call, if it was held in this process. */
  readonly heldBy?: LimitRule | undefined;
  /** Set if the call was held as a runaway, or approved by a person. */
  readonly heldFor?: HoldCause;
};

/** The wait times of a call that was decided immediately. */
export const NO_WAIT: Waited = { heldMs: 0, askedMs: 0 };

/** Adds two waits, keeping the causes of the first. */
export function addWaits(first: Waited, second: Waited): Waited {
  return {
    ...second,
    ...first,
    heldMs: first.heldMs + second.heldMs,
    askedMs: first.askedMs + second.askedMs,
    heldBy: first.heldBy ?? second.heldBy,
  };
}

// How long a call waited for its decision, and for what.

import type { PolicyName } from '../../core/denial/denial.ts';
import type { LimitRule } from '../../core/policy/plan.ts';

/** The policy that held a call, and why. It is not used for calls that are held by a limit. */
export type HoldCause = {
  readonly policy: PolicyName;
  readonly detail: string;
  readonly isPlanCeiling?: true;
  readonly isRunaway?: true;
};

/** A call's wait times, in whole milliseconds. */
export type Waited = {
  /** The time spent waiting for capacity under a limit, either locally or at the limit's owner. */
  readonly heldMs: number;
  /**
   * The time spent waiting for replies from the owners of shared limits. It excludes the time for which they held the
   * call.
   */
  readonly askedMs: number;
  /** The limit that first held the call, if it was held in this process. */
  readonly heldBy?: LimitRule | undefined;
  /** Set if the call was held as a runaway or at a plan ceiling, or approved by a person. */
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

// How long a call waited for its decision, and for what.

import type { PolicyName } from '../../core/denial/denial.ts';
import type { LimitRule } from '../../core/policy/plan.ts';

/** A policy that has acted without a limit, and why. */
export type Cause = { readonly policy: PolicyName; readonly detail: string };

/** In whole milliseconds. */
export type Waited = {
  /** For limits to have room, here or at their owners. */
  readonly heldMs: number;
  /** For owners of shared limits to answer, without their holds. */
  readonly askedMs: number;
  /** The limit that it was held for at first, where that was here. */
  readonly heldBy?: LimitRule | undefined;
  /** Where it was held as a runaway. */
  readonly heldFor?: Cause;
};

/** It did not wait. */
export const AT_ONCE: Waited = { heldMs: 0, askedMs: 0 };

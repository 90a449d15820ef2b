// The reason and limit under which the usage history records a denial, a long hold or a Shadow result.

import { UNKNOWN } from '../../../core/call/call.ts';
import { UNIT_TABLE } from '../../../core/call/unit.ts';
import { type Denial, policyLabel, type Reason, type Violation } from '../../../core/denial/denial.ts';
import type { HourSum } from '../../../core/history/hour-sum.ts';
import { policyOf } from '../../../core/policy/plan.ts';
import type { Binding } from '../../call/host-program.ts';
import type { HoldCause, Waited } from '../../call/waited.ts';

export type CallCause = Pick<HourSum, 'reason' | 'limit'>;

/** The cause of a denial, whether it was enforced or not. */
export function causeOfDenial({ reason, violations, policy }: Denial): CallCause {
  return toCause(reason, violations[0] ?? (policy && { policy }));
}

/**
 * The cause of a hold. Its reason is the one that the call would have been denied for. The owner of a shared limit does
 * not say which limit held a call, so `tightest` stands in for it.
 */
export function causeOfHold({ heldFor, heldBy }: Waited, tightest: Violation | undefined): CallCause {
  if (heldFor !== undefined) return toCause(reasonOf(heldFor), { policy: heldFor.policy });
  const limit = heldBy ? { policy: policyOf(heldBy), limit: heldBy.limit, unit: heldBy.unit } : tightest;
  return toCause(limit ? UNIT_TABLE[limit.unit].reason : UNKNOWN, limit);
}

function reasonOf({ isPlanCeiling, isRunaway }: HoldCause): Reason {
  if (isPlanCeiling) return 'PLAN_CEILING_REACHED';
  return isRunaway ? 'LOOPING' : 'APPROVAL_PENDING';
}

function toCause(reason: string, binding: Binding | undefined): CallCause {
  const parts = binding === undefined ? [] : [policyLabel(binding.policy), binding.limit];
  return { reason, limit: parts.filter(Boolean).join('/') };
}

// The admission step for a batch. It denies a batch if the combined cost of its models exceeds a limit.

import { METERED_UNITS } from '../../core/call/unit.ts';
import { countedViolations } from '../../core/denial/violation.ts';
import type { AdmissionStep, DenyObjection, PendingCall } from '../call/admission-step.ts';
import type { Governor } from '../call/governor.ts';
import { previewJointly } from './joint-calls.ts';

const RESERVES_MAXIMUM =
  'A batch reserves the most that it can cost until its results are read: split it, or set lower output caps in its requests.';

const RELEASES = 'Reading the results of earlier batches releases their unused reservations.';

/** Creates the step for one batch. */
export function batchStep(governor: Governor): AdmissionStep {
  return {
    begin: (admission) => ({
      judge: () => (admission.calls.length > 1 ? denyTogether(governor, admission.calls) : undefined),
      review: explain,
    }),
  };
}

/**
 * Denies a batch if the combined cost of its models exceeds a limit. Without this check, one model's call would wait
 * forever for a refund from another call in the batch.
 */
function denyTogether(governor: Governor, calls: readonly PendingCall[]): DenyObjection | undefined {
  if (calls.some(({ reservations }) => reservations.length > 0)) return undefined;
  for (const { rule, call, preview } of previewJointly(governor, calls)) {
    if (preview.kind !== 'deny' || !METERED_UNITS.has(rule.unit)) continue;
    const denied = { kind: 'deny', call, denial: preview.denial } as const;
    // Only the owner knows a shared limit's remaining balance.
    const isUsedUp = preview.denial.reason === 'BUDGET_EXHAUSTED' && !rule.shared;
    if (isUsedUp || preview.denial.class === 'TOO_LARGE') return explain(denied) ?? denied;
  }
  return undefined;
}

/** Adds an explanation of why the requested amount is so high. */
function explain(denied: DenyObjection): DenyObjection | undefined {
  const { denial: given } = denied;
  const [binding] = countedViolations(given);
  const isShort = binding !== undefined && METERED_UNITS.has(binding.unit) && given.class !== 'FORBIDDEN';
  const detail = given.class === 'TOO_LARGE' ? RESERVES_MAXIMUM : `${RESERVES_MAXIMUM} ${RELEASES}`;
  return isShort && given.detail === '' ? { ...denied, denial: { ...given, detail } } : undefined;
}

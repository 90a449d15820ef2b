// The admission step for a batch. It denies a batch if its tool calls would bypass the tool rules, or if the combined
// cost of its models exceeds a limit.

import { METERED_UNITS } from '../../core/call/unit.ts';
import type { Denial, PolicyName } from '../../core/denial/denial.ts';
import { countedViolations } from '../../core/denial/violation.ts';
import type { AdmissionStep, DenyObjection, PendingCall } from '../call/admission-step.ts';
import { denial } from '../call/denials.ts';
import type { Governor } from '../call/governor.ts';
import type { InputSummary } from '../protocol/batch/batch-input.ts';
import { unmeteredRouteAt } from '../protocol/unmetered-routes.ts';
import { previewJointly } from './joint-calls.ts';

const OFFERS_TOOLS =
  'The batch offers tools, and tool rules cannot be applied to its results: remove the tools, or send those requests one by one.';

const OTHER_PROVIDER =
  "Tool rules cannot be applied to this provider's batches, because Flyball does not read them: send these requests one by one.";

const RESERVES_MAXIMUM =
  'A batch reserves the most that it can cost until its results are read: split it, or set lower output caps in its requests.';

const RELEASES = 'Reading the results of earlier batches releases their unused reservations.';

/** Creates the step for one batch with this input. */
export function batchStep(governor: Governor, input: InputSummary): AdmissionStep {
  return createStep(governor, toolProblemOf(input));
}

/**
 * Creates the step for a paid request to a provider whose batches Flyball does not parse. Returns undefined if the
 * request is not a batch.
 */
export function unreadBatchStep(governor: Governor, path: string): AdmissionStep | undefined {
  if (unmeteredRouteAt(path)?.name !== 'batch') return undefined;
  return createStep(governor, OTHER_PROVIDER);
}

/**
 * Creates the step. `toolProblem` explains why tool rules cannot be applied to the batch. It is undefined if the batch
 * needs no tool rules.
 */
function createStep(governor: Governor, toolProblem: string | undefined): AdmissionStep {
  const judge = (calls: readonly PendingCall[]): DenyObjection | undefined => {
    const { enforcesToolCallsInResponses, readsToolCallsInResponses, policies } = governor.active;
    const [call] = calls;
    if (call === undefined) return undefined;
    const byToolRules = toToolDenial(toolProblem, policies.toolPolicies.toolCallPolicy);
    if (byToolRules && enforcesToolCallsInResponses) return { kind: 'deny', call, denial: byToolRules };
    call.shadow = readsToolCallsInResponses ? byToolRules : undefined;
    return calls.length > 1 ? denyTogether(governor, calls) : undefined;
  };
  return { begin: (admission) => ({ judge: () => judge(admission.calls), review: explain }) };
}

function toToolDenial(problem: string | undefined, policy: PolicyName | undefined): Denial | undefined {
  if (problem === undefined) return undefined;
  return { ...denial('FORBIDDEN', 'TOOL_RESTRICTED', problem), ...(policy && { policy }) };
}

function toolProblemOf(input: InputSummary): string | undefined {
  if (input.kind === 'unreadable')
    return `Tool rules apply, so Flyball must read the batch's input. ${input.why}`;
  return input.offersTools ? OFFERS_TOOLS : undefined;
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

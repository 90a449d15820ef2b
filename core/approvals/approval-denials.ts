// Builds the denials that an agent receives when its call needs approval. They never include text supplied by the
// agent.

import { denyAtCapacity } from '../denial/capacity.ts';
import type { Denial, PolicyName } from '../denial/denial.ts';
import { type ApprovalVerdict, MAX_WHOLE_CALL } from './approval.ts';

/** The retry delay. It is short because the retried call is held again, and proceeds as soon as there is a verdict. */
const REPEAT_MS = 1_000;

const WAITS = 'waits for a person to answer the approval request';

/** Maximum length of a Flyball denial message. */
const MAX_DENIAL = 4_096;

/**
 * Whether this tool result is Flyball's "waits for approval" denial. An agent that gets it repeatedly is not a runaway.
 */
export function isApprovalWait(result: string): boolean {
  return result.length <= MAX_DENIAL && (result.includes(WAITS) || result.includes('APPROVAL_PENDING'));
}

/** Returns the id of the approval request that the `detail` of a denial names, if it names one. */
export function requestIdOf(detail: string): string | undefined {
  return /request (\w+)/.exec(detail)?.[1];
}

/** The reason that approval is required: the policy and, in the case of a budget, the violated limits. */
export type ApprovalRequirement = Pick<Denial, 'violations'> & { readonly policy: PolicyName };

/**
 * The denial for a call that timed out waiting for approval. `verdict` is undefined if the approval request could not
 * be created. For `jitter`, see `denyAtCapacity`.
 */
export function denyWaiting(
  requirement: ApprovalRequirement,
  verdict: ApprovalVerdict | undefined,
  jitter: number,
): Denial {
  if (verdict === undefined || verdict.kind === 'full') {
    const cause =
      verdict === undefined ? 'the control plane did not accept the request' : 'too many requests are open';
    const detail = `This call requires approval, but approvals are currently unavailable: ${cause}.`;
    return { ...denyAtCapacity('APPROVAL_UNAVAILABLE', jitter, detail), ...requirement };
  }
  const what = requirement.violations.length > 0 ? 'A budget is used up, and this call' : 'This call';
  const detail = `${what} ${WAITS} ${verdict.id}. Once it is approved, the same call will be allowed.`;
  return {
    ...requirement,
    class: 'THROTTLED',
    reason: 'APPROVAL_PENDING',
    waitMs: REPEAT_MS,
    detail,
    approvalId: verdict.id,
  };
}

/** Builds the denial that is recorded in Shadow mode when a call would have needed approval. */
export function denyUnasked(policy: PolicyName): Denial {
  const detail = 'This call would have required approval.';
  return {
    class: 'THROTTLED',
    reason: 'APPROVAL_PENDING',
    waitMs: REPEAT_MS,
    violations: [],
    policy,
    detail,
  };
}

/**
 * The denial returned after an approver rejects a tool call or a budget top-up. For a top-up, `budgetDenial` is the
 * budget's original denial.
 */
export function denyRejected(policy: PolicyName, id: string, budgetDenial: Denial | undefined): Denial {
  if (budgetDenial === undefined)
    return { ...forbid(policy, `An approver denied this call (approval request ${id}).`), approvalId: id };
  return {
    ...budgetDenial,
    policy,
    detail: `An approver denied a top-up (approval request ${id}).`,
    approvalId: id,
  };
}

/**
 * Builds the denial for a call whose arguments cannot be displayed. Such a call is denied because the approver could
 * not see what they are approving.
 */
export function denyUnseen(policy: PolicyName): Denial {
  return forbid(
    policy,
    `This call requires approval, but its arguments cannot be shown: they must be a JSON object that is known before the tool runs. Split a call of over ${MAX_WHOLE_CALL} characters into shorter ones.`,
  );
}

/** Builds the denial for a call in a process that cannot receive verdicts. */
export function denyWithoutApprover(policy: PolicyName): Denial {
  return forbid(policy, 'This call requires approval, but nobody can approve calls in this process.');
}

function forbid(policy: PolicyName, detail: string): Denial {
  return { class: 'FORBIDDEN', reason: 'APPROVAL_DENIED', waitMs: 0, violations: [], policy, detail };
}

// Builds the denials that an agent receives when its call needs approval. They never include text supplied by the
// agent.

import { denyAtCapacity } from '../denial/capacity.ts';
import type { Denial, PolicyName } from '../denial/denial.ts';
import { type ApprovalVerdict, BY_EXPIRY, MAX_WHOLE_CALL } from './approval.ts';

/** The retry delay. It is short because the retried call is held again, and proceeds as soon as there is a verdict. */
const REPEAT_MS = 1_000;

/** The wait that a deferred call is told. SDKs and `limited()` report such a wait, instead of sleeping through it. */
const DEFERRED_MS = 3_600_000;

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
  if (verdict === undefined) {
    const detail =
      'This call requires approval, but approvals are currently unavailable: the control plane did not accept the request.';
    return { ...denyAtCapacity('APPROVAL_UNAVAILABLE', jitter, detail), ...requirement };
  }
  if (verdict.kind === 'full') {
    const detail =
      'This call requires approval, but too many approval requests are open: an approver must approve or deny some of them first.';
    return { ...forbid(requirement.policy, detail), reason: 'TABLE_FULL' };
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

/** The denial for a deferred call whose request is open. */
export function denyDeferred(policy: PolicyName, approvalId: string): Denial {
  const detail = `This call ${WAITS} ${approvalId}. Once it is approved, the same call will be allowed once.`;
  return {
    class: 'DEFERRED',
    reason: 'APPROVAL_PENDING',
    waitMs: DEFERRED_MS,
    remedy: 'You can repeat it as soon as the request is decided.',
    violations: [],
    policy,
    detail,
    approvalId,
  };
}

/** The denial for a repeat of a deferred call that has used its approval. */
export function denyUsed(policy: PolicyName, approvalId: string): Denial {
  const detail = `The same call was approved, and has already been made (approval request ${approvalId}). Only a new message from the user, or another session, can request it again.`;
  return { ...forbid(policy, detail), reason: 'APPROVAL_USED', approvalId };
}

/** The denial for a call that a deferred rule let through under the model's name of the tool, and does not match now. */
export function denyRenamed(policy: PolicyName): Denial {
  return forbid(
    policy,
    "This call requires approval, but the rule with defer matches only the model's name for this tool: add the name that the tool has at its server to the rule.",
  );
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
export function denyRejected(
  policy: PolicyName,
  { id, by }: ApprovalVerdict,
  budgetDenial: Denial | undefined,
): Denial {
  if (budgetDenial !== undefined)
    return {
      ...budgetDenial,
      policy,
      detail: `An approver denied a top-up (approval request ${id}).`,
      approvalId: id,
    };
  const cause = by === BY_EXPIRY ? 'Nobody approved this call in time' : 'An approver denied this call';
  return { ...forbid(policy, `${cause} (approval request ${id}).`), approvalId: id };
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

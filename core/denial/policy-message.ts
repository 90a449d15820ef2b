// Applies a policy's `denialMessage`: text for end users, which replaces Flyball's own wording of a denial.

import { type Denial, isUpstreamFailure, policyLabel } from './denial.ts';

/** The maximum length of a `denialMessage`. A body that has it twice, in any script, still fits into 2 KiB. */
export const MAX_MESSAGE_LENGTH = 200;

/** Maps the `policyLabel` of each policy that has a `denialMessage` to that message. */
export type PolicyMessages = ReadonlyMap<string, string>;

/**
 * Returns the denial with the message of the first policy that caused it and has one. A fault of Flyball or an upstream
 * gets none, because the policy's text would name a wrong cause.
 */
export function withPolicyMessage(denial: Denial, messages: PolicyMessages | undefined): Denial {
  if (!messages?.size || denial.class === 'UNAVAILABLE' || isUpstreamFailure(denial)) return denial;
  const message = [denial.policy, ...denial.violations.map(({ policy }) => policy)]
    .map((policy) => policy && messages.get(policyLabel(policy)))
    .find(Boolean);
  if (message !== undefined) return { ...denial, message: findOwnText(denial) ?? message };
  // A person's stop belongs to no policy, and its text has that person's name and reason.
  const isStopOfPerson =
    denial.policy === undefined && (denial.reason === 'STOPPED' || denial.reason === 'INTERRUPTED');
  return isStopOfPerson
    ? { ...denial, message: 'This service is not available to you at the moment.' }
    : denial;
}

/** A deferred call that may still run, or has run, must not be reported as refused. */
function findOwnText({ reason, class: denyClass }: Denial): string | undefined {
  if (reason === 'APPROVAL_USED') return 'This was already done earlier, so it is not repeated.';
  return reason === 'APPROVAL_PENDING' && denyClass === 'DEFERRED'
    ? 'This is waiting for approval.'
    : undefined;
}

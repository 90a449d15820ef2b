// What agents are told of a request for approval. No text of theirs is in it.

import type { Denial, PolicyName } from '../denial/denial.ts';
import type { Verdict } from './approval.ts';

/** Short: the repeat is held again, and so goes on as soon as there is an answer. */
const REPEAT_MS = 1_000;

const FULL_MS = 5_000;

const WAITS = 'waits for a person to answer the approval request';

/** Longer texts are not ours. */
const MAX_DENIAL = 4_096;

/** Is this result of a tool our word that it waits? An agent that gets it again and again is no runaway. */
export function saysItWaits(result: string): boolean {
  return result.length <= MAX_DENIAL && result.includes(WAITS);
}

/** What a call waits under: a policy, and the limits of a budget. */
export type Asker = Pick<Denial, 'violations'> & { readonly policy: PolicyName };

/** The denial of a call whose client can wait no longer. Without a verdict nobody could be asked. */
export function denyWaiting(asker: Asker, verdict: Verdict | undefined): Denial {
  if (verdict === undefined || verdict.kind === 'full') {
    const cause =
      verdict === undefined ? 'the control plane does not take the request' : 'too many requests are open';
    const detail = `A person must allow this call, and cannot be asked at the moment: ${cause}.`;
    return { ...asker, class: 'UNAVAILABLE', reason: 'APPROVAL_UNAVAILABLE', waitMs: FULL_MS, detail };
  }
  const what = asker.violations.length > 0 ? 'A budget is used up, and this call' : 'This call';
  const detail = `${what} ${WAITS} ${verdict.id}. After a yes the same call passes.`;
  return { ...asker, class: 'THROTTLED', reason: 'APPROVAL_PENDING', waitMs: REPEAT_MS, detail };
}

/** A call that Shadow lets pass. */
export function denyUnasked(policy: PolicyName): Denial {
  const detail = 'A person would have been asked to allow this call.';
  return {
    class: 'THROTTLED',
    reason: 'APPROVAL_PENDING',
    waitMs: REPEAT_MS,
    violations: [],
    policy,
    detail,
  };
}

/** A person has said no: to a tool call, or to more of the budget whose denial this is. */
export function denyRejected(policy: PolicyName, id: string, ofBudget: Denial | undefined): Denial {
  if (ofBudget === undefined)
    return forbid(policy, `A person has denied this call (approval request ${id}).`);
  return { ...ofBudget, policy, detail: `A person has denied more (approval request ${id}).` };
}

/** Nobody could know what a yes would allow. */
export function denyUnseen(policy: PolicyName): Denial {
  return forbid(
    policy,
    'A person must allow this call, and its arguments cannot be shown: they must be a JSON object, known before the tool runs.',
  );
}

function forbid(policy: PolicyName, detail: string): Denial {
  return { class: 'FORBIDDEN', reason: 'APPROVAL_DENIED', waitMs: 0, violations: [], policy, detail };
}

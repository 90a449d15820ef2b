// Builds the approval request for a tool call.

import type { Question } from '../../../core/approvals/approval.ts';
import type { ApprovalRule } from '../../../core/approvals/approval-rules.ts';
import { showCall } from '../../../core/approvals/shown-call.ts';
import { type Call, UNKNOWN, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import { abbreviateList } from '../../../core/common/abbreviate-list.ts';
import { policyLabel } from '../../../core/denial/denial.ts';
import { digestArguments } from '../../call/argument-digest.ts';
import { toPlainName } from '../../protocol/tool-calls/notice.ts';

const MAX_SHOWN_ADDRESSES = 5;

/**
 * Builds a call's approval request, or returns undefined if the call's arguments cannot be shown. `target` is the path
 * and query of a plain HTTP call. One approval satisfies all `rules`, so the request gives the reasons of each.
 */
export function toCallQuestion(
  call: Call,
  target: string | undefined,
  { policy, when }: ApprovalRule,
  rules: readonly ApprovalRule[],
): Question | undefined {
  const { args = call.isFromModel === true ? UNREADABLE_ARGS : {} } = call;
  const line = target === undefined ? '' : `${call.method} ${target}`;
  const reasons = rules
    .filter((rule) => !rule.isShadow && rule.appliesTo(call))
    .map((rule) => rule.reasonsFor(call));
  const addresses = [...new Set(reasons.flatMap((each) => each.addresses))];
  const labels = [
    ...new Set(reasons.flatMap((each) => each.labels)),
    ...(addresses.length > 0 ? ['unknown address'] : []),
  ];
  // Long arguments are cut, which could hide an address. It belongs in `shown`, because `what` outlives the verdict.
  const mark = addresses.length > 0 ? `[UNKNOWN: ${abbreviateList(addresses, MAX_SHOWN_ADDRESSES)}]` : '';
  const shown = args === UNREADABLE_ARGS ? undefined : showCall(`${mark} ${line}`.trim(), args, when);
  if (shown === undefined) return undefined;
  const place =
    call.isFromModel === true || call.upstream === UNKNOWN ? '' : ` at ${toPlainName(call.upstream)}`;
  return {
    namespace: call.tenant,
    agent: call.agent,
    user: call.user,
    policy: policyLabel(policy),
    what: `the tool ${toPlainName(call.tool)}${place}${labels.length > 0 ? ` (${labels.join(', ')})` : ''}`,
    digest: digestArguments([call.toolNames, call.userVerified, line, args]),
    shown,
  };
}

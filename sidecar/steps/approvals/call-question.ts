// Builds the approval question for one tool call.

import type { Question } from '../../../core/approval/approval.ts';
import type { ApprovalRule } from '../../../core/approval/approval-rules.ts';
import { showCall } from '../../../core/approval/shown-call.ts';
import { type Call, UNKNOWN, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import { policyLabel } from '../../../core/denial/denial.ts';
import { digestArguments } from '../../call/argument-digest.ts';
import { toPlainName } from '../../protocol/tool-calls/notice.ts';

/** Undefined if the call's arguments cannot be shown. `target` is the path and query of a plain HTTP call. */
export function toCallQuestion(
  call: Call,
  target: string | undefined,
  { policy, when }: ApprovalRule,
): Question | undefined {
  const { args = call.isFromModel === true ? UNREADABLE_ARGS : {} } = call;
  const line = target === undefined ? '' : `${call.method} ${target}`;
  const shown = args === UNREADABLE_ARGS ? undefined : showCall(line, args, when);
  if (shown === undefined) return undefined;
  const place =
    call.isFromModel === true || call.upstream === UNKNOWN ? '' : ` at ${toPlainName(call.upstream)}`;
  return {
    ...{ namespace: call.tenant, agent: call.agent, user: call.user, policy: policyLabel(policy) },
    what: `the tool ${toPlainName(call.tool)}${place}`,
    digest: digestArguments([call.toolNames, call.userVerified, line, args]),
    shown,
  };
}

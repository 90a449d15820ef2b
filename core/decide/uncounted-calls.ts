// Denies tool calls that may run more often than Flyball sees them, such as a call in a program's loop. Otherwise one
// unit of a limit, or one approval, would cover any number of calls.

import { repeatedActionsOf } from '../action/call-actions.ts';
import type { Call } from '../call/call.ts';
import { UNIT_TABLE } from '../call/unit.ts';
import type { Chain } from '../chain/chain.ts';
import type { Denial, PolicyName } from '../denial/denial.ts';
import { matchingActions } from '../policy/agent-tools.ts';
import { type LimitRule, policyOf } from '../policy/plan.ts';
import type { Mode } from '../policy/policy.ts';
import { toViolation } from './deny.ts';

const ADVICE =
  'Call it directly instead: write out each call with literal arguments, outside loops and functions.';

/** Whether a limit or an approval rule that applies to the call must deny it, because it cannot be counted. */
export function isUncounted(call: Call, rule: Pick<LimitRule, 'uncountedToolCalls'>): boolean {
  return call.mayRepeat === true && rule.uncountedToolCalls !== 'Allow';
}

/** Denies the call if a limit of its chain in the given mode cannot count it. */
export function denyUncounted(call: Call, chain: Chain, mode: Mode): Denial | undefined {
  if (call.toolNames.length === 0) return undefined;
  const { rules } = chain.whole ?? chain;
  const rule = rules.find(
    (each) => each.shadow === (mode === 'Shadow') && (isUncounted(call, each) || repeatsAction(call, each)),
  );
  if (rule === undefined) return undefined;
  const detail = isUncounted(call, rule)
    ? `This program may call a limited tool more often than Flyball can count. ${ADVICE}`
    : 'This command may perform a limited action more than once. Use a separate tool call each time, without a loop.';
  return { ...forbid(policyOf(rule), detail), violations: [toViolation(rule, 0, 0)] };
}

/** Only limits need this check: an approver sees the whole command, including its loop. */
function repeatsAction(call: Call, { match: { tools = [] }, unit, uncountedToolCalls }: LimitRule): boolean {
  if (uncountedToolCalls === 'Allow' || UNIT_TABLE[unit].measure !== 'count') return false;
  return matchingActions(tools, call).some((action) => repeatedActionsOf(call).includes(action));
}

/** The denial of a call that `isUncounted` under an approval rule of this policy. */
export function denyRepeatedApproval(policy: PolicyName): Denial {
  return forbid(policy, `This program may repeat a tool call that requires approval each time. ${ADVICE}`);
}

/** The denial of a program that may call a tool without naming it, so that no rule of this policy would see the call. */
export function denyUnnamedTool(policy: PolicyName): Denial {
  return forbid(
    policy,
    'Flyball cannot determine which tools this program calls. Call each tool directly by its literal name, as in tools.NAME(...).',
  );
}

function forbid(policy: PolicyName, detail: string): Denial {
  return { class: 'FORBIDDEN', reason: 'COST_NOT_BOUNDED', waitMs: 0, violations: [], policy, detail };
}

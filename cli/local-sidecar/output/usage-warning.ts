// The terminal message for a limit that has reached one of its `warnAt` thresholds.

import type { BudgetAction, BudgetDone } from '../../../core/budgets/budget-action.ts';
import type { BudgetSearch } from '../../../core/budgets/budget-search.ts';
import { type Call, MAX_ID_LENGTH } from '../../../core/call/call.ts';
import { limitName } from '../../../core/denial/violation.ts';
import { keyValueOf } from '../../../core/key/member-rules.ts';
import { policyOf, ruleLabel } from '../../../core/policy/plan.ts';
import type { LimitStatus } from '../../../core/view/limit-status.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { type Terminal, TRANSIENT } from '../../command/command.ts';

/** Knows how a person can top up the budgets of a process. */
export type TopUpAdviser = {
  /** Call when a budget reaches a threshold. Returns how to top it up, or undefined if that is impossible now. */
  warned(budget: BudgetSearch): string | undefined;
  /** Call after a budget was changed. May return a shorter description of the change than the usual one. */
  changed(action: BudgetAction, done: BudgetDone): string | undefined;
};

type Audience = {
  readonly terminal: Terminal;
  readonly topUps: TopUpAdviser | undefined;
  readonly isInPod: boolean;
};

/**
 * Prints a line such as `80 % of the limit groups/teams is used for claim:groups team-a`. For a budget, it interrupts a
 * full-screen agent, because the person can still act. A limit in Shadow mode prints nothing.
 */
export function warnOfUsage({ rule, usedPercent }: LimitStatus, call: Call, audience: Audience): void {
  if (rule.shadow) return;
  const { terminal, topUps, isInPod } = audience;
  const values = rule.per.map((part) => [part, keyValueOf(rule, call, part)] as const);
  // Outside a cluster, the only pod is this process.
  const key = values
    .filter(([part]) => isInPod || part !== 'pod')
    .map(([part, value]) => `${part} ${toPrintable(value, MAX_ID_LENGTH)}`);
  const whose = key.length === 0 ? '' : ` for ${key.join(', ')}`;
  const usage = `flyball: ${usedPercent} % of the limit ${ruleLabel(rule)} is used${whose}`;
  if (rule.shape.calendar === undefined) {
    terminal.err(`${usage}\n`, 'warn', TRANSIENT);
    return;
  }
  const limit = limitName(policyOf(rule).name, rule.limit);
  const advice = topUps?.warned({ limit, key: Object.fromEntries(values) });
  (terminal.flash ?? terminal.err)(advice === undefined ? `${usage}\n` : `${usage}; ${advice}\n`, 'warn');
}

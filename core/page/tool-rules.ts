// The tool rules of the Limits view.

import { policyLabel } from '../denial/denial.ts';
import { policyOf, type ToolRule } from '../policy/plan.ts';
import type { ToolRuleRow } from './page-api.ts';

/** Returns one row for each list or entry that denies tool calls or requires approval. */
export function toToolRuleRows(rule: ToolRule): ToolRuleRow[] {
  const { restricted, restrictedActions, restrictedCalls, allowed, requireApproval = [] } = rule;
  const denied = [...restricted, ...restrictedActions.map((action) => `action:${action}`)];
  const entries = [
    ...(denied.length === 0 ? [] : [{ effect: 'deny', tools: denied } as const]),
    ...restrictedCalls.map((entry) => ({ effect: 'deny', ...entry }) as const),
    ...(allowed === undefined ? [] : [{ effect: 'allow-only', tools: allowed } as const]),
    ...requireApproval.map((entry) => ({ effect: 'ask', ...entry }) as const),
  ];
  return entries.map((entry) => ({ policy: policyLabel(policyOf(rule)), isShadow: rule.shadow, ...entry }));
}

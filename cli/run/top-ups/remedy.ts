// The last sentence of a denial under `flyball run`, where the person who reads it has set the rule.

import type { Call } from '../../../core/call/call.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { limitName } from '../../../core/denial/violation.ts';
import type { TopUpRoute } from './top-up-route.ts';

type RunFacts = {
  /** Undefined if a control plane manages the budgets. */
  readonly route: TopUpRoute | undefined;
  /** Whether the run has limit flags. */
  readonly hasFlags: boolean;
};

/** Returns the `remedy` of a denial, or undefined if the usual advice applies. */
export function toRemedy(denial: Denial, call: Call, { route, hasFlags }: RunFacts): string | undefined {
  const [violation] = denial.violations;
  const isUsedUp = denial.reason === 'BUDGET_EXHAUSTED' && violation !== undefined && violation.quota > 0;
  // The denial of a tool call is read by the model, which is not told how to raise its budget.
  if (isUsedUp && route?.canConfirm && call.kind === 'LLM')
    return `To continue, run "flyball budget add ${limitName(violation.policy.name, violation.limit)} AMOUNT" in another terminal.`;
  const isFromFlag = hasFlags && (violation?.policy ?? denial.policy)?.name === 'command-line';
  return isFromFlag ? 'This rule comes from a flag of flyball run.' : undefined;
}

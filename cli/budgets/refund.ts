// The logic and output of `budget refund`.

import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { describeKeys } from '../../core/budgets/incident.ts';
import type { RefundOutcome, RefundRequest, RefundTotal } from '../../core/budgets/refund.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { EXIT } from '../command/command.ts';
import { describeUnits, FAILURES, MAX_LINE } from './budget-words.ts';
import type { BudgetActor } from './machine-budgets.ts';

const CAUSES: Readonly<Record<Exclude<RefundOutcome, 'done' | 'repeated' | 'reset' | 'pending'>, string>> = {
  ...FAILURES,
  denied: 'permission denied: you may not change this budget',
  conflict: 'other changes were made at the same time: repeat the command',
};

/**
 * Refunds an incident, and resolves to the exit code.
 *
 * @throws Problem on failure. The message includes the fix.
 */
export async function runRefund(
  { admin, terminal }: BudgetActor,
  request: RefundRequest,
  json: boolean,
): Promise<number> {
  const { incident, namespace } = request;
  const totals = await admin.refund(request);
  if (totals.length === 0)
    throw new Problem(
      'INVALID',
      `incident "${incident}" not found${namespace === undefined ? '' : ` in namespace ${namespace}`}: copy its id from budget history`,
    );
  for (const total of totals) {
    if (json) terminal.out(`${JSON.stringify({ incident, ...total })}\n`);
    const line = `${toPrintable(describeTotal(total), MAX_LINE)}\n`;
    if (!isSettled(total)) terminal.err(line);
    else if (!json) terminal.out(line);
  }
  if (totals.some(({ outcome }) => outcome === 'pending')) return EXIT.failed;
  return totals.every(isSettled) ? EXIT.ok : EXIT.problems;
}

function isSettled({ outcome }: RefundTotal): boolean {
  return outcome === 'done' || outcome === 'repeated' || outcome === 'reset';
}

function describeTotal({ ruleId, outcome, keys, units }: RefundTotal): string {
  const [{ label }, amount] = [
    partsOfRule(ruleId),
    `${describeUnits(ruleId, units)} to ${describeKeys(keys)}`,
  ];
  if (outcome === 'done') return `${label}: refunded ${amount}`;
  if (outcome === 'repeated') return `${label}: already refunded ${amount}`;
  if (outcome === 'reset') return `${label}: skipped ${amount}: the usage has been reset since`;
  if (outcome === 'pending') return `${label}: still refunding ${amount}: repeat the command to check`;
  return `${label}: failed to refund ${amount}: ${CAUSES[outcome]}`;
}

// The top-up prompt that Ctrl-Z opens when a budget is low.

import { isDone } from '../../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import type { BudgetSearch } from '../../../core/budgets/budget-search.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { createCode, isConfirmed } from '../../../sidecar/identity/confirmation.ts';
import type { Sidecar } from '../../../sidecar/start/sidecar.ts';
import { chooseBucket, createActionId, toChange } from '../../budgets/budget-actions.ts';
import { describeFailure } from '../../budgets/budget-words.ts';
import { systemUser } from '../../command/system-user.ts';
import type { Prompt } from './suspension.ts';

/**
 * The agent may be able to suspend itself and to type into its terminal, so the person copies a code from the screen.
 * Each dialog has a new one, which is useless to a process that reads what the person types. It has 25 bits, and can
 * be guessed only this many times.
 */
const MAX_ATTEMPTS = 3;
const CODE_LENGTH = 5;

export type TopUpRequest = {
  readonly budget: BudgetSearch;
  readonly budgets: Sidecar['budgets'];
  /** False under `--confirmation none`. */
  readonly needsCode: boolean;
};

/** Asks for an amount, and adds it to the budget. Never rejects because of what is typed. */
export async function askForTopUp(request: TopUpRequest, { say, ask }: Prompt): Promise<void> {
  const { budget, budgets, needsCode } = request;
  const code = needsCode ? createCode().slice(0, CODE_LENGTH) : undefined;
  const [rule = ''] = budgets.find(budget).buckets.map(({ ruleId }) => ruleId);
  const { unit } = partsOfRule(rule);
  const [amount, example] = unit === 'USD' ? ['dollars', '2'] : [`amount (${unit})`, '100'];
  say(`flyball: add to the budget ${budget.limit}`);
  say(
    code === undefined
      ? `  Type the ${amount} to add, such as: ${example}`
      : `  Type the ${amount} to add and the code ${code}, such as: ${example} ${code}`,
  );
  say('  Or press Enter to return to the agent, or Ctrl-Z to go to the shell.');
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const line = (await ask()).trim();
    // A suspended agent tells the person to run `fg`.
    if (line === '' || line === 'fg') return;
    const problem = applyLine(line, code, request);
    if (problem === undefined) return;
    say(`  ${problem}`);
  }
}

/** Adds the amount that the line names. Returns why it was not added, or undefined if it was. */
function applyLine(
  line: string,
  code: string | undefined,
  { budget, budgets }: TopUpRequest,
): string | undefined {
  const [amount = '', ...typed] = line.split(/\s+/);
  if (code !== undefined && !isConfirmed({ kind: 'code', code }, typed.join('')))
    return `nothing was added: type the amount, a space, and the code ${code}`;
  try {
    const bucket = chooseBucket(budgets.find(budget), budget);
    const value = code === undefined ? line : amount;
    const change = toChange({ verb: 'add', limit: budget.limit, value }, bucket);
    const action = {
      ...change,
      id: createActionId(),
      bucket,
      by: systemUser(),
      reason: '',
      atMs: Date.now(),
    };
    const result = budgets.act(action);
    return isDone(result) ? undefined : describeFailure(action, result.outcome);
  } catch (error) {
    if (error instanceof Problem) return `nothing was added: ${error.message}`;
    throw error;
  }
}

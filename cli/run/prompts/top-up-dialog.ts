// The top-up prompt that Ctrl-Z opens when a budget is low.

import { isDone } from '../../../core/budgets/budget-action.ts';
import { partsOfRule } from '../../../core/budgets/budget-name.ts';
import type { BudgetSearch, FoundBudgets } from '../../../core/budgets/budget-search.ts';
import { UNIT_TABLE } from '../../../core/call/unit.ts';
import type { BucketName } from '../../../core/key/durable-usage.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { Sidecar } from '../../../sidecar/start/sidecar.ts';
import { chooseBucket, createActionId, toChange } from '../../budgets/budget-actions.ts';
import { describeFailure } from '../../budgets/budget-words.ts';
import { systemUser } from '../../command/system-user.ts';
import { askConfirmed, createPromptCode } from './confirmed-input.ts';
import type { Prompt } from './suspension.ts';

export type TopUpRequest = {
  readonly budget: BudgetSearch;
  /** The search result when the budget ran low. A key that has spent nothing may have been forgotten since. */
  readonly foundEarlier: FoundBudgets;
  readonly budgets: Sidecar['budgets'];
  /** False under `--confirmation none`. */
  readonly needsCode: boolean;
};

/** Asks for an amount until it has been added to the budget, or until the person leaves. Resolves to whether it was added. */
export async function askForTopUp(request: TopUpRequest, prompt: Prompt): Promise<boolean> {
  const { say } = prompt;
  const { budget, budgets, foundEarlier, needsCode } = request;
  const found = budgets.find(budget);
  const bucket = chooseBucket(found.buckets.length > 0 ? found : foundEarlier, budget);
  const code = needsCode ? createPromptCode() : undefined;
  say(`flyball: add to the budget ${budget.limit}`);
  say(`  ${describeInput(bucket, code)}`);
  say('  Or press Enter to return to the agent, or Ctrl-Z to go to the shell.');
  return askConfirmed(prompt, {
    code,
    mismatch: `nothing was added: type the amount, a space, and the code ${code}`,
    apply: (amount) => add(amount, bucket, request),
  });
}

function describeInput({ ruleId }: BucketName, code: string | undefined): string {
  const { unit = 'Requests' } = partsOfRule(ruleId);
  const what = `Type the ${UNIT_TABLE[unit].label.words} to add`;
  const example = unit === 'USD' ? '2' : unit.endsWith('Tokens') ? '100k' : '100';
  return code ? `${what} and the code ${code}, such as: ${example} ${code}` : `${what}, such as: ${example}`;
}

/** Returns why the amount was not added, or undefined if it was. */
function add(value: string, bucket: BucketName, { budget, budgets }: TopUpRequest): string | undefined {
  try {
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

// Describes the switch of a call to a cheaper model.

import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import { limitLabel } from '../../core/denial/denial.ts';

/**
 * Describes the model change as a sentence fragment: `gets B in place of A: why`. The calling code prepends a subject,
 * such as the agent name.
 */
export function describeModelChange(change: ModelChange): string {
  const { from, to, policy, limit, fromSpentPercent, spentPercent = 0, isShadow } = change;
  const budget = `the budget ${limitLabel(policy, limit)}`;
  const why =
    spentPercent >= fromSpentPercent
      ? `${spentPercent} % of ${budget} is spent (cheaperModels, from ${fromSpentPercent} %)`
      : `${budget} has too little remaining for a more expensive model (cheaperModels)`;
  return `${isShadow ? 'would, outside Shadow mode, use' : 'uses'} ${to} instead of ${from}: ${why}`;
}

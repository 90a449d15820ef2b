// Describes the switch of a call to a cheaper model.

import type { ModelChange } from '../../core/decide/cheaper-models.ts';
import { limitLabel } from '../../core/denial/denial.ts';

/** Returns the rest of a sentence whose subject is the caller: `gets B in place of A: why`. */
export function describeModelChange(change: ModelChange): string {
  const { from, to, policy, limit, fromSpentPercent, spentPercent = 0, isShadow } = change;
  const budget = `the budget ${limitLabel(policy, limit)}`;
  const why =
    spentPercent >= fromSpentPercent
      ? `${spentPercent} % of ${budget} is spent (cheaperModels, from ${fromSpentPercent} %)`
      : `${budget} has too little remaining for a more expensive model (cheaperModels)`;
  return `${isShadow ? 'would, outside Shadow mode, use' : 'uses'} ${to} instead of ${from}: ${why}`;
}

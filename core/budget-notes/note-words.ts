// The notes for the model. They name no policy, because they are sent to the provider.

import { toDollars } from '../call/dollars.ts';
import { toWords } from '../denial/amount.ts';
import { UNIT_LABELS } from '../denial/unit-label.ts';
import type { LimitRule } from '../policy/plan.ts';

/** Retracts the note from {@link toEndNote}. The retracted note remains in the conversation. */
export const RESUME_NOTE = 'The earlier note about the budget no longer applies. You can continue your work.';

/** Builds the note that warns the model that only `left` units remain. */
export function toEndNote({ unit }: Pick<LimitRule, 'unit'>, left: number): string {
  const amount =
    unit === 'USD' ? toDollars(Math.max(0, left)) : `${toWords(unit, left)} ${UNIT_LABELS[unit].words}`;
  return (
    `The budget for this task is nearly spent: ${amount} left, including this response. ` +
    'Finish or save your work now, and summarize what remains to be done. Do not start anything new.'
  );
}

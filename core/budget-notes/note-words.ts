// The notes for the model. They name no policy, because they are sent to the provider.

import { toDollars } from '../call/dollars.ts';
import { UNIT_TABLE } from '../call/unit.ts';
import { toWords } from '../denial/amount.ts';
import type { CeilingRule, LimitRule } from '../policy/plan.ts';
import { type PlanWindow, toPercentText, windowName } from '../subscriptions/plan-window.ts';

/** Retracts the note about a budget or a ceiling. The retracted note remains in the conversation. */
export const RESUME_NOTE = 'The earlier note about the budget no longer applies. You can continue your work.';

/** Builds the note that warns the model that only `left` units remain. */
export function toEndNote({ unit }: Pick<LimitRule, 'unit'>, left: number): string {
  const amount =
    unit === 'USD' ? toDollars(Math.max(0, left)) : `${toWords(unit, left)} ${UNIT_TABLE[unit].label.words}`;
  return toNote(`${amount} left, including this response`);
}

/** Builds the note that warns the model that a window of its subscription plan is close to the ceiling. */
export function toCeilingNote(window: PlanWindow, { percent }: CeilingRule): string {
  const used = toPercentText(window.usedPercent);
  return toNote(
    `the subscription's ${windowName(window)} window is ${used} used, and calls stop at ${percent} %`,
  );
}

function toNote(status: string): string {
  return (
    `The budget for this task is nearly spent: ${status}. ` +
    'Finish or save your work now, and summarize what remains to be done. Do not start anything new.'
  );
}

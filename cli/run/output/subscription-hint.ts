// Tells a person who pays a flat fee what `--budget` counts.

import type { SettingsOf } from '../../../lib/runtime/settings.ts';
import type { Terminal } from '../../command/command.ts';
import { LIMIT_FLAGS } from '../flag-limits/flags.ts';

/** Returns a function that prints the hint once, or undefined if the run has no budget. */
export function hintAtSubscription(
  { budget, planCeiling }: Partial<SettingsOf<typeof LIMIT_FLAGS>>,
  terminal: Pick<Terminal, 'err' | 'alert'>,
): (() => void) | undefined {
  if (budget === undefined) return undefined;
  const counts = `on a subscription, ${LIMIT_FLAGS.budget.flag} counts every call at list prices, even if your plan covers it`;
  const advice =
    planCeiling === undefined
      ? `; to keep part of your plan, use ${LIMIT_FLAGS.planCeiling.flag} PERCENT`
      : '';
  let isShown = false;
  return () => {
    if (isShown) return;
    isShown = true;
    (terminal.alert ?? terminal.err)(`flyball: ${counts}${advice}\n`);
  };
}

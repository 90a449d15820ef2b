// Connects a run's sidecar with the ways in which a person can top up its budgets.

import { resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { BudgetSearch } from '../../../core/budgets/budget-search.ts';
import { attempt } from '../../../core/common/attempt.ts';
import type { Sidecar } from '../../../sidecar/start/sidecar.ts';
import { NO_STATE } from '../../../sidecar/state/open-state.ts';
import type { Terminal } from '../../command/command.ts';
import { toShellWord } from '../../command/shell-word.ts';
import { canConfirm } from '../../confirm/shown-code.ts';
import type { CommandSidecarOptions } from '../command-sidecar.ts';
import { TopUpGuide } from '../output/top-up-guide.ts';
import type { Dialog, Suspension } from './suspension.ts';

/** `budgetsOf` is called only after a budget has run low, so the sidecar may start later. */
export function openTopUps(
  { settings, terminal }: Pick<CommandSidecarOptions, 'settings' | 'terminal'>,
  suspension: Suspension,
  budgetsOf: () => Sidecar['budgets'] | undefined,
): TopUpGuide {
  const { state, confirmation, summary } = settings;
  const hasPrompt = (): boolean => suspension.canPrompt();
  let offered: BudgetSearch | undefined;
  const toDialog = (budget: BudgetSearch, budgets: Sidecar['budgets']): Dialog => {
    const request = {
      budget,
      budgets,
      // This runs in an event handler, which must not throw if the saved usage cannot be read.
      foundEarlier: attempt(() => budgets.find(budget)) ?? { rules: [], buckets: [] },
      needsCode: confirmation === 'code',
    };
    return async (prompt) => (await import('./top-up-dialog.ts')).askForTopUp(request, prompt);
  };
  const onLow = (budget: BudgetSearch | undefined): void => {
    // A search reads the saved usage, so it is not repeated for each denial.
    if (isDeepStrictEqual(budget, offered) || (budget && !hasPrompt())) return;
    const budgets = budgetsOf();
    offered = budget;
    suspension.offer('top-up', budget && budgets && toDialog(budget, budgets));
  };
  const route = { flags: toBudgetFlags(state), canConfirm: canConfirm(confirmation, terminal), hasPrompt };
  // Print no notes with a JSON summary, because a program parses standard error.
  const notes: Pick<Terminal, 'err'> = summary === 'text' ? terminal : { err: () => undefined };
  return new TopUpGuide(route, notes, onLow);
}

function toBudgetFlags(state: string | undefined): string {
  if (state === undefined) return '';
  // Include the pid. Without it, `flyball budget` would change a saved budget of the same name after this run has
  // ended.
  return state === NO_STATE ? ` --pid ${process.pid}` : ` --state ${toShellWord(resolve(state))}`;
}

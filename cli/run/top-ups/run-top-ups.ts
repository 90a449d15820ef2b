// Connects a run's sidecar with the ways in which a person can top up its budgets.

import type { BudgetSearch } from '../../../core/budgets/budget-search.ts';
import type { Sidecar } from '../../../sidecar/start/sidecar.ts';
import type { Terminal } from '../../command/command.ts';
import { toShellWord } from '../../command/shell-word.ts';
import { NO_STATE } from '../../command/state-folder.ts';
import { canConfirm } from '../../confirm/shown-code.ts';
import type { GovernorOptions } from '../governor-types.ts';
import { canBorrowTerminal, type Dialog, Suspension } from './suspension.ts';
import { TopUpGuide } from './top-up-guide.ts';

export type RunTopUps = {
  readonly guide: TopUpGuide;
  /** Makes Ctrl-Z suspend the run as usual. Call it when the command has ended. */
  close(): void;
};

/**
 * Returns undefined if a control plane manages the budgets. `budgetsOf` is called only after a budget has run low, so
 * the sidecar may start later.
 */
export function openTopUps(
  { settings, terminal, client }: Pick<GovernorOptions, 'settings' | 'terminal' | 'client'>,
  budgetsOf: () => Sidecar['budgets'] | undefined,
): RunTopUps | undefined {
  const { control, state, confirmation, summary } = settings;
  if (control !== undefined) return undefined;
  // A person who chose their own code does not trust the screen, so the prompt's code would be too weak.
  const hasPrompt =
    (confirmation === 'code' || confirmation === 'none') && !client?.ignoresCtrlZ && canBorrowTerminal();
  const suspension = new Suspension();
  let isOpen = hasPrompt;
  const toDialog =
    (budget: BudgetSearch, budgets: Sidecar['budgets']): Dialog =>
    async (prompt) => {
      const { askForTopUp } = await import('./top-up-dialog.ts');
      await askForTopUp({ budget, budgets, needsCode: confirmation === 'code' }, prompt);
    };
  const onLow = (budget: BudgetSearch | undefined): void => {
    const budgets = budgetsOf();
    if (isOpen) suspension.offer(budget && budgets && toDialog(budget, budgets));
  };
  const route = { flags: toBudgetFlags(state), canConfirm: canConfirm(confirmation, terminal), hasPrompt };
  // Print no notes with a JSON summary, because a program parses standard error.
  const notes: Pick<Terminal, 'err'> = summary === 'text' ? terminal : { err: () => undefined };
  return {
    guide: new TopUpGuide(route, notes, onLow),
    close: () => {
      isOpen = false;
      suspension.close();
    },
  };
}

function toBudgetFlags(state: string | undefined): string {
  if (state === undefined) return '';
  // Include the pid. Without it, `flyball budget` would change a saved budget of the same name after this run has
  // ended.
  return state === NO_STATE ? ` --pid ${process.pid}` : ` --state ${toShellWord(state)}`;
}

// Chooses where a run's own sidecar stores its budgets, and builds the related warnings.

import type { Policy } from '../../core/policy/policy.ts';
import type { BudgetFolder } from '../../sidecar/state/persistent-usage.ts';
import type { Terminal } from '../command/command.ts';
import { NO_STATE } from '../command/state-folder.ts';
import type { StandaloneOptions } from '../local-sidecar/in-process-sidecar.ts';
import { hasBudget } from '../local-sidecar/output/policy-notes.ts';
import { SERVE_NAME, sharedBudgetFolder } from '../local-sidecar/shared-state.ts';
import { findLocalSidecars } from '../machine/registry.ts';

type RunState = {
  /**
   * The user's state folder. Undefined if --state or --control is set, because those flags determine where budgets are
   * stored.
   */
  readonly budgets: BudgetFolder | undefined;
  /** Deletes the budgets that end with this run. Call it after the sidecar has closed. */
  forgetBudgets(): Promise<void>;
  /**
   * Returns a warning for each `flyball serve` process that tracks its spending separately from these policies'
   * budgets.
   */
  describeSeparate(policies: readonly Policy[]): string[];
};

/** Chooses where a run's budgets are stored, without accessing the file system. */
export function runStateOf(
  { state, control, pod }: StandaloneOptions['settings'],
  terminal: Terminal,
): RunState {
  const budgets = (state ?? control) === undefined ? sharedBudgetFolder(terminal, 'run') : undefined;
  const folder = state === NO_STATE ? undefined : (state ?? budgets?.path);
  return {
    budgets,
    forgetBudgets: async () => {
      if (folder !== undefined && pod !== undefined)
        (await import('../machine/run-budgets.ts')).forgetRunBudgets(folder, pod, Date.now());
    },
    describeSeparate: (policies) =>
      budgets !== undefined && policies.some(hasBudget) ? describeSeparateServes(terminal.env) : [],
  };
}

function describeSeparateServes(env: NodeJS.ProcessEnv): string[] {
  return findLocalSidecars(env)
    .filter(({ name, books }) => books === 'own' && name.startsWith(SERVE_NAME))
    .map(
      ({ name, origin }) =>
        `${name} does not share its budgets with this run; start it with --shared-state, or pass --join ${origin.origin} to this run`,
    );
}

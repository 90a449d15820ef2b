// The budgets and the history that all of a user's runs share, and that `flyball serve` can share too.

import { boolean } from '../../lib/runtime/setting-parsers.ts';
import type { BudgetFolder } from '../../sidecar/state/persistent-usage.ts';
import type { Terminal } from '../command/command.ts';
import { userStateFolder } from '../command/state-folder.ts';

export const SHARED_STATE = {
  flag: '--shared-state',
  parser: boolean(),
  default: 'false',
  doc: "Save budgets and the usage history where this user's flyball run saves them. Both then spend from the same budgets, if they have the same policies, and flyball usage shows both.",
} as const;

/** The name of `flyball serve` in the registry of running processes. */
export const SERVE_NAME = 'flyball serve';

/** The user's state folder. If it cannot be used, one warning says that budgets are reset at each `occasion`. */
export function sharedBudgetFolder(terminal: Terminal, occasion: 'run' | 'start'): BudgetFolder {
  let isReported = false;
  return {
    path: userStateFolder(terminal.env),
    forgotten: ({ message }) => {
      // Warn only once: a second start attempt on other ports fails in the same way.
      if (!isReported) terminal.err(`flyball: warning: budgets are reset at each ${occasion}: ${message}\n`);
      isReported = true;
    },
  };
}

/** Why --shared-state conflicts with the other `given` settings; undefined if it does not. */
export function sharedStateProblem(given: ReadonlyMap<string, string>): string | undefined {
  if (given.has('listen'))
    return `${SHARED_STATE.flag} cannot be combined with ${given.get('listen')}: use --state DIR for a team server`;
  const other = given.get('state') ?? given.get('control');
  return other === undefined
    ? undefined
    : `${SHARED_STATE.flag} cannot be combined with ${other}, which also determines where budgets are saved`;
}

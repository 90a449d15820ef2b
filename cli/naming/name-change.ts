// Records which scripts have been given their own agent name. The record keeps a script from reverting to the
// interpreter's name when that name is used later, for example by `python -c`. Reverting would switch the script to a
// different budget.

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';

/** A rename. Both fields are valid agent names. */
export type NameChange = { readonly from: string; readonly to: string };

/** `named`: the script has its own name. `copied`: usage under the old name was also copied to it. */
type ChangeStep = 'named' | 'copied';

const FOLDER = 'agent-names';

/** Whether this step was recorded in the state folder. */
export function isRecorded(state: string, change: NameChange, step: ChangeStep): boolean {
  return existsSync(fileOf(state, change, step));
}

/**
 * Records the step in the state folder.
 *
 * @throws If a file system operation fails.
 */
export function recordChange(state: string, change: NameChange, step: ChangeStep): void {
  makeFolderSync(join(state, FOLDER));
  writeFileSync(fileOf(state, change, step), '', { mode: 0o600 });
}

function fileOf(state: string, { from, to }: NameChange, step: ChangeStep): string {
  return join(state, FOLDER, `${from}+${to}.${step}`);
}

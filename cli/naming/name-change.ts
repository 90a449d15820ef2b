// Records which scripts have their own agent name. Later usage under the interpreter's name (such as `python -c`) must
// not revert that, or the script would switch to a different budget.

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

// Remembers which scripts have a name of their own. Later use under the interpreter's name, as by `python -c`, must not
// take it away again: the script would get another budget.

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';

/** Both are valid names of agents. */
export type NameChange = { readonly from: string; readonly to: string };

/** `named`: the script has its own name. `copied`: it also got what was spent under the old one. */
type ChangeStep = 'named' | 'copied';

const FOLDER = 'agent-names';

/** Whether this step was recorded in the state folder. */
export function isRecorded(state: string, change: NameChange, step: ChangeStep): boolean {
  return existsSync(fileOf(state, change, step));
}

/** Throws the system's error. */
export function recordChange(state: string, change: NameChange, step: ChangeStep): void {
  makeFolderSync(join(state, FOLDER));
  writeFileSync(fileOf(state, change, step), '', { mode: 0o600 });
}

function fileOf(state: string, { from, to }: NameChange, step: ChangeStep): string {
  return join(state, FOLDER, `${from}+${to}.${step}`);
}

// Finds the actions that a shell command performs. In each result, an action that may happen more than once is listed
// more than once. A command that cannot be parsed counts as all actions.

import { ACTION_SETS, ACTIONS, type ToolAction, withBroaderActions } from './actions.ts';
import { isDryRun } from './dry-run.ts';
import type { ParsedRun, ProgramRun } from './shell-programs.ts';
import { actionsOfSubcommand } from './subcommand-actions.ts';

/** The actions of a command that may do anything, any number of times. */
const ANY_ACTIONS: readonly ToolAction[] = [...ACTIONS, ...ACTIONS];

/** Files that decide who can log in or become root, and which addresses Flyball trusts. */
const ACCESS_FILE =
  /(?:^|\/)(?:(?:authorized_keys2?|sudoers)$|sudoers\.d\/|trusted-addresses(?:\/|$))|\.trust-key$/i;
/** Programs that write a file that their arguments name. */
const FILE_WRITER = /^(?:cp|install|ln|mv|rsync|scp|tee)$/;

/** Cached, because the copies of a call share its runs. */
const known = new WeakMap<ProgramRun, readonly ToolAction[]>();

/** Returns the actions that these programs perform. */
export function actionsOfRuns(runs: readonly ParsedRun[]): readonly ToolAction[] {
  return runs.flatMap((run) =>
    run === undefined ? ANY_ACTIONS : known.getOrInsertComputed(run, actionsOfRun),
  );
}

function actionsOfRun(run: ProgramRun): readonly ToolAction[] {
  const { program, args, stdin, outputs, mayRepeat } = run;
  const found =
    program === 'apply_patch' ? [...args, ...stdin].flatMap(actionsOfPatch) : actionsOfProgram(run);
  // The shell writes the file even if the program only prints its help.
  const written = [...outputs, ...(FILE_WRITER.test(program) ? args : [])];
  const actions = [...found, ...actionsOfWriting(written)];
  return mayRepeat ? [...actions, ...actions] : actions;
}

function actionsOfProgram(run: ProgramRun): readonly ToolAction[] {
  if (isDryRun(run)) return [];
  const listed = ACTIONS.filter(
    (action) => ACTION_SETS[action].programs.includes(run.program) || ACTION_SETS[action].isDoneBy(run),
  );
  // `docker push` is a push, and needs no second action.
  const byVerb = actionsOfSubcommand(run).filter(
    (action) => action !== 'Publish' || !listed.includes('Push'),
  );
  return withBroaderActions([...listed, ...byVerb]);
}

/** The actions of writing the files at these paths. */
export function actionsOfWriting(paths: readonly string[]): readonly ToolAction[] {
  return paths.some((path) => ACCESS_FILE.test(path)) ? ['ChangeAccess'] : [];
}

/** The actions of a patch in the format of `apply_patch`, or of a unified diff. */
export function actionsOfPatch(patch: string): readonly ToolAction[] {
  return /^[ \t]*\*\*\* Delete File:|^--- .*\r?\n\+\+\+ \/dev\/null/m.test(patch) ? ['DeleteFiles'] : [];
}

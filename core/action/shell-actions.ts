// Finds the actions that a shell command performs. In each result, an action that may happen more than once is listed
// more than once. A command that cannot be parsed counts as all actions.

import { ACTION_SETS, ACTIONS, type ToolAction, withBroaderActions } from './actions.ts';
import type { ShellCommand } from './shell-line.ts';
import { type ProgramRun, programsOfCommand, programsOfLine } from './shell-programs.ts';

/** The actions of a command that may do anything, any number of times. */
export const ANY_ACTIONS: readonly ToolAction[] = [...ACTIONS, ...ACTIONS];

/** Returns the actions performed by all commands in a line. */
export function actionsOfLine(line: string): readonly ToolAction[] {
  return programsOfLine(line).flatMap(actionsOfRun);
}

/** Returns the actions performed by one command. */
export function actionsOfCommand(command: ShellCommand): readonly ToolAction[] {
  return programsOfCommand(command).flatMap(actionsOfRun);
}

function actionsOfRun(run: ProgramRun): readonly ToolAction[] {
  if (run === undefined) return ANY_ACTIONS;
  const { program, args, inputs, mayRepeat } = run;
  const isDone = (action: ToolAction): boolean =>
    ACTION_SETS[action].programs.includes(program) || ACTION_SETS[action].isDoneBy(program, args, inputs);
  const actions =
    program === 'apply_patch'
      ? [...args, ...inputs].flatMap(actionsOfPatch)
      : withBroaderActions(ACTIONS.filter(isDone));
  return mayRepeat ? [...actions, ...actions] : actions;
}

/** The actions of a patch in the format of `apply_patch`, or of a unified diff. */
export function actionsOfPatch(patch: string): readonly ToolAction[] {
  return /^[ \t]*\*\*\* Delete File:|^--- .*\r?\n\+\+\+ \/dev\/null/m.test(patch) ? ['DeleteFiles'] : [];
}

// Finds the actions in a tool call's arguments. Used for tools that were recognized by their schema.

import type { ActionParameter } from '../call/action-parameter.ts';
import { ACTIONS, type ToolAction } from './actions.ts';
import { type Arguments, type BoundParameter, bindParameters, textsOf } from './argument-values.ts';
import { actionsOfOperation } from './name-actions.ts';
import { actionsOfPatch } from './shell-actions.ts';
import { DELETION } from './tool-schema.ts';

/** Cached, because the copies of a call share its arguments. */
const known = new WeakMap<
  Arguments,
  { parameters: readonly ActionParameter[]; actions: readonly ToolAction[] }
>();

/** Returns the actions that a call performs through these parameters, apart from its commands. They may repeat. */
export function actionsOfParameters(
  tool: string,
  parameters: readonly ActionParameter[],
  args: Arguments,
): readonly ToolAction[] {
  const last = known.get(args);
  if (last?.parameters === parameters) return last.actions;
  const actions = bindParameters(parameters, args).flatMap((each) => actionsOfParameter(tool, each));
  known.set(args, { parameters, actions });
  return actions;
}

function actionsOfParameter(tool: string, { kind, name, holder }: BoundParameter): readonly ToolAction[] {
  const values = textsOf([holder[name]].flat());
  const ofOperations = (): ToolAction[] => values.flatMap((value) => actionsOfOperation(value, tool));
  switch (kind) {
    case 'patch':
      return values.flatMap(actionsOfPatch);
    case 'deletedPath':
      return ['DeleteFiles'];
    case 'fileOperation':
      return values.some((value) => DELETION.test(value)) ? ['DeleteFiles'] : ofOperations();
    case 'operation':
      return ofOperations();
    case 'command':
    case 'commands':
      return [];
  }
}

/** The actions that some value of the parameter performs. */
export function possibleActionsOf({ kind, actions = [] }: ActionParameter): readonly ToolAction[] {
  if (kind === 'command' || kind === 'commands') return ACTIONS;
  const offered = ACTIONS.filter((action) => actions.includes(action));
  return kind === 'operation' ? offered : ['DeleteFiles', ...offered];
}

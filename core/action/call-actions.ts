// Finds all actions of one tool call: by the tool's names, by its arguments, and by its server's annotations.

import { type Call, UNREADABLE_ARGS } from '../call/call.ts';
import { USUAL_MCP_PATH } from '../call/mcp-path.ts';
import { ACTIONS, type ToolAction } from './actions.ts';
import { agentToolKindOf, editedPathsOf } from './agent-tool-kinds.ts';
import { readersOf } from './argument-actions.ts';
import { commandsOfCall, isShellTool } from './call-commands.ts';
import { actionsOfNames } from './name-actions.ts';
import { actionsOfParameters, possibleActionsOf } from './parameter-actions.ts';
import { actionsOfRuns, actionsOfWriting } from './shell-actions.ts';

/** What is known about a tool before it is called. */
export type KnownTool = Pick<Call, 'toolNames' | 'actionParameters' | 'isDestructive'>;

const NONE: readonly ToolAction[] = [];

/** Cached, because every rule checks the same call. */
const known = new WeakMap<Call, readonly ToolAction[]>();

/** Returns the actions of a call, each once. Without readable arguments, these are all that its tool can perform. */
export function actionsOfCall(call: Call): readonly ToolAction[] {
  if (call.toolNames.length === 0) return NONE;
  return known.getOrInsertComputed(call, () => [
    ...new Set([...unconditionalActionsOf(call), ...actionsOfMethod(call), ...readArguments(call).flat()]),
  ]);
}

/** The actions of a plain HTTP tool's method. The DELETE with which an MCP client ends its session has none. */
export function actionsOfMethod({ method, path }: Call): readonly ToolAction[] {
  return method === 'DELETE' && !USUAL_MCP_PATH.test(path) ? ['DeleteData'] : NONE;
}

/** The actions that one call may perform more than once, as a shell line can. */
export function repeatedActionsOf(call: Call): readonly ToolAction[] {
  if (call.args === undefined || call.args === UNREADABLE_ARGS) return conditionalActionsOf(call);
  const found = readArguments(call);
  return ACTIONS.filter((action) => found.some((list) => list.indexOf(action) !== list.lastIndexOf(action)));
}

/** The actions of every call of a tool. */
export function unconditionalActionsOf({ toolNames, isDestructive }: KnownTool): readonly ToolAction[] {
  const named = actionsOfNames(toolNames);
  // The annotation does not say what is destroyed, so it classifies only a tool that nothing else does.
  const isUnclassified = named.length === 0 && !isShellTool(toolNames) && readersOf(toolNames).length === 0;
  return isDestructive && isUnclassified ? ['DeleteData'] : named;
}

/** The actions that a tool performs with some arguments. */
export function conditionalActionsOf({ toolNames, actionParameters = [] }: KnownTool): readonly ToolAction[] {
  if (isShellTool(toolNames)) return ACTIONS;
  const ofReaders = readersOf(toolNames).flatMap(({ actions }) => actions);
  return [...new Set([...ofReaders, ...actionParameters.flatMap(possibleActionsOf)])];
}

/** Whether any call of the tool can perform one of these actions. */
export function canPerform(tool: KnownTool, actions: readonly ToolAction[]): boolean {
  return [...unconditionalActionsOf(tool), ...conditionalActionsOf(tool)].some((each) =>
    actions.includes(each),
  );
}

/** Returns the actions that each way of reading the arguments finds. These may overlap. */
function readArguments(call: Call): (readonly ToolAction[])[] {
  const { tool, toolNames, actionParameters, args = UNREADABLE_ARGS } = call;
  if (args === UNREADABLE_ARGS) return [conditionalActionsOf(call)];
  return [
    ...readersOf(toolNames).map((reader) => reader.actionsOf(args)),
    agentToolKindOf(call) === 'edit' ? actionsOfWriting(editedPathsOf(args)) : NONE,
    [
      ...actionsOfRuns(commandsOfCall(call).runs),
      ...(actionParameters === undefined ? NONE : actionsOfParameters(tool, actionParameters, args)),
    ],
  ];
}

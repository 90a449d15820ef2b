// Finds the actions in a tool call's arguments. Used for tools that were recognized by their schema.

import type { ActionParameter } from '../call/action-parameter.ts';
import { isMap } from '../common/plain-value.ts';
import { ACTIONS, type ToolAction } from './actions.ts';
import { actionsOfCommands, type Commands, textsOf } from './argument-actions.ts';
import { actionsOfOperation } from './name-actions.ts';
import { actionsOfPatch } from './shell-actions.ts';
import { ARGUMENT_LIST, DELETION, OTHER_LANGUAGE } from './tool-schema.ts';

type Arguments = Readonly<Record<string, unknown>>;

/** Cached, because the copies of a call share its arguments. */
const known = new WeakMap<
  Arguments,
  { parameters: readonly ActionParameter[]; actions: readonly ToolAction[] }
>();

/** Returns the actions that a call performs through these parameters. The result may contain duplicates. */
export function actionsOfParameters(
  tool: string,
  parameters: readonly ActionParameter[],
  args: Arguments,
): readonly ToolAction[] {
  const last = known.get(args);
  if (last?.parameters === parameters) return last.actions;
  const given = parameters.flatMap((parameter) =>
    parameter.parents
      .reduce((holders, field) => holders.flatMap((holder) => holder[field]).filter(isMap), [args])
      .map((holder) => ({ ...parameter, holder })),
  );
  const actions = [
    ...actionsOfCommands(given.map(commandsOf)),
    ...given.flatMap((each) => actionsOfOther(tool, each)),
  ];
  known.set(args, { parameters, actions });
  return actions;
}

/** A parameter, together with the arguments object that contains its value. */
type BoundParameter = ActionParameter & { readonly holder: Arguments };

function commandsOf({ kind, name, language, holder }: BoundParameter): Commands {
  const value = holder[name];
  if (kind === 'commands') return { lines: textsOf([value].flat()), words: [] };
  if (kind !== 'command' || isOtherLanguage(holder, language)) return { lines: [], words: [] };
  if (Array.isArray(value)) return { lines: [], words: textsOf(value) };
  const rest = valuesOf(holder, ARGUMENT_LIST).find(Array.isArray);
  return { lines: textsOf([value]), words: rest === undefined ? [] : textsOf([value].concat(rest)) };
}

/**
 * True if the call selects a language other than shell. Such code must not be parsed as a command: Python's `del x`,
 * for example, deletes no file. The language parameter must be declared in the schema, because the tool ignores
 * undeclared parameters.
 */
function isOtherLanguage(holder: Arguments, parameter: string | undefined): boolean {
  const language = parameter && holder[parameter];
  return typeof language === 'string' && OTHER_LANGUAGE.test(language);
}

function valuesOf(holder: Arguments, pattern: RegExp): unknown[] {
  return Object.keys(holder).flatMap((name) => (pattern.test(name) ? [holder[name]] : []));
}

function actionsOfOther(tool: string, { kind, name, holder }: BoundParameter): readonly ToolAction[] {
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

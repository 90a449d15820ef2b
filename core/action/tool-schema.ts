// Recognizes shell and file tools by the JSON Schema of their arguments. Agents give such tools any name, but their
// parameters are alike.

import type { ActionParameter, ParameterKind } from '../call/action-parameter.ts';
import { mapOf } from '../common/plain-value.ts';
import type { ToolAction } from './actions.ts';
import { actionsOfOperation } from './name-actions.ts';
import { type Form, MAX_NAME_LENGTH, type Parameter, SchemaReader } from './schema-reader.ts';
import { type Purpose, purposeOf } from './tool-purpose.ts';
import { toSnakeCase } from './tool-words.ts';

/** These limits bound the size of the result, because a schema can be recursive. */
const MAX_DEPTH = 3;
const MAX_PARAMETERS = 16;

// All name patterns expect snake case.
const COMMAND =
  /^(?:(?:shell|bash|terminal|cli|full|raw)_?)?(?:command|cmd)(?:_?(?:line|string|text|to_run))?$|^argv$|^(?:shell|bash)_(?:script|code)$/;
const COMMANDS = /^(?:(?:shell|bash|terminal)_)?(?:commands|cmds)$/;
const PROGRAM = /^(?:program|executable|binary)$/;
/** Matches parameters that contain a command's arguments. */
export const ARGUMENT_LIST = /^(?:args|arguments|argv)$/;
/**
 * Generic parameter names. They count as commands only if the tool's purpose or the parameter's description indicates
 * it.
 */
const ANY_INPUT = /^(?:input|stdin|script|code|line|chars|keys|keystrokes|data|text|literal)$/;
const SHELL_DESCRIPTION = /^[^.]*\b(?:shell|bash|zsh|powershell|terminal) (?:command|script|code)/i;
/** Matches a description that marks a parameter as a command, regardless of its name. */
const IS_COMMAND =
  /^(?:(?:the|an?|exact|full|complete|single|raw) )*(?:shell|bash|zsh|powershell|terminal) (?:command|script|code)(?: line| string)?(?: to | that | which |\s*(?:[.,:;(]|$))/i;
/** Matches the usual parameters of a shell tool other than its command. */
const SETTING =
  /(?:^|_)(?:cwd|workdir|dir|directory|path|description|explanation|reason|justification|timeout|id|name|session|user|host|shell|env)$/;
/** The parameter that names the language of a script. */
const LANGUAGE = /^(?:language|lang|runtime|interpreter)$/;
const SHELL_LANGUAGE = /^(?:shell|bash|sh|zsh|powershell|pwsh)$/i;
export const OTHER_LANGUAGE = /^(?:python|javascript|typescript|node|ruby|r|java|go|sql)\d*$/i;

const PATCH = /^patch(?:es|_text|_content)?$/;
/** These parameters count as a patch only in a patch tool, because a tool that only reviews a diff deletes nothing. */
const DIFF = /^(?:input|(?:unified_)?diff)$/;
const PATCH_TOOL = /(?:^|_)(?:patch|apply|edit)(?:_|$)/;

const OPERATION = /^(?:action|operation|op|command|mode|type)$/;
export const DELETION = /^(?:delete|remove|rm|unlink|trash|erase)$/i;
const FILE_PATH = /^(?:(?:target|absolute|relative)_)?(?:file|dir|directory|folder)(?:s|_?paths?|_?names?)?$/;
const ANY_PATH = /^(?:(?:target|absolute|relative)_)?paths?$/;
const FILE_TOOL = /(?:^|_)(?:files?|fs|filesystem|paths?|dir|directory|folder)(?:_|$)/;
const FILE_DESCRIPTION = /\b(?:file|directory|folder)/i;
/** A parameter with such a name indicates that the tool deletes part of a file, not the file itself. */
const PART_OF_FILE = /(?:^|_)(?:lines?|cell|range|key|section)(?:_|$)/;
const DELETING_TOOL = /(?:^|_)(?:delete|remove|rm|unlink|trash|erase)(?:_(?:paths?|items?|entry))?$/;

/** A tool as declared in a request. Its description and schema are not validated. */
export type DeclaredTool = {
  readonly name: string;
  readonly description?: unknown;
  readonly schema?: unknown;
  /** If set, only parameters of these names are read. */
  readonly used?: ReadonlySet<string>;
};

export type FoundParameters = {
  readonly parameters: readonly ActionParameter[];
  /** Whether all parameters were found. False if the schema is too large. */
  readonly isComplete: boolean;
};

/** Returns the `known` parameters, followed by the tool's other parameters that can perform an action. */
export function findActionParameters(
  { name: toolName, description, schema, used }: DeclaredTool,
  known: readonly ActionParameter[] = [],
): FoundParameters {
  const purpose = purposeOf(toolName, description);
  if (purpose === 'analyzes') return { parameters: known, isComplete: true };
  const tool = toSnakeCase(toolName.slice(-MAX_NAME_LENGTH));
  const reader = new SchemaReader(mapOf(schema), used);
  const found = [...known];
  // Traverse breadth first, so that a large nested schema cannot exhaust the visit limit before the top level is read.
  const queue: { parents: string[]; forms: readonly Form[] }[] = [
    { parents: [], forms: reader.formsOf(schema) },
  ];
  for (const { parents, forms } of queue) {
    const siblings = reader.parametersOf(forms);
    const scope = toScope({ tool, purpose }, siblings, parents.length === 0);
    for (const parameter of siblings) {
      const { name } = parameter;
      found.push(...toActionParameters(parameter, parents, scope));
      if (parents.length < MAX_DEPTH && parameter.forms.some(({ properties }) => properties.length > 0))
        queue.push({ parents: [...parents, name], forms: parameter.forms });
    }
  }
  return {
    parameters: found.slice(0, MAX_PARAMETERS),
    isComplete: reader.isComplete && found.length <= MAX_PARAMETERS,
  };
}

/** Context for classifying a parameter, derived from the tool and the sibling parameters. */
type Scope = {
  readonly tool: string;
  readonly purpose: Purpose;
  readonly hasArguments: boolean;
  readonly hasShellLanguage: boolean;
  /** The name of the parameter that selects the language. A call can use it to choose a language other than shell. */
  readonly language: string | undefined;
  /**
   * The parameter that is assumed to contain the command. Set only if the tool runs commands and exactly one parameter
   * is a candidate.
   */
  readonly onlyText: Parameter | undefined;
  /**
   * The parameter that contains the file path. It is undefined if there is no such parameter, or if the tool acts on
   * something other than an entire file.
   */
  readonly path: Parameter | undefined;
};

function toScope(
  { tool, purpose }: Pick<Scope, 'tool' | 'purpose'>,
  siblings: readonly Parameter[],
  isTopLevel: boolean,
): Scope {
  const isFileTool = FILE_TOOL.test(tool);
  const isPath = (each: Parameter): boolean =>
    FILE_PATH.test(each.words) ||
    (ANY_PATH.test(each.words) &&
      (isFileTool || DELETION.test(tool) || descriptionMatches(each, FILE_DESCRIPTION)));
  // Detects tools that act on something other than a file: `manage_label` removes its `label`, not its `folder`.
  const isOtherObject = ({ words }: Parameter): boolean =>
    PART_OF_FILE.test(words) ||
    (!isFileTool && !OPERATION.test(words) && tool.endsWith(`_${words.replace(/_(?:id|name)$/, '')}`));
  const path = siblings.find(isPath);
  const languages = siblings.filter(({ words }) => LANGUAGE.test(words));
  const texts =
    purpose === 'runsShell' && isTopLevel
      ? siblings.filter((each) => isText(each) && !SETTING.test(each.words))
      : [];
  return {
    tool,
    purpose,
    hasArguments: siblings.some(({ words }) => ARGUMENT_LIST.test(words)),
    hasShellLanguage: languages.some(offersShell),
    language: languages.find((each) => isText(each) || offersOtherLanguage(each))?.name,
    onlyText: texts.length === 1 ? texts[0] : undefined,
    path: path && !siblings.some(isOtherObject) ? path : undefined,
  };
}

function toActionParameters(
  parameter: Parameter,
  parents: readonly string[],
  scope: Scope,
): ActionParameter[] {
  const kind = kindOf(parameter, scope);
  if (kind === undefined) return [];
  const found = { parents, name: parameter.name, kind, language: scope.language };
  const isOperation = kind === 'operation' || kind === 'fileOperation';
  return [isOperation ? { ...found, actions: offeredActionsOf(parameter, scope.tool) } : found];
}

function kindOf(parameter: Parameter, scope: Scope): ParameterKind | undefined {
  const { words } = parameter;
  const operation = OPERATION.test(words) ? operationOf(parameter, scope) : undefined;
  if (operation !== undefined || !isText(parameter)) return operation;
  if (COMMANDS.test(words)) return 'commands';
  if (isCommand(parameter, scope)) return 'command';
  if (scope.purpose === 'reads') return undefined;
  if (PATCH.test(words) || (DIFF.test(words) && PATCH_TOOL.test(scope.tool))) return 'patch';
  return parameter === scope.path && DELETING_TOOL.test(scope.tool) ? 'deletedPath' : undefined;
}

function operationOf(parameter: Parameter, { tool, path, purpose }: Scope): ParameterKind | undefined {
  if (purpose === 'reads') return undefined;
  if (path !== undefined && offersDeletion(parameter)) return 'fileOperation';
  // An editor's `delete` only changes a file.
  const isAction = (action: ToolAction): boolean => action !== 'DeleteData' || !PATCH_TOOL.test(tool);
  return offeredActionsOf(parameter, tool).some(isAction) ? 'operation' : undefined;
}

function isCommand(parameter: Parameter, scope: Scope): boolean {
  const { words } = parameter;
  if (COMMAND.test(words) || (scope.hasArguments && PROGRAM.test(words))) return true;
  if (parameter === scope.onlyText || descriptionMatches(parameter, IS_COMMAND)) return true;
  const isShell = scope.hasShellLanguage || scope.purpose === 'runsShell' || scope.purpose === 'feedsShell';
  return ANY_INPUT.test(words) && (isShell || descriptionMatches(parameter, SHELL_DESCRIPTION));
}

function isText({ forms }: Parameter): boolean {
  return forms.some(({ isFreeText }) => isFreeText);
}

function descriptionMatches({ forms }: Parameter, pattern: RegExp): boolean {
  return forms.some(({ description }) => pattern.test(description));
}

const offersShell = anyChoice((choice) => SHELL_LANGUAGE.test(choice));
const offersOtherLanguage = anyChoice((choice) => OTHER_LANGUAGE.test(choice));
const offersDeletion = anyChoice((choice) => DELETION.test(choice));

/** Memoized like `anyChoice`. A form belongs to one tool. */
const offeredActions = new WeakMap<Form, readonly ToolAction[]>();

function offeredActionsOf({ forms }: Parameter, tool: string): ToolAction[] {
  const ofForm = ({ choices }: Form): ToolAction[] => [
    ...new Set(choices.flatMap((choice) => actionsOfOperation(choice, tool))),
  ];
  return [...new Set(forms.flatMap((form) => offeredActions.getOrInsertComputed(form, ofForm)))];
}

/**
 * Tests whether a parameter has an enum value that passes `test`. Memoized by form, because many parameters may refer
 * to one long enum.
 */
function anyChoice(test: (choice: string) => boolean): (parameter: Parameter) => boolean {
  const known = new WeakMap<Form, boolean>();
  return ({ forms }) =>
    forms.some((form) => {
      const result = known.get(form) ?? form.choices.some(test);
      known.set(form, result);
      return result;
    });
}

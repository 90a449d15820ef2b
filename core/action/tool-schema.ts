// Recognizes shell and file tools by the JSON Schema of their arguments. Agents give such tools any name, but their
// parameters are alike.

import type { ActionParameter, ParameterKind } from '../call/action-parameter.ts';
import { isMap, listOf, mapOf } from '../common/plain-value.ts';
import { ACTIONS, isNameOf, toSnakeCase } from './actions.ts';

/** These bound the time for one schema, which may refer to itself, and the size of the result. */
const MAX_DEPTH = 3;
const MAX_VISITS = 2_048;
const MAX_PARAMETERS = 16;
const MAX_NAME_LENGTH = 64;
const MAX_DESCRIPTION_LENGTH = 200;

// All patterns of names are for snake case.
const COMMAND =
  /^(?:(?:shell|bash|terminal|cli|full|raw)_?)?(?:command|cmd)(?:_?(?:line|string|text|to_run))?$|^argv$|^(?:shell|bash)_(?:script|code)$/;
const COMMANDS = /^(?:(?:shell|bash|terminal)_)?(?:commands|cmds)$/;
const PROGRAM = /^(?:program|executable|binary)$/;
/** The words that follow a command or a program. */
export const ARGUMENT_LIST = /^(?:args|arguments|argv)$/;
/** These are commands only if the tool's name or their description says so. */
const ANY_INPUT = /^(?:input|stdin|script|code|line|chars|keys|keystrokes|data|text|literal)$/;
const SHELL_TOOL =
  /(?:^|_)(?:shell|bash|sh|zsh|powershell|pwsh|terminal|tmux|pty|stdin)(?:_|$)|(?:^|_)process$/;
const SHELL_DESCRIPTION = /^[^.]*\b(?:shell|bash|zsh|powershell|terminal) (?:command|script|code)/i;
/** The parameter that names the language of a script. */
export const LANGUAGE = /^(?:language|lang|runtime|interpreter)$/;
const SHELL_LANGUAGE = /^(?:shell|bash|sh|zsh|powershell|pwsh)$/i;

const PATCH = /^patch(?:es|_text|_content)?$/;
/** A tool that only reviews a diff deletes nothing. */
const DIFF = /^(?:input|(?:unified_)?diff)$/;
const PATCH_TOOL = /(?:^|_)(?:patch|apply|edit)(?:_|$)/;

const OPERATION = /^(?:action|operation|op|command|mode|type)$/;
export const DELETION = /^(?:delete|remove|rm|unlink|trash|erase)$/i;
const FILE_PATH = /^(?:(?:target|absolute|relative)_)?(?:file|dir|directory|folder)(?:s|_?paths?|_?names?)?$/;
const ANY_PATH = /^(?:(?:target|absolute|relative)_)?paths?$/;
const FILE_TOOL = /(?:^|_)(?:files?|fs|filesystem|paths?|dir|directory|folder)(?:_|$)/;
const FILE_DESCRIPTION = /\b(?:file|directory|folder)/i;
/** A tool with such a parameter deletes within a file. */
const PART_OF_FILE = /(?:^|_)(?:lines?|cell|range|key|section)(?:_|$)/;
const DELETING_TOOL = /(?:^|_)(?:delete|remove|rm|unlink|trash|erase)(?:_(?:paths?|items?|entry))?$/;

type Schema = Readonly<Record<string, unknown>>;

/** A parameter, with every schema that its value, or an item of its value, may have. */
type Parameter = { readonly name: string; readonly words: string; readonly forms: readonly Schema[] };

/** The parameters of a tool that can perform an action, after those that are `known`. Accepts any value as a schema. */
export function findActionParameters(
  toolName: string,
  schema: unknown,
  known: readonly ActionParameter[] = [],
): readonly ActionParameter[] {
  const tool = toSnakeCase(toolName.slice(-MAX_NAME_LENGTH));
  const reader = new SchemaReader(mapOf(schema));
  const found = [...known];
  // Breadth first, so that a large nested schema cannot use up the visits before the top level is read.
  const queue: { parents: string[]; forms: readonly Schema[] }[] = [
    { parents: [], forms: reader.formsOf(schema) },
  ];
  for (const { parents, forms } of queue) {
    const siblings = reader.parametersOf(forms);
    const scope = toScope(tool, siblings);
    for (const parameter of siblings) {
      const { name } = parameter;
      const kind = kindOf(parameter, scope);
      if (kind !== undefined) found.push({ parents, name, kind });
      if (parents.length < MAX_DEPTH && parameter.forms.some(({ properties }) => properties))
        queue.push({ parents: [...parents, name], forms: parameter.forms });
    }
  }
  return found.slice(0, MAX_PARAMETERS);
}

/** What the tool and the parameters of one object say about each of them. */
type Scope = {
  readonly tool: string;
  readonly hasArguments: boolean;
  readonly hasShellLanguage: boolean;
  /** The parameter with the path of a whole file; undefined if there is none. */
  readonly path: Parameter | undefined;
};

function toScope(tool: string, siblings: readonly Parameter[]): Scope {
  const isPath = (each: Parameter): boolean =>
    FILE_PATH.test(each.words) ||
    (ANY_PATH.test(each.words) &&
      (FILE_TOOL.test(tool) || DELETION.test(tool) || says(each, FILE_DESCRIPTION)));
  const path = siblings.find(isPath);
  return {
    tool,
    hasArguments: siblings.some(({ words }) => ARGUMENT_LIST.test(words)),
    hasShellLanguage: siblings.some(
      (each) => LANGUAGE.test(each.words) && choicesOf(each).some((choice) => SHELL_LANGUAGE.test(choice)),
    ),
    path: path && !siblings.some(({ words }) => PART_OF_FILE.test(words)) ? path : undefined,
  };
}

function kindOf(parameter: Parameter, scope: Scope): ParameterKind | undefined {
  const { words, forms } = parameter;
  const operation = OPERATION.test(words) ? operationOf(choicesOf(parameter), scope) : undefined;
  if (operation !== undefined || !forms.some(isFreeText)) return operation;
  if (COMMANDS.test(words)) return 'commands';
  if (isCommand(parameter, scope)) return 'command';
  if (PATCH.test(words) || (DIFF.test(words) && PATCH_TOOL.test(scope.tool))) return 'patch';
  return parameter === scope.path && DELETING_TOOL.test(scope.tool) ? 'deletedPath' : undefined;
}

function operationOf(choices: readonly string[], { path }: Scope): ParameterKind | undefined {
  if (path !== undefined && choices.some((choice) => DELETION.test(choice))) return 'fileOperation';
  return choices.some((choice) => ACTIONS.some((action) => isNameOf(action, choice)))
    ? 'operation'
    : undefined;
}

function isCommand(parameter: Parameter, { tool, hasArguments, hasShellLanguage }: Scope): boolean {
  const { words } = parameter;
  if (COMMAND.test(words) || (hasArguments && PROGRAM.test(words))) return true;
  return (
    ANY_INPUT.test(words) && (hasShellLanguage || SHELL_TOOL.test(tool) || says(parameter, SHELL_DESCRIPTION))
  );
}

function says({ forms }: Parameter, pattern: RegExp): boolean {
  return forms.some(
    ({ description }) =>
      typeof description === 'string' && pattern.test(description.slice(0, MAX_DESCRIPTION_LENGTH)),
  );
}

function choicesOf({ forms }: Parameter): string[] {
  return forms
    .flatMap((form) => [...listOf(form.enum).slice(0, MAX_VISITS), form.const])
    .filter((choice) => typeof choice === 'string')
    .filter(({ length }) => length <= MAX_NAME_LENGTH);
}

/** Gemini writes types in upper case. A schema that says nothing about its value accepts a string too. */
function isFreeText(form: Schema): boolean {
  if (form.enum !== undefined || form.const !== undefined) return false;
  if (form.type !== undefined)
    return [form.type].flat().some((type) => type === 'string' || type === 'STRING');
  return (form.$ref ?? form.anyOf ?? form.oneOf ?? form.allOf ?? form.properties ?? form.items) === undefined;
}

/** Follows the references and alternatives of one schema, for at most `MAX_VISITS` steps. */
class SchemaReader {
  readonly #definitions: Schema;
  #visitsLeft = MAX_VISITS;

  constructor(root: Schema) {
    this.#definitions = mapOf(root.$defs ?? root.definitions);
  }

  formsOf(schema: unknown): Schema[] {
    const forms = new Set<Schema>();
    const add = (form: unknown): void => {
      if (isMap(form) && this.#visitsLeft-- > 0) forms.add(form);
    };
    add(schema);
    for (const { $ref, items, anyOf, oneOf, allOf } of forms) {
      if (typeof $ref === 'string') add(this.#definitions[$ref.slice($ref.lastIndexOf('/') + 1)]);
      add(items);
      for (const alternatives of [anyOf, oneOf, allOf])
        if (Array.isArray(alternatives)) alternatives.slice(0, Math.max(0, this.#visitsLeft)).forEach(add);
    }
    return [...forms];
  }

  parametersOf(forms: readonly Schema[]): Parameter[] {
    const parameters: Parameter[] = [];
    for (const { properties } of forms) {
      if (this.#visitsLeft <= 0 || !isMap(properties)) continue;
      for (const name of Object.keys(properties).slice(0, this.#visitsLeft))
        if (this.#visitsLeft-- > 0 && name.length <= MAX_NAME_LENGTH)
          parameters.push({ name, words: toSnakeCase(name), forms: this.formsOf(properties[name]) });
    }
    return parameters;
  }
}

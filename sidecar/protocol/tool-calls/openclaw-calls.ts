// Finds the tools that OpenClaw actually runs for a call. OpenClaw may auto-correct the tool name, dispatch through
// `tool_call`, or run a program that calls tools.

import { namesOfTool } from '../../../core/call/tool-name.ts';
import { isMap } from '../../../core/common/plain-value.ts';
import type { JsonObject } from '../json/json.ts';
import { isProperty, ModelProgram, type Reference } from './program-calls.ts';
import { codeOf, type Token } from './program-tokens.ts';
import type { ToolCall } from './tool-dialect.ts';

type InnerCall = Pick<ToolCall, 'names' | 'args'> & Partial<Pick<Reference, 'mayRepeat'>>;

const ALIASES: ReadonlyMap<string, string> = new Map([
  ['bash', 'exec'],
  ['apply-patch', 'apply_patch'],
  ['cron', 'automations'],
]);

/** Prefixes that models add to tool names. OpenClaw's own wrapper names start the same way, and are excluded. */
const PREFIX = /^(?:functions?|tools?(?!_(?:call|search|describe)))[_-]?/;

const KEYWORDS: ReadonlySet<string> = new Set(
  `arguments async await break case catch class const continue debugger default delete do else extends false finally for
  function if in instanceof let new null of return static super switch this throw true try typeof undefined var void while
  yield`.split(/\s+/),
);
const DECLARES = /^(?:const|let|var|function|class)$/;
/** Keywords whose parentheses are followed by a block but do not declare parameters. */
const STATEMENTS = /^(?:if|for|await|while|switch)$/;

type Names = {
  /** The positions of references to undeclared names, in order. */
  readonly free: readonly number[];
  /** The names declared as anything other than a function literal. */
  readonly values: ReadonlySet<string>;
};

/** The code at a position; empty for a string. */
type TextAt = (at: number) => string;

/**
 * Returns the names that OpenClaw may resolve a direct tool call to. For example, it runs `exec` for `Bash`, and
 * `write` for `functions.write:0`.
 */
export function namesInOpenClaw(names: readonly string[]): readonly string[] {
  const written = names.at(-1) ?? '';
  const [head = ''] = written
    .trim()
    .toLowerCase()
    .split(/["'<:]/);
  const last = head.split(/[./]/).findLast((part) => /\D/.test(part)) ?? '';
  const repaired = [last, last.replace(PREFIX, '')].flatMap((name) => [
    name,
    name.replace(/[_-]?\d{1,9}$/, ''),
  ]);
  const known = repaired.map((name) => ALIASES.get(name) ?? name).filter((name) => name !== '');
  const isAsWritten = last === written.toLowerCase() && !ALIASES.has(last);
  return [
    ...new Set([...namesOfSelected(isAsWritten ? written : (known[0] ?? written)), ...known, ...names]),
  ];
}

const SELECTORS = ['id', 'toolId', 'name'];
const DOTTED = 'args.';

/**
 * Extracts the inner call from a `tool_call`. The inner arguments can be under `args` or `input`, in `args.NAME` keys,
 * or next to the tool name. In the last case, several fields could name the tool. OpenClaw uses whichever one matches a
 * tool, so all of them are checked.
 */
export function callsOfSelector(outer: JsonObject): readonly InnerCall[] {
  const given = withSelector(outer);
  const { args, input, ...others } = given;
  const nested = args ?? input;
  const isNested =
    nested !== undefined && nested !== null && !(isMap(nested) && Object.keys(nested).length === 0);
  const entries = Object.entries(others);
  const dotted = entries.flatMap(([key, value]) =>
    key.startsWith(DOTTED) ? [[key.slice(DOTTED.length), value]] : [],
  );
  const selectors = SELECTORS.filter((key) => typeof given[key] === 'string');
  return selectors.slice(0, isNested ? 1 : undefined).map((selector) => {
    const beside = entries.filter(([key]) => key !== selector && !key.startsWith(DOTTED));
    const own = isNested ? nested : Object.fromEntries(beside);
    return {
      names: namesOfSelected(String(given[selector])),
      args: isMap(own) ? { ...Object.fromEntries(dotted), ...own } : undefined,
    };
  });
}

/** OpenClaw also accepts a doubly wrapped call. */
function withSelector(given: JsonObject): JsonObject {
  const { args, input, ...others } = given;
  const nested = args ?? input;
  return isMap(nested) && !SELECTORS.some((key) => Object.hasOwn(given, key))
    ? { ...others, ...nested }
    : given;
}

/** An id is `SOURCE:GROUP:NAME`, or a name alone. The name of an MCP tool is `SERVER__TOOL`. */
function namesOfSelected(id: string): readonly string[] {
  const name = id.slice(id.lastIndexOf(':') + 1).trim();
  const [, server, tool] = /^(?!mcp_)(.+?)__(.+)$/.exec(name) ?? [];
  return tool === undefined ? namesOfTool(name) : [...namesOfTool(tool, server), name];
}

/**
 * Extracts the calls from a `tool_search_code` program. Each has the form `openclaw.tools.call(ID, ARGS)`. Returns
 * undefined if a tool id is not a literal.
 */
export function callsOfBridge(source: string): readonly InnerCall[] | undefined {
  const program = new ModelProgram(source);
  const calls = program
    .referencesTo('openclaw')
    .map(({ path, values, mayRepeat }): readonly InnerCall[] | undefined => {
      if (/^openclaw\.tools\.(?:search|describe)$/.test(path.join('.'))) return [];
      const [id] = values;
      if (path.join('.') !== 'openclaw.tools.call' || typeof id !== 'string') return undefined;
      return [{ names: namesOfSelected(id), args: argsAt(values, 1), mayRepeat }];
    });
  return program.hidesNames ? undefined : allOf(calls);
}

/** The globals in code mode that are not tools. Capitalized names are not listed. */
const HELPERS: ReadonlySet<string> = new Set(
  `catalog clearTimeout console decodeURI decodeURIComponent encodeURI encodeURIComponent escape isFinite isNaN json log
  parseFloat parseInt phase results setTimeout skills text unescape yield_control`.split(/\s+/),
);

/**
 * Extracts the tool calls from a code mode program. In code mode, each tool is a global function or `MCP.SERVER.TOOL`.
 * Returns undefined if the program calls a tool without naming it, such as a result of `catalog.search`.
 */
export function callsOfCodeMode(source: string): readonly InnerCall[] | undefined {
  const program = new ModelProgram(source);
  const { free, values } = namesIn(program.tokens);
  const usesCatalog = program.referencesTo('catalog').length > 0;
  if (program.hidesNames || (usesCatalog && callsValue(program, values))) return undefined;
  return allOf(free.map((at) => callsOfGlobal(program.referenceAt(at))));
}

function callsOfGlobal({ path, values, mayRepeat }: Reference): readonly InnerCall[] | undefined {
  const [name = '', server, tool] = path;
  const args = argsAt(values, 0);
  if (name === 'MCP') {
    if (path.includes('$api')) return [];
    return server === undefined || tool === undefined
      ? undefined
      : [{ names: mcpNames(server, tool), args, mayRepeat }];
  }
  if (name === 'namespaces') return undefined;
  if (HELPERS.has(name) || /^[A-Z]/.test(name)) return [];
  const own = name === 'agents' ? 'sessions_spawn' : name;
  // Code mode writes `_` for the `-` in a name.
  const names = [...new Set([own, own.replaceAll('_', '-')])];
  return [{ names, args: path.length === 1 ? args : undefined, mayRepeat }];
}

/** Code mode converts MCP names to camel case, so this returns every spelling that the server might use. */
function mcpNames(server: string, tool: string): readonly string[] {
  const spellings = (name: string): string[] => [
    ...['_', '-'].map((mark) => name.replaceAll(/(?<=[a-z\d])(?=[A-Z])/g, mark).toLowerCase()),
    name,
  ];
  const ids = spellings(server).flatMap((each) => spellings(tool).map((own) => `${each}__${own}`));
  return [...new Set(ids.flatMap(namesOfSelected))];
}

/** Whether the program calls a variable or the result of an expression, or maps a list with a variable. */
function callsValue({ tokens }: ModelProgram, values: ReadonlySet<string>): boolean {
  return tokens.some(({ kind, text }, at) => {
    if (kind === 'string' || tokens[at + 1]?.text !== '(') return false;
    const isMember = tokens[at - 1]?.text === '.';
    if (isMember && /^(?:map|flatMap|forEach)$/.test(text))
      return values.has(codeOf(tokens[at + 2])) && codeOf(tokens[at + 3]) !== '=';
    return isMember ? /^(?:call|apply|bind)$/.test(text) : values.has(text) || /^(?:\)|\]|\?\.)$/.test(text);
  });
}

function argsAt(values: Reference['values'], at: number): InnerCall['args'] {
  const given = at < values.length ? values[at] : {};
  return isMap(given) ? given : undefined;
}

function allOf(calls: readonly (readonly InnerCall[] | undefined)[]): readonly InnerCall[] | undefined {
  return calls.every((each) => each !== undefined) ? calls.flat() : undefined;
}

/**
 * Finds the declared and undeclared names in a program, in linear time. Scopes are ignored: a name that is declared
 * anywhere counts as declared everywhere.
 */
function namesIn(tokens: readonly Token[]): Names {
  const textAt = (at: number): string => codeOf(tokens[at]);
  const uses = tokens.flatMap(({ kind, text }, at) =>
    kind === 'word' && !KEYWORDS.has(text) && !isProperty(tokens, at) ? [at] : [],
  );
  const { bound, closers } = findPatterns(
    tokens.length,
    textAt,
    // A default value declares nothing.
    new Set(uses.filter((at) => textAt(at + 1) !== '(' && textAt(at - 1) !== '=')),
  );
  const hasBody = (at: number): boolean =>
    textAt(at + 1) === '(' && textAt((closers.get(at + 1) ?? at) + 1) === '{';
  const isFunction = (at: number): boolean => {
    // A method declares no name.
    if (hasBody(at)) return textAt(at - (textAt(at - 1) === '*' ? 2 : 1)) === 'function';
    const start = at + (textAt(at + 2) === 'async' ? 3 : 2);
    const isArrow = isArrowAt(textAt, (closers.get(start) ?? start) + 1);
    return isAssigned(textAt, at) && (isArrow || textAt(start) === 'function');
  };
  const functions = new Set(uses.filter(isFunction).map(textAt));
  const isValue = (at: number): boolean =>
    bound.has(at) || DECLARES.test(textAt(at - 1)) || isAssigned(textAt, at) || isArrowAt(textAt, at + 1);
  const values = new Set(uses.filter((at) => isValue(at) && !functions.has(textAt(at))).map(textAt));
  const isDeclared = (at: number): boolean => values.has(textAt(at)) || functions.has(textAt(at));
  return { free: uses.filter((at) => !isDeclared(at) && !hasBody(at)), values };
}

function isArrowAt(textAt: TextAt, at: number): boolean {
  return textAt(at) === '=' && textAt(at + 1) === '>';
}

function isAssigned(textAt: TextAt, at: number): boolean {
  return textAt(at + 1) === '=' && textAt(at + 2) !== '=' && textAt(at + 2) !== '>';
}

/** Pairs the brackets, and finds the names that are declared by a parameter list or a destructuring pattern. */
function findPatterns(length: number, textAt: TextAt, uses: ReadonlySet<number>) {
  const closers = new Map<number, number>();
  const bound: number[][] = [];
  const unbound: number[] = [];
  const open: { readonly at: number; readonly unbound: number }[] = [];
  for (let at = 0; at < length; at += 1) {
    if (uses.has(at)) unbound.push(at);
    if (/^[([{]$/.test(textAt(at))) open.push({ at, unbound: unbound.length });
    const start = /^[)\]}]$/.test(textAt(at)) ? open.pop() : undefined;
    if (start === undefined) continue;
    closers.set(start.at, at);
    if (isPattern(textAt, start.at, at)) bound.push(unbound.splice(start.unbound));
  }
  return { bound: new Set(bound.flat()), closers };
}

function isPattern(textAt: TextAt, start: number, end: number): boolean {
  const before = textAt(start - 1);
  if (textAt(end) !== ')') return DECLARES.test(before) || (before === ',' && isAssigned(textAt, end));
  return isArrowAt(textAt, end + 1) || (textAt(end + 1) === '{' && !STATEMENTS.test(before));
}

// Finds the tools that OpenClaw runs for a call: by the name that it repairs, through `tool_call`, or from a program.

import { namesOfTool } from '../../../core/call/tool-name.ts';
import { isMap } from '../../../core/common/plain-value.ts';
import type { JsonObject } from '../json/json.ts';
import { namesIn } from './free-names.ts';
import { ModelProgram, type Reference } from './program-calls.ts';
import type { ToolCall } from './tool-dialect.ts';

type InnerCall = Pick<ToolCall, 'names' | 'args'>;

const ALIASES: ReadonlyMap<string, string> = new Map([
  ['bash', 'exec'],
  ['apply-patch', 'apply_patch'],
  ['cron', 'automations'],
]);

/** What models put before a name. The names of OpenClaw's own wrappers begin like that too. */
const PREFIX = /^(?:functions?|tools?(?!_(?:call|search|describe)))[_-]?/;

/** The names of a tool that a model calls directly. OpenClaw runs `exec` for `Bash`, and `write` for `functions.write:0`. */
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
 * The call that `tool_call` makes. The arguments are below `args` or `input`, or beside the name, or each is written as
 * `args.NAME`. If they are beside it, OpenClaw takes whichever selector names a tool that it has. So each then counts.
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

/** OpenClaw also takes a call that is wrapped once more. */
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

/** The calls of `tool_search_code`, each `openclaw.tools.call(ID, ARGS)`. Undefined if a tool is not named by a literal. */
export function callsOfBridge(source: string): readonly InnerCall[] | undefined {
  const program = new ModelProgram(source);
  const calls = program.referencesTo('openclaw').map(({ path, values }): readonly InnerCall[] | undefined => {
    if (/^openclaw\.tools\.(?:search|describe)$/.test(path.join('.'))) return [];
    const [id] = values;
    if (path.join('.') !== 'openclaw.tools.call' || typeof id !== 'string') return undefined;
    return [{ names: namesOfSelected(id), args: argsAt(values, 1) }];
  });
  return hidesNames(program) ? undefined : allOf(calls);
}

/** The globals of code mode that are no tools, apart from those with a capital letter. */
const HELPERS: ReadonlySet<string> = new Set(
  `catalog clearTimeout console decodeURI decodeURIComponent encodeURI encodeURIComponent escape isFinite isNaN json log
  parseFloat parseInt phase results setTimeout skills text unescape yield_control`.split(/\s+/),
);

/**
 * The calls of a program in code mode, where each tool is a global function, or `MCP.SERVER.TOOL`. Undefined if it
 * calls a tool that it does not name, such as a result of `catalog.search`.
 */
export function callsOfCodeMode(source: string): readonly InnerCall[] | undefined {
  const program = new ModelProgram(source);
  const { free, values } = namesIn(program.tokens);
  const usesCatalog = program.referencesTo('catalog').length > 0;
  if (hidesNames(program) || (usesCatalog && callsValue(program, values))) return undefined;
  return allOf(free.map((at) => callsOfGlobal(program.referenceAt(at))));
}

function callsOfGlobal({ path, values }: Reference): readonly InnerCall[] | undefined {
  const [name = '', server, tool] = path;
  const args = argsAt(values, 0);
  if (name === 'MCP') {
    if (path.includes('$api')) return [];
    return server === undefined || tool === undefined ? undefined : [{ names: mcpNames(server, tool), args }];
  }
  if (name === 'namespaces') return undefined;
  if (HELPERS.has(name) || /^[A-Z]/.test(name)) return [];
  const own = name === 'agents' ? 'sessions_spawn' : name;
  // Code mode writes `_` for the `-` in a name.
  const names = [...new Set([own, own.replaceAll('_', '-')])];
  return [{ names, args: path.length === 1 ? args : undefined }];
}

/** Code mode has the names of MCP in camel case, so each way in which the server may spell them counts. */
function mcpNames(server: string, tool: string): readonly string[] {
  const spellings = (name: string): string[] => [
    ...['_', '-'].map((mark) => name.replaceAll(/(?<=[a-z\d])(?=[A-Z])/g, mark).toLowerCase()),
    name,
  ];
  const ids = spellings(server).flatMap((each) => spellings(tool).map((own) => `${each}__${own}`));
  return [...new Set(ids.flatMap(namesOfSelected))];
}

/** Whether it calls a variable, or the result of an expression. */
function callsValue({ tokens }: ModelProgram, values: ReadonlySet<string>): boolean {
  return tokens.some(({ kind, text }, at) => {
    if (kind === 'string' || tokens[at + 1]?.text !== '(') return false;
    const isMember = tokens[at - 1]?.text === '.';
    return isMember ? /^(?:call|apply|bind)$/.test(text) : values.has(text) || /^(?:\)|\]|\?\.)$/.test(text);
  });
}

/** Whether it can reach a global without spelling its name. */
function hidesNames({ tokens }: ModelProgram): boolean {
  return tokens.some(
    ({ kind, text }) => kind !== 'string' && /^(?:globalThis|this|eval|Function|\\)$/.test(text),
  );
}

function argsAt(values: Reference['values'], at: number): InnerCall['args'] {
  const given = at < values.length ? values[at] : {};
  return isMap(given) ? given : undefined;
}

function allOf(calls: readonly (readonly InnerCall[] | undefined)[]): readonly InnerCall[] | undefined {
  return calls.every((each) => each !== undefined) ? calls.flat() : undefined;
}

// The tools through which an agent calls other tools. A call inside one is allowed or withheld together with it.

import { namesOfTool } from '../../../core/call/tool-name.ts';
import { isMap } from '../../../core/common/plain-value.ts';
import type { JsonObject } from '../json/json.ts';
import { callsOfProgram } from './program-calls.ts';
import type { ToolCall } from './tool-dialect.ts';

export type InnerCall = Pick<ToolCall, 'names' | 'args'>;

/** Finds the calls in a wrapper's arguments. Undefined if it surely makes a call that cannot be read. */
type Unwrap = (args: ToolCall['args']) => readonly InnerCall[] | undefined;

const WRAPPERS: ReadonlyMap<string, Unwrap> = new Map<string, Unwrap>([
  // Codex: a program in JavaScript.
  [
    'exec',
    (args) =>
      callsOfProgram(typeof args?.input === 'string' ? args.input : '').map((call) => ({
        names: namesOfTool(call.name),
        args: call.args,
      })),
  ],
  // OpenClaw: one call by name. It repairs broken JSON, and then runs the call.
  ['tool_call', (args) => args && callsOfSelector(withSelector(args))],
]);

/** The calls that this one makes; none unless it is a wrapper's. Undefined if they cannot be read. */
export function innerCallsOf({ names: [name = ''], args }: InnerCall): readonly InnerCall[] | undefined {
  const unwrap = WRAPPERS.get(name);
  return unwrap === undefined ? [] : unwrap(args);
}

const SELECTORS = ['id', 'toolId', 'name'];
const DOTTED = 'args.';

/** OpenClaw also takes a call that is wrapped once more. */
function withSelector(given: JsonObject): JsonObject {
  const { args, input, ...others } = given;
  const nested = args ?? input;
  return isMap(nested) && !SELECTORS.some((key) => Object.hasOwn(given, key))
    ? { ...others, ...nested }
    : given;
}

/**
 * The arguments are below `args` or `input`, or beside the name, or each is written as `args.NAME`. If they are beside
 * it, OpenClaw takes whichever selector names a tool that it has. So each then counts.
 */
function callsOfSelector(given: JsonObject): readonly InnerCall[] {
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
      names: namesOfSelected(String(given[selector]).trim()),
      args: isMap(own) ? { ...Object.fromEntries(dotted), ...own } : undefined,
    };
  });
}

/** An id is `SOURCE:GROUP:NAME`, or a name alone. The name of an MCP tool is `SERVER__TOOL`. */
function namesOfSelected(id: string): readonly string[] {
  const name = id.slice(id.lastIndexOf(':') + 1);
  const [, server, tool] = /^(?!mcp_)(.+?)__(.+)$/.exec(name) ?? [];
  return tool === undefined ? namesOfTool(name) : [...namesOfTool(tool, server), name];
}

// Wrapper tools, through which an agent calls other tools. A nested call is allowed or withheld together with its
// wrapper.

import type { Call } from '../../../core/call/call.ts';
import { namesOfTool } from '../../../core/call/tool-name.ts';
import { textOf, toArguments } from '../json/json.ts';
import { callsOfBridge, callsOfCodeMode, callsOfSelector, namesInOpenClaw } from './openclaw-calls.ts';
import type { OpenClawCall } from './openclaw-request.ts';
import { callsOfProgram } from './program-calls.ts';
import type { ToolCall } from './tool-dialect.ts';

/** A call to decide. */
export type NamedCall = Pick<ToolCall, 'names' | 'args'> &
  Pick<Call, 'isWrapper' | 'mayRepeat'> & {
    /** Whether the only argument is a program whose calls are all decided separately. */
    readonly isProgram?: boolean;
  };

type Wrapper = {
  /** Finds the calls nested in the wrapper's arguments. */
  unwrap(args: ToolCall['args']): Omit<Unwrapped, 'outer'>;
  /** The rules that apply to the wrapper itself. */
  readonly rules: 'all' | 'named' | 'none';
};

const WRAPPERS: ReadonlyMap<string, Wrapper> = new Map<string, Wrapper>([
  // Codex: the input is a JavaScript program.
  [
    'exec',
    {
      unwrap: (args) => {
        const { calls, hasUnnamed } = callsOfProgram(textOf(args?.input));
        return {
          inner: calls.map(({ name, ...call }) => ({ ...call, names: namesOfTool(name) })),
          hasUnnamed,
        };
      },
      rules: 'all',
    },
  ],
  // OpenClaw: the input is one call by name, or a program. OpenClaw repairs malformed JSON before it runs the call.
  // Qwen Code also uses the first form.
  [
    'tool_call',
    {
      unwrap: (args) => ({ inner: args && (callsOfDeferred(args) ?? callsOfSelector(args)) }),
      rules: 'named',
    },
  ],
  [
    'tool_search_code',
    { unwrap: (args) => ({ inner: args && callsOfBridge(textOf(args.code)) }), rules: 'named' },
  ],
]);

/** OpenClaw's `exec` in code mode. Rules for `exec` refer to the shell tool, which a program calls by the same name. */
const CODE_MODE: Wrapper = {
  unwrap: (args) => ({ inner: args && callsOfCodeMode(textOf(args.code).trim() || textOf(args.command)) }),
  rules: 'none',
};

/**
 * The wrapper for `exec` if the request does not indicate code mode. In that case `exec` may be the shell tool,
 * regardless of its arguments.
 */
const SHELL_OR_CODE_MODE: Wrapper = {
  unwrap: (args) => ({ inner: callsOfCodeMode(textOf(args?.code)) }),
  rules: 'all',
};

/** A tool in a model request or response, as its agent interprets it. */
export type Unwrapped = {
  /** The call itself; empty if no rule applies to it. */
  readonly outer: readonly NamedCall[];
  /** The nested calls. Undefined if they cannot be parsed. */
  readonly inner: readonly NamedCall[] | undefined;
  /** Whether a Codex program may make further calls, without naming their tools. */
  readonly hasUnnamed?: boolean;
};

/** Returns a call together with the calls nested in it. `openClaw` is undefined for all other agents. */
export function unwrap({ names: written, args }: NamedCall, openClaw?: OpenClawCall): Unwrapped {
  const names = openClaw === undefined ? written : namesInOpenClaw(written);
  const name = (openClaw && names.find((each) => WRAPPERS.has(each))) ?? names[0] ?? '';
  const ofExec = openClaw?.isInCodeMode ? CODE_MODE : SHELL_OR_CODE_MODE;
  const wrapper = name === 'exec' && openClaw !== undefined ? ofExec : WRAPPERS.get(name);
  if (wrapper === undefined) return { outer: [{ names, args }], inner: [] };
  const nested = wrapper.unwrap(args);
  // In other agents, a tool with the same name may not be a wrapper.
  const isWrapper = wrapper.rules === 'named' && (openClaw !== undefined || Boolean(nested.inner?.length));
  return {
    outer:
      wrapper.rules === 'none' ? [] : [{ names, args, isWrapper, isProgram: isOnlyProgram(args, nested) }],
    ...nested,
  };
}

/** Whether a tool may make calls of other tools, with some arguments. */
export function mayWrap(names: readonly string[]): boolean {
  return names.some((name) => WRAPPERS.has(name));
}

function isOnlyProgram(
  args: ToolCall['args'],
  { inner = [], hasUnnamed }: Omit<Unwrapped, 'outer'>,
): boolean {
  return hasUnnamed === false && inner.length > 0 && Object.keys(args ?? {}).length === 1;
}

/** Qwen Code calls a deferred tool with exactly a `name` and `arguments`. Undefined for any other form. */
function callsOfDeferred({
  name,
  arguments: args,
  ...others
}: NonNullable<ToolCall['args']>): NamedCall[] | undefined {
  if (typeof name !== 'string' || args === undefined || Object.keys(others).length > 0) return undefined;
  return [{ names: namesOfTool(name), args: toArguments(args) }];
}

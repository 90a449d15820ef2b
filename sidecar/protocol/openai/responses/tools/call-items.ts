// The item types with which a response asks the agent to run something.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { type JsonObject, mapOf, textOf, toArguments } from '../../../json/json.ts';
import { type ToolCall, UnreadableAnswer } from '../../../tool-calls/tool-dialect.ts';

type CallItem = {
  /** JSON text, or a value. */
  argumentsOf(item: JsonObject): unknown;
  /** The fields of an error result, besides type and call_id. */
  toFailure(error: string): JsonObject;
  /** Empty fields that replace the arguments; absent if the API accepts no call without real ones. */
  readonly blank?: JsonObject;
};

/** One transparent pixel: the result of a computer call can only be a picture. */
const NO_SCREEN =
  'data:image/png;base64,iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAQAAAC1HAwCAAAAC0lEQVR42mNkYAAAAAYAAjCB0C8AAAAASUVORK5CYII=';

const toOutput = (output: string): JsonObject => ({ output });

const CALL_ITEMS: ReadonlyMap<unknown, CallItem> = new Map<unknown, CallItem>([
  [
    'function_call',
    { argumentsOf: (item) => item.arguments, toFailure: toOutput, blank: { arguments: '{}' } },
  ],
  [
    'custom_tool_call',
    { argumentsOf: ({ input }) => ({ input }), toFailure: toOutput, blank: { input: '' } },
  ],
  ['local_shell_call', { argumentsOf: ({ action }) => action, toFailure: toOutput }],
  [
    'shell_call',
    {
      argumentsOf: ({ action }) => action,
      toFailure: (stderr) => ({
        output: [{ stdout: '', stderr, outcome: { type: 'exit', exit_code: 126 } }],
      }),
    },
  ],
  [
    'apply_patch_call',
    { argumentsOf: ({ operation }) => operation, toFailure: (output) => ({ status: 'failed', output }) },
  ],
  [
    'computer_call',
    {
      argumentsOf: ({ action, actions }) => action ?? { actions },
      toFailure: () => ({ output: { type: 'computer_screenshot', image_url: NO_SCREEN } }),
    },
  ],
]);

/** Whether a tool or call is a shell in one of the provider's containers. */
export function isHosted({ environment }: JsonObject): boolean {
  return textOf(mapOf(environment).type).startsWith('container');
}

export function isCall(item: JsonObject): boolean {
  return CALL_ITEMS.has(item.type) && !isHosted(item);
}

/** More than any model writes in one answer. */
const MAX_PROGRAM_LENGTH = 1_000_000;

export function toCall(part: JsonObject, index: number): ToolCall {
  const program = part.type === 'custom_tool_call' && part.name === 'exec' ? textOf(part.input) : '';
  if (program.length > MAX_PROGRAM_LENGTH)
    throw new UnreadableAnswer(`a program has more than ${MAX_PROGRAM_LENGTH} characters`);
  return { part, index, names: namesOf(part), args: argumentsOf(part) };
}

/** See `ToolCall.args`. An item that is not a call has no arguments. */
export function argumentsOf(item: JsonObject): ToolCall['args'] {
  return toArguments(CALL_ITEMS.get(item.type)?.argumentsOf(item));
}

/** The names of a tool or call. Codex puts the tools of an MCP server into the namespace `mcp__SERVER`. */
export function namesOf({ type, name, namespace }: JsonObject): string[] {
  const server = /^mcp__(.+?)(?:__)?$/.exec(textOf(namespace))?.[1];
  return namesOfTool(textOf(name) || textOf(type).replace(/_call$|_use_preview$/, ''), server);
}

export function toResult({ type, call_id, caller }: JsonObject, error: string): JsonObject {
  return { type: `${textOf(type)}_output`, call_id, caller, ...CALL_ITEMS.get(type)?.toFailure(error) };
}

export function toStored(call: JsonObject): JsonObject {
  return { ...call, ...CALL_ITEMS.get(call.type)?.blank };
}

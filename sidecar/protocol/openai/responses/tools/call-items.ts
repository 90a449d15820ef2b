// The output item types that ask the agent to run something.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { type JsonObject, textOf, toArguments } from '../../../json/json.ts';
import { type ToolCall, UnreadableResponse } from '../../../tool-calls/tool-dialect.ts';
import { isCall } from '../tool-types.ts';

type CallItem = {
  /** Returns the arguments, as JSON text or as a parsed value. */
  argumentsOf(item: JsonObject): unknown;
  /** The fields of an error result, besides call_id and the usual type. */
  toFailure(error: string): JsonObject;
  /**
   * Set if the API defines no error result. `toFailure` is then used only where a stored conversation requires a
   * result.
   */
  readonly lacksErrorResult?: true;
  /** Empty fields that replace the arguments. Absent if the API requires real arguments for this call type. */
  readonly blank?: JsonObject;
};

/** A single transparent pixel, used as the error result of a computer call, whose result must be an image. */
const NO_SCREEN =
  'data:image/png;base64,iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAQAAAC1HAwCAAAAC0lEQVR42mNkYAAAAAYAAjCB0C8AAAAASUVORK5CYII=';

const NO_VIDEO = { duration_seconds: 0, has_audio: false, height: 0, width: 0, source_fps: 0 };

const DONE_BY_CLIENT = { execution: 'client', status: 'completed' };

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
  [
    'tool_search_call',
    {
      argumentsOf: (item) => item.arguments,
      toFailure: () => ({ type: 'tool_search_output', ...DONE_BY_CLIENT, tools: [] }),
      blank: { arguments: {} },
    },
  ],
  ['video_read_call', { argumentsOf: ownFieldsOf, toFailure: (output) => ({ ...DONE_BY_CLIENT, output }) }],
  [
    'video_metadata_call',
    {
      argumentsOf: ownFieldsOf,
      toFailure: () => ({ execution: 'client', output: NO_VIDEO }),
      lacksErrorResult: true,
    },
  ],
]);

/** A call of an unknown type is assumed to follow the conventions of the others. */
const UNKNOWN_CALL: CallItem = {
  argumentsOf: (item) => item.arguments ?? ownFieldsOf(item),
  toFailure: toOutput,
  lacksErrorResult: true,
};

/** Extracts the arguments from a call type that stores them as top-level fields, next to its metadata. */
function ownFieldsOf({ type, id, call_id, status, execution, caller, ...fields }: JsonObject): JsonObject {
  return fields;
}

function formOf({ type }: JsonObject): CallItem {
  return CALL_ITEMS.get(type) ?? UNKNOWN_CALL;
}

/** Maximum length of a program that is parsed. No model writes this much in one response. */
const MAX_PROGRAM_LENGTH = 1_000_000;

export function toCall(part: JsonObject, index: number): ToolCall {
  const program = part.type === 'custom_tool_call' && part.name === 'exec' ? textOf(part.input) : '';
  if (program.length > MAX_PROGRAM_LENGTH)
    throw new UnreadableResponse(`a program has more than ${MAX_PROGRAM_LENGTH} characters`);
  const call = { part, index, names: namesOf(part), args: argumentsOf(part) };
  return formOf(part).lacksErrorResult ? { ...call, lacksErrorResult: true } : call;
}

/** Returns the arguments of a call (see `ToolCall.args`), or undefined if the item is not a call. */
export function argumentsOf(item: JsonObject): ToolCall['args'] {
  return toArguments(isCall(item) ? formOf(item).argumentsOf(item) : undefined);
}

/** The names of a tool or call. Codex puts the tools of an MCP server into the namespace `mcp__SERVER`. */
export function namesOf({ type, name, namespace }: JsonObject): string[] {
  const server = /^mcp__(.+?)(?:__)?$/.exec(textOf(namespace))?.[1];
  // The `video_read` tool also makes `video_metadata` calls.
  if (type === 'video_metadata_call') return ['video_metadata', 'video_read'];
  return namesOfTool(textOf(name) || textOf(type).replace(/_call$|_use_preview$/, ''), server);
}

export function toResult(call: JsonObject, error: string): JsonObject {
  const { type, call_id, caller } = call;
  return { type: `${textOf(type)}_output`, call_id, caller, ...formOf(call).toFailure(error) };
}

export function toStored(call: JsonObject): JsonObject {
  return { ...call, ...formOf(call).blank };
}

// Reads the earlier tool calls and tool results in a model request, in any API.

import { parseJsonText } from '../../../core/common/json-text.ts';
import { isMap, type JsonObject, listOf, mapOf } from '../json/json.ts';
import { historyOf, SYSTEM_ROLES } from './prompt-texts.ts';
import type { RequestDocument } from './request-document.ts';

const MODEL_ROLES: readonly unknown[] = ['assistant', 'model'];
/** The fields that hold images, signatures and ids, which a model does not read as text. */
const OPAQUE_FIELD = /^(?:type|role|image_url|inline_?[dD]ata|encrypted_\w+|(?:tool_(?:use|call)|call)_id)$/;

/** Bounds the work for the earlier calls of one request. */
const MAX_CALLS = 256;
const MAX_ARGUMENTS_LENGTH = 2 ** 16;

/** A tool call that the model made earlier in the conversation. */
export type EarlierCall = { readonly name: string; readonly args: JsonObject };

/** Yields every string that neither the system nor the model wrote, newest message first. */
export function* resultTextsOf(request: RequestDocument): Generator<string> {
  for (const message of historyOf(request)) {
    const queue = [...resultsIn(message)];
    for (const value of queue) {
      if (typeof value === 'string' || typeof value === 'number') yield String(value);
      else for (const child of childrenOf(value)) queue.push(child);
    }
  }
}

function childrenOf(value: unknown): readonly unknown[] {
  if (!isMap(value)) return listOf(value);
  if (value.type === 'base64') return [];
  return Object.entries(value).flatMap(([name, child]) => (OPAQUE_FIELD.test(name) ? [] : [child]));
}

/** The results of the tools that a provider runs are inside the model's own message or call. */
function resultsIn(message: JsonObject): readonly unknown[] {
  const { role, type, content, output, results } = message;
  if (SYSTEM_ROLES.includes(role) || type === 'reasoning') return [];
  if (hasTypeEnding(message, '_call')) return [output, results];
  if (!MODEL_ROLES.includes(role)) return [message];
  return listOf(content).filter((part) => hasTypeEnding(mapOf(part), '_result'));
}

function hasTypeEnding({ type }: JsonObject, ending: string): boolean {
  return typeof type === 'string' && type.endsWith(ending);
}

/** Returns the most recent tool calls. Arguments that cannot be read are empty. */
export function earlierCallsOf(request: RequestDocument): EarlierCall[] {
  const calls: EarlierCall[] = [];
  for (const message of historyOf(request)) {
    calls.push(
      ...callsIn(message)
        .slice(0, MAX_CALLS - calls.length)
        .map(toEarlierCall),
    );
    if (calls.length === MAX_CALLS) break;
  }
  return calls;
}

function toEarlierCall({ name, input, args, arguments: text }: JsonObject): EarlierCall {
  const isReadable = typeof text === 'string' && text.length <= MAX_ARGUMENTS_LENGTH;
  const given = input ?? args ?? (isReadable ? parseJsonText(text) : text);
  return {
    name: typeof name === 'string' ? name : '',
    // The input of a custom tool is text.
    args: typeof input === 'string' ? { input } : mapOf(given),
  };
}

function callsIn(message: JsonObject): JsonObject[] {
  const { role, type } = message;
  if (type === 'function_call' || type === 'custom_tool_call') return [message];
  if (!MODEL_ROLES.includes(role)) return [];
  return [message.tool_calls, message.content, message.parts]
    .flatMap(listOf)
    .map(mapOf)
    .map((part) => (part.type === 'tool_use' ? part : (part.function ?? part.functionCall ?? part.toolUse)))
    .filter(isMap);
}

// Reads the earlier tool calls and tool results in a message of a model request, in any API.

import { parseJsonText } from '../../../core/common/json-text.ts';
import { isMap, type JsonObject, listOf, mapOf } from '../json/json.ts';
import { type MessageText, messageTextOf } from './request-messages.ts';

const MODEL_ROLES: readonly unknown[] = ['assistant', 'model'];
/** The fields that hold images, signatures and ids, which a model does not read as text. */
const OPAQUE_FIELD = /^(?:type|role|image_url|inline_?[dD]ata|encrypted_\w+|(?:tool_(?:use|call)|call)_id)$/;

/** Longer arguments are not parsed. */
const MAX_ARGUMENTS_LENGTH = 2 ** 16;

/** A tool call that the model made earlier in the conversation. */
export type EarlierCall = { readonly name: string; readonly args: JsonObject };

/** Returns every string of a message that the model did not write. A system message counts as a whole. */
export function resultTextsOf(message: JsonObject): MessageText[] {
  const texts: MessageText[] = [];
  const queue = [...resultsIn(message)];
  for (const value of queue) {
    if (typeof value === 'string' || Buffer.isBuffer(value)) texts.push(value);
    else for (const child of childrenOf(value)) queue.push(child);
  }
  return texts;
}

function childrenOf(value: unknown): readonly unknown[] {
  if (!isMap(value)) return listOf(value);
  if (value.type === 'base64') return [];
  return Object.entries(value).flatMap(([name, child]) => (OPAQUE_FIELD.test(name) ? [] : [child]));
}

/** The results of the tools that a provider runs are inside the model's own message or call. */
function resultsIn(message: JsonObject): readonly unknown[] {
  const { role, type, content, output, results } = message;
  if (type === 'reasoning') return [];
  if (hasTypeEnding(message, '_call')) return [output, results];
  if (!MODEL_ROLES.includes(role)) return [message];
  return listOf(content).filter((part) => hasTypeEnding(mapOf(part), '_result'));
}

function hasTypeEnding({ type }: JsonObject, ending: string): boolean {
  return typeof type === 'string' && type.endsWith(ending);
}

/** Returns the names of the tools that a message calls. */
export function calledToolsOf(message: JsonObject): string[] {
  return callsIn(message).flatMap(({ name }) => messageTextOf(name) ?? []);
}

/** Returns the tool calls of a fully parsed message. Arguments that cannot be read are empty. */
export function earlierCallsOf(message: JsonObject): EarlierCall[] {
  return callsIn(message).map(toEarlierCall);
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

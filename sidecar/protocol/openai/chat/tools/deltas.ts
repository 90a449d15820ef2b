// Merges the deltas of a chat message, or of a call, into its non-streaming form.

import { isMap, type JsonObject, listOf, mapOf, textOf } from '../../../json/json.ts';

/** These fields are never split across deltas. Some servers repeat them in each delta, or give each delta a new id. */
const NEVER_SPLIT: ReadonlySet<string> = new Set(['role', 'id', 'type', 'format']);

/** The types of list items that are streamed in pieces. */
const SPLIT_ITEM = /^(text|thinking|reasoning\.(text|summary))$/;

export const CALL_FIELDS = ['tool_calls', 'function_call'];

export const THINKING_FIELDS = [
  'reasoning_content',
  'reasoning',
  'thinking',
  'reasoning_details',
  'thinking_blocks',
];

/** Returns the length of each thinking field in a message. See `ModelResponse.thinkingLengths`. */
export function thinkingLengthsOf(message: JsonObject): Record<string, number> {
  return Object.fromEntries(
    THINKING_FIELDS.map((field) => [field, (textOf(message[field]) || listOf(message[field])).length]),
  );
}

/**
 * Appends another response, or an Ollama stream line. Text, thinking and lists are concatenated; other fields are
 * replaced.
 */
export function addMessage(whole: Record<string, unknown>, message: JsonObject): void {
  for (const field in message)
    if (
      message[field] !== null &&
      field !== 'content' &&
      !THINKING_FIELDS.includes(field) &&
      !Array.isArray(whole[field])
    )
      delete whole[field];
  merge(whole, message, CALL_FIELDS);
}

/** Merges a delta into `whole` without mutating the event. */
export function merge(
  whole: Record<string, unknown>,
  delta: JsonObject,
  except: readonly string[] = [],
): void {
  for (const field in delta)
    if (field !== '__proto__' && !except.includes(field))
      whole[field] = joined(field, whole[field], delta[field]);
}

/** Returns the list with its streamed fragments merged. */
export function joinedItems(items: readonly unknown[]): readonly unknown[] {
  return items.reduce<readonly unknown[]>((list, item) => appended(list, [item]), []);
}

function merged(known: JsonObject, delta: JsonObject): JsonObject {
  const whole = { ...known };
  merge(whole, delta);
  return whole;
}

function joined(field: string, known: unknown, added: unknown): unknown {
  if (Array.isArray(known) || Array.isArray(added)) return appended(toList(known), toList(added));
  if (typeof added === 'string') {
    const isRepeated = NEVER_SPLIT.has(field) ? Boolean(known) : field === 'name' && known === added;
    return isRepeated ? known : textOf(known) + added;
  }
  return isMap(added) && isMap(known) ? merged(known, added) : (added ?? known);
}

/** Normalizes content to a list, because Mistral sends a list in some deltas and a string in others. */
function toList(value: unknown): readonly unknown[] {
  return textOf(value) ? [{ type: 'text', text: value }] : listOf(value);
}

/** The lists created in this file. No event references them, so they can be mutated in place. */
const OWN_LISTS = new WeakSet<readonly unknown[]>();

function appended(known: readonly unknown[], added: readonly unknown[]): unknown[] {
  const list = OWN_LISTS.has(known) ? (known as unknown[]) : [...known];
  OWN_LISTS.add(list);
  const [last, first] = [mapOf(list.at(-1)), mapOf(added[0])];
  const isSameItem = ['type', 'index', 'id'].every(
    (key) => (last[key] ?? first[key]) === (first[key] ?? last[key]),
  );
  // A signature ends an item. The index cannot be relied on, because OpenRouter may give every item the index 0.
  const continues = isSameItem && SPLIT_ITEM.test(textOf(first.type)) && list.length > 0 && !last.signature;
  if (continues) list[list.length - 1] = merged(last, first);
  for (const item of added.slice(continues ? 1 : 0)) list.push(item);
  return list;
}

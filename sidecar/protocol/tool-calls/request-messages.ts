// Lists the messages of a model request without parsing them. Most of a long conversation is the text of tool results,
// which is decoded only if a rule needs it.

import { parseJsonText } from '../../../core/common/json-text.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import { type JsonObject, mapOf } from '../json/json.ts';
import { scanAgain } from '../json/json-outline.ts';
import type { Item, JsonScan } from '../json/json-scan.ts';
import { fieldsOf, itemsOf } from './request-document.ts';

const SYSTEM_FIELDS = ['system', 'instructions', 'systemInstruction', 'system_instruction'];
/** The fields that hold the conversation. */
export const HISTORY_FIELDS = ['messages', 'input', 'contents', 'prompt'];

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;
/** A shorter value is parsed at once, which is faster than looking inside it. */
const MIN_SKIMMED_BYTES = 2_048;

/** A string of a message. A long one is left as its bytes in JSON. */
export type MessageText = string | Buffer;

/** One message or other item of a conversation. A part of a field such as `system` is a system message too. */
export type RequestMessage = {
  readonly bytes: Buffer;
  /** The same object in each request of one caller that repeats these bytes. Small requests have none. */
  readonly item: Item | undefined;
  /** Whether it is a part of the system prompt that has its own field. */
  readonly isField: boolean;
};

/** The messages of one request body, which must be a JSON object. */
export class RequestMessages {
  readonly #scan: JsonScan;

  constructor(body: Buffer) {
    this.#scan = scanAgain(body);
  }

  /** Yields the system prompt, and then the messages from the oldest to the newest. */
  *list(): Generator<RequestMessage> {
    const fields = new Map(fieldsOf(this.#scan.again()));
    for (const name of [...SYSTEM_FIELDS, ...HISTORY_FIELDS]) {
      const field = fields.get(name);
      if (field === undefined) continue;
      const isField = SYSTEM_FIELDS.includes(name);
      for (const bytes of field[0] === OPEN_ARRAY ? itemsOf(this.#scanOf(field)) : [field])
        yield { bytes, item: this.#scan.outline?.items?.get(this.#startOf(bytes)), isField };
    }
  }

  /** Parses a message, but leaves its long strings as bytes. A part of a system field has `isField`. */
  *skim({ bytes, isField }: RequestMessage): Steps<JsonObject> {
    const value = yield* this.#skim(bytes);
    return isField ? { role: 'system', content: value, isField } : toMessage(value);
  }

  *#skim(bytes: Buffer): Steps<unknown> {
    if (bytes.length < MIN_SKIMMED_BYTES) return parseJsonText(bytes.toString());
    if (bytes[0] === QUOTE) return bytes;
    const isArray = bytes[0] === OPEN_ARRAY;
    if (!isArray && bytes[0] !== OPEN_OBJECT) return undefined;
    const scan = this.#scanOf(bytes);
    const entries: [string | number, unknown][] = [];
    for (const [key, inner] of isArray ? [...itemsOf(scan)].entries() : fieldsOf(scan)) {
      entries.push([key, yield* this.#skim(inner)]);
      if (entries.length % 64 === 0) yield;
    }
    return isArray ? entries.map(([, value]) => value) : Object.fromEntries(entries);
  }

  #scanOf(part: Buffer): JsonScan {
    return this.#scan.again(this.#startOf(part));
  }

  #startOf({ byteOffset }: Buffer): number {
    return byteOffset - this.#scan.bytes.byteOffset;
  }
}

/** Returns an item of a conversation as an object. A plain string is a user message. */
export function toMessage(item: unknown): JsonObject {
  return typeof item === 'string' || Buffer.isBuffer(item) ? { role: 'user', content: item } : mapOf(item);
}

/** Returns the string that a value of a message is, or undefined if it is none. */
export function messageTextOf(value: unknown): string | undefined {
  const text = Buffer.isBuffer(value) ? parseJsonText(value.toString()) : value;
  return typeof text === 'string' ? text : undefined;
}

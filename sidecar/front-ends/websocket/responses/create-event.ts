// Represents a `response.create` event in two forms. The decision uses the form with the full history. The upstream
// receives the shortest form that it accepts.

import { type JsonObject, mapsOf } from '../../../protocol/json/json.ts';
import { RequestDocument } from '../../../protocol/tool-calls/request-document.ts';
import { NO_BYTES } from '../../../transport/http1/body-piece.ts';
import { EventFields, type ValueSpan } from '../event-fields.ts';
import type { StoredConversation } from './conversations.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const COMMA = Buffer.from(',');
const PREVIOUS = 'previous_response_id';

export class CreateEvent {
  /** The event as an agent would send it over HTTP. */
  readonly whole: Buffer;
  /**
   * The `previous_response_id` of the history that precedes the items known to the sidecar. See
   * `StoredConversation.root`.
   */
  readonly root: string;
  readonly #given: EventFields;
  /** The conversation that `whole` starts with. */
  readonly #earlier: StoredConversation | undefined;

  /** `earlier` is the conversation that the event continues. It is omitted if `whole` would exceed `maxBytes`. */
  constructor(given: EventFields, earlier: StoredConversation | undefined, maxBytes: number) {
    const isList = given.span('input') === undefined || itemsOf(given) !== undefined;
    const whole =
      earlier && isList ? withInput(given, earlier.root, [earlier.items, itemsOf(given)]) : undefined;
    const fits = whole !== undefined && whole.length <= maxBytes;
    this.#given = given;
    this.#earlier = fits ? earlier : undefined;
    this.whole = fits ? whole : given.bytes;
    this.root = this.#earlier?.root ?? (given.value(PREVIOUS).toString() || 'null');
  }

  /** Returns the conversation's items, with this response output appended. */
  itemsWith(output: readonly Buffer[]): Buffer {
    return joinItems([this.#earlier?.items, itemsOf(this.#given), ...output]);
  }

  /**
   * Returns the message to send upstream, and its model. `decided` is the `whole` event, possibly edited by the
   * sidecar. The history is omitted if the upstream already has it. A follow-up request always includes the history,
   * because the upstream keeps only its latest response.
   */
  toSent(decided: Buffer, isFollowUp: boolean): { readonly message: Buffer; readonly model: string } {
    const given = this.#given;
    const earlier = this.#earlier;
    const fields = decided === this.whole ? given : EventFields.of(decided);
    const model = fields?.text('model') ?? '';
    if (earlier === undefined) return { message: decided, model };
    // If the agent changed the model itself, forward its event unchanged.
    const hasModel = earlier.model === model || (earlier.model !== undefined && fields === given);
    if (fields === undefined || isFollowUp || !hasModel) return { message: toReplayed(decided), model };
    if (fields === given) return { message: given.bytes, model };
    const added = itemsAfter(earlier.items, itemsOf(fields) ?? NO_BYTES);
    const message = added && withInput(fields, JSON.stringify(earlier.id), [added]);
    return { message: message ?? toReplayed(decided), model };
  }
}

/** Returns the comma-separated input items, or undefined if the input is neither an array nor a string. */
function itemsOf(event: EventFields): Buffer | undefined {
  const input = event.value('input');
  if (input[0] === QUOTE)
    return Buffer.concat([Buffer.from('{"role":"user","content":'), input, Buffer.from('}')]);
  return listItems(input);
}

/** Returns the contents of a JSON array without its brackets, or undefined for any other value. */
export function listItems(value: Buffer): Buffer | undefined {
  if (value[0] !== OPEN_ARRAY) return undefined;
  const items = value.subarray(1, -1);
  return items.some((byte) => byte > 0x20) ? items : NO_BYTES;
}

/** Returns the items after the prefix `first`, or undefined if `items` does not start with it. */
function itemsAfter(first: Buffer, items: Buffer): Buffer | undefined {
  if (first.length === 0) return items;
  return first.equals(items.subarray(0, first.length)) ? items.subarray(first.length + 1) : undefined;
}

function joinItems(lists: readonly (Buffer | undefined)[]): Buffer {
  const parts: Buffer[] = [];
  for (const list of lists) if (list !== undefined && list.length > 0) parts.push(COMMA, list);
  return Buffer.concat(parts.slice(1));
}

/** Replaces the event's `previous_response_id` and `input`. All other bytes are preserved. */
function withInput(
  event: EventFields,
  previous: string,
  lists: readonly (Buffer | undefined)[],
): Buffer | undefined {
  const previousAt = event.span(PREVIOUS);
  if (previousAt === undefined) return undefined;
  const inputAt = event.span('input');
  const input = [Buffer.from(inputAt ? '[' : ',"input":['), joinItems(lists), Buffer.from(']')];
  const edits: [ValueSpan, Buffer[]][] = [
    [previousAt, [Buffer.from(previous)]],
    [inputAt ?? { start: previousAt.end, end: previousAt.end }, input],
  ];
  const parts: Buffer[] = [];
  let from = 0;
  for (const [{ start, end }, value] of edits.sort(([a], [b]) => a.start - b.start)) {
    parts.push(event.bytes.subarray(from, start), ...value);
    from = end;
  }
  return Buffer.concat([...parts, event.bytes.subarray(from)]);
}

/**
 * Prepares a full history for resending. Reasoning items that are neither stored nor encrypted cannot be sent back, so
 * they are removed, along with the ids that depend on them.
 */
function toReplayed(event: Buffer): Buffer {
  if (!event.includes('"reasoning"')) return event;
  const request = new RequestDocument(event);
  const isLost = (item: JsonObject): boolean => item.type === 'reasoning' && !item.encrypted_content;
  const input = request.get('store') === false ? mapsOf(request.get('input')) : [];
  if (!input.some(isLost)) return event;
  const withoutId = (item: JsonObject): JsonObject =>
    item.type === 'reasoning' || item.type === 'item_reference' ? item : { ...item, id: undefined };
  request.set('input', input.filter((item) => !isLost(item)).map(withoutId));
  return request.toBytes();
}

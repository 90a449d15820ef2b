// Tracks the progress of an MCP call's event stream. It reads the buffered bytes in place, so no event is stored twice.

import { type Fields, fieldValue } from '../http1/fields.ts';
import { parseJson } from '../protocol/json/json.ts';
import { MessageStream } from '../response/message-stream.ts';
import { type JsonMap, mapAt } from './exact-json.ts';
import { idOf, type McpId } from './message.ts';

/** An event ends with a line break followed by an empty line. */
const EVENT_ENDS = ['\n\n', '\n\r', '\r\r'];

const ID_LINE = /^id: ?(.{0,1024})$/gm;
const RETRY_LINE = /^retry: ?(\d{1,7})$/gm;

export class EventCursor {
  /** The id of the last complete event that had one; '' for none. */
  lastId = '';
  /** How long the server wants a client to wait before it resumes. */
  retryMs = 1_000;
  hasResult = false;
  readonly #callId: McpId;
  readonly #asked: (id: McpId, method: string) => void;
  /** Where the next event begins, and how far its end has been searched for. */
  #from = 0;
  #searched = 0;

  /** `asked` gets each request of the server. */
  constructor(callId: McpId, asked: (id: McpId, method: string) => void) {
    this.#callId = callId;
    this.#asked = asked;
  }

  /** `body` is all of the stream so far. Reads the events that are whole by now, and returns `hasResult`. Never throws. */
  advance(body: Buffer): boolean {
    const start = Math.max(this.#from, this.#searched - 1);
    const at = Math.max(...EVENT_ENDS.map((end) => body.subarray(start).lastIndexOf(end)));
    this.#searched = body.length;
    if (at < 0) return this.hasResult;
    const events = body.subarray(this.#from, start + at + 2);
    this.#from += events.length;
    const text = events.toString('latin1');
    for (const [, id = ''] of text.matchAll(ID_LINE)) this.lastId = id;
    for (const [, ms] of text.matchAll(RETRY_LINE)) this.retryMs = Number(ms);
    readMessages('events', events, (message) => this.#take(message));
    return this.hasResult;
  }

  /** Leaves the rest of `body` unread. */
  skip(body: Buffer): void {
    this.#from = body.length;
  }

  #take(message: JsonMap): void {
    const id = idOf(message);
    this.hasResult ||= isResponseTo(this.#callId, message);
    if (id !== undefined && typeof message.method === 'string') this.#asked(id, message.method);
  }
}

export function isEventStream(fields: Fields): boolean {
  return /^text\/event-stream/i.test(fieldValue(fields, 'content-type') ?? '');
}

/** Whether it is the result of the request with this id, or its error. */
export function isResponseTo(id: McpId, message: JsonMap): boolean {
  return message.id === id && (mapAt(message, 'result') ?? message.error) !== undefined;
}

/** Calls `take` with each message that is a JSON object, and its bytes. */
export function readMessages(
  form: 'json' | 'events',
  body: Buffer,
  take: (message: JsonMap, bytes: Buffer) => void,
): void {
  const read = (bytes: Buffer): Buffer => {
    const message = mapAt(parseJson(bytes));
    if (message !== undefined) take(message, bytes);
    return bytes;
  };
  const messages = new MessageStream(form, read, body.length);
  messages.push(body);
  messages.flush();
}

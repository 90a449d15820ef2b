// When Flyball runs a task, it acts as the MCP server's client. It handles the event stream as the specification
// requires (Streamable HTTP, revision 2025-11-25): it resumes a stream that ends before the result, replies to the
// server's requests, and closes a stream that stays open. Only the response to the call is kept.

import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { decodeResponse, toCoding } from '../protocol/content-encoding.ts';
import { eventEnds } from '../protocol/event-ends.ts';
import { readJson } from '../protocol/http/json-body.ts';
import { matchesId, type RpcId, readIds } from '../protocol/http/json-rpc.ts';
import { parseJson } from '../protocol/json/json.ts';
import { JsonScan } from '../protocol/json/json-scan.ts';
import { isEventStream, MessageStream } from '../protocol/response/edited-response.ts';
import { toNotAccepted } from '../tasks/task-protocol.ts';
import type { SendRequest, TaskOutcome } from '../tasks/task-request.ts';
import { type BufferedResponse, MAX_RESULT_BYTES } from '../transport/buffered-response.ts';
import { NO_BYTES } from '../transport/http1/body-piece.ts';
import { type Fields, fieldValue, withoutFields } from '../transport/http1/fields.ts';
import type { RequestHead } from '../transport/http1/head.ts';
import type { ResponseWriter, WholeResponse } from '../transport/http1/request-handler.ts';
import { type JsonMap, mapAt } from './message.ts';

/** The call whose response may have to be resumed. */
export type ResumableCall = { readonly id: RpcId; readonly head: RequestHead; readonly send: SendRequest };

/**
 * How long to wait for the server to end the stream after it has sent the result. If it ends the stream in time, the
 * connection can be reused.
 */
const LINGER_MS = 500;

const MIN_RETRY_MS = 100;

/** Maximum number of replies to server requests. It is bounded because each reply is an HTTP request. */
const MAX_REPLIES = 1_000;

const NO_CLIENT = {
  code: -32_601,
  message: 'the tool is running as a task, so it cannot send requests to the client',
};

/** Terminates a truncated event. */
const EVENT_END = Buffer.from('\n\n');

/** Receives a call's response and each resumed response, and writes them to `kept` as a single response. */
export class ResumableResponse implements ResponseWriter {
  keepsAlive = true;
  hasBegun = false;
  readonly #clock: Clock;
  readonly #call: ResumableCall;
  readonly #buffered: BufferedResponse;
  /** The position in the stream; undefined unless the response is an event stream. */
  #cursor: EventCursor | undefined;
  #onClose: (() => void) | undefined;
  #timer: Timer | undefined;
  #replies = 0;

  constructor(call: ResumableCall, kept: BufferedResponse, clock: Clock) {
    this.#clock = clock;
    this.#call = call;
    this.#buffered = kept;
    kept.on('close', () => {
      this.#timer?.cancel();
      this.#close();
    });
  }

  get isBehind(): boolean {
    return this.#buffered.isBehind;
  }

  on(event: 'close' | 'drain', listener: () => void): void {
    if (event === 'close') this.#onClose = listener;
    else this.#buffered.on(event, listener);
  }

  inform(): void {}

  flushHead(): void {}

  begin(status: number, fields: Fields, reason?: string): void {
    const isEvents = status === 200 && isEventStream(fields);
    this.hasBegun = true;
    if (this.#buffered.hasBegun) {
      if (!isEvents) this.#buffered.destroy();
      return;
    }
    if (isEvents) this.#cursor = new EventCursor(this.#call.id, (id, method) => this.#reply(id, method));
    this.#buffered.begin(status, isEvents ? withoutFields(fields, ['content-length']) : fields, reason);
  }

  write(data: Buffer): void {
    this.#buffered.write(data);
    if (this.#cursor?.hasResult !== false || !this.#buffered.isKeeping) return;
    if (this.#cursor.advance(this.#buffered.body))
      this.#timer = this.#clock.after(LINGER_MS, () => this.#buffered.end(NO_BYTES));
  }

  end(data: Buffer, trailers?: Fields): void {
    this.write(data);
    if (!this.#resume()) this.#buffered.end(NO_BYTES, trailers);
  }

  destroy(): void {
    if (this.#cursor?.hasResult) this.#buffered.end(NO_BYTES);
    else if (!this.#resume()) this.#buffered.destroy();
  }

  /** Schedules a request for the rest of the stream. Returns false if the stream cannot or need not be resumed. */
  #resume(): boolean {
    const cursor = this.#cursor;
    if (cursor === undefined || cursor.hasResult || cursor.lastId === '' || !this.#buffered.isKeeping)
      return false;
    const { head, send } = this.#call;
    const fields = [...withoutFields(head.fields, ['content-type']), 'last-event-id', cursor.lastId];
    this.#buffered.write(EVENT_END);
    cursor.skip(this.#buffered.body);
    queueMicrotask(() => this.#close());
    this.#timer?.cancel();
    this.#timer = this.#clock.after(Math.max(cursor.retryMs, MIN_RETRY_MS), () => {
      this.hasBegun = false;
      send({ ...head, method: 'GET', fields }, NO_BYTES, this);
    });
    return true;
  }

  #reply(id: RpcId, method: string): void {
    if (++this.#replies > MAX_REPLIES) return;
    const reply = { jsonrpc: '2.0', id, ...(method === 'ping' ? { result: {} } : { error: NO_CLIENT }) };
    this.#call.send(this.#call.head, Buffer.from(JSON.stringify(reply)));
  }

  #close(): void {
    const onClose = this.#onClose;
    this.#onClose = undefined;
    onClose?.();
  }
}

const ID_LINE = /^id: ?(.{0,1024})$/gm;
const RETRY_LINE = /^retry: ?(\d{1,7})$/gm;

/** Tracks the progress of a call's event stream. It reads the buffered bytes in place, so no event is stored twice. */
export class EventCursor {
  /** The id of the last complete event that had one; '' for none. */
  lastId = '';
  /** How long the server wants a client to wait before it resumes. */
  retryMs = 1_000;
  hasResult = false;
  readonly #callId: RpcId;
  readonly #onRequest: (id: RpcId, method: string) => void;
  /** The offset of the next event, and the offset at which the search for its end will continue. */
  #from = 0;
  #searched = 0;

  /** `onRequest` is called for each request from the server. */
  constructor(callId: RpcId, onRequest: (id: RpcId, method: string) => void) {
    this.#callId = callId;
    this.#onRequest = onRequest;
  }

  /** `body` is the entire stream so far. Reads any complete events and returns `hasResult`. Never throws. */
  advance(body: Buffer): boolean {
    const start = Math.max(this.#from, this.#searched - 1);
    const end = eventEnds(body.toString('latin1', start), '').at(-1);
    this.#searched = body.length;
    if (end === undefined) return this.hasResult;
    const events = body.subarray(this.#from, start + end);
    this.#from += events.length;
    const text = events.toString('latin1');
    for (const [, id = ''] of text.matchAll(ID_LINE)) this.lastId = id;
    for (const [, ms] of text.matchAll(RETRY_LINE)) this.retryMs = Number(ms);
    readMessages('events', events, (message, bytes) => this.#handleMessage(message, bytes));
    return this.hasResult;
  }

  /** Leaves the rest of `body` unread. */
  skip(body: Buffer): void {
    this.#from = body.length;
  }

  #handleMessage(message: JsonMap, bytes: Buffer): void {
    this.hasResult ||= isResponseTo(this.#callId, message);
    if (typeof message.method !== 'string') return;
    const [id] = readIds({ value: message, scan: new JsonScan(bytes) });
    if (id !== undefined) this.#onRequest(id, message.method);
  }
}

/** Whether the message is the result or error for the request with this id. */
function isResponseTo(id: RpcId, message: JsonMap): boolean {
  return matchesId(id, message) && (mapAt(message, 'result') ?? message.error) !== undefined;
}

/** Calls `take` for each message that is a JSON object, passing the parsed message and its bytes. */
function readMessages(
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

/** After these statuses, a client renews its token, scopes or session, and then resends the call. */
const DENYING = [401, 403, 404];

/** Derives a task's outcome from the MCP server's response. Never throws. */
export function toOutcome(id: RpcId, { status, fields, body }: WholeResponse): TaskOutcome {
  const decisionId = fieldValue(fields, 'flyball-decision') ?? '';
  const kept = ['content-type', 'application/json', 'flyball-decision', decisionId];
  // Some gateways compress responses regardless of Accept-Encoding.
  const plain = decodeResponse(
    toCoding(fieldValue(fields, 'content-encoding') ?? ''),
    body,
    MAX_RESULT_BYTES,
  );
  let outcome: TaskOutcome | undefined;
  readMessages(isEventStream(fields) ? 'events' : 'json', plain ?? body, (message, bytes) => {
    if (isResponseTo(id, message))
      outcome ??= outcomeOfMessage(message, { status, fields: kept, body: bytes });
  });
  if (outcome !== undefined) return outcome;
  if (status < 300) return { state: 'failed', executed: null, reason: 'UPSTREAM_BROKEN' };
  const response = { status, fields, body };
  return toNotAccepted(response, DENYING) ?? { state: 'tool_failed', executed: null, response };
}

function outcomeOfMessage(message: JsonMap, response: WholeResponse): TaskOutcome {
  const result = mapAt(message, 'result');
  if (readJson(response.body) === undefined)
    return { state: 'failed', executed: true, reason: 'RESULT_TOO_LARGE' };
  // The server needs more input. The client must resend the call with that input, under the same idempotency key.
  if (result?.resultType === 'input_required')
    return { state: 'failed', executed: false, reason: 'INPUT_REQUIRED' };
  return {
    state: result === undefined || result.isError === true ? 'tool_failed' : 'succeeded',
    executed: true,
    response,
  };
}

// Extracts task updates from an A2A response or stream event while it is being forwarded.

import { parseJsonText } from '../../core/common/json-text.ts';
import { isMap } from '../../core/common/plain-value.ts';
import { KeySearch } from '../protocol/json/key-search.ts';
import { SseEvents } from '../protocol/read-response/sse-events.ts';
import { isEventStream } from '../protocol/response/edited-response.ts';
import { MAX_RESULT_BYTES } from '../transport/buffered-response.ts';
import type { ResponseHead } from '../transport/http1/head.ts';
import { toId } from './request.ts';

/** Task states, as spelled in A2A 0.3. */
const STATES = [
  'submitted',
  'working',
  'input-required',
  'auth-required',
  'completed',
  'failed',
  'canceled',
  'rejected',
] as const;
export type RemoteState = (typeof STATES)[number];

export type A2aUpdate =
  | { readonly kind: 'task'; readonly id: string; readonly state: RemoteState }
  /** The agent has replied with a message instead of a task. */
  | { readonly kind: 'message' }
  /** `isTaskUnknown` is true for the JSON-RPC error TaskNotFound. */
  | { readonly kind: 'error'; readonly isTaskUnknown: boolean };

const TASK_NOT_FOUND = -32_001;

/**
 * Whether the agent is working on a task in this state. In any other state, the task has finished or is waiting for its
 * caller.
 */
export function isActive(state: RemoteState): boolean {
  return state === 'submitted' || state === 'working';
}

/** Whether this state is final, so that the task can never resume. */
export function isTerminal(state: RemoteState): boolean {
  return !isActive(state) && state !== 'input-required' && state !== 'auth-required';
}

/** Parses a response or event. Returns undefined for artifacts and non-A2A data. Never throws. */
export function readUpdate(bytes: Buffer): A2aUpdate | undefined {
  const value = parseJsonText(bytes.toString());
  if (!isMap(value)) return undefined;
  if (isMap(value.error)) return { kind: 'error', isTaskUnknown: value.error.code === TASK_NOT_FOUND };
  const result = isMap(value.result) ? value.result : value;
  const payload = [result.task, result.statusUpdate, result.status_update, result.message, result.msg].find(
    isMap,
  );
  return toUpdate(payload ?? result);
}

function toUpdate(payload: Readonly<Record<string, unknown>>): A2aUpdate | undefined {
  if (!isMap(payload.status))
    return typeof (payload.messageId ?? payload.message_id) === 'string' ? { kind: 'message' } : undefined;
  const id = toId(payload.taskId ?? payload.task_id ?? payload.id);
  const state = toState(payload.status.state);
  return id === undefined || state === undefined ? undefined : { kind: 'task', id, state };
}

/**
 * Accepts both `input-required` and `TASK_STATE_INPUT_REQUIRED`. The 0.3 HTTP+JSON binding uses the spelling CANCELLED.
 */
function toState(value: unknown): RemoteState | undefined {
  if (typeof value !== 'string') return undefined;
  const name = value.replace('TASK_STATE_', '').replace('LLED', 'LED').replace('_', '-').toLowerCase();
  return STATES.find((state) => state === name);
}

/**
 * Only events that contain one of these keys are parsed. This skips artifact chunks, which make up most of a long
 * stream.
 */
const UPDATE_KEYS = ['state', 'error', 'messageId', 'message_id'].map((key) => new KeySearch(key));

/** Reads task updates from a response body. Messages larger than MAX_RESULT_BYTES are ignored. */
export class UpdateReader {
  readonly #seen: (update: A2aUpdate) => void;
  /** The SSE parser; undefined if the body is a single message. */
  readonly #events: SseEvents | undefined;
  /** The body so far, or the data of a long event. */
  #pieces: Buffer[] = [];
  #bytes = 0;

  constructor({ fields }: ResponseHead, seen: (update: A2aUpdate) => void) {
    this.#seen = seen;
    // The buffer behind an event chunk may be reused after the callback returns.
    this.#events = isEventStream(fields)
      ? new SseEvents((piece) => this.#bufferPiece(Buffer.from(piece)))
      : undefined;
  }

  push(data: Buffer): void {
    const events = this.#events;
    if (events === undefined) this.#bufferPiece(data);
    else for (events.push(data); events.next();) this.#readEvent(events);
  }

  end(data: Buffer): void {
    this.push(data);
    if (this.#events === undefined) this.#readSaved();
    else if (this.#events.flush()) this.#readEvent(this.#events);
  }

  #bufferPiece(piece: Buffer): void {
    this.#bytes += piece.length;
    if (this.#bytes > MAX_RESULT_BYTES) this.#pieces = [];
    else this.#pieces.push(piece);
  }

  #readEvent({ isLong, bytes, start, end }: SseEvents): void {
    if (isLong) this.#readSaved();
    else this.#read(bytes, start, end);
  }

  #readSaved(): void {
    const message = Buffer.concat(this.#pieces.splice(0));
    this.#bytes = 0;
    this.#read(message, 0, message.length);
  }

  #read(bytes: Buffer, start: number, end: number): void {
    if (!UPDATE_KEYS.some((key) => key.find(bytes, start, end) >= 0)) return;
    const update = readUpdate(bytes.subarray(start, end));
    if (update !== undefined) this.#seen(update);
  }
}

// Represents one call on a WebSocket as an HTTP request, so that an `Exchange` can govern it like any other request.
// This class replaces both connections: it acts as the agent's request, and as the upstream's dispatcher.

import { httpStatusOf } from '../../../core/denial/deny-class.ts';
import type { Endpoint, HttpResponse, Protocol, Route } from '../../protocol/protocol.ts';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import {
  type Dispatcher,
  joinParts,
  type OutgoingRequest,
  type ResponseHandler,
  type Transfer,
} from '../../transport/http1/dispatcher.ts';
import { type Fields, fieldValue, NO_FIELDS, withoutFields } from '../../transport/http1/fields.ts';
import { IncomingBody } from '../../transport/http1/incoming-body.ts';
import type { ResponseWriter } from '../../transport/http1/request-handler.ts';
import { TransferError } from '../../transport/http1/transfer-error.ts';
import type { SocketRequest, StartExchange } from '../http/socket-front-end.ts';
import { messagesOf } from './event-frames.ts';
import type { SocketPeer } from './socket-peer.ts';

const UNMETERED: Route = { kind: 'unparsed', paid: true, isSession: true };

const EVENT_STREAM: Fields = ['content-type', 'text/event-stream'];

/** The WebSocket that a call runs on. */
export type CallSocket = {
  readonly request: SocketRequest;
  readonly upstream: SocketPeer;
  readonly start: StartExchange;
};

export interface SocketCallListener extends CallOutput {
  /** Sends the body of an allowed call. Called again for each follow-up request after withheld tool calls. */
  send(body: Buffer): void;
  /** Called once, when the call has ended. */
  ended(): void;
}

export class SocketCall implements Dispatcher, Transfer {
  readonly isOnSocket = true;
  /** Whether the call was allowed and sent upstream. */
  wasSent = false;
  /** Whether the upstream exceeded the idle timeout. */
  hasTimedOut = false;
  readonly #socket: CallSocket;
  readonly #listener: SocketCallListener;
  readonly #response: CallResponse;
  /** Set while an upstream response is pending. */
  #handler: ResponseHandler | undefined;
  #hasBegun = false;
  #isTimed = false;
  #isPaused = false;
  #hasAgentLeft = false;
  /** Whether the response is still being read for its usage, although the agent has left. */
  #isDraining = false;
  #idle: NodeJS.Timeout | undefined;
  #idleTimeoutMs = 0;

  constructor(socket: CallSocket, listener: SocketCallListener) {
    this.#socket = socket;
    this.#listener = listener;
    this.#response = new CallResponse(listener, () => {
      this.#isDraining = this.isRunning;
      if (!this.#isDraining) listener.ended();
    });
  }

  /** Whether the call was sent and its response has not ended. */
  get isRunning(): boolean {
    return this.#handler !== undefined;
  }

  /** Whether the running call has received an event. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /**
   * Submits the call for a decision. If `endpoint` is undefined, the call represents an unmetered session, which is
   * allowed to stay idle.
   */
  start(endpoint: Endpoint | undefined, sent: Buffer): void {
    const { messages, target, upstream } = this.#socket.request;
    const fields = withoutFields(messages.request.fields, ['content-encoding']);
    const request = { ...messages.request, method: 'POST', fields, framing: sent.length, upgrade: undefined };
    const body = IncomingBody.of(sent);
    const protocol: Protocol = {
      ...upstream.service.protocol,
      route: () => (endpoint === undefined ? UNMETERED : { kind: 'metered', endpoint }),
      toErrorEvent: (text) => INTERRUPTION + text,
    };
    this.#isTimed = endpoint !== undefined;
    this.#socket.start({ request, body, response: this.#response, connection: messages.connection }, target, {
      ...upstream,
      service: { ...upstream.service, protocol },
      host: undefined,
      dispatcher: this,
    });
  }

  /** Forwards part of the response, as server-sent events. `isLast` ends the response. */
  receive(frames: Buffer, isLast: boolean): void {
    const handler = this.#handler;
    if (handler === undefined) return;
    if (!this.#hasBegun) this.#begin(handler);
    this.#idle?.refresh();
    if (isLast) this.#detach()?.onEnd(frames, NO_FIELDS);
    else handler.onData(frames);
  }

  /** Reports that the upstream rejected the call before it started. `event` is forwarded to the agent. */
  reject(status: number, fields: Fields, event: Buffer): void {
    const handler = this.#detach();
    handler?.onHead({ status, reason: '', fields });
    handler?.onEnd(event, NO_FIELDS);
  }

  upstreamClosed(): void {
    this.#detach()?.onError(new TransferError('CONNECTION_CLOSED'));
  }

  agentClosed(): void {
    this.#hasAgentLeft = true;
    this.#response.close();
  }

  dispatch({ body, headMs, idleTimeoutMs }: OutgoingRequest, handler: ResponseHandler): Transfer {
    this.#handler = handler;
    this.#hasBegun = false;
    this.#idleTimeoutMs = idleTimeoutMs;
    if (this.#hasAgentLeft || !this.#socket.upstream.isOpen) {
      queueMicrotask(() => this.upstreamClosed());
      return this;
    }
    this.#allowSilence(headMs);
    this.wasSent = true;
    handler.onSent();
    this.#listener.send(body instanceof IncomingBody ? NO_BYTES : joinParts(body));
    return this;
  }

  destroy(): Promise<void> {
    return Promise.resolve();
  }

  pause(): void {
    if (this.#handler === undefined) return;
    this.#isPaused = true;
    this.#socket.upstream.pauseDelivery(this);
  }

  resume(): void {
    this.#isPaused = false;
    this.#socket.upstream.resumeDelivery(this);
  }

  /** Aborts the call by closing the socket, because that is the only method that every upstream supports. */
  abort(): void {
    if (this.#detach() !== undefined) this.#listener.breakOff();
  }

  #begin(handler: ResponseHandler): void {
    this.#hasBegun = true;
    this.#allowSilence(this.#idleTimeoutMs);
    handler.onHead({ status: 200, reason: '', fields: EVENT_STREAM });
  }

  #allowSilence(durationMs: number): void {
    clearTimeout(this.#idle);
    if (this.#isTimed) this.#idle = setTimeout(() => this.#timeOut(), durationMs).unref();
  }

  #timeOut(): void {
    if (this.#isPaused) {
      this.#idle?.refresh();
      return;
    }
    this.hasTimedOut = true;
    this.#detach()?.onError(new TransferError('RESPONSE_TIMEOUT'));
    this.#listener.breakOff();
  }

  #detach(): ResponseHandler | undefined {
    const handler = this.#handler;
    this.#handler = undefined;
    clearTimeout(this.#idle);
    this.resume();
    if (this.#isDraining && handler !== undefined) queueMicrotask(() => this.#listener.ended());
    return handler;
  }
}

/**
 * Marks the denial body that is sent when the sidecar interrupts a response. No server-sent event starts with this prefix.
 */
const INTERRUPTION = 'interrupted: ';
const INTERRUPTED = httpStatusOf({ class: 'FORBIDDEN', reason: 'INTERRUPTED' });

/** Receives the output of one call. */
interface CallOutput {
  /** Delivers an event to the agent. */
  deliver(event: Buffer): void;
  /** Called when the sidecar denies or interrupts the call. */
  deny(denial: HttpResponse): void;
  /** Called when the response cannot be completed, so the socket must close. */
  breakOff(): void;
}

// Adapts the HTTP response that an `Exchange` writes to WebSocket messages.

/**
 * A response writer that emits WebSocket messages. It never signals backpressure, because the socket handles
 * backpressure from the agent for all of its calls.
 */
class CallResponse implements ResponseWriter {
  keepsAlive = true;
  readonly isBehind = false;
  readonly #output: CallOutput;
  readonly #afterClose: () => void;
  #head: { readonly status: number; readonly fields: Fields } | undefined;
  #isOver = false;
  #onClose: (() => void) | undefined;

  constructor(output: CallOutput, afterClose: () => void) {
    this.#afterClose = afterClose;
    this.#output = output;
  }

  get hasBegun(): boolean {
    return this.#head !== undefined;
  }

  on(event: 'close' | 'drain', listener: () => void): void {
    if (event === 'close') this.#onClose = listener;
  }

  begin(status: number, fields: Fields): void {
    this.#head = { status, fields };
  }

  write(data: Buffer): void {
    if (this.#isOver || data.length === 0) return;
    for (const event of messagesOf(data)) this.#output.deliver(event);
  }

  /** An error body arrives in a single chunk. An upstream's error is already formatted as an event. */
  end(data: Buffer): void {
    if (this.#isOver) return;
    const { status = 200, fields = [] } = this.#head ?? {};
    if (fieldValue(fields, 'flyball-origin') === 'flyball')
      this.#output.deny({ status, headers: toHeaders(fields), body: data.toString() });
    else if (data.toString('latin1', 0, INTERRUPTION.length) === INTERRUPTION)
      this.#output.deny({
        status: INTERRUPTED,
        headers: [],
        body: data.toString('utf8', INTERRUPTION.length),
      });
    else if (status >= 300) this.#output.deliver(data);
    else this.write(data);
    this.close();
  }

  destroy(): void {
    if (!this.#isOver) this.#output.breakOff();
    this.close();
  }

  /** Ends the call. If its response is still in progress, the call is settled as if its client had disconnected. */
  close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    queueMicrotask(() => {
      this.#onClose?.();
      this.#afterClose();
    });
  }

  inform(): void {
    // A socket has no informational responses.
  }

  flushHead(): void {
    // A call on a socket has no headers to flush.
  }
}

function toHeaders(fields: Fields): HttpResponse['headers'] {
  return fields.flatMap((name, at) =>
    at % 2 === 0 && !name.startsWith('content-') ? [[name, fields[at + 1] ?? ''] as const] : [],
  );
}

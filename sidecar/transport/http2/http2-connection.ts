// A client connection that speaks HTTP/2 without TLS (RFC 9113, 3.3), as the AWS SDK for JavaScript does. Its streams
// become the same `Messages` as the requests of HTTP/1.1.

import { performServerHandshake, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { METHODS } from '../../../lib/runtime/node-http.ts';
import { NO_BYTES } from '../http1/body-piece.ts';
import { fieldValue, sizeOf } from '../http1/fields.ts';
import { declaredFraming, type RequestHead } from '../http1/head.ts';
import { IncomingBody } from '../http1/incoming-body.ts';
import type { HandedOverConnection, Handover, RequestFault } from '../http1/request-handler.ts';
import { StreamResponse } from './stream-response.ts';

/** Maximum concurrent streams. Beyond it, a client queues requests or opens another connection. */
const MAX_STREAMS = 256;
/** The flow control window. With the default of 64 KiB, a long prompt would take many round trips. */
const WINDOW_BYTES = 256 * 1_024;

const ignore = (): void => undefined;

export class Http2Connection implements HandedOverConnection {
  readonly #session: ServerHttp2Session;
  readonly #handover: Handover;
  readonly #idleTimer: NodeJS.Timeout;
  #openStreams = 0;

  /** `socket` is paused, and has been read up to the end of `handover.bytes`. */
  constructor(socket: Socket, handover: Handover) {
    const { maxHeadBytes, idleMs } = handover.bounds;
    const settings = {
      maxConcurrentStreams: MAX_STREAMS,
      // Node resets a stream without an error message if its headers exceed this size. HTTP/2 adds 32 bytes per field
      // when it computes the size. Whatever this setting is, Node closes the whole connection without an error message
      // if a single header exceeds 64 KiB after compression.
      maxHeaderListSize: 8 * maxHeadBytes,
      initialWindowSize: WINDOW_BYTES,
    };
    this.#handover = handover;
    socket.unshift(handover.bytes);
    const heads = { maxHeaderListPairs: maxHeadBytes / 4, maxSendHeaderBlockLength: 8 * maxHeadBytes };
    this.#session = performServerHandshake(socket, { settings, ...heads });
    this.#idleTimer = setTimeout(() => this.isIdle && socket.destroy(), idleMs).unref();
    socket.once('close', () => clearTimeout(this.#idleTimer));
    this.#session.on('error', ignore).on('stream', (stream, _headers, _flags, raw?: string[]) => {
      this.#serve(stream, raw ?? []);
    });
  }

  get isIdle(): boolean {
    return this.#openStreams === 0;
  }

  finish(): void {
    this.#session.close();
  }

  #serve(stream: ServerHttp2Stream, raw: readonly string[]): void {
    const { id, peer, handler, bounds } = this.#handover;
    // A stream reset by the client is treated like a closed connection in HTTP/1.1.
    const connection = { id, peer, isOpen: true };
    const request = toRequestHead(raw, stream.endAfterHeaders);
    let isDropped = false;
    const response = new StreamResponse(stream, () => {
      isDropped = true;
      stream.resume();
      return request?.framing !== 'chunked' && request?.expectation === undefined && !stream.readableEnded;
    });
    const fail = (fault: RequestFault): void => {
      connection.isOpen = false;
      response.fail(handler.onFault(fault, request));
    };
    const timer = setTimeout(() => fail('too-slow'), bounds.requestMs).unref();
    this.#openStreams += 1;
    stream.on('error', ignore).once('close', () => {
      connection.isOpen = false;
      clearTimeout(timer);
      this.#openStreams -= 1;
      this.#idleTimer.refresh();
    });
    if (request === undefined || sizeOf(raw) > bounds.maxHeadBytes) {
      fail(request === undefined ? 'malformed' : 'too-large');
      return;
    }
    const body = new IncomingBody(request, {
      sendContinue: () => response.inform(100, []),
      adjustFlow: () => (body.isFull && !isDropped ? stream.pause() : stream.resume()),
    });
    stream.on('data', (data: Buffer) => {
      if (connection.isOpen && !isDropped) body.push(data, false);
      if (body.isFull && !isDropped) stream.pause();
    });
    stream.once('end', () => {
      // Node also emits `end` for a body that the client aborted.
      if (stream.aborted || stream.closed || !connection.isOpen) return;
      clearTimeout(timer);
      if (!isDropped) body.push(NO_BYTES, true);
    });
    handler.onRequest({ request, body, response, connection });
  }
}

/**
 * Converts HTTP/2 headers to a request head, or returns undefined if they are malformed. Node has already validated the
 * names and values, and enforces the declared length.
 */
function toRequestHead(raw: readonly string[], hasNoBody: boolean): RequestHead | undefined {
  const pseudo = new Map<string, string>();
  const fields: string[] = [];
  for (let at = 0; at + 1 < raw.length; at += 2) {
    const [name = '', value = ''] = [raw[at], raw[at + 1]];
    if (name.startsWith(':')) pseudo.set(name, value);
    else if (name !== 'host' || !pseudo.has(':authority')) fields.push(name, value);
  }
  const [method = '', target = '', authority] = [':method', ':path', ':authority'].map((name) =>
    pseudo.get(name),
  );
  if (authority !== undefined) fields.push('host', authority);
  const framing = declaredFraming(fields) ?? (hasNoBody ? 0 : 'chunked');
  if (!METHODS.includes(method) || !/^[\x21-\x7e]+$/.test(target) || framing === 'malformed')
    return undefined;
  const expectation = fieldValue(fields, 'expect')?.toLowerCase();
  return {
    method,
    target,
    fields,
    framing,
    expectation,
    isHttp10: false,
    keepsAlive: true,
    upgrade: undefined,
  };
}

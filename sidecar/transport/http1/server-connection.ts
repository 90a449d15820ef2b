// One client connection. It serves one request at a time. Pipelined requests wait, unparsed, for the previous response.

import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { LocalPeer } from '../../../lib/runtime/sockets/local-peer.ts';
import { createBodyDecoder } from './body-decoder.ts';
import { type BodyDecoder, NO_BYTES } from './body-piece.ts';
import { NO_DEADLINE, type TimedConnection, uptimeMs } from './connection-set.ts';
import { type Fields, NO_FIELDS } from './fields.ts';
import { parseRequestHead, type RequestHead } from './head.ts';
import { HeadReader } from './head-reader.ts';
import { type BodySource, IncomingBody, READ_AHEAD_BYTES } from './incoming-body.ts';
import { MessageWriter } from './message-writer.ts';
import { OutgoingResponse, type ResponseSink, toHeadLines } from './outgoing-response.ts';
import type {
  HandedOverConnection,
  Messages,
  RequestFault,
  RequestHandler,
  ServerBounds,
} from './request-handler.ts';
import type { OpenSocket } from './socket-reads.ts';
import { switchSocket } from './switched-socket.ts';
import { flushBatch } from './write-batch.ts';

/**
 * After an early response, this much of the request is read and discarded. Closing with unread bytes causes a reset,
 * which may lose the response.
 */
const MAX_DROPPED_BYTES = 8 * 1_024 * 1_024;
/**
 * A body is fully drained if its declared length is at most this size. This ensures that the client receives an
 * out-of-memory denial.
 */
const MAX_DECLARED_BYTES = 32 * 1_024 * 1_024;
const MAX_DROPPING_MS = 2_000;

/** A margin added to the advertised idle timeout, in case a request is already in transit. */
const IDLE_MARGIN_MS = 1_000;

/** The HTTP/2 preface starts like a request head (RFC 9113, 3.4). */
const HTTP2_HEAD = 'PRI * HTTP/2.0\r\n\r\n';

export class ServerConnection implements TimedConnection, BodySource, ResponseSink {
  readonly socket: Socket;
  idleMs: number;
  deadlineMs: number;
  readonly #handler: RequestHandler;
  readonly #bounds: ServerBounds;
  readonly #named: { readonly id: number; readonly peer: LocalPeer; isOpen: boolean };
  readonly #heads: HeadReader;
  /** When the first byte of the request was read; undefined between requests. */
  #startMs: number | undefined;
  #current: (Messages & { readonly response: OutgoingResponse }) | undefined;
  /** Set while the request body is arriving. */
  #decoder: BodyDecoder | undefined;
  /** The bytes that arrived after the current request. */
  #pipelined = NO_BYTES;
  #isPaused = false;
  #isTunnel = false;
  /** The HTTP/2 connection, if the client speaks HTTP/2. */
  #http2: HandedOverConnection | undefined;
  /** Set once the connection has switched protocols. It receives all further bytes. */
  #receive: ((bytes: Buffer) => void) | undefined;

  constructor(open: OpenSocket, id: number, handler: RequestHandler, bounds: ServerBounds) {
    const socket = open(
      (bytes) => (this.#receive ? this.#receive(bytes) : this.#read(bytes)),
      () => this.#current?.body.room,
    );
    this.socket = socket;
    this.idleMs = bounds.idleMs;
    this.deadlineMs = uptimeMs() + bounds.headMs;
    this.#handler = handler;
    this.#bounds = bounds;
    this.#named = { id, peer: LocalPeer.of(socket), isOpen: true };
    this.#heads = new HeadReader(bounds.maxHeadBytes);
    const close = (): void => this.#close();
    // A client that half-closes cannot be distinguished from one that has disconnected. In a tunnel, the remote host
    // handles a half-close.
    socket.on('end', () => this.#isTunnel || close());
    socket.on('error', close).on('close', close);
    socket.on('drain', () => this.#current?.response.notify('drain'));
  }

  /** Whether no request is in progress. */
  get isIdle(): boolean {
    return this.#http2?.isIdle ?? (this.#current === undefined && !this.#heads.hasBegun);
  }

  /** Closes the connection after the current response, or now if there is none. */
  finish(): void {
    if (this.#http2?.isIdle === false) this.#http2.finish();
    else if (this.#current === undefined) this.socket.destroy();
    else this.#current.response.keepsAlive = false;
  }

  /** Lowers the timeout between requests, also for a wait that has begun. */
  limitIdleTime(idleMs: number): void {
    this.idleMs = Math.min(this.idleMs, idleMs);
    if (this.isIdle) this.deadlineMs = Math.min(this.deadlineMs, uptimeMs() + idleMs);
  }

  onDeadline(): void {
    if (this.isIdle || !this.socket.writable) this.socket.destroy();
    else this.#fail('too-slow');
  }

  sendContinue(): void {
    this.#current?.response.inform(100, NO_FIELDS);
  }

  adjustFlow(): void {
    const isFull = this.#pipelined.length > READ_AHEAD_BYTES || this.#current?.body.isFull === true;
    if (isFull === this.#isPaused) return;
    this.#isPaused = isFull;
    if (isFull) this.socket.pause();
    else this.socket.resume();
  }

  onWritten(): void {
    const body = this.#current?.body;
    if (body === undefined || body.isComplete || body.isWithheld) this.#next();
    else this.#drop(body);
  }

  #read(bytes: Buffer): void {
    if (!this.socket.writable) return;
    if (this.#current === undefined) this.#readHead(bytes);
    else if (this.#decoder !== undefined) this.#readBody(this.#decoder, this.#current.body, bytes);
    else this.#pipelined = Buffer.concat([this.#pipelined, bytes]);
    this.adjustFlow();
  }

  #readHead(bytes: Buffer): void {
    const read = this.#heads.read(bytes);
    if (read.kind === 'complete' && read.text === HTTP2_HEAD) void this.#startHttp2(read.rest);
    else if (read.kind === 'complete') this.#begin(parseRequestHead(read.text), read.rest);
    else if (read.kind !== 'incomplete') this.#fail(read.kind);
    else if (this.#heads.hasBegun) this.#allow(this.#bounds.headMs);
  }

  async #startHttp2(rest: Buffer): Promise<void> {
    const [handler, bounds] = [this.#handler, this.#bounds];
    if (handler.onHttp2 === undefined) {
      this.#fail('malformed');
      return;
    }
    this.socket.pause().removeAllListeners('data');
    const bytes = Buffer.concat([Buffer.from(HTTP2_HEAD), rest]);
    const { id, peer } = this.#named;
    try {
      this.#http2 = await handler.onHttp2(this.socket, { id, peer, bytes, handler, bounds });
      this.deadlineMs = NO_DEADLINE;
    } catch {
      // The client has disconnected meanwhile.
      this.socket.destroy();
    }
  }

  /** Sets the deadline to `durationMs` after the first byte of the request. */
  #allow(durationMs: number): void {
    this.#startMs ??= uptimeMs();
    this.deadlineMs = this.#startMs + durationMs;
  }

  #begin(request: RequestHead | undefined, rest: Buffer): void {
    if (request === undefined) {
      this.#fail('malformed');
      return;
    }
    const body = new IncomingBody(request, this);
    const messages = {
      request,
      body,
      response: new OutgoingResponse(this, request, body),
      connection: this.#named,
    };
    this.#current = messages;
    this.#decoder = createBodyDecoder(request.framing);
    this.#readBody(this.#decoder, body, rest);
    if (!this.#named.isOpen) return;
    if (!body.isComplete) this.#allow(this.#bounds.requestMs);
    const maySwitch =
      (request.upgrade !== undefined || request.method === 'CONNECT') && request.framing === 0;
    this.#handler.onRequest(maySwitch ? this.#withSwitches(messages) : messages);
  }

  #withSwitches(messages: Messages): Messages {
    return {
      ...messages,
      switchProtocols: (fields) => this.#switchProtocols(fields),
      handOver: (isHttp) => this.#handOver(isHttp),
    };
  }

  #handOver(isHttp: (first: Buffer) => boolean): Duplex {
    const { stream, receive } = switchSocket(this.socket, NO_BYTES);
    const early = this.#pipelined;
    const readFirst = (first: Buffer): void => {
      this.#receive = isHttp(first) ? undefined : receive;
      this.#isTunnel = this.#receive !== undefined;
      if (!this.#isTunnel) this.#release();
      (this.#receive ?? this.#read).call(this, first);
    };
    this.#receive = readFirst;
    this.#isTunnel = true;
    this.socket.allowHalfOpen = true;
    this.#pipelined = NO_BYTES;
    this.adjustFlow();
    flushBatch();
    // Deferred, so that the caller receives the stream first.
    if (early.length > 0) queueMicrotask(() => readFirst(early));
    return stream;
  }

  #switchProtocols(fields: Fields): Duplex {
    const { stream, receive } = switchSocket(this.socket, this.#pipelined);
    this.#receive = receive;
    this.#pipelined = NO_BYTES;
    flushBatch();
    stream.write(`${toHeadLines(101, fields)}\r\n`, 'latin1');
    return stream;
  }

  #readBody(decoder: BodyDecoder, body: IncomingBody, bytes: Buffer): void {
    const piece = decoder.read(bytes);
    if (piece.kind === 'last') {
      this.#decoder = undefined;
      this.#pipelined = piece.rest;
      this.#startMs = undefined;
      this.deadlineMs = NO_DEADLINE;
    }
    if (piece.kind === 'malformed') this.#fail('malformed');
    else body.push(piece.data, piece.kind === 'last');
  }

  #drop(body: IncomingBody): void {
    const isBounded = body.framing !== 'chunked' && body.framing <= MAX_DECLARED_BYTES;
    const maxBytesRead = isBounded ? Infinity : this.socket.bytesRead + MAX_DROPPED_BYTES;
    this.deadlineMs = uptimeMs() + MAX_DROPPING_MS;
    body.watch(() => {
      body.take();
      if (body.isComplete) this.#next();
      else if (this.socket.bytesRead > maxBytesRead) this.#close();
    });
  }

  /** After a request has ended, serves the next one or closes the connection. */
  #next(): void {
    if (this.#current?.response.keepsAlive !== true) {
      this.#close();
      return;
    }
    const bytes = this.#pipelined;
    this.#release();
    if (bytes.length > 0) this.#read(bytes);
  }

  /** Closes the connection. Sends an error response first, unless a response has already started. */
  #fail(fault: RequestFault): void {
    if (this.#current?.response.hasBegun !== true) {
      const { status, fields, body } = this.#handler.onFault(fault, this.#current?.request);
      new MessageWriter(this.socket, `${toHeadLines(status, fields)}connection: close\r\n\r\n`, false).write(
        body,
      );
    }
    this.#close();
  }

  /** Closes the connection. Written bytes are still flushed, within the idle timeout. */
  #close(): void {
    if (!this.#named.isOpen) return;
    this.#named.isOpen = false;
    flushBatch();
    this.socket.destroySoon();
    this.#release();
  }

  #release(): void {
    const response = this.#current?.response;
    this.#current = undefined;
    this.#pipelined = NO_BYTES;
    this.deadlineMs = uptimeMs() + this.idleMs + IDLE_MARGIN_MS;
    response?.notify('close');
  }
}

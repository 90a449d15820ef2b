// Replaces the gRPC library in a load generator. With the library, 10,000 sidecars need about a minute of CPU time to
// follow a change of owner. Real sidecars each have their own CPU for that, but simulated ones would run into their
// timeouts. A replica still gets one connection for each stream, the same messages, and the same pings.

import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { Client, status } from '@grpc/grpc-js';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import { CHANNEL_OPTIONS } from '../../lib/wire/channel.ts';
import {
  DATA,
  END_STREAM,
  frame,
  HEADERS,
  headersFrame,
  MESSAGE_HEAD_BYTES,
  messageFrame,
  openConnection,
  PING,
  RST_STREAM,
} from '../raw-http2.ts';

type Serialize = (request: unknown) => Buffer;
type Deserialize = (bytes: Buffer) => object;

const STREAM = 1;
const PING_FRAME = frame(PING, 0, 0, Buffer.alloc(8));

/** The trailer `grpc-status: 0` as it is first sent on a connection: a Huffman-coded name and a plain value. */
const STATUS_OK = Buffer.from('9acac8b21234da8f0130', 'hex');

/** Messages of this size, such as the list of owners, are usually the same for all sidecars. They are decoded once. */
const MIN_SHARED_BYTES = 400;
const decoded = new BoundedMap<object>(32);

/**
 * When a replica sends something to all sidecars, this process handles it in slices. Otherwise the sidecars that are
 * starting or shutting down would wait for all the others, which real ones never do.
 */
const SLICE_MS = 5;
const YOUNG_MS = 10_000;
let backlog: (() => void)[] = [];

function defer(action: () => void): void {
  if (backlog.push(action) === 1) setImmediate(runSlice);
}

function runSlice(): void {
  const endMs = performance.now() + SLICE_MS;
  let done = 0;
  while (done < backlog.length && performance.now() < endMs) backlog[done++]?.();
  backlog = backlog.slice(done);
  if (backlog.length > 0) setImmediate(runSlice);
}

/** Makes every gRPC client of this process use a `RawStream` for its bidirectional calls. */
export function useRawStreams(): void {
  Object.assign(CHANNEL_OPTIONS, {
    channelFactoryOverride: (target: string) => ({ getTarget: () => target, close: () => undefined }),
  });
  Object.assign(Client.prototype, {
    makeBidiStreamRequest(this: Client, path: string, serialize: Serialize, deserialize: Deserialize) {
      return new RawStream(this.getChannel().getTarget(), path, serialize, deserialize);
    },
  });
}

/** The part of grpc-js's `ClientDuplexStream` that sidecars use. It emits `data` and `status`. */
class RawStream extends EventEmitter {
  writable = true;
  readonly writableNeedDrain = false;
  readonly #socket: Socket;
  readonly #serialize: Serialize;
  readonly #deserialize: Deserialize;
  readonly #youngUntilMs = performance.now() + YOUNG_MS;
  #isEnding = false;
  #rest: Buffer = Buffer.alloc(0);
  #code = status.UNAVAILABLE;

  constructor(target: string, path: string, serialize: Serialize, deserialize: Deserialize) {
    super();
    this.#serialize = serialize;
    this.#deserialize = deserialize;
    this.#socket = openConnection(target, (type, flags, _, payload) => this.#receive(type, flags, payload));
    this.#socket.write(headersFrame(STREAM, target, path));
    const pings = setInterval(
      () => this.#socket.write(PING_FRAME),
      CHANNEL_OPTIONS['grpc.keepalive_time_ms'],
    );
    this.#socket.on('close', () => {
      clearInterval(pings);
      this.writable = false;
      this.#deliver(() => this.emit('status', { code: this.#code, details: 'the connection closed' }));
    });
  }

  write(request: unknown): void {
    this.#socket.write(messageFrame(STREAM, 0, this.#serialize(request)));
  }

  end(): void {
    this.#isEnding = true;
    if (this.writable) this.#socket.write(frame(DATA, END_STREAM, STREAM));
    this.writable = false;
  }

  cancel(): void {
    this.#socket.destroy();
  }

  #deliver(action: () => void): void {
    if (this.#isEnding || performance.now() < this.#youngUntilMs) action();
    else defer(action);
  }

  #receive(type: number, flags: number, payload: Buffer): void {
    if (type === DATA) this.#readMessages(payload);
    const isTrailers = type === HEADERS && (flags & END_STREAM) !== 0;
    if (isTrailers && payload.includes(STATUS_OK)) this.#code = status.OK;
    if (isTrailers || type === RST_STREAM) this.#socket.destroy();
  }

  #readMessages(payload: Buffer): void {
    let rest = this.#rest.length === 0 ? payload : Buffer.concat([this.#rest, payload]);
    while (rest.length >= MESSAGE_HEAD_BYTES) {
      const end = MESSAGE_HEAD_BYTES + rest.readUInt32BE(1);
      if (rest.length < end) break;
      const message = rest.subarray(MESSAGE_HEAD_BYTES, end);
      this.#deliver(() => this.emit('data', this.#decode(message)));
      rest = rest.subarray(end);
    }
    this.#rest = rest;
  }

  #decode(bytes: Buffer): unknown {
    if (bytes.length < MIN_SHARED_BYTES) return this.#deserialize(bytes);
    const key = bytes.toString('latin1');
    if (!decoded.has(key)) decoded.set(key, this.#deserialize(bytes));
    return decoded.get(key);
  }
}

// A gRPC client on a raw socket: unary calls of fixed methods, many at once on one connection. It implements just
// enough HTTP/2 to get a response (RFC 9113), and so costs its core a fraction of what a library would.

import { connect, type Socket } from 'node:net';

const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
const FRAME_HEAD_BYTES = 9;
const MESSAGE_HEAD_BYTES = 5;

// Frame types and flags.
const DATA = 0;
const HEADERS = 1;
const SETTINGS = 4;
const PING = 6;
const GOAWAY = 7;
const WINDOW_UPDATE = 8;
const END_STREAM = 1;
const END_HEADERS = 4;
const ACK = 1;

/** The connection's receive window. It is set only once, and is large enough for any benchmark run. */
const WINDOW_BYTES = 0x7f_00_00_00;

type Waiting = {
  message: Buffer | undefined;
  readonly resolve: (message: Buffer) => void;
  readonly reject: (error: Error) => void;
};

/** One connection. */
export class RawGrpcClient {
  readonly #socket: Socket;
  readonly #authority: string;
  readonly #heads = new Map<string, Buffer>();
  readonly #waiting = new Map<number, Waiting>();
  #rest: Buffer = Buffer.alloc(0);
  #nextStream = 1;

  /** `target` is HOST:PORT. */
  constructor(target: string) {
    const [host = '', port] = target.split(':');
    this.#authority = target;
    this.#socket = connect({ host, port: Number(port), noDelay: true });
    const window = Buffer.alloc(4);
    window.writeUInt32BE(WINDOW_BYTES);
    this.#socket.write(
      Buffer.concat([Buffer.from(PREFACE), frame(SETTINGS, 0, 0), frame(WINDOW_UPDATE, 0, 0, window)]),
    );
    this.#socket.on('data', (piece: Buffer) => this.#read(piece));
    this.#socket.on('error', () => this.#socket.destroy());
    this.#socket.on('close', () => this.#fail('the connection broke'));
  }

  /**
   * Calls a method, such as `/flyball.v1.LimitsService/Check`.
   *
   * @throws If the response contains no message.
   */
  call(path: string, message: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const stream = this.#nextStream;
      this.#nextStream += 2;
      this.#waiting.set(stream, { message: undefined, resolve, reject });
      const body = Buffer.alloc(MESSAGE_HEAD_BYTES + message.length);
      body.writeUInt32BE(message.length, 1);
      message.copy(body, MESSAGE_HEAD_BYTES);
      this.#socket.write(
        Buffer.concat([
          frame(HEADERS, END_HEADERS, stream, this.#headOf(path)),
          frame(DATA, END_STREAM, stream, body),
        ]),
      );
    });
  }

  close(): void {
    this.#waiting.clear();
    this.#socket.destroy();
  }

  #headOf(path: string): Buffer {
    let head = this.#heads.get(path);
    if (head === undefined) {
      // HPACK static table (RFC 7541, appendix A): 0x83 is `:method: POST` and 0x86 is `:scheme: http`. 4, 1 and 31 are
      // the indexes of the names of the following headers.
      head = Buffer.concat([
        Buffer.from([0x83, 0x86, 0x04]),
        text(path),
        Buffer.from([0x01]),
        text(this.#authority),
        Buffer.from([0x0f, 0x10]),
        text('application/grpc'),
        Buffer.from([0x00]),
        text('te'),
        text('trailers'),
      ]);
      this.#heads.set(path, head);
    }
    return head;
  }

  #read(piece: Buffer): void {
    let rest = this.#rest.length === 0 ? piece : Buffer.concat([this.#rest, piece]);
    while (rest.length >= FRAME_HEAD_BYTES) {
      const end = FRAME_HEAD_BYTES + rest.readUIntBE(0, 3);
      if (rest.length < end) break;
      this.#onFrame(rest.subarray(0, end));
      rest = rest.subarray(end);
    }
    this.#rest = rest;
  }

  #onFrame(received: Buffer): void {
    const type = received[3];
    const flags = received[4] ?? 0;
    const payload = received.subarray(FRAME_HEAD_BYTES);
    if (type === SETTINGS && flags !== ACK) this.#socket.write(frame(SETTINGS, ACK, 0));
    else if (type === PING && flags !== ACK) this.#socket.write(frame(PING, ACK, 0, payload));
    else if (type === GOAWAY) this.#fail('the server closes the connection');
    else if (type === DATA || type === HEADERS)
      this.#onAnswer(type, flags, received.readUInt32BE(5), payload);
  }

  #onAnswer(type: number, flags: number, stream: number, payload: Buffer): void {
    const waiting = this.#waiting.get(stream);
    if (waiting === undefined) return;
    if (type === DATA && payload.length >= MESSAGE_HEAD_BYTES) {
      // Messages are only a few hundred bytes, so each arrives in a single frame.
      waiting.message = Buffer.from(payload.subarray(MESSAGE_HEAD_BYTES));
    }
    if ((flags & END_STREAM) === 0) return;
    this.#waiting.delete(stream);
    if (waiting.message === undefined) waiting.reject(new Error('a call was refused'));
    else waiting.resolve(waiting.message);
  }

  #fail(reason: string): void {
    for (const { reject } of this.#waiting.values()) reject(new Error(reason));
    this.#waiting.clear();
  }
}

function frame(type: number, flags: number, stream: number, payload: Buffer = Buffer.alloc(0)): Buffer {
  const head = Buffer.alloc(FRAME_HEAD_BYTES);
  head.writeUIntBE(payload.length, 0, 3);
  head[3] = type;
  head[4] = flags;
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, payload]);
}

/** Encodes an uncompressed HPACK string literal (RFC 7541, section 5.2) of fewer than 127 bytes. */
function text(value: string): Buffer {
  return Buffer.concat([Buffer.from([value.length]), Buffer.from(value, 'latin1')]);
}

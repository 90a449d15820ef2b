// Just enough HTTP/2 (RFC 9113) for a gRPC client on a raw socket, which costs its core a fraction of what a library
// would. It ignores flow control, so it suits only small messages.

import { connect, type Socket } from 'node:net';

const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
const FRAME_HEAD_BYTES = 9;

/** The length of the prefix of a gRPC message. */
export const MESSAGE_HEAD_BYTES = 5;

// Frame types and flags.
export const DATA = 0;
export const HEADERS = 1;
export const RST_STREAM = 3;
const SETTINGS = 4;
export const PING = 6;
const WINDOW_UPDATE = 8;
export const END_STREAM = 1;
const END_HEADERS = 4;
const ACK = 1;

/** The receive window of the connection and of each stream. It is large enough for any benchmark run. */
const WINDOW = Buffer.from([0x7f, 0, 0, 0]);
const INITIAL_WINDOW_SIZE = Buffer.from([0, 4]);

const OPENING = Buffer.concat([
  Buffer.from(PREFACE),
  frame(SETTINGS, 0, 0, Buffer.concat([INITIAL_WINDOW_SIZE, WINDOW])),
  frame(WINDOW_UPDATE, 0, 0, WINDOW),
]);

export type FrameListener = (type: number, flags: number, stream: number, payload: Buffer) => void;

/** Connects to HOST:PORT. Acknowledges settings and pings, and passes all other frames on. An error closes the socket. */
export function openConnection(target: string, onFrame: FrameListener): Socket {
  const [host = '', port] = target.split(':');
  const socket = connect({ host, port: Number(port), noDelay: true });
  let rest: Buffer = Buffer.alloc(0);
  socket.write(OPENING);
  socket.on('error', () => socket.destroy());
  const handle = (received: Buffer): void => {
    const [type, flags] = [received.readUInt8(3), received.readUInt8(4)];
    const payload = received.subarray(FRAME_HEAD_BYTES);
    if (type !== SETTINGS && type !== PING) onFrame(type, flags, received.readUInt32BE(5), payload);
    else if (flags !== ACK) socket.write(frame(type, ACK, 0, type === PING ? payload : undefined));
  };
  socket.on('data', (piece: Buffer) => {
    rest = rest.length === 0 ? piece : Buffer.concat([rest, piece]);
    while (rest.length >= FRAME_HEAD_BYTES) {
      const end = FRAME_HEAD_BYTES + rest.readUIntBE(0, 3);
      if (rest.length < end) return;
      handle(rest.subarray(0, end));
      rest = rest.subarray(end);
    }
  });
  return socket;
}

/** The frame that starts a call of a method, such as `/flyball.v1.LimitsService/Check`. */
export function headersFrame(stream: number, authority: string, path: string): Buffer {
  // HPACK static table (RFC 7541, appendix A): 0x83 is `:method: POST` and 0x86 is `:scheme: http`. 4, 1 and 31 are the
  // indexes of the names of the following headers.
  const head = `\x83\x86\x04${text(path)}\x01${text(authority)}\x0f\x10${text('application/grpc')}\x00${text('te')}${text('trailers')}`;
  return frame(HEADERS, END_HEADERS, stream, Buffer.from(head, 'latin1'));
}

/** The frame with one gRPC message. */
export function messageFrame(stream: number, flags: number, message: Buffer): Buffer {
  const body = Buffer.allocUnsafe(MESSAGE_HEAD_BYTES + message.length);
  body[0] = 0;
  body.writeUInt32BE(message.length, 1);
  message.copy(body, MESSAGE_HEAD_BYTES);
  return frame(DATA, flags, stream, body);
}

export function frame(
  type: number,
  flags: number,
  stream: number,
  payload: Buffer = Buffer.alloc(0),
): Buffer {
  const bytes = Buffer.allocUnsafe(FRAME_HEAD_BYTES + payload.length);
  bytes.writeUIntBE(payload.length, 0, 3);
  bytes[3] = type;
  bytes[4] = flags;
  bytes.writeUInt32BE(stream, 5);
  payload.copy(bytes, FRAME_HEAD_BYTES);
  return bytes;
}

/** Encodes an uncompressed HPACK string literal (RFC 7541, section 5.2) of fewer than 127 bytes. */
function text(value: string): string {
  return String.fromCharCode(value.length) + value;
}

// Wraps a socket in a stream after it has switched from HTTP to another protocol. The socket reads into the shared
// buffer, so it emits no `data` events itself.

import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { flushAndDestroy, writeInBatch } from './write-batch.ts';

/**
 * A WebSocket writes each frame as two pieces. Up to this size, copying them into one buffer is cheaper than two
 * writes.
 */
const MAX_JOINED_BYTES = 16 * 1_024;

/** A socket after a protocol switch. Its owner must pass all bytes that it reads to `receive`. */
type SwitchedSocket = { readonly stream: Duplex; receive(bytes: Buffer): void };

/**
 * Wraps a socket in a stream that starts with `rest`, applies backpressure in both directions, and closes with the
 * socket. Strings are written as latin1.
 */
export function switchSocket(socket: Socket, rest: Buffer): SwitchedSocket {
  const stream = new Duplex({
    read: () => socket.resume(),
    decodeStrings: false,
    writev: (pieces, done) =>
      write(
        socket,
        pieces.map(({ chunk }) => chunk),
        () => done(),
      ),
    final: (done) => socket.end(() => done()),
    destroy: (error, done) => {
      flushAndDestroy(socket);
      done(error);
    },
  });
  const receive = (bytes: Buffer): void => {
    if (!stream.push(bytes)) socket.pause();
  };
  socket.on('end', () => stream.push(null)).on('close', () => stream.destroy());
  if (rest.length > 0) receive(rest);
  return { stream, receive };
}

/** A failed write closes the socket, and with it the stream. */
function write(socket: Socket, chunks: readonly (Buffer | string)[], written: () => void): void {
  if (chunks.reduce((sum, { length }) => sum + length, 0) <= MAX_JOINED_BYTES) {
    writeInBatch(socket, chunks.map((chunk) => chunk.toString('latin1')).join(''), written);
    return;
  }
  socket.cork();
  for (const [at, chunk] of chunks.entries())
    socket.write(chunk, 'latin1', at === chunks.length - 1 ? written : undefined);
  socket.uncork();
}

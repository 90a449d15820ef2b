// A stream on a socket that has left HTTP. The socket reads into the shared buffer, so it has no `data` events itself.

import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';

/** A WebSocket writes two pieces for each frame. Up to this size, a copy costs less than a write for each. */
const MAX_JOINED_BYTES = 16 * 1_024;

/** The owner of the socket must pass all bytes that it reads to `receive`. */
type SwitchedSocket = { readonly stream: Duplex; receive(bytes: Buffer): void };

/** The stream starts with `rest`, applies backpressure in both directions, and closes with the socket. */
export function switchSocket(socket: Socket, rest: Buffer): SwitchedSocket {
  const stream = new Duplex({
    read: () => socket.resume(),
    writev: (pieces, done) => {
      const chunks = joinShort(pieces.map(({ chunk }) => chunk));
      socket.cork();
      // A failed write closes the socket, and with it the stream.
      for (const [at, chunk] of chunks.entries())
        socket.write(chunk, at === chunks.length - 1 ? () => done() : undefined);
      socket.uncork();
    },
    final: (done) => socket.end(() => done()),
    destroy: (error, done) => {
      socket.destroy();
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

function joinShort(chunks: Buffer[]): Buffer[] {
  const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
  return chunks.length > 1 && bytes <= MAX_JOINED_BYTES ? [Buffer.concat(chunks, bytes)] : chunks;
}

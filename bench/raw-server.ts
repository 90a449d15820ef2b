// A minimal HTTP/1.1 server on a raw socket, for upstreams that send canned responses.

import type { Socket } from 'node:net';

const HEAD_END = Buffer.from('\r\n\r\n');
const NOTHING = Buffer.alloc(0);

export const LAST_CHUNK = Buffer.from('0\r\n\r\n');

export function toChunk(data: string | Uint8Array): Buffer {
  const bytes = Buffer.from(data);
  return Buffer.concat([Buffer.from(`${bytes.length.toString(16)}\r\n`), bytes, Buffer.from('\r\n')]);
}

/**
 * Calls `answer` after each complete request on a connection. Pipelining is not supported, because no benchmark client
 * uses it.
 */
export function serveRaw(socket: Socket, answer: (socket: Socket, head: string) => void): void {
  let held: Buffer = NOTHING;
  let head = '';
  let bodyLeft = 0;
  socket.setNoDelay(true);
  socket.on('error', () => socket.destroy());
  socket.on('data', (chunk: Buffer) => {
    if (head === '') {
      held = held.length === 0 ? chunk : Buffer.concat([held, chunk]);
      const headEnd = held.indexOf(HEAD_END);
      if (headEnd < 0) return;
      head = held.toString('latin1', 0, headEnd);
      const length = Number(/\r\ncontent-length: *(\d+)/i.exec(head)?.[1] ?? 0);
      bodyLeft = length - (held.length - headEnd - HEAD_END.length);
      held = NOTHING;
    } else bodyLeft -= chunk.length;
    if (bodyLeft > 0) return;
    answer(socket, head);
    head = '';
  });
}

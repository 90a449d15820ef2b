// Serves each sample's response at /NAME/..., as cheaply as ../upstream.ts does. With the argument `socket` it serves
// WebSockets instead. Exits when its standard input is closed.

import { createServer as createHttpServer } from 'node:http';
import { createServer, type Server, type Socket } from 'node:net';
import { WebSocketServer } from 'ws';
import { toServerFrames } from '../../sidecar/front-ends/websocket/server-frames.ts';
import { serveUntilStdinEnds } from '../pinned-main.ts';
import { LAST_CHUNK, serveRaw, toChunk } from '../raw-server.ts';
import { SAMPLES, type Sample } from './samples.ts';

/** Returns one buffer per chunk, so that each is written separately, as a provider does. */
function toWrites({ contentType, pieces }: Sample): Buffer[] {
  const head = (framing: string): Buffer =>
    Buffer.from(
      `HTTP/1.1 200 OK\r\ncontent-type: ${contentType}\r\n${framing}\r\nx-request-id: bench\r\n\r\n`,
    );
  if (pieces.length > 1) return [head('transfer-encoding: chunked'), ...pieces.map(toChunk), LAST_CHUNK];
  const body = Buffer.from(pieces[0] ?? '');
  return [Buffer.concat([head(`content-length: ${body.length}`), body])];
}

const WRITES = new Map(SAMPLES.map((sample) => [sample.name, toWrites(sample)]));

const nameIn = (text: string): string => /\/([\w-]+)/.exec(text)?.[1] ?? '';

function answer(socket: Socket, head: string): void {
  const writes = WRITES.get(nameIn(head));
  if (writes === undefined) socket.destroy();
  for (const bytes of writes ?? []) socket.write(bytes);
}

function toFrame(event: string | Uint8Array): string {
  const [, data = ''] = /^data: (.*)$/m.exec(String(event)) ?? [];
  return toServerFrames([{ data: Buffer.from(data), isBinary: false }]);
}

function createSocketServer(): Server {
  const onSockets = SAMPLES.filter(({ way }) => way === 'socket');
  const framesOf = new Map(onSockets.map(({ name, pieces }) => [name, pieces.map(toFrame)]));
  const server = createHttpServer({ noDelay: true });
  new WebSocketServer({ server }).on('connection', (socket, request) => {
    const frames = framesOf.get(nameIn(request.url ?? '')) ?? [];
    socket.on('error', () => socket.terminate());
    socket.on('message', () => {
      for (const frame of frames) request.socket.write(frame, 'latin1');
    });
  });
  return server;
}

serveUntilStdinEnds(
  process.argv[2] === 'socket' ? createSocketServer() : createServer((socket) => serveRaw(socket, answer)),
);

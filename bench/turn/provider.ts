// A mock provider that responds to each request with 300 words, in 30 writes a millisecond apart, and then a tool call.
// Exits when its standard input is closed.

import { createServer, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { serveUntilStdinEnds } from '../pinned-main.ts';
import { LAST_CHUNK, serveRaw, toChunk } from '../raw-server.ts';
import { TURN_APIS } from './apis.ts';
import { HISTORY_LOADS } from './history-loads.ts';
import { toWrites } from './workload.ts';

const BYTES_PER_TOKEN = 4;
const HEAD = Buffer.from(
  'HTTP/1.1 200 OK\r\ncontent-type: text/event-stream; charset=utf-8\r\ntransfer-encoding: chunked\r\n\r\n',
);

const ROUTES = [...HISTORY_LOADS, ...TURN_APIS].map((api) => ({ api, writes: toWrites(api).map(toChunk) }));

let answers = 0;

async function answer(socket: Socket, head: string): Promise<void> {
  const route = ROUTES.find(({ api }) => head.startsWith(`POST ${api.path}`));
  if (route === undefined) {
    socket.write('HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n');
    return;
  }
  const inputTokens = Math.ceil(Number(/\r\ncontent-length: *(\d+)/i.exec(head)?.[1]) / BYTES_PER_TOKEN);
  socket.write(Buffer.concat([HEAD, toChunk(route.api.opening(inputTokens))]));
  for (const words of route.writes) {
    socket.write(words);
    await pause(1);
  }
  socket.write(Buffer.concat([toChunk(route.api.closing(`call_${++answers}`, inputTokens)), LAST_CHUNK]));
}

serveUntilStdinEnds(createServer((socket) => serveRaw(socket, (_, head) => void answer(socket, head))));

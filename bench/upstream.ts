// A mock provider with minimal overhead: raw sockets, canned responses, and minimal HTTP/1.1.
//
// A path with `?pace=N` returns 50 server-sent events and a usage event, N milliseconds apart. Every other path returns
// a chat completion. Paced events carry their send time, so that a client can measure their latency. Exits when its
// standard input is closed.
// Run: node bench/upstream.ts

import { createServer, type Socket } from 'node:net';
import { serveUntilStdinEnds } from './pinned-main.ts';
import { LAST_CHUNK, serveRaw, toChunk } from './raw-server.ts';

/** The number of events in a stream, excluding the usage event. */
const EVENTS = 50;

const USAGE = { prompt_tokens: 260, completion_tokens: 50, total_tokens: 310 };

const COMPLETION = JSON.stringify({
  id: 'chatcmpl-bench',
  object: 'chat.completion',
  created: 1_767_225_600,
  model: 'gpt-4o-mini',
  choices: [
    {
      index: 0,
      message: { role: 'assistant', content: 'The governor keeps the engine at its speed. '.repeat(6) },
      finish_reason: 'stop',
    },
  ],
  usage: USAGE,
});

const PLAIN_ANSWER = Buffer.from(
  `HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: ${COMPLETION.length}\r\nx-request-id: bench\r\n\r\n${COMPLETION}`,
);
const STREAM_HEAD = Buffer.from(
  'HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\ntransfer-encoding: chunked\r\nx-request-id: bench\r\n\r\n',
);
const WORD = { index: 0, delta: { content: ' engine' }, finish_reason: null };
const WORD_EVENT = toEvent(0);
const USAGE_EVENT = toChunk(
  `data: ${JSON.stringify({ id: 'chatcmpl-bench', object: 'chat.completion.chunk', model: 'gpt-4o-mini', choices: [], usage: USAGE })}\n\ndata: [DONE]\n\n`,
);

/** An event with one word. Its send time is in a field that protocol parsers ignore. */
function toEvent(sentMicros: number): Buffer {
  return toChunk(
    `data: ${JSON.stringify({ id: 'chatcmpl-bench', object: 'chat.completion.chunk', model: 'gpt-4o-mini', sentMicros, choices: [WORD] })}\n\n`,
  );
}

function answer(socket: Socket, head: string): void {
  const pace = /^[^\r]*[?&]pace=(\d+)/.exec(head)?.[1];
  if (pace === undefined) {
    socket.write(PLAIN_ANSWER);
    return;
  }
  socket.write(STREAM_HEAD);
  if (pace === '0') {
    for (let i = 0; i < EVENTS; i++) socket.write(WORD_EVENT);
    socket.write(USAGE_EVENT);
    socket.write(LAST_CHUNK);
    return;
  }
  let sent = 0;
  const stop = (): void => clearInterval(timer);
  const timer = setInterval(() => {
    if (sent++ < EVENTS) {
      socket.write(toEvent(Number(process.hrtime.bigint() / 1_000n)));
      return;
    }
    stop();
    socket.off('close', stop);
    socket.write(Buffer.concat([USAGE_EVENT, LAST_CHUNK]));
  }, Number(pace));
  socket.once('close', stop);
}

serveUntilStdinEnds(createServer((socket) => serveRaw(socket, answer)));

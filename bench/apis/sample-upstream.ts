// Answers each sample at /NAME/..., and the sample of Responses on any WebSocket. Ends when its standard input ends.

import { createServer } from 'node:http';
import { WebSocketServer } from 'ws';
import { serveUntilStdinEnds } from '../pinned-main.ts';
import { RESPONSES, SAMPLES } from './samples.ts';

const BY_NAME = new Map(SAMPLES.map((sample) => [sample.name, sample]));
const EVENTS = RESPONSES.events.map((event) => JSON.stringify(event));

const server = createServer({ noDelay: true }, (request, response) => {
  const { contentType = '', pieces = [] } = BY_NAME.get(request.url?.split('/')[1] ?? '') ?? {};
  request.resume().once('end', () => {
    response.statusCode = pieces.length === 0 ? 404 : 200;
    response.setHeader('content-type', contentType);
    for (const piece of pieces.slice(0, -1)) {
      response.write(piece);
      // A packet for each piece, as a provider sends them.
      response.socket?.uncork();
    }
    response.end(pieces.at(-1));
  });
});
new WebSocketServer({ server }).on('connection', (socket) => {
  socket.on('error', () => socket.terminate());
  socket.on('message', () => {
    for (const event of EVENTS) socket.send(event);
  });
});
serveUntilStdinEnds(server);

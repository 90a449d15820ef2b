// One mock for all that a sidecar calls: the model APIs, an MCP server, an OpenTelemetry collector and a corporate proxy.
// With the files of a certificate and its key as arguments, it serves TLS. Exits when its standard input is closed.

import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { connect } from 'node:net';
import { type Duplex, pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { WebSocketServer } from 'ws';
import { EVENT_STREAM_TYPE } from '../../sidecar/protocol/bedrock/event-stream/frame.ts';
import { serveUntilStdinEnds } from '../pinned-main.ts';
import { MESSAGES } from '../turn/messages.ts';
import { RESPONSES } from '../turn/responses.ts';
import { FRESH_TOKENS, type TurnApi, toWrites } from '../turn/workload.ts';
import { CONVERSE, encodeFrames, splitEvents } from './converse.ts';
import { toEmbeddings } from './embeddings.ts';
import { GEMINI } from './gemini.ts';
import { QUESTIONS } from './questions.ts';
import { search } from './search-tool.ts';

const BYTES_PER_TOKEN = 4;
const JSON_TYPE = { 'content-type': 'application/json' };

type Route = (response: ServerResponse, body: Buffer) => unknown;

let [streams, traceExports] = [0, 0];

/** Returns a function that streams one response, in writes that are a millisecond apart. */
function createPlayer<Write>(api: TurnApi, encode: (events: string) => Write) {
  const words = toWrites(api).map(encode);
  return async (requestBytes: number, write: (events: Write) => void): Promise<void> => {
    const inputTokens = FRESH_TOKENS + Math.ceil(requestBytes / BYTES_PER_TOKEN);
    write(encode(api.opening(inputTokens)));
    for (const events of words) {
      write(events);
      await pause(1);
    }
    write(encode(api.closing(`call_${++streams}`, inputTokens)));
  };
}

function toStreamRoute(api: TurnApi): Route {
  const isFramed = api === CONVERSE;
  const play = createPlayer(api, isFramed ? encodeFrames : (events) => Buffer.from(events));
  return async (response, body) => {
    response.writeHead(200, { 'content-type': isFramed ? EVENT_STREAM_TYPE : 'text/event-stream' });
    await play(body.length, (events) => response.write(events));
    response.end();
  };
}

function sendJson(response: ServerResponse, json: string | Buffer, headers = {}): void {
  response.writeHead(200, { ...JSON_TYPE, 'content-length': Buffer.byteLength(json), ...headers }).end(json);
}

const bodies = new Map<string, Buffer>();

/** Sends the same JSON for each request to a URL. It is compressed if the request accepts that. */
function sendCached(response: ServerResponse, create: (url: string) => string): void {
  const { url = '', headers } = response.req;
  const isGzip = headers['accept-encoding']?.includes('gzip') ?? false;
  const body = bodies.getOrInsertComputed(`${url} ${isGzip}`, () => {
    const json = Buffer.from(create(url));
    return isGzip ? gzipSync(json) : json;
  });
  sendJson(response, body, isGzip ? { 'content-encoding': 'gzip' } : {});
}

/** The query says how many vectors to return. */
function sendEmbeddings(response: ServerResponse): void {
  sendCached(response, (url) => toEmbeddings(Number(/vectors=(\d+)/.exec(url)?.[1])));
}

function acceptTraces(response: ServerResponse): void {
  traceExports++;
  response.end();
}

/** Each key is a path, with or without its query. */
const ROUTES = new Map<string, Route>([
  ...[MESSAGES, RESPONSES, GEMINI, CONVERSE].map((api) => [api.path, toStreamRoute(api)] as const),
  ...Object.values(QUESTIONS).map(({ path, response: fields }): [string, Route] => [
    path,
    (response) => sendCached(response, () => JSON.stringify(fields)),
  ]),
  ['/v1/embeddings', sendEmbeddings],
  ['/mcp', (response, body) => sendJson(response, search(body.toString()))],
  ['/v1/traces', acceptTraces],
  ['/v1/metrics', (response) => response.end()],
  ['/trace-exports', (response) => response.end(`${traceExports}`)],
]);

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { url = '' } = request;
  const route = ROUTES.get(url) ?? ROUTES.get(url.replace(/\?.*/, ''));
  const body = await buffer(request);
  if (route === undefined) response.writeHead(404).end(`${url} not found`);
  else await route(response, body);
}

/** Whatever host is requested, the tunnel leads to loopback. */
function openTunnel({ url }: IncomingMessage, near: Duplex): void {
  const far = connect({ host: '127.0.0.1', port: Number(url?.split(':')[1]), noDelay: true });
  near.write('HTTP/1.1 200 OK\r\n\r\n');
  pipeline(near, far, near, () => undefined);
}

const [cert, key] = process.argv.slice(2).map((file) => readFileSync(file));
const server = cert === undefined ? createServer() : createTlsServer({ cert, key });
server.keepAliveTimeout = 0;
server.on('request', (request, response) => void respond(request, response).catch(() => response.destroy()));
server.on('connect', openTunnel);

const playOnSocket = createPlayer(RESPONSES, splitEvents);
new WebSocketServer({ server }).on('connection', (webSocket, { socket }) => {
  webSocket.on('error', () => webSocket.terminate());
  webSocket.on('message', (request: Buffer) => {
    void playOnSocket(request.length, (events) => {
      socket.cork();
      for (const { json } of events) webSocket.send(json);
      socket.uncork();
    });
  });
});

serveUntilStdinEnds(server);

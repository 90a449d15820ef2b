// A deterministic mock of the OpenAI, Anthropic and Gemini APIs and of HTTP tools. It records every call (meter.ts), so
// tests can check a proxy in front of it against what really arrived.

import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http';
import type { Duplex } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import { type Behaviour, DEFAULT_BEHAVIOUR, parseBehaviour } from './behaviour.ts';
import { ANONYMOUS, type Arrival, createMeter, type Meter, type MeterBooks, type OpenCall } from './meter.ts';
import { FIXED_MODEL } from './model.ts';
import { PRICES, type Price } from './prices.ts';
import type { Reply } from './reply.ts';
import type { Request } from './request.ts';
import { ResponseStore } from './response-store.ts';
import { answer, toError, toPathName } from './routes.ts';
import type { Script } from './script/script.ts';
import { type RecordedExchange, ScriptedModel } from './script/scripted-model.ts';
import type { Sleep } from './sink.ts';
import { transmit } from './transmission.ts';

/** A received request, for tests that inspect it or use it to choose the behaviour. */
export type ReceivedRequest = {
  readonly arrival: Arrival;
  readonly method: string;
  /** Path and query as received. */
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
};

/** The response to a call that the meter has recorded. The code that receives it must end the call. */
export type Answered = { readonly reply: Reply; readonly behaviour: Behaviour; readonly call: OpenCall };

/** A protocol upgrade request. `post` handles a body as if it were a POST with the same path and headers. */
export type Upgrade = {
  readonly request: IncomingMessage;
  readonly socket: Duplex;
  readonly head: Buffer;
  post(body: Buffer): Answered;
};

export type ProviderOptions = {
  /** The address of this machine to listen on; by default 127.0.0.1. */
  readonly host?: string;
  /** The port to listen on. The default, 0, picks a free port. */
  readonly port?: number;
  /** How to respond, either to all calls or per call. `x-provider-*` request headers take precedence. */
  readonly behaviour?: Partial<Behaviour> | ((request: ReceivedRequest) => Partial<Behaviour>);
  readonly prices?: readonly Price[];
  /**
   * Chooses the responses, in place of the fixed text. Histories are then checked as real providers do, and recorded.
   */
  readonly script?: Script;
  /** With a script: rejects thinking after a changed prefix, as Anthropic does for newer accounts and models. */
  readonly checksPrefix?: boolean;
  /** Handles WebSocket upgrades. If it is omitted, a handshake is treated like any other GET. */
  readonly onUpgrade?: (upgrade: Upgrade) => void;
  /** Waits for the delays of a behaviour; by default in real time. */
  readonly sleep?: Sleep;
};

export type Provider = {
  /** `http://HOST:PORT`; tools are below it at `/tools/<name>`. */
  readonly url: string;
  /** The value for OPENAI_BASE_URL. */
  readonly openaiBaseUrl: string;
  /** The value for ANTHROPIC_BASE_URL. */
  readonly anthropicBaseUrl: string;
  /** The value for GOOGLE_GEMINI_BASE_URL. */
  readonly geminiBaseUrl: string;
  readonly meter: Meter;
  /** Every request to the model so far, oldest first. Empty without a script. */
  readonly exchanges: readonly RecordedExchange[];
  /** The validation problems of all those requests. */
  problems(): readonly string[];
  /** Closes the port and every connection, whatever state it is in. Safe to call again. */
  close(): Promise<void>;
};

const MAX_BODY_BYTES = 64 * 1024 * 1024;
/**
 * The keep-alive timeout. It is longer than any test, so that an idle pooled connection is never closed just as a
 * caller reuses it.
 */
const KEEP_ALIVE_MS = 65_000;

const sleepInRealTime: Sleep = (waitMs, signal) => setTimeout(waitMs, undefined, { signal });

/**
 * Starts the mock. Besides the APIs, it serves `GET /meter` (MeterReport as JSON) and `POST /meter/reset`, which are
 * not metered.
 *
 * @throws If the port is in use.
 */
export async function createProvider(options: ProviderOptions = {}): Promise<Provider> {
  const { prices = PRICES, sleep = sleepInRealTime } = options;
  const scripted = options.script && new ScriptedModel(options.script, options.checksPrefix);
  const exchanges = scripted?.exchanges ?? [];
  const models = prices.map((price) => price.model);
  const shared = { models, responses: new ResponseStore(), generator: scripted ?? FIXED_MODEL };
  const startMs = performance.now();
  const meter = createMeter(prices, () => performance.now() - startMs);

  const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const path = (request.url ?? '/').split('?', 1)[0] ?? '/';
    if (path === '/meter' || path === '/meter/reset') {
      serveMeter(meter, `${request.method} ${path}`, response);
      return;
    }
    const call = meter.arrive(toAccount(request), toPathName(path), toTravel(request.headers));
    const gone = new AbortController();
    response.on('close', () => {
      gone.abort();
      call.end(response.writableFinished ? 'completed' : 'cut');
    });
    const body = await readBody(request);
    if (body === undefined) return;
    const { reply, behaviour } = decide(options, shared, { request, path, body, call });
    await transmit(reply, behaviour, { response, gone: gone.signal, sleep }, call);
  };

  const server = createServer({ keepAliveTimeout: KEEP_ALIVE_MS }, (request, response) => {
    serve(request, response).catch((cause: unknown) => {
      // A bug in the mock itself. Log it, so that it is not mistaken for an injected fault.
      console.error('mock provider:', cause);
      response.destroy();
    });
  });
  serveUpgrades(server, options, { meter, ...shared });
  const url = await listen(server, options);
  return {
    url,
    openaiBaseUrl: `${url}/v1`,
    anthropicBaseUrl: url,
    geminiBaseUrl: url,
    meter,
    exchanges,
    problems: () => exchanges.flatMap(({ problems }) => problems),
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
        server.emit('closing');
      }),
  };
}

/** Handles protocol upgrades. `closeAllConnections` skips upgraded connections, so the `closing` signal closes them. */
function serveUpgrades(
  server: Server,
  options: ProviderOptions,
  shared: Parameters<typeof decide>[1] & { readonly meter: MeterBooks },
): void {
  const { onUpgrade } = options;
  if (onUpgrade === undefined) return;
  const sockets = new Set<Duplex>();
  server.on('closing', () => {
    for (const socket of sockets) socket.destroy();
  });
  server.on('upgrade', (request, socket, head) => {
    const path = (request.url ?? '/').split('?', 1)[0] ?? '/';
    const post = (body: Buffer): Answered => {
      const call = shared.meter.arrive(toAccount(request), toPathName(path));
      const posted = { method: 'POST', url: request.url, headers: request.headers };
      return { ...decide(options, shared, { request: posted, path, body, call }), call };
    };
    sockets.add(socket.on('close', () => sockets.delete(socket)));
    onUpgrade({ request, socket, head, post });
  });
}

/** Resolves with the URL of the server. */
async function listen(server: Server, { host = '127.0.0.1', port = 0 }: ProviderOptions): Promise<string> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, host, resolve);
  });
  const address = server.address();
  if (address === null || typeof address === 'string')
    throw new Error('the mock provider has no TCP address');
  return `http://${host}:${address.port}`;
}

function toTravel({ 'x-sent-ms': sentMs }: IncomingHttpHeaders): Pick<Arrival, 'travelMs'> {
  return sentMs === undefined ? {} : { travelMs: Date.now() - Number(sentMs) };
}

/** Chooses the reply and its behaviour. A malformed `x-provider-*` header gets a plain 400. */
function decide(
  options: ProviderOptions,
  {
    models,
    responses,
    generator,
  }: Pick<Request, 'responses' | 'generator'> & { readonly models: readonly string[] },
  received: {
    readonly request: Pick<IncomingMessage, 'method' | 'url' | 'headers'>;
    readonly path: string;
    readonly body: Buffer;
    readonly call: OpenCall;
  },
): { readonly reply: Reply; readonly behaviour: Behaviour } {
  const { request, path, body, call } = received;
  const { method = 'GET', url = '/', headers } = request;
  const { arrival } = call;
  const chosen =
    typeof options.behaviour === 'function'
      ? options.behaviour({ arrival, method, url, headers, body })
      : options.behaviour;
  const parsed = parseBehaviour({ ...DEFAULT_BEHAVIOUR, ...chosen }, headers);
  const asked: Request = {
    number: arrival.number,
    method,
    path,
    query: new URLSearchParams(url.split('?', 2)[1]),
    anthropic: headers['anthropic-version'] !== undefined,
    google: headers['x-goog-api-key'] !== undefined,
    hasKey: arrival.account !== ANONYMOUS,
    body,
    responses,
    generator,
  };
  return parsed.kind === 'invalid'
    ? { reply: toError(asked, 400, parsed.problem), behaviour: DEFAULT_BEHAVIOUR }
    : { reply: answer(asked, parsed.behaviour, models), behaviour: parsed.behaviour };
}

function serveMeter(meter: Meter, route: string, response: ServerResponse): void {
  if (route === 'POST /meter/reset') meter.reset();
  const known = route === 'POST /meter/reset' || route === 'GET /meter';
  response.writeHead(known ? 200 : 405, { 'content-type': 'application/json' });
  response.end(JSON.stringify(known ? meter.report() : { error: 'use GET /meter or POST /meter/reset' }));
}

/** Returns the request's API key. Google also accepts the key in the query string. */
function toAccount({ headers, url = '' }: IncomingMessage): string {
  const bearer = /^Bearer (.+)$/i.exec(headers.authorization ?? '')?.[1];
  const key =
    headers['x-api-key'] ?? headers['x-goog-api-key'] ?? new URLSearchParams(url.split('?', 2)[1]).get('key');
  return bearer ?? (typeof key === 'string' ? key : ANONYMOUS);
}

/**
 * Reads the request body, or returns undefined if the caller disconnects early. A body over the size limit closes the
 * connection.
 */
async function readBody(request: IncomingMessage): Promise<Buffer | undefined> {
  const chunks: Buffer[] = [];
  let bodyBytes = 0;
  try {
    for await (const chunk of request) {
      const bytes = Buffer.from(chunk);
      bodyBytes += bytes.length;
      if (bodyBytes > MAX_BODY_BYTES) return undefined;
      chunks.push(bytes);
    }
  } catch {
    return undefined;
  }
  return Buffer.concat(chunks);
}

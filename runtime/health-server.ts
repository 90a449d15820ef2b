// The port for kubelet and Prometheus: /healthz, /readyz, /metrics, and nothing else for other machines. It listens on all
// addresses of the pod, so it takes no input but a path, and every wait on a client is short.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from './clock.ts';
import { closeServer } from './close-server.ts';
import { listen } from './listen.ts';
import { createServer } from './node-http.ts';
import { Problem } from './problem.ts';
import { requestProblem } from './request-problem.ts';
import { writeHostPort } from './setting-parsers.ts';

/** One thing that must hold before calls may come. */
export type ReadinessCheck = {
  readonly name: string;
  readonly ok: boolean;
  /** One plain sentence. */
  readonly detail: string;
  /** Reported only: the process is ready without it. */
  readonly advisory?: true;
};

export type HealthServerOptions = {
  readonly host: string;
  /** 0 asks the system for a free one. */
  readonly port: number;
  /** Ready when all are ok that are not advisory; called for each `/readyz`. */
  readonly readiness: () => readonly ReadinessCheck[];
  /** The text of `/metrics`. */
  readonly scrape: () => Promise<string>;
  /** What programs of this machine alone may read, by path: answered as JSON. A promise is waited for. */
  readonly views?: Readonly<Record<string, (query: URLSearchParams) => unknown>>;
  /** What they may tell this process to do, by path: sent with POST, without a body, and answered as JSON. */
  readonly actions?: Readonly<Record<string, (query: URLSearchParams) => Promise<unknown>>>;
  readonly clock: Clock;
  /** Told what went wrong behind an answer of 500, and of errors of the sockets. */
  readonly onError: (error: unknown) => void;
};

export type PrivateRoutes = Pick<HealthServerOptions, 'views' | 'actions'>;

/** The routes of all of them. */
export function joinRoutes(...all: readonly PrivateRoutes[]): PrivateRoutes {
  return {
    views: Object.fromEntries(all.flatMap(({ views = {} }) => Object.entries(views))),
    actions: Object.fromEntries(all.flatMap(({ actions = {} }) => Object.entries(actions))),
  };
}

export interface HealthServer {
  /** The port it listens on. */
  readonly port: number;
  /** Stops at once for idle connections and after `graceMs` for the others. Never rejects, never hangs. */
  close(graceMs: number): Promise<void>;
}

const MAX_CONNECTIONS = 128;
const MAX_HEADER_BYTES = 8 * 1_024;
const TIMEOUT_MS = 5_000;
/** A scrape is repeated to others for this many times as long as it took, so scraping costs at most a tenth of a core. */
const REUSE_FACTOR = 10;
/** And no longer than this: a scrape that took so long has waited, for a busy machine or for the library that the first one loads. */
const MAX_REUSE_MS = 1_000;

/** Listens before it resolves. Rejects with a Problem (UNAVAILABLE) when the address is taken or not ours. */
export async function createHealthServer(options: HealthServerOptions): Promise<HealthServer> {
  const { readiness } = options;
  const scrape = reuseWhileCheap(options.scrape, options.clock);
  const sources = { readiness, scrape, private: toPrivatePaths(options) };
  const server = createServer(
    {
      maxHeaderSize: MAX_HEADER_BYTES,
      headersTimeout: TIMEOUT_MS,
      requestTimeout: TIMEOUT_MS,
      keepAliveTimeout: TIMEOUT_MS,
      connectionsCheckingInterval: 1_000,
    },
    async (request, response) => {
      response.on('error', options.onError);
      const reply = await toReply(request, sources).catch((error: unknown): Reply => {
        options.onError(error);
        return refuse(500, 'this could not be read; the log says why');
      });
      // Whatever is wrong with a request, its connection may hold more of it; and a stopping server keeps none.
      if (reply.isDenial || !server.listening) response.setHeader('connection', 'close');
      send(response, reply);
    },
  );
  server.maxConnections = MAX_CONNECTIONS;
  // Whoever fills the port with idle connections loses them to the next probe of the kubelet.
  server.on('drop', () => server.closeIdleConnections());
  const port = await listen(server, options.host, options.port).catch((error: unknown) => {
    throw new Problem(
      'UNAVAILABLE',
      `cannot listen on ${writeHostPort(options)}: is the port taken or the address foreign?`,
      error,
    );
  });
  server.on('error', options.onError);
  return { port, close: (graceMs) => closeServer(server, graceMs) };
}

type Reply = {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
  /** True when the request was not one of those that we answer. */
  readonly isDenial: boolean;
  /** Methods that the path takes, with a status of 405. */
  readonly allow?: string;
};

/** For programs of this machine alone. */
type PrivatePath = { readonly methods: readonly string[]; answer(query: URLSearchParams): unknown };

type Sources = Pick<HealthServerOptions, 'readiness' | 'scrape'> & {
  readonly private: ReadonlyMap<string, PrivatePath>;
};

const READ = ['GET', 'HEAD'];

function toPrivatePaths({ views = {}, actions = {} }: HealthServerOptions): Sources['private'] {
  return new Map<string, PrivatePath>([
    ...Object.entries(views).map(([path, answer]) => [path, { methods: READ, answer }] as const),
    ...Object.entries(actions).map(([path, answer]) => [path, { methods: ['POST'], answer }] as const),
  ]);
}

const TEXT = 'text/plain; charset=utf-8';
const JSON_LINES = 'application/jsonl; charset=utf-8';
const JSON_TYPE = 'application/json; charset=utf-8';
const PROMETHEUS = 'text/plain; version=0.0.4; charset=utf-8';
const PATHS: readonly string[] = ['/healthz', '/readyz', '/metrics'];

async function toReply(request: IncomingMessage, { readiness, scrape, ...sources }: Sources): Promise<Reply> {
  const [path = '', query] = (request.url ?? '').split('?', 2);
  const own = sources.private.get(path);
  if (own === undefined && !PATHS.includes(path)) return refuse(404, `nothing here; try ${PATHS.join(', ')}`);
  const { methods } = own ?? { methods: READ };
  if (!methods.includes(request.method ?? ''))
    return { ...refuse(405, `only ${methods.join(' and ')}`), allow: methods.join(', ') };
  if (hasBody(request)) return refuse(400, 'no body is expected here');
  if (own !== undefined) return toPrivate(request, () => own.answer(new URLSearchParams(query)));
  if (path === '/healthz') return answer(200, TEXT, 'ok\n');
  if (path === '/metrics') return answer(200, PROMETHEUS, await scrape());
  return toReadinessReply(readiness());
}

function toReadinessReply(checks: readonly ReadinessCheck[]): Reply {
  const lines = checks.map((check) => `${JSON.stringify(check)}\n`).join('');
  return answer(checks.every(({ ok, advisory }) => ok || advisory) ? 200 : 503, JSON_LINES, lines);
}

async function toPrivate(request: IncomingMessage, read: () => unknown): Promise<Reply> {
  const { remoteAddress = '' } = request.socket;
  const isOwnProgram =
    /^(?:::ffff:)?127\.|^::1$/.test(remoteAddress) && requestProblem(request.rawHeaders) === undefined;
  return isOwnProgram ? answer(200, JSON_TYPE, `${JSON.stringify(await read())}\n`) : refuse(403, FOREIGN);
}

const FOREIGN = 'only for programs of this machine, which ask localhost or 127.0.0.1';

function answer(status: number, contentType: string, body: string): Reply {
  return { status, contentType, body, isDenial: false };
}

function refuse(status: number, sentence: string): Reply {
  return { status, contentType: TEXT, body: `${sentence}\n`, isDenial: true };
}

function hasBody(request: IncomingMessage): boolean {
  const length = request.headers['content-length'] ?? '0';
  return length !== '0' || request.headers['transfer-encoding'] !== undefined;
}

function send(response: ServerResponse, reply: Reply): void {
  response.setHeader('content-type', reply.contentType);
  response.setHeader('content-length', Buffer.byteLength(reply.body));
  response.setHeader('cache-control', 'no-store');
  if (reply.allow !== undefined) response.setHeader('allow', reply.allow);
  response.writeHead(reply.status);
  response.end(reply.body);
}

function reuseWhileCheap(scrape: () => Promise<string>, clock: Clock): () => Promise<string> {
  let last: { readonly text: string; readonly freshUntilMs: number } | undefined;
  return async () => {
    const startMs = clock.nowMs();
    if (last !== undefined && startMs < last.freshUntilMs) return last.text;
    const text = await scrape();
    const endMs = clock.nowMs();
    last = { text, freshUntilMs: endMs + Math.min((endMs - startMs) * REUSE_FACTOR, MAX_REUSE_MS) };
    return text;
  };
}

// The port for kubelet and Prometheus. Other machines get only /healthz, /readyz and /metrics. The server may listen on
// all addresses of the pod, so it takes no request bodies and has short timeouts.

import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from './clock.ts';
import { closeServer } from './close-server.ts';
import { listen } from './listen.ts';
import { createServer } from './node-http.ts';
import { Problem } from './problem.ts';
import { isFromOtherPage, requestProblem } from './request-problem.ts';
import { writeHostPort } from './setting-parsers.ts';
import {
  ACCOUNT_NOT_ALLOWED,
  type Accounts,
  describeOwner,
  LocalPeer,
  OWNER_ONLY,
} from './sockets/local-peer.ts';

/** One condition for the process to be ready. */
export type ReadinessCheck = {
  readonly name: string;
  readonly ok: boolean;
  /** A one-sentence explanation. */
  readonly detail: string;
  /** Whether the check is informational only and does not affect readiness. */
  readonly advisory?: true;
};

export type HealthServerOptions = {
  readonly host: string;
  /** The port to listen on. 0 picks a free port. */
  readonly port: number;
  /** Called for each `/readyz`. The process is ready if all checks that are not advisory are ok. */
  readonly readiness: () => readonly ReadinessCheck[];
  /** The text of `/metrics`. */
  readonly scrape: () => Promise<string>;
  /** GET routes for the owning account only, by path. The result is awaited and returned as JSON. */
  readonly views?: Readonly<Record<string, (query: URLSearchParams) => unknown>>;
  /** POST routes for the owning account only, by path. They take no body and return JSON. */
  readonly actions?: Readonly<Record<string, (query: URLSearchParams) => Promise<unknown>>>;
  /** The accounts that may use `views` and `actions` too. */
  readonly accounts?: Accounts | undefined;
  /** Resolves to a denial if a POST needs more than the owning account. */
  readonly denyAction?: ((action: ActionRequest) => Promise<RouteDenial | undefined>) | undefined;
  readonly clock: Clock;
  /** Called with the cause of each 500 response, and with socket errors. */
  readonly onError: (error: unknown) => void;
};

export type ActionRequest = {
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
};

/** `detail` is a sentence with the fix. */
export type RouteDenial = { readonly status: 401 | 403; readonly detail: string };

export type PrivateRoutes = Pick<HealthServerOptions, 'views' | 'actions'>;

export interface HealthServer {
  /** The port it listens on. */
  readonly port: number;
  /** Closes idle connections immediately and the others after `graceMs`. Never rejects, never hangs. */
  close(graceMs: number): Promise<void>;
}

const MAX_CONNECTIONS = 128;
const MAX_HEADER_BYTES = 8 * 1_024;
const TIMEOUT_MS = 5_000;
/**
 * The result of a scrape is cached for this multiple of the time that it took, so scraping uses at most a tenth of a
 * core.
 */
const REUSE_FACTOR = 10;
/**
 * The maximum time to cache a scrape. A very slow scrape does not justify longer caching, because it was waiting for a
 * busy machine or for the library to load rather than using CPU.
 */
const MAX_REUSE_MS = 1_000;

/**
 * Starts the health server, and resolves once it is listening.
 *
 * @throws Problem (UNAVAILABLE) if the address is in use or not on this machine.
 */
export async function createHealthServer(options: HealthServerOptions): Promise<HealthServer> {
  const { readiness, accounts, denyAction } = options;
  const scrape = reuseWhileCheap(options.scrape, options.clock);
  const sources = { readiness, scrape, accounts, denyAction, private: toPrivatePaths(options) };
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
      const reply = await toReply(request, sources).catch((error: unknown): HealthResponse => {
        options.onError(error);
        return errorResponse(500, 'failed to read the requested data; see the log for details');
      });
      // Close the connection after a bad request, which may have left unread bytes, and during shutdown.
      if (reply.isError || !server.listening) response.setHeader('connection', 'close');
      send(response, reply);
    },
  );
  server.maxConnections = MAX_CONNECTIONS;
  // If a client fills the port with idle connections, they are closed to make room for the kubelet's probes.
  server.on('drop', () => server.closeIdleConnections());
  const port = await listen(server, options.host, options.port).catch((error: unknown) => {
    throw new Problem(
      'UNAVAILABLE',
      `failed to listen on ${writeHostPort(options)}: check that the port is free and that the address belongs to this machine`,
      error,
    );
  });
  server.on('error', options.onError);
  return { port, close: (graceMs) => closeServer(server, graceMs) };
}

type HealthResponse = {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
  /** True if the request was rejected or failed. */
  readonly isError: boolean;
  readonly headers?: Readonly<Record<string, string>>;
};

/** A route for the owning account only. */
type PrivatePath = { readonly methods: readonly string[]; respond(query: URLSearchParams): unknown };

type Sources = Pick<HealthServerOptions, 'readiness' | 'scrape' | 'accounts' | 'denyAction'> & {
  readonly private: ReadonlyMap<string, PrivatePath>;
};

const READ = ['GET', 'HEAD'];

function toPrivatePaths({ views = {}, actions = {} }: HealthServerOptions): Sources['private'] {
  return new Map<string, PrivatePath>([
    ...Object.entries(views).map(([path, respond]) => [path, { methods: READ, respond }] as const),
    ...Object.entries(actions).map(([path, respond]) => [path, { methods: ['POST'], respond }] as const),
  ]);
}

const TEXT = 'text/plain; charset=utf-8';
const JSON_LINES = 'application/jsonl; charset=utf-8';
const JSON_TYPE = 'application/json; charset=utf-8';
const PROMETHEUS = 'text/plain; version=0.0.4; charset=utf-8';
const PATHS: readonly string[] = ['/healthz', '/readyz', '/metrics'];

async function toReply(
  request: IncomingMessage,
  { readiness, scrape, ...sources }: Sources,
): Promise<HealthResponse> {
  const [path = '', query] = (request.url ?? '').split('?', 2);
  const own = sources.private.get(path);
  if (own === undefined && !PATHS.includes(path))
    return errorResponse(404, `not found; try ${PATHS.join(', ')}`);
  const { methods } = own ?? { methods: READ };
  if (!methods.includes(request.method ?? ''))
    return {
      ...errorResponse(405, `method not allowed; use ${methods.join(' or ')}`),
      headers: { allow: methods.join(', ') },
    };
  if (hasBody(request)) return errorResponse(400, 'the request must not have a body');
  if (own !== undefined)
    return toPrivate(
      request,
      own,
      { path, query: new URLSearchParams(query), headers: request.headers },
      sources,
    );
  if (path === '/healthz') return respond(200, TEXT, 'ok\n');
  if (path === '/metrics') return respond(200, PROMETHEUS, await scrape());
  return toReadinessReply(readiness());
}

function toReadinessReply(checks: readonly ReadinessCheck[]): HealthResponse {
  const lines = checks.map((check) => `${JSON.stringify(check)}\n`).join('');
  return respond(checks.every(({ ok, advisory }) => ok || advisory) ? 200 : 503, JSON_LINES, lines);
}

async function toPrivate(
  request: IncomingMessage,
  route: PrivatePath,
  action: ActionRequest,
  { accounts = OWNER_ONLY, denyAction }: Pick<Sources, 'accounts' | 'denyAction'>,
): Promise<HealthResponse> {
  const { socket, rawHeaders, method } = request;
  const isLocal = /^(?:::ffff:)?127\.|^::1$/.test(socket.remoteAddress ?? '');
  // The owner's browser would also send the requests of a page that another account serves on this machine.
  if (!isLocal || requestProblem(rawHeaders) !== undefined || isFromOtherPage(rawHeaders))
    return errorResponse(403, FOREIGN);
  if (!(await LocalPeer.of(socket).isTrusted(accounts)))
    return {
      ...errorResponse(403, `only ${describeOwner()} may use this route`),
      headers: { 'flyball-reason': ACCOUNT_NOT_ALLOWED },
    };
  const denial = method === 'POST' ? await denyAction?.(action) : undefined;
  return denial === undefined
    ? respond(200, JSON_TYPE, `${JSON.stringify(await route.respond(action.query))}\n`)
    : errorResponse(denial.status, denial.detail);
}

const FOREIGN = 'only local requests to localhost or 127.0.0.1 are allowed, and none from a web page';

function respond(status: number, contentType: string, body: string): HealthResponse {
  return { status, contentType, body, isError: false };
}

function errorResponse(status: number, sentence: string): HealthResponse {
  return { status, contentType: TEXT, body: `${sentence}\n`, isError: true };
}

function hasBody(request: IncomingMessage): boolean {
  const length = request.headers['content-length'] ?? '0';
  return length !== '0' || request.headers['transfer-encoding'] !== undefined;
}

function send(response: ServerResponse, reply: HealthResponse): void {
  response.setHeader('content-type', reply.contentType);
  response.setHeader('content-length', Buffer.byteLength(reply.body));
  response.setHeader('cache-control', 'no-store');
  response.writeHead(reply.status, reply.headers);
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

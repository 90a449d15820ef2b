// The HTTPS server for Kubernetes admission webhooks.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { Readable } from 'node:stream';
import { setImmediate as afterPendingIo } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';
import { parseJsonText } from '../../../core/common/json-text.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { closeServer } from '../../../lib/runtime/close-server.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { Problem, toProblem } from '../../../lib/runtime/problem.ts';
import type { HostPort } from '../../../lib/runtime/setting-parsers.ts';
import { sleep } from '../../../lib/runtime/wait.ts';
import type { JsonPatchOperation } from '../../inject/json-patch.ts';
import type { Resource } from '../api/resource.ts';
import type { KeyPair } from '../certificates/certificate-authority.ts';
import type { OPERATOR_METRICS, OperatorMetrics } from '../metrics.ts';

/** The request of an AdmissionReview: https://kubernetes.io/docs/reference/config-api/apiserver-admission.v1/ */
export type AdmissionRequest = {
  readonly uid: string;
  readonly namespace?: string;
  readonly name?: string;
  readonly operation: string;
  readonly dryRun?: boolean;
  readonly userInfo: { readonly username?: string };
  readonly object: Resource;
  readonly oldObject: Resource | null;
};

/** The result of a webhook. */
export type AdmissionResult = {
  /** Why the request is rejected; undefined admits it. */
  readonly problem?: string;
  readonly patch?: readonly JsonPatchOperation[];
  /** Shown to the user who made the request. */
  readonly warnings?: readonly string[];
};

/** The handler of one webhook. */
export type AdmissionHandler = (request: AdmissionRequest) => Promise<AdmissionResult>;

/** The paths of the webhooks. */
export type WebhookPath = (typeof OPERATOR_METRICS.webhookRequests.labels.webhook)[number];

export type AdmissionServerOptions = {
  readonly handlers: Readonly<Record<WebhookPath, AdmissionHandler>>;
  readonly certificate: KeyPair;
  /** If set, only clients with a certificate from one of these CAs (PEM) may call the webhooks. */
  readonly clientCa?: string | undefined;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Pick<OperatorMetrics, 'webhookLatency' | 'webhookRequests'>;
};

const TIMEOUT_MS = 10_000;

/**
 * The idle timeout. It exceeds the API server's 90 s so that the API server closes first; otherwise a request could be
 * lost on a closing connection.
 */
const IDLE_MS = 120_000;

/** Serves the admission webhooks. */
export class AdmissionServer {
  readonly #options: AdmissionServerOptions;
  readonly #server: Server;
  readonly #memory = new RequestMemory();
  #isDraining = false;
  /** When the last connection or request arrived; undefined if none has. */
  #lastArrivalMs: number | undefined;

  constructor(options: AdmissionServerOptions) {
    this.#options = options;
    this.#server = createServer(
      {
        ...options.certificate,
        ca: options.clientCa,
        // The certificate is checked per request instead of in the handshake, so that a rejection can state its reason.
        requestCert: options.clientCa !== undefined,
        rejectUnauthorized: false,
        minVersion: 'TLSv1.2',
        handshakeTimeout: TIMEOUT_MS,
        keepAliveTimeout: IDLE_MS,
        headersTimeout: TIMEOUT_MS,
        requestTimeout: TIMEOUT_MS,
        connectionsCheckingInterval: 1_000,
      },
      (request, response) => void this.#serve(request, response),
    );
    for (const event of ['connection', 'request'])
      this.#server.on(event, () => {
        this.#lastArrivalMs = options.clock.nowMs();
      });
  }

  /**
   * Starts listening, and resolves to the port in use.
   *
   * @throws If it cannot listen.
   */
  listen({ host, port }: HostPort): Promise<number> {
    return listen(this.#server, host, port);
  }

  /** Switches to a new certificate. */
  renew(certificate: KeyPair): void {
    this.#server.setSecureContext({ ...certificate, ca: this.#options.clientCa });
  }

  /**
   * Drains the API server's connections. Call it before `close`. The API server keeps using its connections after a
   * replica has left the Service, and does not retry a request that hits a closing connection. So this server keeps
   * serving, and closes each connection after a response. Resolves once nothing has arrived for `quietMs`, or after
   * `maxMs` at the latest. Resolves immediately if the server has never been called.
   */
  async drain({ quietMs, maxMs }: { readonly quietMs: number; readonly maxMs: number }): Promise<void> {
    const { clock } = this.#options;
    this.#isDraining = true;
    const startMs = clock.nowMs();
    while (this.#lastArrivalMs !== undefined) {
      const endMs = Math.min(Math.max(startMs, this.#lastArrivalMs) + quietMs, startMs + maxMs);
      if (clock.nowMs() >= endMs) return;
      await sleep(clock, endMs - clock.nowMs());
      // In a busy process, a request may have arrived before the timer fired, and still be unread.
      await afterPendingIo();
    }
  }

  /** Stops listening, and finishes open requests for at most `graceMs`. */
  close(graceMs: number): Promise<void> {
    return closeServer(this.#server, graceMs);
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { handlers, clock, metrics } = this.#options;
    const [path = ''] = (request.url ?? '').split('?', 1);
    if (!isWebhook(path, handlers)) {
      this.#send(response, 404, { message: 'not found' });
      return;
    }
    const startMs = clock.nowMs();
    const { status, body } = await this.#respond(request, handlers[path]);
    this.#send(response, status, body);
    metrics.webhookRequests.at({ webhook: path, code: String(status) }).add(1);
    metrics.webhookLatency.at({ webhook: path }).record((clock.nowMs() - startMs) / 1_000);
  }

  async #respond(request: IncomingMessage, admit: AdmissionHandler): Promise<WebhookResponse> {
    // The cast is safe: this is an HTTPS server.
    if (this.#options.clientCa !== undefined && !isVerified(request.socket as TLSSocket)) return UNVERIFIED;
    try {
      return await this.#memory.withBody(request, async (body) => {
        const review = readReview(body);
        const response = toResponse(review.request.uid, await admit(review.request));
        return { status: 200, body: { ...review, request: undefined, response } };
      });
    } catch (error) {
      const { code, meaning, message } = toProblem(error);
      // Bad requests are logged at debug level, so that a client cannot flood the log.
      const isBadRequest = code === 'INVALID' || code === 'TOO_LARGE' || code === 'EXHAUSTED';
      this.#options.log[isBadRequest ? 'debug' : 'warn']('failed to handle an admission request', { error });
      return { status: meaning.httpStatus, body: { message } };
    }
  }

  #send(response: ServerResponse, status: number, body: Resource): void {
    // Close the connection after an error, which may have left parts of the request unread, and during shutdown.
    if (status !== 200 || this.#isDraining || !this.#server.listening)
      response.setHeader('connection', 'close');
    response.writeHead(status, { 'content-type': 'application/json' });
    response.end(JSON.stringify(body));
  }
}

type WebhookResponse = { readonly status: number; readonly body: Resource };
type Review = Resource & { readonly request: AdmissionRequest };

/** The API server shows the message of a Status to the user whose request has failed. */
const UNVERIFIED: WebhookResponse = {
  status: 401,
  body: {
    apiVersion: 'v1',
    kind: 'Status',
    status: 'Failure',
    code: 401,
    message: 'the webhook requires a client certificate from the CA in the chart value webhook.clientCa',
  },
};

/** `authorized` alone is also true for a resumed TLS 1.3 session that never had a certificate. */
function isVerified(socket: TLSSocket): boolean {
  return socket.authorized && socket.getPeerX509Certificate() !== undefined;
}

function isWebhook(path: string, handlers: AdmissionServerOptions['handlers']): path is WebhookPath {
  return Object.hasOwn(handlers, path);
}

/** Parses an AdmissionReview. Throws a Problem (INVALID) if the body is not one. */
function readReview(body: string): Review {
  const parsed = parseJsonText(body);
  if (parsed === undefined) throw new Problem('INVALID', 'request body is not valid JSON');
  const review = mapOf(parsed);
  if (mapOf(review.request).uid === undefined)
    throw new Problem('INVALID', 'request body is not an AdmissionReview');
  return review as Review; // The cast is safe: the API server follows the AdmissionReview schema.
}

function toResponse(uid: string, { problem, patch = [], warnings = [] }: AdmissionResult): Resource {
  return {
    uid,
    allowed: problem === undefined,
    warnings,
    ...(problem !== undefined && { status: { message: problem, code: 400, reason: 'Invalid' } }),
    ...(patch.length > 0 && {
      patchType: 'JSONPatch',
      patch: Buffer.from(JSON.stringify(patch)).toString('base64'),
    }),
  };
}

/**
 * The maximum total size of all request bodies in progress. A single request may need all of it, because an update
 * carries both the new and the old object, at up to 3 MiB each. Parsed bodies take up to 25 times as much memory.
 */
const MAX_OPEN_BYTES = 8 * 2 ** 20;

/**
 * Bounds the memory of all webhook requests together. Any client that reaches the port can send many large ones at
 * once.
 */
export class RequestMemory {
  /** The bytes of each open request, oldest first. */
  readonly #open = new Map<Readable, number>();
  #sum = 0;

  /**
   * Reads the body and accounts for its memory until the response is ready. If memory is short, the oldest unfinished
   * upload is aborted, since the API server never uploads slowly.
   *
   * @throws Problem (TOO_LARGE, EXHAUSTED, INVALID), or the error from `respond`.
   */
  async withBody<Answer>(request: Readable, respond: (body: string) => Promise<Answer>): Promise<Answer> {
    try {
      return await respond(await this.#read(request));
    } finally {
      this.#leave(request);
    }
  }

  async #read(request: Readable): Promise<string> {
    const chunks: Buffer[] = [];
    try {
      // Keep the connection open for the error response.
      for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
        this.#charge(request, chunk.length);
        chunks.push(chunk);
      }
    } catch (error) {
      throw error instanceof Problem ? error : new Problem('INVALID', 'request body was truncated', error);
    }
    return Buffer.concat(chunks).toString();
  }

  #charge(request: Readable, bytes: number): void {
    const size = (this.#open.get(request) ?? 0) + bytes;
    if (size > MAX_OPEN_BYTES) throw new Problem('TOO_LARGE', 'request body is too large');
    this.#open.set(request, size);
    this.#sum += bytes;
    for (const other of this.#open.keys()) {
      if (this.#sum <= MAX_OPEN_BYTES) return;
      if (other.readableEnded) continue;
      if (other === request) break;
      this.#leave(other);
      other.destroy();
    }
    if (this.#sum > MAX_OPEN_BYTES) throw new Problem('EXHAUSTED', 'the admission server is busy; try again');
  }

  #leave(request: Readable): void {
    this.#sum -= this.#open.get(request) ?? 0;
    this.#open.delete(request);
  }
}

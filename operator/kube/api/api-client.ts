// The client for the Kubernetes API server. It uses plain JSON, so that unknown fields are never lost. The official
// client's models would drop them. Each request honors `Retry-After` independently: with a shared backoff, throttled
// events would block token reviews.

import { setMaxListeners } from 'node:events';
import type { Readable } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import type { V1Status } from '@kubernetes/client-node';
import { Problem, type ProblemCode, toProblem } from '../../../lib/runtime/problem.ts';
import type { ApiAddress } from './api-address.ts';
import type { ApiConnection, ApiRequest, ApiResponse } from './api-connection.ts';
import type { Resource } from './resource.ts';

/** One line of a watch. */
export type WatchEvent = { readonly type: string; readonly object: Resource };

/**
 * The maximum time that a webhook waits for anything outside this process. It is half of the shortest webhook
 * `timeoutSeconds`.
 */
export const ADMISSION_WAIT_MS = 500;

/**
 * A watch that receives no data for this long is considered dead, because the API server sends a bookmark every minute
 * or two.
 */
const WATCH_SILENCE_MS = 150_000;

/** How long a request is retried while the API server responds with `Retry-After`. */
const PATIENCE_MS = 60_000;

/** The cap on `Retry-After`. */
const MAX_RETRY_AFTER_S = 300;

const CODES: Readonly<Record<number, ProblemCode>> = {
  400: 'INVALID',
  401: 'UNAUTHENTICATED',
  403: 'FORBIDDEN',
  404: 'NOT_FOUND',
  409: 'CONFLICT',
  413: 'TOO_LARGE',
  422: 'INVALID',
  429: 'EXHAUSTED',
};

/**
 * A client for the API server. A request that gets 429 or 503 with `Retry-After` is retried after that time, for up to
 * a minute.
 *
 * @throws Problem with the API server's message, from any method.
 */
export class ApiClient {
  readonly #connection: ApiConnection;
  readonly #silenceMs: number;
  readonly #closed = new AbortController();
  /** The callback for a busy API server. It is set only while `withUnlimitedRetries` runs. */
  #onBusy: ((waitMs: number) => void) | undefined;

  private constructor(connection: ApiConnection, silenceMs: number) {
    this.#connection = connection;
    this.#silenceMs = silenceMs;
    setMaxListeners(0, this.#closed.signal);
  }

  /**
   * Logs in; the connection opens on first use. A watch fails after `silenceMs` without data.
   *
   * @throws Problem (INVALID) for unusable files, or (UNAVAILABLE) for a failed login.
   */
  static async open(address: ApiAddress, silenceMs = WATCH_SILENCE_MS): Promise<ApiClient> {
    // Loaded lazily: other commands also import this file, and must not load the Kubernetes client library.
    const { ApiConnection } = await import('./api-connection.ts');
    return new ApiClient(await ApiConnection.open(address), silenceMs);
  }

  /** Sends a request, and resolves to the response body. */
  async send(request: ApiRequest): Promise<Resource> {
    const { body } = await this.#request(() => this.#connection.send(request), this.#closed.signal);
    try {
      return JSON.parse(await body.text()) as Resource;
    } catch (error) {
      throw new Problem('UNAVAILABLE', "the API server's response was incomplete", error);
    }
  }

  /**
   * Writes a resource by server-side apply. `path` points to the resource or to its `/status`. Fields that `body` omits
   * are left unchanged, unless the same `fieldManager` wrote them before. In that case they are removed.
   */
  apply(path: string, body: Resource, fieldManager = 'flyball'): Promise<Resource> {
    return this.send({ method: 'PATCH', path, query: { fieldManager, force: 'true' }, body });
  }

  /**
   * Yields the events of a watch until it ends.
   *
   * @throws If the connection fails.
   */
  async *watch(
    path: string,
    query: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): AsyncGenerator<WatchEvent> {
    const request = { method: 'GET', path, query: { ...query, watch: 'true' } } as const;
    const send = () => this.#connection.stream(request, this.#silenceMs, signal);
    const { body } = await this.#request(send, AbortSignal.any([signal, this.#closed.signal]));
    for await (const line of readLines(body)) yield JSON.parse(line) as WatchEvent;
  }

  /**
   * While `task` runs, requests retry a busy API server without a time limit, and never fail with 429. `onBusy` is
   * called before each wait.
   */
  async withUnlimitedRetries<Result>(
    task: () => Promise<Result>,
    onBusy: (waitMs: number) => void,
  ): Promise<Result> {
    this.#onBusy = onBusy;
    try {
      return await task();
    } finally {
      this.#onBusy = undefined;
    }
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.#connection.config.close();
  }

  async #request<Body>(
    send: () => Promise<ApiResponse<Body>>,
    signal: AbortSignal,
  ): Promise<ApiResponse<Body>> {
    const endMs = performance.now() + PATIENCE_MS;
    for (;;) {
      const response = await this.#authenticated(send);
      if (response.status < 300) return response;
      const problem = await toProblemOf(response);
      const isPatient = this.#onBusy !== undefined;
      const waitMs = retryAfterMs(response) ?? (isPatient && response.status === 429 ? 1_000 : undefined);
      if (waitMs === undefined || (!isPatient && performance.now() > endMs)) throw problem;
      this.#onBusy?.(waitMs);
      // Jitter, so that requests that were rejected together do not retry together.
      await pause(waitMs * (1 + Math.random() / 4), undefined, { signal }).catch(() =>
        Promise.reject(problem),
      );
    }
  }

  /** Retries once after 401 with fresh credentials, because they may have been rotated early. */
  async #authenticated<Body>(send: () => Promise<ApiResponse<Body>>): Promise<ApiResponse<Body>> {
    const { config } = this.#connection;
    try {
      this.#closed.signal.throwIfAborted();
      const response = await send();
      if (response.status !== 401) return response;
      await response.body.text();
      config.logOut();
      return await send();
    } catch (error) {
      config.reload();
      throw error instanceof Problem ? error : toUnreached(error);
    }
  }
}

/** For `catch`: turns NOT_FOUND into undefined, and rethrows other errors. */
export function undefinedIfAbsent(error: unknown): undefined {
  if (toProblem(error).code !== 'NOT_FOUND') throw error;
}

/** Splits the body into lines, and drops an incomplete last line. */
async function* readLines(body: Readable): AsyncGenerator<string> {
  let rest = '';
  for await (const text of body.setEncoding('utf8') as AsyncIterable<string>) {
    const lines = (rest + text).split('\n');
    rest = lines.pop() ?? '';
    yield* lines;
  }
}

/** Returns the retry delay, or undefined if the API server did not ask for a retry. The header is in seconds. */
function retryAfterMs({ status, retryAfter = '' }: ApiResponse<unknown>): number | undefined {
  if ((status !== 429 && status !== 503) || !/^\d+$/.test(retryAfter)) return undefined;
  return 1_000 * Math.min(Math.max(Number(retryAfter), 1), MAX_RETRY_AFTER_S);
}

/** OpenSSL error codes for a certificate signed by an unknown CA. */
const UNTRUSTED = /^(UNABLE_TO_(VERIFY|GET_ISSUER)|(DEPTH_ZERO_)?SELF_SIGNED|CERT_SIGNATURE)/;

function toUnreached(error: unknown): Problem {
  const { cause = error } = error as { readonly cause?: unknown }; // `fetch` wraps network errors.
  const message = UNTRUSTED.test(String((cause as { readonly code?: unknown }).code))
    ? "the API server's certificate is not signed by the CA in --kube-ca or the kubeconfig: update the CA there"
    : 'the API server is not responding';
  return new Problem('UNAVAILABLE', message, cause);
}

async function toProblemOf({ status, body }: ApiResponse<unknown>): Promise<Problem> {
  const failure: V1Status | undefined = await body
    .text()
    .then(JSON.parse)
    .catch(() => undefined);
  const message = typeof failure?.message === 'string' ? failure.message : `status ${status}`;
  return new Problem(CODES[status] ?? 'UNAVAILABLE', `API server error: ${message}`);
}

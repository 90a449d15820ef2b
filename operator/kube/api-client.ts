// Speaks to the API server of Kubernetes: plain JSON, so that fields which this version does not know are never lost. Why not the
// official client: docs/adr/0017-operator.md.

import { readFile } from 'node:fs/promises';
import type { Readable } from 'node:stream';
import { Agent, type Dispatcher } from 'undici';
import { Problem, type ProblemCode, toProblem } from '../../runtime/problem.ts';
import type { ApiAddress } from './api-address.ts';

/** A resource as the API server sends it. */
export type Resource = Readonly<Record<string, unknown>>;

export type ApiRequest = {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** Of the resource or collection, such as `/api/v1/pods`. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Resource;
  /** Of the body; by default JSON, and for PATCH that of server-side apply. */
  readonly contentType?: string;
};

/** One line of a watch. */
export type WatchEvent = { readonly type: string; readonly object: Resource };

const REQUEST_TIMEOUT_MS = 15_000;

/** The API server sends a bookmark every minute or two: a watch that is silent for longer is dead. */
const WATCH_SILENCE_MS = 150_000;

/** Tokens of service accounts are replaced long before they are over. */
const TOKEN_AGE_MS = 60_000;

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

/** Every method rejects with a Problem; its message is that of the API server. */
export class ApiClient {
  readonly #address: ApiAddress;
  readonly #silenceMs: number;
  readonly #agent: Agent;
  #token: { readonly text: string; readonly readMs: number } | undefined;

  private constructor(address: ApiAddress, ca: string, silenceMs: number) {
    this.#address = address;
    this.#silenceMs = silenceMs;
    // In HTTP/2 all requests share one connection: when it is dead, they all wait until that is noticed.
    this.#agent = new Agent({ allowH2: false, connect: { ca, timeout: REQUEST_TIMEOUT_MS } });
  }

  /**
   * Connects when it is first used. A watch that is silent for longer than `silenceMs` breaks. Rejects with a Problem (INVALID) when
   * the certificates cannot be read.
   */
  static async open(address: ApiAddress, silenceMs = WATCH_SILENCE_MS): Promise<ApiClient> {
    return new ApiClient(address, await read(address.kubeCa), silenceMs);
  }

  /** Resolves to the answer. */
  async send(request: ApiRequest): Promise<Resource> {
    const response = await this.#request(request, REQUEST_TIMEOUT_MS);
    return (await response.body.json().catch((error: unknown) => {
      throw new Problem('UNAVAILABLE', 'the API server sent no whole answer', error);
    })) as Resource;
  }

  /**
   * Puts a resource as we want it, by server-side apply: fields that we do not name are left alone. `path` is that of the resource
   * or of its `/status`.
   */
  apply(path: string, body: Resource): Promise<Resource> {
    return this.send({ method: 'PATCH', path, query: { fieldManager: 'flyball', force: 'true' }, body });
  }

  /** The events of a watch, until it ends. Rejects when it breaks. */
  async *watch(
    path: string,
    query: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): AsyncGenerator<WatchEvent> {
    const request = { method: 'GET', path, query: { ...query, watch: 'true' } } as const;
    const { body } = await this.#request(request, this.#silenceMs, signal);
    for await (const line of readLines(body)) yield JSON.parse(line) as WatchEvent;
  }

  async close(): Promise<void> {
    await this.#agent.destroy();
  }

  async #request(
    { method, path, query, body, contentType }: ApiRequest,
    bodyTimeout: number,
    signal?: AbortSignal,
  ): Promise<Dispatcher.ResponseData> {
    const headers = {
      accept: 'application/json',
      authorization: `Bearer ${await this.#readToken()}`,
      'user-agent': 'flyball',
      ...(body !== undefined && { 'content-type': method === 'PATCH' ? APPLY : 'application/json' }),
      ...(contentType !== undefined && { 'content-type': contentType }),
    };
    const response = await this.#agent
      .request({
        ...{ origin: this.#address.kubeApi.origin, path, method, headers, bodyTimeout },
        headersTimeout: REQUEST_TIMEOUT_MS,
        ...(query !== undefined && { query }),
        ...(body !== undefined && { body: JSON.stringify(body) }),
        ...(signal !== undefined && { signal }),
      })
      .catch((error: unknown) => {
        throw new Problem('UNAVAILABLE', 'the API server does not answer', error);
      });
    if (response.statusCode < 300) return response;
    // It may have been replaced before its time.
    if (response.statusCode === 401) this.#token = undefined;
    throw await toProblemOf(response);
  }

  async #readToken(): Promise<string> {
    const nowMs = performance.now();
    if (this.#token === undefined || nowMs - this.#token.readMs > TOKEN_AGE_MS)
      this.#token = { text: (await read(this.#address.kubeToken)).trim(), readMs: nowMs };
    return this.#token.text;
  }
}

/** For `catch`: what is not there is undefined. */
export function undefinedIfAbsent(error: unknown): undefined {
  if (toProblem(error).code !== 'NOT_FOUND') throw error;
}

/** The last one counts only when it is whole. */
async function* readLines(body: Readable): AsyncGenerator<string> {
  let rest = '';
  for await (const text of body.setEncoding('utf8') as AsyncIterable<string>) {
    const lines = (rest + text).split('\n');
    rest = lines.pop() ?? '';
    yield* lines;
  }
}

/** YAML is allowed here, and JSON is YAML. */
const APPLY = 'application/apply-patch+yaml';

async function read(file: string): Promise<string> {
  try {
    return await readFile(file, 'utf8');
  } catch (error) {
    const message = `the file ${file} cannot be read: outside a cluster give --kube-api, --kube-ca and --kube-token`;
    throw new Problem('INVALID', message, error);
  }
}

async function toProblemOf({ statusCode, body }: Dispatcher.ResponseData): Promise<Problem> {
  const status = (await body.json().catch(() => undefined)) as { readonly message?: unknown } | undefined;
  const message = typeof status?.message === 'string' ? status.message : `status ${statusCode}`;
  return new Problem(CODES[statusCode] ?? 'UNAVAILABLE', `the API server says: ${message}`);
}

// Sends the messages of a stdio server to a sidecar for a decision. The server side is
// sidecar/mcp/stdio-route.ts.

import { isMap } from '../../../core/common/plain-value.ts';
import { denyAtCapacity } from '../../../core/denial/capacity.ts';
import { type Denial, REASONS } from '../../../core/denial/denial.ts';
import { NOT_EXECUTED } from '../../../core/denial/message.ts';
import { MAX_HEAD_BYTES } from '../../../lib/runtime/head-size.ts';
import { randomJitter, UNRECORDED } from '../../call/denials.ts';
import { INTERNAL_ERROR, type RpcId } from '../../protocol/http/json-rpc.ts';
import { parseJson } from '../../protocol/json/json.ts';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import { ConnectionPool } from '../../transport/http1/connection-pool.ts';
import { fieldValue, NO_FIELDS } from '../../transport/http1/fields.ts';
import type { ResponseHead } from '../../transport/http1/head.ts';
import type { SendWholeRequest } from '../../transport/http1/local-transfer.ts';
import { DENIED } from '../own-responses.ts';
import { CANCELLED, ENDED } from './cancellation.ts';
import { toDenialReport } from './denial-report.ts';

/** The request timeout. It leaves room for a hold, which lasts at most 15 s. */
const TIMEOUT_MS = 45_000;

/** The errors of a connection for which there is no file descriptor or local port. */
const OUT_OF_SOCKETS: ReadonlySet<string | undefined> = new Set(['EMFILE', 'ENFILE', 'EADDRNOTAVAIL']);

export type MessageDecision =
  /** None of these methods rejects. */
  | {
      readonly kind: 'allowed';
      /** Ends the calls, and reports which of them did not run or failed. */
      end(unrun: readonly RpcId[], failed: readonly RpcId[]): Promise<unknown>;
      /** Makes the calls keep their concurrency slots when they end, until `release` or for a bounded time. */
      cancel(): Promise<unknown>;
      release(): Promise<unknown>;
    }
  /** The message must not reach the server. `response` goes to the client. */
  | { readonly kind: 'answered'; readonly response: Buffer }
  /** The message was denied before a sidecar had read it, so the response is still to be written. */
  | { readonly kind: 'denied'; readonly denial: Denial; readonly decisionId: string }
  /** The message must not reach the server, and there is no response. `problem` says why. */
  | { readonly kind: 'failed'; readonly problem: string };

/** The decision for a message that is not allowed. */
export type MessageRejection = Exclude<MessageDecision, { kind: 'allowed' }>;

/** Denies a message for which no further connection to the sidecar can be opened. */
export function tooManyCalls(): MessageRejection {
  const denial = denyAtCapacity('TOO_MANY_CALLS', randomJitter());
  return { kind: 'denied', denial, decisionId: UNRECORDED.decisionId };
}

/** Rebuilds a denial of class UNAVAILABLE from its backpressure object and its text. Undefined for anything else. */
function readUnavailable(object: unknown, text: string): MessageRejection | undefined {
  if (!isMap(object) || object.class !== 'UNAVAILABLE') return undefined;
  const reason = REASONS.find((known) => known === object.reason);
  if (reason === undefined) return undefined;
  const [detail = ''] = text.split(` ${NOT_EXECUTED}`);
  const denial: Denial = {
    class: 'UNAVAILABLE',
    reason,
    waitMs: Number(object.retryAfterMs),
    violations: [],
    detail,
  };
  return { kind: 'denied', denial, decisionId: String(object.decisionId) };
}

type SidecarResponse = ResponseHead & { readonly body: Buffer };

export class SidecarClient {
  readonly #origin: string;
  readonly #path: string;
  readonly #send: SendWholeRequest;
  #unreported = 0;
  #reporting: Promise<unknown> = Promise.resolve();

  /** `base` is the sidecar's URL. Its path may name an agent. Pass `send` if the sidecar runs in this process. */
  constructor(base: URL, server: string, send = connectTo(base)) {
    this.#origin = base.origin;
    this.#path = `${base.pathname.replace(/\/+$/, '')}/v1/mcp/${server}/`;
    this.#send = send;
  }

  /** Decides a message of the client. Its calls count as running until `ended` aborts. Never rejects. */
  async decide(message: Buffer, ended: AbortSignal): Promise<MessageDecision> {
    try {
      const { status, fields, body } = await this.#post('request', message, ended);
      if (status === 202) {
        const route = `response/${fieldValue(fields, 'reservation-id')}`;
        return {
          kind: 'allowed',
          end: (unrun, failed) => this.#pass(route, toErrors(unrun, failed)),
          cancel: () => this.#pass(route, CANCELLED),
          release: () => this.#pass(route, ENDED),
        };
      }
      if (status === 200) return { kind: 'answered', response: body };
      const problem = parseJson(body);
      if (isMap(problem) && typeof problem.detail === 'string')
        return (
          readUnavailable(problem.flyball, problem.detail) ?? { kind: 'failed', problem: problem.detail }
        );
    } catch (error) {
      if (OUT_OF_SOCKETS.has((error as NodeJS.ErrnoException).code)) return tooManyCalls();
      // Any other error is handled below, in the same way as a response that does not come from a sidecar.
    }
    const problem = `The flyball sidecar at ${this.#origin} is unavailable. The call was not executed. Stop and report the problem.`;
    return { kind: 'failed', problem };
  }

  /**
   * Sends a server's list response to the sidecar for filtering. If the sidecar is unavailable, the list is returned
   * unchanged. No tool can be called in that case anyway.
   */
  edit(message: Buffer): Promise<Buffer> {
    return this.#pass('response', message);
  }

  /**
   * Reports a denial with TOO_MANY_CALLS. One report is in flight at a time, and the next one carries all denials since.
   * A report that fails is not repeated, so `flyball_capacity_denials_total` misses the denials of a process that has
   * run out of file descriptors.
   */
  reportDenial(): void {
    this.#unreported += 1;
    if (this.#unreported > 1) return;
    this.#reporting = this.#reporting.then(() => {
      const report = toDenialReport(this.#unreported);
      this.#unreported = 0;
      return this.#pass('response', report);
    });
  }

  async #pass(route: string, message: Buffer): Promise<Buffer> {
    try {
      const { status, body } = await this.#post(route, message, undefined);
      return status === 200 ? body : message;
    } catch {
      return message;
    }
  }

  /** Resolves at the end of the response, or at the head of a 202, which stays open until `signal` aborts. */
  #post(route: string, body: Buffer, signal: AbortSignal | undefined): Promise<SidecarResponse> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const target = this.#path + route;
      const request = {
        method: 'POST',
        target,
        fields: NO_FIELDS,
        body,
        headMs: TIMEOUT_MS,
        idleTimeoutMs: Infinity,
      };
      const pieces: Buffer[] = [];
      let head: ResponseHead;
      const transfer = this.#send(request, {
        onSent: () => undefined,
        onHead: (given) => {
          head = given;
          if (head.status === 202) resolve({ ...head, body: NO_BYTES });
        },
        onData: (data) => pieces.push(data),
        onEnd: (data) => resolve({ ...head, body: Buffer.concat([...pieces, data]) }),
        onError: reject,
      });
      signal?.addEventListener('abort', () => {
        transfer.abort();
        reject(signal.reason);
      });
    });
  }
}

/**
 * Connects directly, because the arguments must not reach a proxy that is configured in the environment. No connection
 * is reused: a sidecar recognizes the retry of a denied call by the closed connection of that call.
 */
function connectTo(base: URL): SendWholeRequest {
  const options = { ca: undefined, connectMs: TIMEOUT_MS, maxAgeMs: 0, maxHeadBytes: MAX_HEAD_BYTES };
  const pool = new ConnectionPool(base, options);
  return (request, handler) => pool.dispatch(request, handler);
}

/** Builds minimal errors for these ids, because the server's own errors may be long and may quote arguments. */
function toErrors(unrun: readonly RpcId[], failed: readonly RpcId[]): Buffer {
  const toError = (code: number) => (id: RpcId) => ({ jsonrpc: '2.0', id, error: { code } });
  return Buffer.from(JSON.stringify([...unrun.map(toError(DENIED)), ...failed.map(toError(INTERNAL_ERROR))]));
}

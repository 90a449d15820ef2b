// Sends the messages of a stdio server to a sidecar for a decision. The server side is
// sidecar/mcp/stdio-route.ts.

import { type IncomingMessage, request } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { isMap } from '../../../core/common/plain-value.ts';
import { denyAtCapacity } from '../../../core/denial/capacity.ts';
import { type Denial, REASONS } from '../../../core/denial/denial.ts';
import { NOT_EXECUTED } from '../../../core/denial/message.ts';
import { randomJitter, UNRECORDED } from '../../call/denials.ts';
import { INTERNAL_ERROR, type RpcId } from '../../protocol/http/json-rpc.ts';
import { parseJson } from '../../protocol/json/json.ts';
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

export class SidecarClient {
  readonly #url: URL;
  #unreported = 0;
  #reporting: Promise<unknown> = Promise.resolve();

  /** `base` is the sidecar's URL. Its path may name an agent. */
  constructor(base: URL, server: string) {
    this.#url = new URL(`${base.pathname.replace(/\/+$/, '')}/v1/mcp/${server}/`, base);
  }

  /** Decides a message of the client. Its calls count as running until `ended` aborts. Never rejects. */
  async decide(message: Buffer, ended: AbortSignal): Promise<MessageDecision> {
    try {
      const response = await this.#post('request', message, ended);
      if (response.statusCode === 202) {
        const route = `response/${response.headers['reservation-id']}`;
        return {
          kind: 'allowed',
          end: (unrun, failed) => this.#pass(route, toErrors(unrun, failed)),
          cancel: () => this.#pass(route, CANCELLED),
          release: () => this.#pass(route, ENDED),
        };
      }
      const body = await buffer(response);
      if (response.statusCode === 200) return { kind: 'answered', response: body };
      const problem = parseJson(body);
      if (isMap(problem) && typeof problem.detail === 'string')
        return (
          readUnavailable(problem.flyball, problem.detail) ?? { kind: 'failed', problem: problem.detail }
        );
    } catch (error) {
      if (OUT_OF_SOCKETS.has((error as NodeJS.ErrnoException).code)) return tooManyCalls();
      // Any other error is handled below, in the same way as a response that does not come from a sidecar.
    }
    const problem = `The flyball sidecar at ${this.#url.origin} is unavailable. The call was not executed. Stop and report the problem.`;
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
      const response = await this.#post(route, message, undefined);
      const body = await buffer(response);
      return response.statusCode === 200 ? body : message;
    } catch {
      return message;
    }
  }

  #post(route: string, body: Buffer, signal: AbortSignal | undefined): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      // Do not use an HTTP agent. The arguments must not reach a proxy configured in the environment, and the
      // connection must end with the call.
      const sent = request(
        new URL(route, this.#url),
        { method: 'POST', agent: false, signal },
        (response) => {
          clearTimeout(timer);
          resolve(response);
        },
      );
      const timer = setTimeout(() => sent.destroy(), TIMEOUT_MS).unref();
      sent.on('error', reject).on('close', () => clearTimeout(timer));
      sent.end(body);
    });
  }
}

/** Builds minimal errors for these ids, because the server's own errors may be long and may quote arguments. */
function toErrors(unrun: readonly RpcId[], failed: readonly RpcId[]): Buffer {
  const toError = (code: number) => (id: RpcId) => ({ jsonrpc: '2.0', id, error: { code } });
  return Buffer.from(JSON.stringify([...unrun.map(toError(DENIED)), ...failed.map(toError(INTERNAL_ERROR))]));
}

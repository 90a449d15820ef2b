// Inspects a tool server's response to find out which requests the server did not execute. The response is never
// delayed or modified.

import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import { mayBeJson } from '../http/json-body.ts';
import { matchesId, type RpcId, roundedKeyOf } from '../http/json-rpc.ts';
import { isMap, type JsonObject, mapsOf, parseJson } from '../json/json.ts';
import { MessageStream } from './edited-response.ts';

/** Status codes for a request rejected before execution, because of its format, credentials, session or rate. */
const STATUSES = [400, 401, 403, 404, 405, 406, 413, 415, 429];

/** JSON-RPC errors that occur before a method runs: invalid request, unknown method, invalid parameters. */
export const RPC_UNRUN_CODES = [-32_600, -32_601, -32_602];

/** How much of a response is buffered. The errors of interest are short and come first. */
const MAX_BYTES = 16_384;

/**
 * Detects unexecuted requests. When in doubt, a request counts as executed, because an uncounted call would bypass its
 * limits.
 */
export class UnrunRequests {
  readonly #ids: readonly (RpcId | undefined)[];
  readonly #codes: readonly number[];
  #start: Buffer = NO_BYTES;
  #messages: readonly JsonObject[] | undefined;

  /**
   * `ids` are the ids of all messages in the request. `codes` are the error codes that mean that nothing was executed.
   */
  constructor(ids: readonly (RpcId | undefined)[], codes: readonly number[]) {
    this.#ids = ids;
    this.#codes = codes;
  }

  /** Consumes the next chunk of the response body. */
  push(data: Buffer): void {
    const room = MAX_BYTES - this.#start.length;
    if (room > 0) this.#start = Buffer.concat([this.#start, data.subarray(0, room)]);
  }

  /**
   * Whether the request with this id was not executed. Call this after the response has ended, and pass its HTTP
   * status.
   */
  has(id: RpcId | undefined, status: number): boolean {
    // Trust the status only if the body has no result. A server may return an error status for a whole batch when just
    // one of its requests failed.
    if (STATUSES.includes(status) && !this.#start.includes('"result"')) return true;
    if (id === undefined || !this.#start.includes('"error"')) return false;
    // One request's error must not be attributed to another request with the same id.
    const key = roundedKeyOf(id);
    if (this.#ids.filter((each) => each !== undefined && roundedKeyOf(each) === key).length > 1) return false;
    this.#messages ??= readMessages(this.#start);
    const response = this.#messages.find((message) => !('method' in message) && matchesId(id, message));
    return saysUnrun(response, this.#codes);
  }
}

/** Whether a JSON-RPC response is an error with one of these codes. */
export function saysUnrun(response: JsonObject | undefined, codes: readonly number[]): boolean {
  const error = response?.error;
  return isMap(error) && codes.some((code) => code === error.code);
}

/** Parses the complete messages at the start of a JSON body or of an event stream. */
function readMessages(start: Buffer): JsonObject[] {
  const values: unknown[] = [];
  const take = (message: Buffer): Buffer => {
    values.push(parseJson(message));
    return message;
  };
  const stream = new MessageStream(mayBeJson(start) ? 'json' : 'events', take, MAX_BYTES);
  stream.push(start);
  stream.flush();
  return mapsOf(values.flat());
}

// Reads from a tool server's response which requests it says that it did not run. No byte is delayed or changed.

import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import { mayBeJson } from '../http/json-body.ts';
import { answersTo, type RpcId, roundedKeyOf } from '../http/json-rpc.ts';
import { isMap, type JsonObject, mapsOf, parseJson } from '../json/json.ts';
import { MessageStream } from './edited-response.ts';

/** The request was not taken: its form, its credentials, its session or its rate is wrong. */
const STATUSES = [400, 401, 403, 404, 405, 406, 413, 415, 429];

/** The errors of JSON-RPC that come before a method runs: invalid request, unknown method, invalid parameters. */
export const RPC_UNRUN_CODES = [-32_600, -32_601, -32_602];

/** Such an error is short and comes first, so the rest of a response is not kept. */
const MAX_BYTES = 16_384;

/** When in doubt, a request has run: a call that ran and is not counted escapes its limits. */
export class UnrunRequests {
  readonly #ids: readonly (RpcId | undefined)[];
  readonly #codes: readonly number[];
  #start: Buffer = NO_BYTES;
  #messages: readonly JsonObject[] | undefined;

  /** `ids` are those of all messages in the request. `codes` are the errors that mean that nothing ran. */
  constructor(ids: readonly (RpcId | undefined)[], codes: readonly number[]) {
    this.#ids = ids;
    this.#codes = codes;
  }

  /** Takes the next piece of the response's body. */
  push(data: Buffer): void {
    const room = MAX_BYTES - this.#start.length;
    if (room > 0) this.#start = Buffer.concat([this.#start, data.subarray(0, room)]);
  }

  /** Whether the request with this id did not run. Call this after the response has ended with this status. */
  has(id: RpcId | undefined, status: number): boolean {
    // A server may give a batch the status of one error, although it ran the other requests.
    if (STATUSES.includes(status) && !this.#start.includes('"result"')) return true;
    if (id === undefined || !this.#start.includes('"error"')) return false;
    // The error of one request must not pass for that of another with the same id.
    const key = roundedKeyOf(id);
    if (this.#ids.filter((each) => each !== undefined && roundedKeyOf(each) === key).length > 1) return false;
    this.#messages ??= readMessages(this.#start);
    const response = this.#messages.find((message) => !('method' in message) && answersTo(id, message));
    return saysUnrun(response, this.#codes);
  }
}

/** Whether a JSON-RPC response is an error with one of these codes. */
export function saysUnrun(response: JsonObject | undefined, codes: readonly number[]): boolean {
  const error = response?.error;
  return isMap(error) && codes.some((code) => code === error.code);
}

/** The whole messages in the start of a JSON body or of an event stream. */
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

// Recognizes A2A among the requests to a tool server. A message stays the plain call of its path that it would be
// without A2A, so policies on that path keep their meaning. Reads are free (ADR 60).

import type { Call } from '../../core/call/call.ts';
import { type CallCost, createRequestCost, STRENGTHS } from '../../core/call/cost.ts';
import { UNIT_INDEX } from '../../core/call/unit.ts';
import { isMap } from '../../core/common/plain-value.ts';
import type { Governor } from '../call/governor.ts';
import { fieldValue } from '../http1/fields.ts';
import type { RequestHead } from '../http1/head.ts';
import type { JsonBody } from '../protocol/http/json-body.ts';
import type { A2aEndpoints } from './endpoints.ts';
import {
  type A2aHead,
  type A2aRequest,
  readRestRequest,
  readRpcRequest,
  toUnreadMessage,
  withParams,
} from './request.ts';

const PUBLIC_CARD = /\/\.well-known\/[^/]+$/;

const REQUEST = {
  cost: createRequestCost(),
  metering: 'complete',
  maxHoldMs: 0,
  callerHash: () => 0,
} as const;

/** One request to a tool server, seen as A2A. */
export class A2aCall {
  readonly #endpoints: A2aEndpoints;
  readonly #head: A2aHead;
  readonly #rest: A2aRequest | undefined;

  constructor(endpoints: A2aEndpoints, { method, fields }: RequestHead, path: string, query: string) {
    this.#endpoints = endpoints;
    this.#head = { method, path, query, version: fieldValue(fields, 'a2a-version') };
    this.#rest = readRestRequest(this.#head);
  }

  /** The request as far as its head shows it, for the format of a denial. Undefined if it does not claim to be A2A. */
  get claimed(): A2aRequest | undefined {
    return this.#head.version === undefined ? undefined : (this.#rest ?? toUnreadMessage(this.#head));
  }

  /** Whether the body must be read, because it may be a message. */
  get needsBody(): boolean {
    const { method, version } = this.#head;
    return (
      method === 'POST' &&
      (version !== undefined || this.#endpoints.isAgent || this.#rest?.operation === 'send')
    );
  }

  /** The request, if it is A2A. `json` is undefined if there is no body, or it was not read or cannot be parsed. */
  read(json: JsonBody | undefined): A2aRequest | undefined {
    const { method, path, query, version } = this.#head;
    if (this.#rest?.operation === 'send') return withParams(this.#rest, json?.value);
    const rpc = method === 'POST' && json !== undefined ? readRpcRequest(this.#head, json) : undefined;
    if (rpc?.operation === 'send') return rpc;
    const isAmbiguous = json === undefined || !isMap(json.value) || json.repeatDepth <= 2;
    if (method === 'POST' && isAmbiguous && this.#endpoints.has(path + query))
      return toUnreadMessage(this.#head);
    const read = this.#rest ?? (isAmbiguous ? undefined : rpc);
    if (read === undefined) return undefined;
    const isOfEndpoint = this.#endpoints.has(read.base);
    // Other services have `/tasks` too.
    return isOfEndpoint || version !== undefined || PUBLIC_CARD.test(path)
      ? { ...read, isOfEndpoint }
      : undefined;
  }

  /**
   * Whether the request makes no call. That needs the server's word that it speaks A2A there, and no policy that names
   * the path or forbids it. A stop forbids no such read: the client must be able to see its task end. The public card
   * is free without that word, and so not under a stop: any server can be asked for one.
   */
  isFree(request: A2aRequest, governor: Governor, toCall: () => Call): boolean {
    const { path, query } = this.#head;
    const isOwnCard = request.base === '' && query === '' && PUBLIC_CARD.test(path);
    if (request.operation === 'send' || !(isOwnCard || request.isOfEndpoint)) return false;
    const call = toCall();
    if (!request.isOfEndpoint && governor.stops.find(call) !== undefined) return false;
    const { chain } = governor.check({ ...REQUEST, call });
    return chain !== undefined && chain.forbiddenBy === undefined && chain.zeros.length === 0;
  }
}

/** A read that counts as a call takes no slot, because the task that it reads may have the last one. */
export function toA2aCost(request: A2aRequest | undefined, cost: CallCost): CallCost {
  if (request?.isOfEndpoint !== true || request.operation === 'send') return cost;
  const less = Array.from(cost);
  for (const block of STRENGTHS) less[block + UNIT_INDEX.Concurrency] = 0;
  return less;
}

// Relays messages between an MCP client and a stdio server. A line that is subject to limits is forwarded unchanged
// once every sidecar allows it.

import type { Readable, Writable } from 'node:stream';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { isMap } from '../../../core/common/plain-value.ts';
import type { Reason } from '../../../core/denial/denial.ts';
import { toCause, toMessage } from '../../../core/denial/message.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { within } from '../../../lib/runtime/wait.ts';
import { readJson } from '../../protocol/http/json-body.ts';
import { exactKeyOf, type RpcId, readIds, roundedKeyOf } from '../../protocol/http/json-rpc.ts';
import { type JsonObject, parseJson } from '../../protocol/json/json.ts';
import { JsonScan } from '../../protocol/json/json-scan.ts';
import { saysUnrun } from '../../protocol/response/unrun-requests.ts';
import { isServerFailure } from '../../steps/adaptive/rpc-failure.ts';
import { isFree, type McpMessage, readMcp } from '../message.ts';
import { acceptsToolResult, DENIED, MCP_UNRUN_CODES, toErrorResult, toMcpDenial } from '../own-responses.ts';
import { joinEnds, toEnvelope } from './envelope.ts';
import { readLines, withoutInnerReturns } from './lines.ts';
import {
  type MessageDecision,
  type MessageRejection,
  type SidecarClient,
  tooManyCalls,
} from './sidecar-client.ts';

/** A longer line is dropped. */
const MAX_LINE_BYTES = 128 * 1_024 * 1_024;

/** Maximum open calls. Each has its own connection to a sidecar in another process. */
const MAX_OPEN = 512;

/**
 * How long later messages wait behind a held call before they overtake it. The time is divided by the number of waiting
 * calls, so that even MAX_OPEN calls delay a cancellation by less than two seconds.
 */
const IN_ORDER_MS = 250;

/** Maximum number of pending request ids to track. A cancelled request may never get a response. */
const MAX_PENDING_IDS = 10_000;

/** The streams to and from the MCP client or the MCP server. */
export type StdioPeer = { readonly from: Readable; readonly to: Writable };

export type RelayParts = {
  readonly client: StdioPeer;
  readonly server: StdioPeer;
  /** The sidecars that decide each call, in order. If one of them does not allow a call, the rest are skipped. */
  readonly sidecars: readonly SidecarClient[];
  warn(problem: string): void;
};

/**
 * A line that is being decided or executed. It tracks the ids of the line's requests that are still waiting for a
 * response.
 */
type OpenLine = {
  ids: readonly RpcId[];
  /** The ids of this line's requests that did not run. */
  readonly unrun: RpcId[];
  /** The ids of this line's requests that adaptive limits count as failures. */
  readonly failed: RpcId[];
  /** The requests that were cancelled after they had been sent, and have no response yet. See `roundedKeyOf`. */
  readonly cancelled: Set<string>;
  /** The decisions of the sidecars that have allowed this line. */
  readonly allowed: Extract<MessageDecision, { kind: 'allowed' }>[];
  readonly ending: AbortController;
};

type OpenRequest = { readonly open: OpenLine; readonly id: RpcId };

/** A request or a response. */
type IdentifiedMessage = JsonObject & { readonly id: RpcId };

type RequestLine = {
  readonly requests: readonly IdentifiedMessage[];
  readonly isBatch: boolean;
  /** The line's MCP messages; empty if it cannot be parsed. */
  readonly messages: readonly McpMessage[];
};

export class Relay {
  readonly #parts: RelayParts;
  readonly #clock = createClock();
  readonly #open = new Set<OpenLine>();
  /** The lines of the latest cancelled requests, keyed by `roundedKeyOf`. Most never get a response. */
  readonly #cancelled = new BoundedMap<OpenLine>(MAX_OPEN);
  /** The reasons that were reported since the relay was last idle, so that a flood causes one warning. */
  readonly #warned = new Set<Reason>();
  readonly #deciding = new Set<Promise<void>>();
  /**
   * The requests that are waiting for a server response, keyed by `roundedKeyOf`. It is set to undefined if two
   * requests may have shared an id, because an error can then no longer be matched to the request that did not run.
   */
  #pendingIds: Set<string> | undefined = new Set();

  constructor(parts: RelayParts) {
    this.#parts = parts;
  }

  /** Resolves when the server's output has ended and is fully relayed. No call is open then. Never rejects. */
  async run(): Promise<void> {
    const { client, server } = this.#parts;
    // A stream error ends that side. The other side notices when its own input ends.
    const ignore = (): void => undefined;
    client.to.on('error', ignore);
    server.to.on('error', ignore);
    void this.#readClient()
      .catch(ignore)
      .then(() => server.to.end());
    await this.#readServer().catch(ignore);
    client.from.destroy();
    await Promise.all(Array.from(this.#open, (open) => this.#close(open)));
    await Promise.all([...this.#cancelled.keys()].map((key) => this.#release(key)));
  }

  async #readClient(): Promise<void> {
    const { client, warn } = this.#parts;
    for await (const line of readLines(client.from, MAX_LINE_BYTES)) {
      if (client.from.readableAborted) return;
      if (line === undefined) warn(tooLong('client'));
      else await this.#fromClient(withoutInnerReturns(Buffer.concat(line)));
    }
    await Promise.all(this.#deciding);
  }

  async #fromClient(line: Buffer): Promise<void> {
    const json = readJson(line);
    const read = readMcp(json);
    const messages = read.kind === 'mcp' ? read.body.messages : [];
    for (const { cancels } of messages) if (cancels !== undefined) this.#cancel(cancels);
    const isCounted =
      read.kind === 'unreadable' ? /\S/.test(line.toString('latin1')) : !messages.every(isFree);
    const value = json?.value ?? parseJson(line);
    const requestLine = {
      requests: messagesIn(line, value).filter(isRequest),
      isBatch: Array.isArray(value),
      messages,
    };
    if (!isCounted) return this.#toServer(line, requestLine);
    if (this.#open.size >= MAX_OPEN) return this.#reject(requestLine, tooManyCalls());
    const deciding = this.#decide(line, requestLine).finally(() => this.#deciding.delete(deciding));
    this.#deciding.add(deciding);
    await within(this.#clock, IN_ORDER_MS / this.#deciding.size, deciding);
  }

  async #decide(line: Buffer, requestLine: RequestLine): Promise<void> {
    const ids = requestLine.requests.map(({ id }) => id);
    const open: OpenLine = {
      ids,
      unrun: [],
      failed: [],
      cancelled: new Set(),
      allowed: [],
      ending: new AbortController(),
    };
    this.#open.add(open);
    const denial = await this.#decideAtSidecars(line, open);
    if (open.ending.signal.aborted) return;
    if (denial === undefined) await this.#toServer(line, requestLine);
    else open.unrun.push(...ids);
    if (denial !== undefined || ids.length === 0) await this.#close(open);
    if (denial !== undefined) await this.#reject(requestLine, denial);
  }

  /**
   * Asks each sidecar in turn. Returns the first decision that does not allow the line, or undefined if all allow it.
   */
  async #decideAtSidecars(line: Buffer, open: OpenLine): Promise<MessageRejection | undefined> {
    for (const sidecar of this.#parts.sidecars) {
      const decision = await sidecar.decide(line, open.ending.signal);
      if (decision.kind !== 'allowed') return decision;
      open.allowed.push(decision);
    }
    return undefined;
  }

  #toServer(line: Buffer, { requests }: RequestLine): Promise<void> {
    for (const key of requests.map(({ id }) => roundedKeyOf(id))) {
      if (this.#pendingIds?.has(key) || this.#pendingIds?.size === MAX_PENDING_IDS)
        this.#pendingIds = undefined;
      this.#pendingIds?.add(key);
    }
    return send(this.#parts.server, line);
  }

  #reject(requestLine: RequestLine, rejection: MessageRejection): Promise<void> {
    const { client, sidecars, warn } = this.#parts;
    if (rejection.kind === 'answered') return send(client, `${rejection.response}\n`);
    if (rejection.kind === 'failed') return this.#fail(requestLine, rejection.problem);
    const { denial, decisionId } = rejection;
    if (denial.reason === 'TOO_MANY_CALLS') sidecars[0]?.reportDenial();
    const response = toMcpDenial(requestLine, denial, { decisionId, attempt: 1 });
    if (response === undefined) return this.#fail(requestLine, toMessage(denial));
    if (!this.#warned.has(denial.reason)) warn(`denying calls with ${denial.reason}: ${toCause(denial)}`);
    this.#warned.add(denial.reason);
    return send(client, `${response}\n`);
  }

  async #fail({ requests, isBatch }: RequestLine, problem: string): Promise<void> {
    this.#parts.warn(problem);
    const responses = requests.map(({ id, method, params }) =>
      method === 'tools/call' && acceptsToolResult(params)
        ? { jsonrpc: '2.0', id, result: toErrorResult(problem) }
        : { jsonrpc: '2.0', id, error: { code: DENIED, message: problem } },
    );
    if (responses.length > 0)
      await send(this.#parts.client, `${JSON.stringify(isBatch ? responses : responses[0])}\n`);
  }

  async #readServer(): Promise<void> {
    const { server, warn } = this.#parts;
    for await (const line of readLines(server.from, MAX_LINE_BYTES)) {
      if (line === undefined) warn(tooLong('server'));
      else await this.#fromServer(line);
    }
  }

  async #fromServer(pieces: readonly Buffer[]): Promise<void> {
    const { client, sidecars } = this.#parts;
    const responses = this.#readLongResult(pieces) ?? readResponses(Buffer.concat(pieces));
    for (const response of responses) {
      const { id } = response;
      const isCertain = this.#pendingIds?.delete(roundedKeyOf(id)) === true;
      const request = this.#find(id, exactKeyOf) ?? this.#find(id, roundedKeyOf);
      if (isServerFailure(response)) request?.open.failed.push(request.id);
      if (request === undefined) await this.#release(roundedKeyOf(id));
      else await this.#end(request, isCertain && saysUnrun(response, MCP_UNRUN_CODES));
    }
    const hasList = responses.some(
      ({ result }) => isMap(result) && ('tools' in result || 'resources' in result),
    );
    let edited = pieces;
    if (hasList) for (const sidecar of sidecars) edited = [await sidecar.edit(Buffer.concat(edited))];
    await Promise.all(edited.map((piece) => send(client, piece)));
  }

  /** Returns the line's one response, if its ends alone show that it is the result of an open call. */
  #readLongResult(pieces: readonly Buffer[]): [IdentifiedMessage] | undefined {
    const ends = joinEnds(pieces);
    const [response] = ends === undefined ? [] : responsesIn(ends);
    if (response?.result === undefined || reportsError(response)) return undefined;
    return this.#find(response.id, roundedKeyOf) && [response];
  }

  /** Returns the oldest open request with a matching id. Ids are compared using `keyOf`. */
  #find(wanted: RpcId, keyOf: (id: RpcId) => string): OpenRequest | undefined {
    const key = keyOf(wanted);
    for (const open of this.#open) {
      const id = open.ids.find((each) => keyOf(each) === key);
      if (id !== undefined) return { open, id };
    }
    return undefined;
  }

  #cancel(id: RpcId): void {
    const request = this.#find(id, exactKeyOf);
    if (request === undefined) return;
    const { open } = request;
    if (open.allowed.length === this.#parts.sidecars.length) {
      open.cancelled.add(roundedKeyOf(id));
      this.#cancelled.set(roundedKeyOf(id), open);
    }
    // A slow sidecar must not delay the cancellation on its way to the server.
    void this.#end(request, false);
  }

  /** Records that the server has finished a cancelled request. The last request of a line frees its slots. */
  async #release(key: string): Promise<void> {
    const open = this.#cancelled.get(key);
    this.#cancelled.delete(key);
    open?.cancelled.delete(key);
    if (open?.cancelled.size === 0 && open.ids.length === 0)
      await Promise.all(open.allowed.map((decision) => decision.release()));
  }

  /** Ends a request that has received its response or was cancelled. */
  async #end({ open, id }: OpenRequest, isUnrun: boolean): Promise<void> {
    open.ids = open.ids.filter((each) => each !== id);
    // If the line is still held, the error belongs to an earlier request with the same id.
    if (isUnrun && open.allowed.length === this.#parts.sidecars.length) open.unrun.push(id);
    if (open.ids.length === 0) await this.#close(open);
  }

  /**
   * Closes the line. Resolves once the calls that did not run have been refunded, so that the client can retry them
   * immediately.
   */
  async #close(open: OpenLine): Promise<void> {
    const { unrun, failed, cancelled, allowed, ending } = open;
    open.ids = [];
    if (cancelled.size > 0) await Promise.all(allowed.map((decision) => decision.cancel()));
    this.#open.delete(open);
    if (this.#open.size === 0) this.#warned.clear();
    if (unrun.length + failed.length > 0)
      await Promise.all(allowed.map((decision) => decision.end(unrun, failed)));
    // Without a reason, Node would create an error with a stack trace for every call.
    ending.abort('ended');
  }
}

/** Returns the messages in a line that have an id. `value` is the parsed line. */
function messagesIn(line: Buffer, value: unknown): IdentifiedMessage[] {
  const ids = readIds({ value, scan: new JsonScan(line) });
  return [value].flat().flatMap((message, at) => {
    const id = ids[at];
    return isMap(message) && id !== undefined ? [{ ...message, id }] : [];
  });
}

/** The server numbers its own requests independently, so only responses are matched with the client's ids. */
function responsesIn(line: Buffer): IdentifiedMessage[] {
  return messagesIn(line, parseJson(line)).filter((message) => !isRequest(message));
}

/** Returns the responses in a line. A result lacks its content, unless some response is an error. */
function readResponses(line: Buffer): IdentifiedMessage[] {
  const envelopes = responsesIn(toEnvelope(line));
  // Only the text of an error tells whether the server is failing.
  return envelopes.some(reportsError) ? responsesIn(line) : envelopes;
}

function reportsError({ error, result }: JsonObject): boolean {
  return error !== undefined || (isMap(result) && result.isError === true);
}

function isRequest({ method }: IdentifiedMessage): boolean {
  return method !== undefined;
}

/** Resolves when the bytes are flushed, or the peer has closed. */
function send({ to }: StdioPeer, bytes: Buffer | string): Promise<void> {
  return new Promise((resolve) => to.write(bytes, () => resolve()));
}

function tooLong(side: string): string {
  return `Dropped a message from the ${side}: it is longer than ${MAX_LINE_BYTES} bytes.`;
}

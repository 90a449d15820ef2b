// Extracts the calls from requests to tool servers, in any protocol (tool-protocol.ts). Also ends requests when their
// clients cancel them.

import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { inSlices, type Steps } from '../../../lib/runtime/slices.ts';
import type { Governor } from '../../call/governor.ts';
import { decodeRequestBody, toCoding } from '../../protocol/content-encoding.ts';
import { mayBeJson, OTHER_CHARSET, readJsonInSteps } from '../../protocol/http/json-body.ts';
import { scanOf } from '../../protocol/json/json-outline.ts';
import type { HttpResponse } from '../../protocol/protocol.ts';
import { fieldValue } from '../../transport/http1/fields.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { NO_FACTS } from './caller.ts';
import {
  type IdentifiedRequest,
  type ToolBody,
  ToolHead,
  type ToolProtocol,
  type ToolRequest,
} from './tool-protocol.ts';

/** Receives a parsed tool request. `body` is undefined if it was not inspected. */
export type ToolRead = (request: ToolRequest, body: ToolBody | undefined) => void;

/** Selects the requests to cancel, by agent, upstream and request name. See `ToolMessage.cancels`. */
export type Cancellation = {
  readonly agent: string;
  readonly upstream: Upstream;
  readonly names: readonly string[];
};

/**
 * The response to a request that is ended early. The connection is not simply closed, because some clients would then
 * end the entire session.
 */
export const NO_EVENTS: HttpResponse = {
  status: 200,
  headers: [['content-type', 'text/event-stream']],
  body: '',
};

export type ToolServersOptions = {
  readonly clock: Clock;
  readonly toolProtocols: readonly ToolProtocol[];
  readonly governor: Governor;
  readonly maxBodyBytes: number;
  readonly log: Pick<Log, 'warn'>;
};

type OpenRequests = { all(): readonly { readonly isHeld: boolean; cancelIf(given: Cancellation): void }[] };

/**
 * The protocol for calls that a client library declares. Their body contains only the arguments, with no protocol
 * envelope.
 */
const DECLARED: readonly ToolProtocol[] = [
  { needsBody: () => true, needsWholeBody: () => true, read: () => undefined },
];

/**
 * Maximum number of upstreams for which `warnOfUnreadModel` logs. Forward proxy clients choose the hosts, so this must be
 * bounded.
 */
const MAX_UNREAD_MODELS = 100;

const HIDDEN_CALL =
  'aborted a request that may contain a tool call that cannot be checked: send the body at once and within --max-body';

const UNREAD_BODY: ToolBody = { sent: undefined, seen: undefined, json: undefined };

export class ToolServers {
  readonly protocols: readonly ToolProtocol[];
  readonly #options: ToolServersOptions;
  readonly #open: OpenRequests;
  readonly #unreadModels = new Set<string>();

  constructor(options: ToolServersOptions, open: OpenRequests) {
    this.protocols = options.toolProtocols;
    this.#options = options;
    this.#open = open;
  }

  /**
   * Reads a request to a tool server. Calls `done` at most once, possibly after the client has disconnected. A plain
   * HTTP body is read only if a policy limits tools. To read a request again, pass the body from the first read as
   * `earlier`.
   */
  read(
    request: IdentifiedRequest,
    tools: readonly string[],
    earlier: ToolBody | undefined,
    done: ToolRead,
  ): void {
    const { governor, maxBodyBytes: maxBytes } = this.#options;
    const { messages, upstream } = request;
    const { framing } = messages.request;
    const head = new ToolHead(governor, request, upstream.declared ?? { ...NO_FACTS, tools });
    const protocols = upstream.declared ? DECLARED : this.protocols;
    const read = (body?: ToolBody): void => {
      if (body !== undefined && body.sent === undefined) this.#screen(messages, protocols, head, body);
      inSlices(toRequest(protocols, head, body), messages.connection, (found) => done(found, body));
    };
    const needsBody = (): boolean => protocols.some((protocol) => protocol.needsBody(head));
    const needsWhole = (): boolean => protocols.some((protocol) => protocol.needsWholeBody?.(head));
    // If the body cannot change the decision, decide from the headers. A client that waits for 100 Continue is then
    // denied before it sends the body.
    const isDecidedByHead = (): boolean =>
      !needsBody() &&
      !needsWhole() &&
      ((framing !== 'chunked' && framing > maxBytes) || head.isRestricted(head.plain));
    if (framing === 0 || earlier?.sent !== undefined) read(earlier);
    else if (messages.body.isWithheld && isDecidedByHead()) read(UNREAD_BODY);
    else if (governor.active.hasToolRules || needsBody()) {
      const mayBeDuplex = framing === 'chunked' && !needsWhole();
      readToolBody(messages, { clock: this.#options.clock, maxBytes, mayBeDuplex }, read);
    } else done({ calls: [head.plain] }, undefined);
  }

  /** Aborts a streamed request if a protocol finds a call in it. It is too late for a denial by then. */
  #screen(messages: Messages, protocols: readonly ToolProtocol[], head: ToolHead, body: ToolBody): void {
    const detectors = protocols.flatMap((protocol) => protocol.detectorOf?.(head, body) ?? []);
    if (detectors.length === 0) return;
    let isAborted = false;
    messages.body.screen((piece) => {
      if (isAborted) return false;
      isAborted = detectors.some((findsCall) => findsCall(piece));
      if (!isAborted) return true;
      this.#options.log.warn(HIDDEN_CALL, { upstream: head.upstream.name });
      messages.response.destroy();
      return false;
    });
  }

  /** Ends the matching open requests as if their clients had disconnected. */
  cancel(cancellation: Cancellation): void {
    // Cancel held calls first. Otherwise, cancelling a running call would pass its concurrency slot to a held call that
    // is about to be cancelled.
    const open = this.#open.all();
    for (const request of [...open.filter(({ isHeld }) => isHeld), ...open]) request.cancelIf(cancellation);
  }

  /** Warns once for each upstream that its model calls cannot be inspected. */
  warnOfUnreadModel(name: string, warning: string): void {
    if (this.#unreadModels.has(name) || this.#unreadModels.size >= MAX_UNREAD_MODELS) return;
    this.#unreadModels.add(name);
    this.#options.log.warn(warning, { upstream: name });
  }
}

function* toRequest(protocols: readonly ToolProtocol[], head: ToolHead, body?: ToolBody): Steps<ToolRequest> {
  for (const protocol of protocols) {
    const read = protocol.read(head, body);
    const request = read !== undefined && Symbol.iterator in read ? yield* read : read;
    if (request !== undefined) return request;
  }
  return { calls: [head.toPlain(body)] };
}

/** Content types of record streams. The client may wait for the reply to one record before it sends the next. */
const RECORD_STREAM = /ndjson|jsonl|json-seq|stream\+json/i;

/** If a client pauses this long while sending its body, it is assumed to be waiting for a response. */
const DUPLEX_PAUSE_MS = 1_000;

/**
 * Reads the body of a tool request. A body that may be JSON is fully buffered, whatever its content type. Uploads and
 * streams are passed through. Calls `done` at most once, possibly after the client has disconnected. `maxBytes` limits
 * both the size as sent and the decoded size. If `mayBeDuplex` is set and the client pauses, the body is passed through
 * unparsed.
 */
export function readToolBody(
  { request, body, connection }: Messages,
  {
    clock,
    maxBytes,
    mayBeDuplex,
  }: { readonly clock: Clock; readonly maxBytes: number; readonly mayBeDuplex: boolean },
  done: (body: ToolBody) => void,
): void {
  const type = fieldValue(request.fields, 'content-type') ?? '';
  const encoding = fieldValue(request.fields, 'content-encoding') ?? '';
  const isPlain = toCoding(encoding) === 'identity';
  const isUnbounded = body.framing === 'chunked' ? RECORD_STREAM.test(type) : body.framing > maxBytes;
  const parse = (sent: Buffer, seen: Buffer | undefined): void =>
    inSlices(toToolBody(sent, seen, type), connection, done);
  const decode = async (sent: Buffer): Promise<void> => {
    const decoding = decodeRequestBody(sent, encoding, maxBytes);
    const decoded = await (body.gate?.during(decoding) ?? decoding);
    parse(sent, decoded.kind === 'decoded' ? decoded.body : undefined);
  };
  const flowOn = (): void => {
    body.unwatch();
    done({
      sent: undefined,
      seen: isPlain && body.waitingBytes > 0 ? body.peek() : undefined,
      json: undefined,
    });
  };
  let pause: Timer | undefined;
  const watcher = (): void => {
    pause?.cancel();
    const flowsOn = isUnbounded || body.waitingBytes > maxBytes || (isPlain && !mayBeJson(body.peek()));
    if (flowsOn && body.waitingBytes > 0) flowOn();
    else if (body.isComplete) {
      body.unwatch();
      inSlices(body.takeInSteps(), connection, (sent) => (isPlain ? parse(sent, sent) : void decode(sent)));
    } else if (mayBeDuplex)
      pause = clock.after(DUPLEX_PAUSE_MS, () => body.isFeeding(watcher) && flowOn()).unref();
  };
  body.watch(watcher, maxBytes);
}

function* toToolBody(sent: Buffer, seen: Buffer | undefined, type: string): Steps<ToolBody> {
  const isReadable = seen !== undefined && !OTHER_CHARSET.test(type);
  return { sent, seen, json: isReadable ? yield* readJsonInSteps(yield* scanOf(seen)) : undefined };
}

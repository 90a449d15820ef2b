// The interface for tool server protocols. Each protocol has a folder in sidecar/ and an entry in
// sidecar/start/tool-protocols.ts. The entries are tried in order. A request that matches none is treated as plain
// HTTP: one call to the tool named by its path.

import { withParameters } from '../../../core/call/arguments.ts';
import { type Call, UNKNOWN, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import { type CallCost, NO_COST } from '../../../core/call/cost.ts';
import type { Chain } from '../../../core/chain/chain.ts';
import { type HoldPolicy, NO_HOLD } from '../../../core/chain/hold-policy.ts';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { isMap } from '../../../core/common/plain-value.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { Steps } from '../../../lib/runtime/slices.ts';
import type { TracedMessage } from '../../call/call-tracing.ts';
import type { Governor } from '../../call/governor.ts';
import type { JsonBody } from '../../protocol/http/json-body.ts';
import type { CallFacts, HttpResponse, Protocol } from '../../protocol/protocol.ts';
import type { MessageEdit } from '../../protocol/response/edited-response.ts';
import type { TaskProtocol } from '../../tasks/task-protocol.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';
import type { RequestHead } from '../../transport/http1/head.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import type { OwnTarget, UpstreamTarget } from '../../upstream/target.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { FindDelegation } from './caller.ts';
import type { CallRelay } from './forwarded-call.ts';

/**
 * Recognizes the requests of one tool server protocol, and extracts their calls.
 *
 * @example
 * // Always reads the body, then falls through to plain HTTP.
 * const protocol: ToolProtocol = { needsBody: () => true, read: () => undefined };
 */
export interface ToolProtocol {
  /** Whether the body is read even if no policy limits tools. */
  needsBody(head: ToolHead): boolean;
  /** Whether to wait for the complete body even if the client pauses, instead of deciding from the headers alone. */
  needsWholeBody?(head: ToolHead): boolean;
  /**
   * Parses a request, or returns undefined if it does not use this protocol. `body` is undefined if there is none.
   * Long-running work is returned as `Steps`. A request may be parsed more than once.
   */
  read(head: ToolHead, body?: ToolBody): ToolRequest | undefined | Steps<ToolRequest | undefined>;
  /**
   * For a body that is forwarded without being parsed, returns a test of its successive pieces. The test returns true for
   * a piece that may complete a call of this protocol, and the request is then aborted before that piece is forwarded.
   */
  detectorOf?(head: ToolHead, body: ToolBody): ((piece: Buffer) => boolean) | undefined;
  /**
   * Returns the function that renders denials, if the request can be recognized as this protocol without reading its
   * body.
   */
  denialFormatOf?(request: RequestHead, path: string): Protocol['toDenialResponse'] | undefined;
  /** Maps a request for one of the sidecar's own paths to a virtual upstream inside the sidecar. */
  standInFor?(method: string, target: OwnTarget): Pick<ToolHead, 'target' | 'upstream'> | undefined;
  /** Extends `others` with this protocol's task requests. */
  withTasks?(others: TaskProtocol): TaskProtocol;
  /** Resolves the delegating agents. Only the first protocol that defines it is used. */
  readonly findDelegation?: FindDelegation;
}

export type ToolBody = {
  /** The bytes to forward; undefined if they must still be streamed from the request. */
  readonly sent: Buffer | undefined;
  /** The decoded bytes that were inspected; undefined if the body cannot be decoded. */
  readonly seen: Buffer | undefined;
  /** The parsed body; undefined if parsing failed. */
  readonly json: JsonBody | undefined;
};

/** A request to a tool server that has been read. */
export type ToolRequest = {
  /** The calls in the request; empty if the request is free. */
  readonly calls: readonly CallFacts[];
  /** The protocol-specific handling; undefined for plain HTTP. */
  readonly message?: ToolMessage;
  /** If `denial` or `ownResponse` is set, the sidecar responds itself and the governor is not called. */
  readonly denial?: Denial;
  readonly ownResponse?: HttpResponse;
  /** Edits the messages of the response; undefined if the response is passed through unparsed. */
  readonly edit?: MessageEdit | undefined;
};

/** Protocol-specific handling for one request. Omitted members default to plain HTTP behavior. */
export interface ToolMessage {
  readonly toDenialResponse: Protocol['toDenialResponse'];
  /** Renders the body of a denial as the last event of a stream. */
  toErrorEvent?(body: string): string;
  readonly hold?: HoldPolicy;
  readonly traced?: TracedMessage | undefined;
  /**
   * Whether each request has a unique id in its body. If so, retries must be recognized by their tool and arguments.
   */
  readonly hasOwnId?: boolean;
  toCost?(plain: CallCost): CallCost;
  /**
   * Returns a relay that sends the request. `call` is the first allowed call, if the request makes one. If this method
   * is defined, the response is not compressed.
   */
  toRelay?(call: Call | undefined): CallRelay | undefined;
  /** If this returns a value, the request keeps its concurrency slots while it runs without its client. */
  toProgress?(): ToolProgress | undefined;
  /** Receives each chunk of the response body as the server sent it, before the calls are settled. */
  onData?(data: Buffer): void;
  /**
   * The name by which a later cancellation can refer to this request. The cancellation must come from the same agent
   * and go to the same upstream.
   */
  readonly name?: string | undefined;
  /**
   * The names of the requests that this request cancels. Each cancelled request gets an empty event stream as its
   * response.
   */
  readonly cancels?: readonly string[];
  /** Whether the request only listens for messages from the server. A shutdown ends it like a cancellation. */
  readonly isListening?: boolean;
}

/** Tells from a response's event stream whether the server may still be working. It must not retain the request. */
export interface ToolProgress {
  /** Whether the protocol cancels a request by closing its connection. */
  readonly isCancelledByClose: boolean;
  readonly isRunning: boolean;
  push(data: Buffer): void;
}

/** The proxy's view of a request to a tool server. */
export type IdentifiedRequest = {
  readonly messages: Messages;
  readonly upstream: Upstream;
  readonly target: UpstreamTarget;
  /** Builds the call that the client would make with these facts. */
  identify(facts: CallFacts): Call;
};

/**
 * A tool request whose body has not been read yet. It also looks up the policies that would match the request as a
 * plain HTTP call.
 */
export class ToolHead {
  readonly request: RequestHead;
  readonly upstream: Upstream;
  readonly target: UpstreamTarget;
  /** The query string including `?`, or '' if there is none. */
  readonly query: string;
  /** The call that this request makes if it is treated as plain HTTP. It has no arguments. */
  readonly plain: CallFacts;
  readonly governor: Governor;
  readonly identify: IdentifiedRequest['identify'];

  constructor(governor: Governor, identified: IdentifiedRequest, plain: CallFacts) {
    this.request = identified.messages.request;
    this.upstream = identified.upstream;
    this.target = identified.target;
    this.query = /\?.*/.exec(this.target.pathAndQuery)?.[0] ?? '';
    this.plain = plain;
    this.governor = governor;
    this.identify = identified.identify.bind(identified);
  }

  /** Returns `plain` with the arguments from `body` and from the query. */
  toPlain(body: ToolBody | undefined): CallFacts {
    const inBody = body && argumentsOf(body, this.request.fields);
    const parameters = parametersOf(this.query);
    if (parameters.length > 0 && inBody !== UNREADABLE_ARGS)
      return { ...this.plain, args: withParameters(inBody ?? {}, parameters) };
    return body === undefined ? this.plain : { ...this.plain, args: inBody };
  }

  /** Whether a policy names this path as a tool. If so, the policy applies to every request to the path. */
  get isPathNamed(): boolean {
    return this.plain.tools.some(
      (name) => name !== UNKNOWN && this.governor.active.policies.toolPolicies.hasRuleFor(name),
    );
  }

  isRestricted(facts: CallFacts): boolean {
    return this.governor.active.policies.toolPolicies.restrictionOf(this.identify(facts)) !== undefined;
  }

  /** The limits that match a call. Undefined if the call is denied before its limits are looked up. */
  chainOf(call: Call): Chain | undefined {
    return this.governor.check({ call, cost: NO_COST, metering: 'complete', hold: NO_HOLD }).chain;
  }
}

/** The parameters of a query. Some servers also split at semicolons, so what they would find there is included. */
function parametersOf(query: string): [string, string][] {
  if (query === '') return [];
  const afterSemicolons = query.match(/(?<=;)[^&;=]*=[^&;]*/g) ?? [];
  return [...new URLSearchParams([query, ...afterSemicolons].join('&'))];
}

/**
 * Returns the arguments of a plain HTTP tool call, or undefined if the body is empty. The body must be a JSON object
 * that every server parses in the same way.
 */
function argumentsOf({ seen, json }: ToolBody, fields: Fields): Call['args'] {
  if (seen?.length === 0) return undefined;
  if (json === undefined || !isMap(json.value) || Number.isFinite(json.repeatDepth)) return UNREADABLE_ARGS;
  // `curl -d` sends JSON with a form content type. A server that parses such a body as a form would find extra fields
  // inside JSON strings, as in {"x":"&to=eve&"}.
  const type = fieldValue(fields, 'content-type') ?? '';
  const mayBeForm = /multipart/i.test(type) || (/urlencoded/i.test(type) && seen?.includes('='));
  return mayBeForm ? UNREADABLE_ARGS : json.value;
}

/** Maximum number of confirmed endpoints per upstream. The oldest is evicted. */
const MAX_CONFIRMED = 64;

/**
 * Tracks the upstream endpoints that speak one protocol. Only configuration and server responses are trusted for this,
 * because a client could disguise a plain call as a free protocol request.
 */
export class ToolEndpoints {
  /** Keyed by the upstream's `paths` object, because all copies of an upstream share that object. */
  readonly #confirmed = new WeakMap<Upstream['paths'], BoundedMap<true>>();

  /**
   * Whether `endpoint` is confirmed. If `endpoint` is omitted, returns whether the upstream has any confirmed endpoint.
   */
  has({ paths }: Upstream, endpoint?: string): boolean {
    const confirmed = this.#confirmed.get(paths);
    return confirmed !== undefined && (endpoint === undefined || confirmed.has(endpoint));
  }

  /** Marks this endpoint as confirmed. Call it once the server has shown that it speaks the protocol there. */
  confirm({ paths }: Upstream, endpoint: string): void {
    const confirmed = this.#confirmed.get(paths) ?? new BoundedMap<true>(MAX_CONFIRMED);
    this.#confirmed.set(paths, confirmed.set(endpoint, true));
  }
}

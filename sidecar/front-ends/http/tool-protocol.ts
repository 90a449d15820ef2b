// The port behind which the protocols of tool servers live. A protocol is a folder in sidecar/, and a row in
// sidecar/start/tool-protocols.ts. The rows are asked in their order. A request that none takes is plain HTTP: one call
// of the tool that its path names.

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

export interface ToolProtocol {
  /** Whether the body is read even if no policy limits tools. */
  needsBody(head: ToolHead): boolean;
  /** If so, a body that is read is awaited however long it pauses, and the head alone decides nothing. */
  needsWholeBody?(head: ToolHead): boolean;
  /**
   * Undefined if the request is not in this protocol. `body` is undefined if there is none. Long work is done in steps.
   * A request may be read more than once.
   */
  read(head: ToolHead, body?: ToolBody): ToolRequest | undefined | Steps<ToolRequest | undefined>;
  /** Renders denials for a request whose head alone says that it is in this protocol. */
  denialFormatOf?(request: RequestHead, path: string): Protocol['toDenialResponse'] | undefined;
  /** Takes a request to the sidecar's own paths as one to an upstream that exists only in the sidecar. */
  standInFor?(method: string, target: OwnTarget): Pick<ToolHead, 'target' | 'upstream'> | undefined;
  /** Adds the protocol's requests about tasks to those of `others`. */
  withTasks?(others: TaskProtocol): TaskProtocol;
  /** Only the first row that has it is asked. */
  readonly findDelegation?: FindDelegation;
}

export type ToolBody = {
  /** The bytes to forward; undefined if they must still be streamed from the request. */
  readonly sent: Buffer | undefined;
  /** The decoded bytes that were inspected; undefined if the body cannot be decoded. */
  readonly seen: Buffer | undefined;
  /** Undefined if the body cannot be parsed. */
  readonly json: JsonBody | undefined;
};

/** A request to a tool server that has been read. */
export type ToolRequest = {
  /** Empty if the request is free. */
  readonly calls: readonly CallFacts[];
  /** Undefined for plain HTTP. */
  readonly message?: ToolMessage;
  /** If `denial` or `answer` is set, the sidecar responds itself and the governor is not called. */
  readonly denial?: Denial;
  readonly answer?: HttpResponse;
  /** Edits the messages of the response; undefined if the response is passed through unparsed. */
  readonly edit?: MessageEdit | undefined;
};

/** How a request differs from plain HTTP until it ends. Whatever is left out is as in plain HTTP. */
export interface ToolMessage {
  readonly toDenialResponse: Protocol['toDenialResponse'];
  /** Renders the body of a denial as the last event of a stream. */
  toErrorEvent?(body: string): string;
  readonly hold?: HoldPolicy;
  readonly traced?: TracedMessage | undefined;
  /** A repeat has another body, so only its tool and its arguments show that it is one. */
  readonly hasOwnId?: boolean;
  toCost?(plain: CallCost): CallCost;
  /** `call` is the first allowed call, if the request makes one. If this is set, the response is not compressed. */
  toRelay?(call: Call | undefined): CallRelay | undefined;
  /** Gets each piece of the response's body as the server sent it, before the calls are settled. */
  onData?(data: Buffer): void;
  /** The name by which the same agent can cancel the request at the same upstream. */
  readonly name?: string | undefined;
  /** The names of the requests that this one cancels. They end with an empty event stream. */
  readonly cancels?: readonly string[];
  /** The request only listens for messages from the server. A shutdown ends it like a cancellation. */
  readonly isListening?: boolean;
}

/** What the proxy knows of a request to a tool server. */
export type IdentifiedRequest = {
  readonly messages: Messages;
  readonly upstream: Upstream;
  readonly target: UpstreamTarget;
  /** Builds the call that the client would make with these facts. */
  identify(facts: CallFacts): Call;
};

/** A request before its body is read, and what the policies say about it as plain HTTP. */
export class ToolHead {
  readonly request: RequestHead;
  readonly upstream: Upstream;
  readonly target: UpstreamTarget;
  /** '' or starts with `?`. */
  readonly query: string;
  /** The call of the request if it is plain HTTP, without its arguments. */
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

  /** `plain`, with the arguments in this body. */
  toPlain(body: ToolBody | undefined): CallFacts {
    return body === undefined ? this.plain : { ...this.plain, args: argumentsOf(body, this.request.fields) };
  }

  /** Whether a policy names the path as a tool. It then applies to every request to that path. */
  get isPathNamed(): boolean {
    return this.plain.tools.some(
      (name) => name !== UNKNOWN && this.governor.active.policies.toolPolicies.hasRuleFor(name),
    );
  }

  isRestricted(facts: CallFacts): boolean {
    return this.governor.active.policies.toolPolicies.restrictionOf(this.identify(facts)) !== undefined;
  }

  /** The limits that match a call. Undefined if it is denied before they are looked up. */
  chainOf(call: Call): Chain | undefined {
    return this.governor.check({ call, cost: NO_COST, metering: 'complete', hold: NO_HOLD }).chain;
  }
}

/**
 * The arguments of a plain HTTP tool: a JSON object that every server parses the same way. Undefined for an empty body.
 */
function argumentsOf({ seen, json }: ToolBody, fields: Fields): Call['args'] {
  if (seen?.length === 0) return undefined;
  if (json === undefined || !isMap(json.value) || Number.isFinite(json.repeatDepth)) return UNREADABLE_ARGS;
  // `curl -d` labels JSON as a form. A server that parses it as a form finds fields inside strings: {"x":"&to=eve&"}.
  const type = fieldValue(fields, 'content-type') ?? '';
  const mayBeForm = /multipart/i.test(type) || (/urlencoded/i.test(type) && seen?.includes('='));
  return mayBeForm ? UNREADABLE_ARGS : json.value;
}

/** The most confirmed endpoints of one upstream. The oldest is evicted. */
const MAX_CONFIRMED = 64;

/**
 * Where upstreams speak one protocol. Only their configuration and their servers can say so: a client could disguise a
 * plain call as a free request of the protocol.
 */
export class ToolEndpoints {
  /** By `paths`, which the copies of an upstream share. */
  readonly #confirmed = new WeakMap<Upstream['paths'], BoundedMap<true>>();

  /** Without `endpoint`: whether the upstream has any. */
  has({ paths }: Upstream, endpoint?: string): boolean {
    const confirmed = this.#confirmed.get(paths);
    return confirmed !== undefined && (endpoint === undefined || confirmed.has(endpoint));
  }

  /** Records that the server has shown that it speaks the protocol at this endpoint. */
  confirm({ paths }: Upstream, endpoint: string): void {
    const confirmed = this.#confirmed.get(paths) ?? new BoundedMap<true>(MAX_CONFIRMED);
    this.#confirmed.set(paths, confirmed.set(endpoint, true));
  }
}

// Finds the calls in a request to a tool server: one call of the tool that the path names, or the calls in its MCP
// messages (ADR 25).

import { type Call, UNKNOWN, UNREADABLE_ARGS } from '../../core/call/call.ts';
import { NO_COST } from '../../core/call/cost.ts';
import { namesOfTool } from '../../core/call/tool-name.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import { inSlices, type Steps } from '../../runtime/slices.ts';
import { A2aCall } from '../a2a/protocol.ts';
import type { A2aRequest } from '../a2a/request.ts';
import { malformed } from '../call/denials.ts';
import { NO_FACTS } from '../http-proxy/caller.ts';
import type { ProxyContext } from '../http-proxy/proxy-context.ts';
import { argumentsOf, readToolBody, type ToolBody } from '../http-proxy/tool-body.ts';
import type { Messages } from '../http1/request-handler.ts';
import { MAX_KEYS, mayBeJson } from '../protocol/http/json-body.ts';
import type { CallFacts, HttpResponse } from '../protocol/protocol.ts';
import type { MessageEdit } from '../response/message-stream.ts';
import type { UpstreamTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { isUsualMcpPath } from './endpoints.ts';
import { acceptsEvents, contradictsBody, hasMcpHeader, resumesStream } from './headers.ts';
import { toLimitsResponse } from './limits-resource.ts';
import {
  findToolCall,
  isFree,
  isOnlyRpc,
  MAX_BATCH,
  type McpBody,
  type McpMessage,
  readMcp,
} from './message.ts';
import { HEADERS_DIFFER, LISTEN_LATER } from './own-responses.ts';
import { editLists, isMcpResult } from './results.ts';

/** A request before its body is read. */
export type ToolHead = {
  readonly messages: Messages;
  readonly upstream: Upstream;
  readonly target: UpstreamTarget;
  /** The tool names that are derived from the path. */
  readonly pathNames: readonly string[];
  /** Builds the call that the client would make with these facts. */
  identify(facts: CallFacts): Call;
};

/** The result of reading a request to a tool server. */
export type ToolRequest = {
  /** Empty if the request is free. */
  readonly calls: readonly CallFacts[];
  /** Undefined if the body must still be streamed from the request. */
  readonly body?: Buffer | undefined;
  /** Absent for plain HTTP. */
  readonly mcp?: McpBody;
  /** Absent unless the request is A2A. */
  readonly a2a?: A2aRequest;
  /** If `denial` or `answer` is set, the sidecar responds itself and the governor is not called. */
  readonly denial?: Denial;
  readonly answer?: HttpResponse;
  /** Edits the messages of the response; undefined if the response is passed through unparsed. */
  readonly edit?: MessageEdit | undefined;
};

/** The body of a GET that opens or resumes a stream, and of a DELETE that ends a session. */
const NO_MESSAGES: McpBody = { isBatch: false, messages: [] };

/** A request without cost, used to find the limits that match a call. */
const FREE_REQUEST = { cost: NO_COST, metering: 'complete', maxHoldMs: 0, callerHash: () => 0 } as const;

/** Reads one request. */
export class ToolRequestReader {
  readonly #context: ProxyContext;
  readonly #head: ToolHead;
  readonly #query: string;
  /** The facts of the call if the request is plain HTTP. */
  readonly #pathFacts: CallFacts;
  readonly #a2a: A2aCall;

  constructor(context: ProxyContext, head: ToolHead) {
    this.#context = context;
    this.#head = head;
    this.#query = /\?.*/.exec(head.target.pathAndQuery)?.[0] ?? '';
    this.#pathFacts = head.upstream.declared ?? { ...NO_FACTS, tools: head.pathNames };
    this.#a2a = new A2aCall(head.upstream.a2aEndpoints, head.messages.request, head.target.path, this.#query);
  }

  /**
   * Calls `done` at most once, possibly after the client has disconnected. A plain HTTP body is read only if a policy
   * limits tools.
   */
  read(done: (request: ToolRequest) => void): void {
    const { governor, maxBodyBytes: maxBytes } = this.#context;
    const { messages } = this.#head;
    const { method, framing, fields } = messages.request;
    if (framing === 0) {
      const isOfSession =
        (method === 'GET' || method === 'DELETE') && (this.#isEndpoint() || hasMcpHeader(fields));
      done(isOfSession ? this.#toMcpRequest(NO_MESSAGES, undefined) : this.#toPlainRequest(undefined));
    } else if (messages.body.isWithheld && this.#isDecidedByHead())
      done({ calls: [{ ...this.#pathFacts, args: UNREADABLE_ARGS }] });
    else if (governor.limitsTools || this.#expectsMcp() || acceptsEvents(fields) || this.#a2a.needsBody)
      readToolBody(messages, { maxBytes, mayBeDuplex: framing === 'chunked' && !this.#mayBeMcp() }, (body) =>
        inSlices(this.#toRequest(body), messages.connection, done),
      );
    else done({ calls: [this.#pathFacts] });
  }

  #isEndpoint(): boolean {
    return this.#head.upstream.mcpEndpoints.has(this.#head.target.path, this.#query);
  }

  #expectsMcp(): boolean {
    return this.#isEndpoint() || isUsualMcpPath(this.#head.target.path);
  }

  #mayBeMcp(): boolean {
    const { upstream, target, messages } = this.#head;
    const { method, fields } = messages.request;
    return (
      this.#expectsMcp() ||
      hasMcpHeader(fields) ||
      (method === 'POST' && upstream.mcpEndpoints.mayHave(target.path))
    );
  }

  /**
   * Whether the body cannot change the decision. A client that waits for 100 Continue can then be denied without
   * sending it.
   */
  #isDecidedByHead(): boolean {
    const { framing, fields } = this.#head.messages.request;
    if (this.#mayBeMcp() || acceptsEvents(fields) || this.#a2a.needsBody) return false;
    if (framing !== 'chunked' && framing > this.#context.maxBodyBytes) return true;
    return this.#isPathRestricted();
  }

  *#toRequest(body: ToolBody): Steps<ToolRequest> {
    if (this.#head.upstream.declared !== undefined)
      return { calls: [this.#toPlainFacts(body)], body: body.sent };
    const read = readMcp(body.json);
    if (read.kind === 'mcp' && (this.#expectsMcp() || this.#claimsMcp(read.body)))
      return this.#toMcpRequest(read.body, body);
    const { governor, maxBodyBytes } = this.#context;
    if (read.kind === 'unreadable' && governor.enforcesTools && (yield* this.#mayHideCall(body)))
      return { calls: [], denial: unreadableMessage(maxBodyBytes) };
    return this.#toPlainRequest(body);
  }

  /** A call of the path. If it is A2A it has a session, or is a read and may be free. */
  #toPlainRequest(body: ToolBody | undefined): ToolRequest {
    const facts = this.#toPlainFacts(body);
    const a2a = this.#a2a.read(body?.json);
    if (a2a === undefined) return { calls: [facts], body: body?.sent };
    const { governor, cards } = this.#context;
    const { messages, upstream, target, identify } = this.#head;
    const isFree = !this.#isPathNamed() && this.#a2a.isFree(a2a, governor, () => identify(facts));
    const edit = a2a.operation === 'card' ? cards.toEdit(messages.request, upstream, target) : undefined;
    return { calls: isFree ? [] : [{ ...facts, session: a2a.contextId }], body: body?.sent, a2a, edit };
  }

  /** Whether the messages are specific to MCP. Other services use JSON-RPC too. */
  #claimsMcp({ messages }: McpBody): boolean {
    return (
      hasMcpHeader(this.#head.messages.request.fields) ||
      messages.some(
        ({ method, params, tool }) =>
          tool !== undefined ||
          method === 'tools/list' ||
          (method === 'initialize' && 'protocolVersion' in params),
      )
    );
  }

  /** Whether an MCP server might find a tool call in a body that the sidecar cannot parse. */
  *#mayHideCall({ seen, json }: ToolBody): Steps<boolean> {
    if (this.#expectsMcp()) return true;
    if (seen !== undefined && !mayBeJson(seen)) return false;
    if (seen !== undefined && (yield* findToolCall(seen))) return true;
    return json === undefined && this.#mayBeMcp();
  }

  #toPlainFacts(body: ToolBody | undefined): CallFacts {
    if (body === undefined) return this.#pathFacts;
    return { ...this.#pathFacts, args: argumentsOf(body, this.#head.messages.request.fields) };
  }

  #toMcpRequest(mcp: McpBody, body: ToolBody | undefined): ToolRequest {
    if (contradictsBody(this.#head.messages.request.fields, mcp))
      return { calls: [], mcp, denial: HEADERS_DIFFER };
    const answer = toLimitsResponse(mcp, () => this.#limits());
    if (answer !== undefined) return { calls: [], mcp, answer };
    const isEndpoint = this.#isEndpoint();
    const edit = !isEndpoint || this.#mayGetList(mcp) ? (message: Buffer) => this.#edit(message) : undefined;
    const request = { mcp, edit, body: body?.sent };
    if (!callsTool(mcp) && this.#isPathNamed()) return { ...request, calls: [this.#toPlainFacts(body)] };
    if (!isEndpoint)
      return this.#mustListenLater(mcp)
        ? { calls: [], mcp, answer: LISTEN_LATER }
        : { ...request, calls: this.#unconfirmedCallsOf(mcp, body) };
    const calls = this.#callsOf(mcp);
    // Without policies the list of tools cannot be filtered. So the request is decided, and denied.
    if (calls.length === 0 && this.#context.governor.revision === 0) calls.push(NO_FACTS);
    return { ...request, calls };
  }

  #callsOf({ messages }: McpBody): CallFacts[] {
    return messages.filter((message) => !isFree(message)).map((message) => this.#factsOf(message));
  }

  /** Until the server has responded in MCP, the request may be a call of a plain HTTP tool. So it is never free. */
  #unconfirmedCallsOf(mcp: McpBody, body: ToolBody | undefined): CallFacts[] {
    const calls = this.#callsOf(mcp);
    const isUsual = this.#isUsualRequest(body);
    const isRefunded = (): boolean => this.#isEndpoint();
    if (callsTool(mcp)) return isUsual ? calls : [...calls, { ...this.#toPlainFacts(body), isRefunded }];
    // A list of allowed tools names the server's tools, not its path.
    const first = isUsual && this.#isPathRestricted() ? NO_FACTS : this.#toPlainFacts(body);
    return calls.length === 0 ? [{ ...first, isRefunded }] : [first, ...calls.slice(1)];
  }

  /** Whether the path and the body are exactly what an MCP client sends. */
  #isUsualRequest(body: ToolBody | undefined): boolean {
    const { method, fields } = this.#head.messages.request;
    if (!isUsualMcpPath(this.#head.target.path)) return false;
    if (body === undefined) return method === 'GET' && resumesStream(fields);
    return method === 'POST' && isOnlyRpc(body.json?.value);
  }

  /**
   * Whether the request only listens and, as a plain call, would be denied or would block its session's calls while it
   * is open.
   */
  #mustListenLater({ isBatch, messages: [first] }: McpBody): boolean {
    const { method, fields } = this.#head.messages.request;
    const isListening =
      method === 'GET' ? !resumesStream(fields) : !isBatch && first?.method === 'subscriptions/listen';
    if (!isListening || !hasMcpHeader(fields)) return false;
    const call = this.#head.identify(this.#pathFacts);
    const { chain } = this.#context.governor.check({ ...FREE_REQUEST, call });
    return this.#isPathRestricted() || chain?.rules.some(countsRunning) === true;
  }

  #isPathRestricted(): boolean {
    return this.#context.governor.restrictionOf(this.#head.identify(this.#pathFacts)) !== undefined;
  }

  /** A policy that names the path as a tool applies to every request to that path. */
  #isPathNamed(): boolean {
    return this.#head.pathNames.some((name) => name !== UNKNOWN && this.#context.governor.namesTool(name));
  }

  #factsOf({ tool, args }: Pick<McpMessage, 'tool' | 'args'>): CallFacts {
    if (tool === undefined) return NO_FACTS;
    const { upstream, pathNames } = this.#head;
    const tools = namesOfTool(tool, upstream.name);
    if (upstream.isStdio) return { ...NO_FACTS, kind: 'Tool', tools, args };
    // Many servers also respond below their URL, so a client could append the name of an allowed tool to the path.
    const pathTool = isUsualMcpPath(upstream.path) ? UNKNOWN : pathNames[0];
    return { ...NO_FACTS, tools: [...tools, ...pathNames], pathTool, args };
  }

  #mayGetList({ messages }: McpBody): boolean {
    const {
      upstream,
      messages: { request },
    } = this.#head;
    if (upstream.isStdio) return true;
    if (messages.length === 0) return resumesStream(request.fields);
    return messages.some(({ method }) => method === 'tools/list' || method === 'resources/list');
  }

  #edit(message: Buffer): Buffer {
    const { upstream, target, identify } = this.#head;
    if (!this.#isEndpoint() && isMcpResult(message)) upstream.mcpEndpoints.confirm(target.path, this.#query);
    return editLists(message, (tool) => {
      const call = identify(this.#factsOf({ tool, args: undefined }));
      return this.#context.governor.restrictionOf(call) !== undefined;
    });
  }

  #limits(): unknown {
    const { user, userVerified, session } = this.#head.identify(NO_FACTS);
    const verifiedUser = userVerified ? user : undefined;
    return this.#context.own.limits({ agent: this.#head.target.agent, verifiedUser, user, session });
  }
}

function callsTool({ messages }: McpBody): boolean {
  return messages.some(({ tool }) => tool !== undefined);
}

function countsRunning({ unit, shadow }: LimitRule): boolean {
  return !shadow && (unit === 'Concurrency' || unit === 'ComputeSeconds');
}

function unreadableMessage(maxBytes: number): Denial {
  return malformed(
    'The MCP message cannot be read, and a policy limits tools: send JSON-RPC in UTF-8 with each field once, ' +
      `at most ${MAX_BATCH} messages, ${MAX_KEYS} keys and ${maxBytes} bytes (--max-body).`,
  );
}

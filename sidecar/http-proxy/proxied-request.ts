// The state of one request to an upstream: who calls, what its calls cost, and the format of its denials.

import type { Call } from '../../core/call/call.ts';
import { createReportCost, createRequestCost, LEARNED, withComputeTime } from '../../core/call/cost.ts';
import { UNIT_INDEX } from '../../core/call/unit.ts';
import { hashString } from '../../core/common/hash-string.ts';
import { clientOfCall, OPENCLAW } from '../../wire/clients.ts';
import { toA2aDenialResponse } from '../a2a/denial-response.ts';
import { A2aCall, toA2aCost } from '../a2a/protocol.ts';
import type { A2aRequest } from '../a2a/request.ts';
import type { CallTrace } from '../call/call-tracing.ts';
import type { RepeatableCall } from '../call/denied-callers.ts';
import type { RecordedDenial } from '../call/deny.ts';
import type { Messages, ResponseWriter } from '../http1/request-handler.ts';
import { CLIENT_HEADER } from '../identity/header-roles.ts';
import type { McpBody } from '../mcp/message.ts';
import { toMcpDenialResponse } from '../mcp/own-responses.ts';
import { type ToolRequest, ToolRequestReader } from '../mcp/protocol.ts';
import type { MeteredModelCall } from '../meter/meter.ts';
import type { MeteredTool } from '../meter/tool-meter.ts';
import type { ModelCaller } from '../model-tools/tool-decisions.ts';
import { ownServerFlag } from '../protocol/own-server.ts';
import type { CallFacts, HttpResponse } from '../protocol/protocol.ts';
import { OTHER_SERVICE } from '../protocol/providers.ts';
import { toTier } from '../protocol/tier.ts';
import { type OpenClawCall, readOpenClawCall } from '../protocol/tool-calls/openclaw-request.ts';
import { unmeteredRouteAt } from '../protocol/unmetered-routes.ts';
import { EditedResponse } from '../response/edited-response.ts';
import type { UpstreamTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';
import {
  holdOf,
  identify,
  MCP_HOLD,
  NO_CONTENT,
  NO_FACTS,
  type RequestContent,
  retryCountOf,
} from './caller.ts';
import { type RequestHeaders, readRequestHeaders } from './header-pass.ts';
import type { ProxyContext } from './proxy-context.ts';
import type { MeteredRequest, ReadRequest } from './read-request.ts';
import { toolCostOf } from './tool-report.ts';
import { askUncompressed, toMcpTarget } from './upstream-request.ts';

const REQUEST_COST = createRequestCost();
const REPORT_COST = createReportCost();

const UNREAD_TOOLS = {
  why: 'A policy has rules on tools, and Flyball cannot read the tool calls in the answers of this route: use generateContent, or leave out `tools`.',
};

export class ProxiedRequest {
  messages: Messages;
  target: UpstreamTarget;
  readonly upstream: Upstream;
  headers: RequestHeaders;
  verifiedUser: string | undefined;
  /** Undefined unless the request is MCP. */
  mcp: McpBody | undefined;
  /** Undefined unless the request is A2A. */
  a2a: A2aRequest | undefined;
  delegation: Call['delegation'];
  /** Undefined unless the request is sampled for tracing. */
  trace: CallTrace | undefined;
  readonly #context: ProxyContext;
  /** Undefined while the request has its original model. */
  #changed: { readonly model: string; readonly askedTarget: UpstreamTarget } | undefined;
  /** Set once a body has shown that OpenClaw calls. The later calls on a WebSocket need not show it again. */
  #openClaw: OpenClawCall | undefined;

  constructor(context: ProxyContext, messages: Messages, target: UpstreamTarget, upstream: Upstream) {
    this.#context = context;
    this.messages = messages;
    this.target = target;
    this.upstream = upstream;
    this.headers = readRequestHeaders(
      messages.request.fields,
      context.headerRoles,
      context.userTokens.header,
    );
    context.clientSeen?.(this.headers.single.get(CLIENT_HEADER));
    this.trace = context.tracing?.ofRequest(messages.request.fields, upstream);
  }

  get agent(): string {
    return this.target.agent ?? this.#context.workload.agent;
  }

  /** Sends the response through this writer, and asks the upstream not to compress it. */
  editResponse(response: ResponseWriter): void {
    this.messages = { ...this.messages, response };
    askUncompressed(this.headers);
  }

  /** Switches the request to another model, with this target and these headers. */
  changeModel(model: string, target: UpstreamTarget, headers: RequestHeaders): void {
    this.#changed = { model, askedTarget: this.#changed?.askedTarget ?? this.target };
    this.target = target;
    this.headers = headers;
  }

  /** Switches back to the original model, before the request is made again. */
  restoreModel(): void {
    this.target = this.#changed?.askedTarget ?? this.target;
    this.#changed = undefined;
  }

  /** Reads the body as a request to a tool server. See `ToolRequestReader.read`. */
  readTool(pathNames: readonly string[], done: (read: ToolRequest) => void): void {
    const { messages, upstream, target, verifiedUser } = this;
    const identify = (facts: CallFacts): Call => this.identify({ ...NO_CONTENT, facts, verifiedUser });
    new ToolRequestReader(this.#context, { messages, upstream, target, pathNames, identify }).read((read) => {
      this.mcp = read.mcp;
      this.a2a = read.a2a;
      if (read.a2a !== undefined) askUncompressed(this.headers);
      if ((read.mcp ?? read.a2a) !== undefined) this.target = toMcpTarget(messages, upstream, target);
      if (read.mcp !== undefined)
        this.trace = this.#context.tracing?.ofRequest(messages.request.fields, upstream, read.mcp);
      if (read.edit !== undefined)
        this.editResponse(new EditedResponse(messages.response, read.edit, this.#context.maxBodyBytes));
      done(read);
    });
  }

  /** The caller to whom the tool calls in this model call's answer are attributed. */
  toModelCaller(facts: CallFacts): ModelCaller {
    return {
      call: this.identify({
        facts: this.#changed === undefined ? facts : { ...facts, model: this.#changed.model },
        isUnreadable: facts === NO_FACTS,
        inputTokens: 0,
        verifiedUser: this.verifiedUser,
      }),
      hold: holdOf(this.upstream.service, this.headers.single),
      connection: this.messages.connection,
      openClaw: this.#openClaw,
    };
  }

  /** Estimates the cost of one of the request's calls, and prepares it for the decision. */
  meter(facts: CallFacts, read: ReadRequest): MeteredRequest {
    const { facts: request, job } = read;
    const isUnreadable = read.isUnreadable === true || this.upstream.whyUnmetered !== undefined;
    const { meter, tools } = this.#context;
    const { service, isRegional, seller } = this.upstream;
    const headers = this.headers.single;
    this.#recognize(request);
    const [name] = facts.tools;
    const metered =
      facts.kind === 'LLM'
        ? meter.open(this.withTier(facts), { isRegional, ...request, seller }, this.agent)
        : undefined;
    const tool = name === undefined ? undefined : tools.open(this.target.upstream, name);
    const timed = this.#timeOf(facts, isUnreadable);
    const untimed =
      toolCostOf(tool, facts) ?? metered?.cost ?? (job === undefined ? REQUEST_COST : REPORT_COST);
    const cost = withComputeTime(untimed, timed?.cost);
    const inputTokens = cost[LEARNED + UNIT_INDEX.InputTokens] ?? 0;
    const call = this.identify({ facts, isUnreadable, inputTokens, verifiedUser: this.verifiedUser });
    const unread = this.#unreadCost(facts, isUnreadable);
    const hold = this.mcp ? MCP_HOLD : holdOf(service, headers);
    return {
      request: {
        call: withGuessMarked(call, metered),
        cost: toA2aCost(this.a2a, cost),
        metering: unread === undefined ? (metered?.metering ?? 'complete') : 'unreadable',
        why: unread === undefined ? metered?.why : unread.why,
        ownServerFlag: metered?.metering === 'without-price' ? this.#ownServerFlag() : undefined,
        isWithoutTokens: metered?.isWithoutTokens,
        maxHoldMs: hold.maxHoldMs,
        isPatient: hold.isPatient,
        isHeldFirst: hold.isHeldFirst,
        patienceMs: hold.patienceMs,
        personWaitMs: hold.personWaitMs,
        output: metered?.output,
        isUnbounded: metered?.isUnbounded,
        target: this.#isWholeWithoutPath(facts) ? undefined : this.target.pathAndQuery,
        toRepeatable: () => this.#toRepeatable(call, request.body),
      },
      meters: { metered, tool, timed, isRefunded: facts.isRefunded, reported: facts.reported },
    };
  }

  /** The facts of a model call with the tier that its headers ask for, if its body asks for none. */
  withTier(facts: CallFacts): CallFacts {
    const tiers = this.upstream.service.tierHeaders?.map((name) => toTier(this.headers.single.get(name)));
    const tier = facts.tier ?? tiers?.find((each) => each !== undefined);
    return tier === facts.tier ? facts : { ...facts, tier };
  }

  #recognize(request: ReadRequest['facts']): void {
    const found = readOpenClawCall(this.headers.single.get(CLIENT_HEADER), request);
    if (found !== undefined) this.#openClaw = { ...found, session: found.session ?? this.#openClaw?.session };
  }

  #ownServerFlag(): string | undefined {
    const { seller, origin, path } = this.upstream;
    return seller === undefined ? ownServerFlag(this.target.upstream, new URL(origin + path)) : undefined;
  }

  /** Undefined unless the call may run a model on the user's own machines. */
  #timeOf({ kind, model }: CallFacts, isUnreadable: boolean): MeteredTool | undefined {
    const isTimed = this.upstream.seller?.billing === 'time' && (kind === 'LLM' || isUnreadable);
    return isTimed ? this.#context.tools.open(this.target.upstream, model) : undefined;
  }

  /** Undefined if limits may count the call's cost. A call whose tool calls would escape their rules does not qualify. */
  #unreadCost(facts: CallFacts, isUnreadable: boolean): { readonly why?: string } | undefined {
    const why = this.upstream.whyUnmetered;
    if (why !== undefined) return { why };
    if (isUnreadable) return unmeteredRouteAt(this.target.path) ?? {};
    return facts.hasUnreadTools && this.#context.governor.seesModelTools ? UNREAD_TOOLS : undefined;
  }

  /** Whether the tool's name and arguments are the whole call, so that its path says nothing about it. */
  #isWholeWithoutPath({ kind, pathTool }: CallFacts): boolean {
    return this.mcp ? kind === 'Tool' || Boolean(pathTool) : this.upstream.declared !== undefined;
  }

  identify(content: RequestContent): Call {
    const { agent, run, upstream, path } = this.target;
    const { service } = this.upstream;
    const { method } = this.messages.request;
    const conversation = this.#openClaw?.session;
    const target = { agent, run, conversation, delegation: this.delegation, upstream, service, method, path };
    const call = identify(this.#context, this.headers.single, target, content);
    return this.trace === undefined ? call : { ...call, trace: this.trace };
  }

  /** Renders a denial in the client's protocol. */
  toDenialResponse({ denial, decisionId }: RecordedDenial): HttpResponse {
    const { service } = this.upstream;
    const attempt = 1 + (retryCountOf(service, this.headers.single) ?? 0);
    const wallClockMs = this.#context.clock.wallMs();
    if (this.mcp) return toMcpDenialResponse(this.mcp, denial, { decisionId, wallClockMs, attempt });
    const a2a =
      this.a2a ??
      new A2aCall(this.upstream.a2aEndpoints, this.messages.request, this.target.path, '').claimed;
    if (a2a && service === OTHER_SERVICE)
      return toA2aDenialResponse(a2a, denial, { decisionId, wallClockMs, attempt });
    const client = this.#openClaw ? OPENCLAW : clientOfCall(this.headers.single.get(CLIENT_HEADER));
    const form = client?.denials?.[denial.class];
    const { path } = this.target;
    return service.protocol.toDenialResponse(denial, { decisionId, wallClockMs, attempt, form, path });
  }

  /** Renders a denial response as the last event of a stream. */
  toErrorEvent({ body }: HttpResponse): string {
    if (this.mcp) return `event: message\ndata: ${body}\n\n`;
    return (
      this.upstream.service.protocol.toErrorEvent?.(body, this.target.path) ??
      `event: error\ndata: ${body}\n\n`
    );
  }

  /** Fingerprints the call to recognize retries. A body is represented by its first 1,024 bytes and its length. */
  #toRepeatable(call: Call, body: Buffer | undefined): RepeatableCall {
    // A tool call is recognized by its name, because the retry of an MCP request has another id.
    const isByName = body === undefined || call.toolNames.length > 0;
    const content = isByName ? call.tool + call.path : body.toString('latin1', 0, 1_024) + body.length;
    const { service } = this.upstream;
    // A call with another API key is not a retry.
    const keys = service.keyHeaders.map((name) => this.headers.single.get(name)).join('\n');
    return {
      digest: hashString(`${call.agent}\n${call.user}\n${call.session}\n${keys}\n${content}`),
      connection: this.messages.connection,
      repeats: retryCountOf(service, this.headers.single),
    };
  }
}

function withGuessMarked(call: Call, metered: MeteredModelCall | undefined): Call {
  return metered?.isPriceGuessed ? { ...call, isPriceGuessed: true } : call;
}

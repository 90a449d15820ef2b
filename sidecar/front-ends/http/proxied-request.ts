// The state of one request to an upstream: where it goes, what its calls cost, and the format of its denials.

import { type Call, UNKNOWN, UNREADABLE_MODEL } from '../../../core/call/call.ts';
import {
  createReportCost,
  createRequestCost,
  LEARNED,
  type Metering,
  withComputeTime,
} from '../../../core/call/cost.ts';
import type { OtherModel } from '../../../core/call/other-models.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import type { Fact, MissingFacts } from '../../../core/decide/missing-facts.ts';
import type { ModelRequest } from '../../../core/decide/model-groups.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { denialFormOf } from '../../../lib/agent-env/clients.ts';
import { type RepeatableCall, retryDigestOf } from '../../call/denied-callers.ts';
import type { RecordedDenial } from '../../call/deny.ts';
import { CLIENT_HEADER } from '../../identity/header-roles.ts';
import type { MeteredModelCall } from '../../protocol/meter/meter.ts';
import type { MeteredTool } from '../../protocol/meter/tool-meter.ts';
import { ownServerFlag } from '../../protocol/own-server.ts';
import type { CallFacts, HttpResponse, Protocol, Route } from '../../protocol/protocol.ts';
import { OTHER_SERVICE } from '../../protocol/providers.ts';
import { modelsBeside } from '../../protocol/read-request/other-models.ts';
import { EditedResponse } from '../../protocol/response/edited-response.ts';
import type { ResponseMemory } from '../../protocol/response/response-memory.ts';
import { routeOf } from '../../protocol/route.ts';
import { sessionOf } from '../../protocol/session.ts';
import { credentialOf } from '../../protocol/subscriptions/credential.ts';
import { toTier } from '../../protocol/tier.ts';
import { unmeteredRouteAt } from '../../protocol/unmetered-routes.ts';
import type { ModelCaller } from '../../steps/model-tools/tool-decisions.ts';
import { READ_AHEAD_BYTES } from '../../transport/http1/incoming-body.ts';
import type { Messages, ResponseWriter } from '../../transport/http1/request-handler.ts';
import { routeAtHost } from '../../upstream/host-provider.ts';
import type { UpstreamTarget } from '../../upstream/target.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { toPricedBy } from './background-price.ts';
import { holdOf, NO_FACTS, RequestCaller, retryCountOf } from './caller.ts';
import { costGapOf, mayBeSelfHosted, mayCostOnlyFees } from './cost-gap.ts';
import { forOtherBody, type RequestHeaders } from './header-pass.ts';
import { unknownRoute } from './http-denials.ts';
import { describeNearMiss, repeatsVersion } from './near-miss.ts';
import type { ProxyContext } from './proxy-context.ts';
import type { MeteredRequest, ReadRequest } from './read-request.ts';
import type { ToolBody, ToolMessage } from './tool-protocol.ts';
import { isCostUndeclared, toolCostOf } from './tool-report.ts';
import type { ToolRead } from './tool-servers.ts';
import { requestUncompressed, toExactTarget } from './upstream-request.ts';

const REQUEST_COST = createRequestCost();
const REPORT_COST = createReportCost();

/** A call for the requested model, with its meters. */
type MeteredOwnModel = {
  readonly call: Call;
  readonly facts: CallFacts;
  readonly metered: MeteredModelCall;
  readonly timed: MeteredTool | undefined;
};

export class ProxiedRequest {
  messages: Messages;
  target: UpstreamTarget;
  readonly upstream: Upstream;
  readonly caller: RequestCaller;
  headers: RequestHeaders;
  /** Set by `readTool` if the request uses a tool protocol. */
  toolMessage: ToolMessage | undefined;
  /**
   * Why token and dollar limits must deny this request, if they must. It is one sentence that gives the cause and the
   * fix.
   */
  whyUnmetered: string | undefined;
  readonly #context: ProxyContext;
  /** The original messages and target, as sent by the client. */
  readonly #given: Pick<ProxiedRequest, 'messages' | 'target'>;
  /** The replacement model, if the model was switched. */
  #model: string | undefined;
  #credential: string | undefined;

  constructor(context: ProxyContext, messages: Messages, target: UpstreamTarget, upstream: Upstream) {
    this.#context = context;
    this.messages = messages;
    this.target = target;
    this.#given = { messages, target };
    this.upstream = upstream;
    this.caller = new RequestCaller(context, messages.request, target);
    this.headers = this.caller.headers;
    context.callers.clientSeen?.(this.headers.single.get(CLIENT_HEADER));
    this.caller.trace = context.tracing?.traceRequest(messages.request.fields, upstream);
  }

  /** See `credentialOf`. */
  get credential(): string {
    const { service, withKeys } = this.upstream;
    const { fields } = this.messages.request;
    // A placeholder differs in each run, so it does not identify an account.
    this.#credential ??= credentialOf(service.keyHeaders, withKeys ? fields.map(withKeys) : fields);
    return this.#credential;
  }

  /** Classifies the request by the upstream's API. If that does not meter it, the provider at the host decides. */
  route(): Route {
    const { service, host, paths } = this.upstream;
    const { method } = this.messages.request;
    const { path, below, pathAndQuery } = this.target;
    const route = routeOf(service, method, path);
    const isOpen = route.kind === 'unparsed' || (route.kind === 'free' && host?.provider !== service);
    if (host === undefined || !isOpen) return route;
    return routeAtHost(host, method, paths[below] + pathAndQuery.replace(/\?.*/s, '')) ?? route;
  }

  /** Returns the denial for a path whose repeated API version cannot work, whatever the limits are. */
  denyRepeatedVersion(): Denial | undefined {
    const nearMiss = repeatsVersion(this.target, this.upstream) ? this.#describeNearMiss() : undefined;
    return nearMiss === undefined ? undefined : unknownRoute(nearMiss);
  }

  /** Returns a sentence with the right base URL if the request has no route because its path is mistyped. */
  #describeNearMiss(): string | undefined {
    const { kind } = this.route();
    const isUnknown = kind === 'unparsed' || kind === 'free';
    return isUnknown ? describeNearMiss(this.messages.request, this.target, this.upstream) : undefined;
  }

  /** Sends the response through this writer, and asks the upstream not to compress it. */
  editResponse(response: ResponseWriter): void {
    this.messages = { ...this.messages, response };
    requestUncompressed(this.headers);
  }

  /** Switches the request to another model, at this target. */
  changeModel(model: string, target: UpstreamTarget): void {
    this.#model = model;
    this.target = target;
    this.headers = forOtherBody(this.headers);
  }

  /** Switches back to the client's model, target and headers, before the request is prepared again. */
  restore(): void {
    this.#model = undefined;
    this.target = this.#given.target;
    this.headers = this.caller.headers;
  }

  /** Parses the body as a request to a tool server, replacing any earlier result. See `ToolServers.read`. */
  readTool(
    pathNames: readonly string[],
    earlier: ToolBody | undefined,
    room: ResponseMemory,
    done: ToolRead,
  ): void {
    const { toolServers, tracing, maxBodyBytes: maxBytes } = this.#context;
    this.restore();
    this.messages = this.#given.messages;
    const { messages, upstream, target } = this;
    toolServers.read(this, pathNames, earlier, (read, body) => {
      const { message, edit } = read;
      this.toolMessage = message;
      if (message !== undefined) this.target = toExactTarget(messages, upstream, target);
      if (message?.toRelay !== undefined) requestUncompressed(this.headers);
      if (tracing !== undefined && message?.traced !== undefined)
        this.caller.trace = tracing.traceRequest(messages.request.fields, upstream, message.traced);
      if (edit !== undefined)
        this.editResponse(new EditedResponse(messages.response, { edit, maxBytes, room }));
      done(read, body);
    });
  }

  /** Builds the request's `Call` from `facts`. See `RequestContent`. */
  identify(facts = NO_FACTS, isUnreadable = false, inputTokens = 0): Call {
    const { upstream, path } = this.target;
    const { origin, service, host } = this.upstream;
    const called = { upstream, origin, service, host, method: this.messages.request.method, path };
    return this.caller.identify(called, { facts, isUnreadable, inputTokens });
  }

  /** Returns the caller identity to use for the tool calls in this model call's response. */
  toModelCaller(facts: CallFacts): ModelCaller {
    const sent = this.#model === undefined ? facts : { ...facts, model: this.#model };
    return {
      call: this.identify(sent, facts === NO_FACTS),
      hold: holdOf(this.upstream.service, this.headers.single),
      connection: this.messages.connection,
      openClaw: this.caller.openClaw,
      userAgent: this.headers.single.get('user-agent'),
    };
  }

  /** Estimates the cost of one of the request's calls, and prepares it for the decision. */
  meter(facts: CallFacts, read: ReadRequest): MeteredRequest {
    const { facts: request } = read;
    const isUnreadable = read.isUnreadable === true;
    this.caller.recognize(request);
    const [name] = facts.tools;
    const metered = this.#meterOwn(facts, read);
    const tool = name === undefined ? undefined : this.#context.tools.open(this.target.upstream, name);
    const timed = this.#timeOf(facts, isUnreadable);
    const untimed =
      toolCostOf(tool, facts) ?? metered?.cost ?? (read.isAboutOpenJob ? REPORT_COST : REQUEST_COST);
    const cost = withComputeTime(untimed, timed?.cost);
    const call = this.identify(facts, isUnreadable, cost[LEARNED + UNIT_INDEX.InputTokens]);
    const unread = this.#unreadCost(isUnreadable);
    return {
      request: {
        call: withGuessMarked(call, metered),
        cost: this.toolMessage?.toCost?.(cost) ?? cost,
        metering: this.#meteringOf(unread === undefined ? metered?.metering : 'unreadable'),
        costGap:
          metered &&
          costGapOf(
            this.upstream,
            {
              model: facts.model,
              hasUnpricedFee: request.hasUnpricedFee,
              fields: this.messages.request.fields,
            },
            metered,
          ),
        why: unread === undefined ? metered?.why : unread.why,
        missing: this.#stillMissing(facts.missing ?? read.missing, call),
        nearMiss: isUnreadable ? this.#describeNearMiss() : undefined,
        ownServerFlag: ownServerFlagOf(this, metered),
        otherModels: metered && this.#meterOthers({ call, facts, metered, timed }, request),
        isCostUndeclared: this.#isCostUndeclared(facts, request, metered),
        isWithoutTokens: metered?.isWithoutTokens,
        hold: this.toolMessage?.hold ?? holdOf(this.upstream.service, this.headers.single),
        output: metered?.output,
        isUnbounded: metered?.isUnbounded,
        target: isWholeWithoutPath(facts) ? undefined : this.target.pathAndQuery,
        httpFallbackReason: facts.httpFallbackReason,
        sender: this,
        toRepeatable: () => toRepeatable(this, call, request.body),
      },
      meters: {
        metered: withoutBody(metered, request.body),
        tool,
        timed,
        isRefunded: facts.isRefunded,
        isUnrun: facts.isUnrun,
        reported: facts.reported,
        pricedBy: toPricedBy(facts, request, this.upstream),
      },
    };
  }

  #isCostUndeclared(
    facts: CallFacts,
    request: ReadRequest['facts'],
    metered: MeteredModelCall | undefined,
  ): boolean {
    return isCostUndeclared(facts) || mayCostOnlyFees(this.upstream, facts, request, metered);
  }

  #meteringOf(metering: Metering = 'complete'): Metering {
    const isFree = metering === 'unreadable' && this.#context.prices.billsNothing(this.upstream.seller);
    return isFree ? 'free-unreadable' : metering;
  }

  #meterOwn(facts: CallFacts, { facts: request, batch }: ReadRequest): MeteredModelCall | undefined {
    if (facts.kind !== 'LLM') return undefined;
    return batch?.meters?.get(facts.model) ?? this.#meterModel(facts, request);
  }

  #meterModel(facts: CallFacts, request: ReadRequest['facts']): MeteredModelCall {
    const { isRegional, seller } = this.upstream;
    const sent = {
      ...request,
      isRegional: request.isRegional ?? isRegional,
      seller,
      mayBeSelfHosted: mayBeSelfHosted(this.upstream),
    };
    return this.#context.meter.open(withTier(this, facts), sent, this.caller.agent);
  }

  #meterOthers(own: MeteredOwnModel, request: ReadRequest['facts']): ModelRequest[] | undefined {
    // Skip alternative models if the model cannot be read, because every per-model limit already applies to such a
    // call.
    if (own.call.model === UNREADABLE_MODEL) return undefined;
    return modelsBeside(own.facts)?.map((other) => this.#meterOther(other, own, request));
  }

  /** Meters the call for one of its alternative models. An unknown model is estimated like the requested one. */
  #meterOther(
    { model, role }: OtherModel,
    own: MeteredOwnModel,
    request: ReadRequest['facts'],
  ): ModelRequest {
    const facts = { ...own.facts, model, otherModels: undefined, quote: undefined };
    const metered = model === UNREADABLE_MODEL ? own.metered : this.#meterModel(facts, request);
    const { cost, metering, output } = metered;
    return {
      role,
      call: { ...own.call, model },
      cost: withComputeTime(cost, own.timed?.cost),
      metering,
      output,
      ownServerFlag: ownServerFlagOf(this, metered),
    };
  }

  /** Returns the compute time meter if the call may run a self-hosted model. */
  #timeOf({ kind, model }: CallFacts, isUnreadable: boolean): MeteredTool | undefined {
    const isTimed = this.upstream.seller?.billing === 'time' && (kind === 'LLM' || isUnreadable);
    return isTimed ? this.#context.tools.open(this.target.upstream, model) : undefined;
  }

  /** Headers take precedence over the body, so a user or a session that they name is not missing. */
  #stillMissing(missing: MissingFacts | undefined, call: Call): MissingFacts | undefined {
    if (missing === undefined) return undefined;
    const session = sessionOf(this.upstream.service.sessionNames, this.headers.single, undefined);
    // Where users are verified, the body cannot change the user.
    const hasUser = call.user !== UNKNOWN || this.#context.callers.userTokens.withoutToken !== undefined;
    const isNamed = (fact: Fact): boolean =>
      (fact === 'user' && hasUser) || (fact === 'session' && session !== undefined);
    return { ...missing, facts: missing.facts.filter((fact) => !isNamed(fact)) };
  }

  /** Returns why the call cannot be metered, or undefined if it can. */
  #unreadCost(isUnreadable: boolean): { readonly why?: string } | undefined {
    if (this.whyUnmetered !== undefined) return { why: this.whyUnmetered };
    return isUnreadable ? (unmeteredRouteAt(this.target.path) ?? {}) : undefined;
  }

  /** Renders a denial in the client's protocol. */
  toDenialResponse({ denial, decisionId }: RecordedDenial): HttpResponse {
    const { service } = this.upstream;
    const attempt = 1 + (retryCountOf(service, this.headers.single) ?? 0);
    const context = { decisionId, wallClockMs: this.#context.clock.wallMs(), attempt };
    const inToolProtocol = this.toolMessage?.toDenialResponse ?? this.#claimedFormat();
    if (inToolProtocol !== undefined) return inToolProtocol(denial, context);
    const form = denialFormOf(this.caller.client, denial.class, this.#context.longDenials);
    return service.protocol.toDenialResponse(denial, { ...context, form, path: this.target.path });
  }

  #claimedFormat(): Protocol['toDenialResponse'] | undefined {
    if (this.upstream.service !== OTHER_SERVICE) return undefined;
    return this.#context.toolServers.protocols
      .map((protocol) => protocol.denialFormatOf?.(this.messages.request, this.target.path))
      .find(Boolean);
  }

  /** Renders a denial response as the last event of a stream. */
  toErrorEvent({ body }: HttpResponse): string {
    return (
      this.toolMessage?.toErrorEvent?.(body) ??
      this.upstream.service.protocol.toErrorEvent?.(body, this.target.path) ??
      `event: error\ndata: ${body}\n\n`
    );
  }
}

/** Adds the service tier from the request headers to `facts`, unless the body specifies one. */
export function withTier({ upstream, headers }: ProxiedRequest, facts: CallFacts): CallFacts {
  const tiers = upstream.service.tierHeaders?.map((name) => toTier(headers.single.get(name)));
  const tier = facts.tier ?? tiers?.find((each) => each !== undefined);
  return tier === facts.tier ? facts : { ...facts, tier };
}

function ownServerFlagOf(
  { target, upstream }: ProxiedRequest,
  metered: MeteredModelCall | undefined,
): string | undefined {
  return metered?.metering === 'without-price' && mayBeSelfHosted(upstream)
    ? ownServerFlag(target.upstream, new URL(upstream.origin + upstream.path))
    : undefined;
}

/** Whether the tool name and arguments fully describe the call, so that its path is irrelevant. */
function isWholeWithoutPath({ kind, isNamedInBody }: CallFacts): boolean {
  return kind === 'Tool' || isNamedInBody === true;
}

/** Fingerprints the call to recognize retries. A body is represented by its first 1,024 bytes and its length. */
function toRepeatable(request: ProxiedRequest, call: Call, body: Buffer | undefined): RepeatableCall {
  // A tool call is recognized by its name, because its retry may have another id.
  const isByName = body === undefined || call.toolNames.length > 0;
  const content = isByName ? call.tool + call.path : body.toString('latin1', 0, 1_024) + body.length;
  const { service } = request.upstream;
  // A call with another API key is not a retry.
  const keys = service.keyHeaders.map((name) => request.headers.single.get(name));
  return {
    digest: retryDigestOf(call, ...keys, content),
    connection: request.messages.connection,
    repeats: retryCountOf(service, request.headers.single),
  };
}

/**
 * Removes the reference from the output cap to the request body, because the meter would otherwise keep the body in
 * memory. Small bodies are skipped.
 */
function withoutBody(
  metered: MeteredModelCall | undefined,
  body: Buffer | undefined,
): MeteredModelCall | undefined {
  const isLarge = body !== undefined && body.length > READ_AHEAD_BYTES;
  return metered !== undefined && isLarge ? { ...metered, output: undefined } : metered;
}

function withGuessMarked(call: Call, metered: MeteredModelCall | undefined): Call {
  return metered?.isPriceGuessed ? { ...call, isPriceGuessed: true } : call;
}

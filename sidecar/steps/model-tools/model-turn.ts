// Applies tool rules to one model request. It restores withheld calls in the history, and decides the tool calls in the
// response. If all of them are withheld, it asks the model again.

import { readDefaults } from '../../../core/call/argument-defaults.ts';
import { type Call, ownerOf } from '../../../core/call/call.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { AdmissionContext } from '../../call/admission.ts';
import { denial, malformed } from '../../call/denials.ts';
import type { RecordedDenial } from '../../call/deny.ts';
import { hasText } from '../../protocol/json/text-search.ts';
import type { CallFacts } from '../../protocol/protocol.ts';
import type { ResponseMemory } from '../../protocol/response/response-memory.ts';
import { toRemovalNote } from '../../protocol/tool-calls/instructions.ts';
import { createNotice, NOTICE_MARKER, toErrorText, toPlainName } from '../../protocol/tool-calls/notice.ts';
import { offersIn } from '../../protocol/tool-calls/offered-tools.ts';
import {
  createPlainNoticeIds,
  markPlainNotices,
  mayHavePlainNotice,
  type PlainNoticeScope,
} from '../../protocol/tool-calls/plain-notices.ts';
import { isToolSearch, type ProviderCalls } from '../../protocol/tool-calls/provider-calls.ts';
import { RequestDocument } from '../../protocol/tool-calls/request-document.ts';
import type { ModelResponse, Offer, ToolCall, ToolDialect } from '../../protocol/tool-calls/tool-dialect.ts';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import { type Fields, NO_FIELDS } from '../../transport/http1/fields.ts';
import type { ResponseWriter } from '../../transport/http1/request-handler.ts';
import type { RecordStore } from '../record-store.ts';
import { GuardedResponse, type ResponseGuard } from './guarded-response.ts';
import type { OfferCache, RequestOffers } from './offer-cache.ts';
import type { OnToolsOffered } from './offered-tools.ts';
import type { Withholding } from './response-filter.ts';
import type { SchemaLookup, ToolCatalog } from './tool-catalog.ts';
import { type ModelCaller, ToolDecisions } from './tool-decisions.ts';
import { NO_TOOLS, readToolSet, readUsedParameters } from './tool-set.ts';
import { type DeniedToolCall, WithheldMemory } from './withheld-memory.ts';

/** Maximum follow-up requests per agent request. This limits the cost of a model that keeps making denied calls. */
export const MAX_FOLLOW_UPS = 3;

/** Maximum number of tools that the `flyball-tools-removed` header and the note for the model list. */
const MAX_NAMED = 32;

export type TurnContext = AdmissionContext & {
  readonly withheld: RecordStore;
  readonly toolCatalog: ToolCatalog;
  readonly offerCache: OfferCache;
  readonly onToolsOffered?: OnToolsOffered | undefined;
  readonly maxBodyBytes: number;
};

/** The exchange that a `ModelTurn` belongs to. */
export type TurnHost = {
  readonly agent: string;
  /** Set for the caller of a gateway. */
  readonly user: string | undefined;
  readonly response: ResponseWriter;
  readonly room: ResponseMemory;
  /** Whether the request fetches a response stored at the provider. The same response may be fetched several times. */
  readonly isFetched: boolean;
  toCaller(): ModelCaller;
  /** Decides and sends a follow-up model call. Its response is written to the turn's response. */
  sendFollowUp(toBody: () => Buffer | Denial): void;
  /** Reserves the memory to edit a body of this size. Returns false if not enough is available. */
  mayCopy(bodyBytes: number): boolean;
  /** Responds with the denial. A response that has started ends with it, or is destroyed if the upstream is at fault. */
  fail(denial: Denial): void;
};

export class ModelTurn implements ResponseGuard {
  readonly dialect: ToolDialect;
  readonly maxBytes: number;
  /** The writer for the provider's responses. */
  readonly response: GuardedResponse;
  readonly #context: TurnContext;
  readonly #host: TurnHost;
  readonly #memory: WithheldMemory;
  /** The tools that the provider may run; undefined until the request's tools have been checked. */
  #providerTools: readonly Offer[] | undefined;
  /** The tools that were removed from the request. */
  readonly #removed = new Set<string>();
  /** The parameter lookup; undefined until the request's tools have been parsed. */
  #schemaOf: SchemaLookup | undefined;
  #offers: readonly Offer[] = [];
  #defaults: RequestOffers['defaults'] = [];
  #decisions: ToolDecisions | undefined;
  /** The answers of `mayPass` under these rules, because it is asked for every piece of a call. */
  #passing: { readonly rules: string; readonly byNames: Map<string, boolean> } | undefined;
  #body: Buffer | undefined;
  #document: RequestDocument | undefined;
  #facts: CallFacts | undefined;
  /** Whether the request carries the tool results that a provider-stored conversation is waiting for. */
  #settlesConversation = false;
  #firstId: string | undefined;
  #followUpsLeft = 0;
  /** Whether the request asked for JSON output. Saved when the body is dropped. */
  #wantsJson: boolean | undefined;
  /** Whether the response may be fetched again. */
  #isPolled: boolean;
  /** The number of tool calls in the latest response. */
  #calls = 0;
  #denied: DeniedToolCall[] = [];
  #nextPlainId: (() => string) | undefined;
  /** The denial of a call whose start the agent already has. Such a call cannot be withheld, so the response fails. */
  #lateDenial: Denial | undefined;

  constructor(context: TurnContext, dialect: ToolDialect, host: TurnHost) {
    this.#context = context;
    this.#host = host;
    this.#isPolled = host.isFetched;
    const { messages } = context.governor.active.policies;
    this.#memory = new WithheldMemory(context.withheld, dialect, host, messages);
    this.dialect = dialect;
    this.maxBytes = context.maxBodyBytes;
    this.response = new GuardedResponse(host.response, this, host.room);
  }

  get isWatching(): boolean {
    return !this.#context.governor.active.deniesUnreadableToolCalls;
  }

  get fields(): Fields {
    const removed = [...this.#removed].slice(0, MAX_NAMED);
    return removed.length === 0 ? NO_FIELDS : ['flyball-tools-removed', removed.join(', ')];
  }

  /** Whether the tools that the request offers were checked against tool rules. */
  get hasCheckedOffers(): boolean {
    return this.#providerTools !== undefined;
  }

  /** The tools that the provider may run for this request, as calls without arguments. */
  get providerCalls(): readonly Call[] {
    return (this.#providerTools ?? []).flatMap((offer) => this.#decider.possibleCallsOf(offer));
  }

  /** Whether a tool call is waiting for its limits. */
  get isHeld(): boolean {
    return this.#decisions?.isHeld === true;
  }

  /** Whether the provider's response must be written through `response`. */
  get isGuarded(): boolean {
    return this.#context.governor.active.readsToolCallsInResponses || this.#settlesConversation;
  }

  /**
   * Returns the body to send, or a denial. If nothing changes, it returns `body` itself. Follow-up requests are sent
   * only if this method was called.
   */
  prepare(body: Buffer, facts: CallFacts, isBackground: boolean): Buffer | Denial {
    this.#body = body;
    this.#facts = facts;
    this.#followUpsLeft = isBackground ? 0 : MAX_FOLLOW_UPS;
    this.#isPolled = isBackground;
    const prepared = this.#toBody(body, () =>
      this.#restore(body, facts.previousResponseId ?? facts.conversation),
    );
    // Drop the parsed document, which would otherwise stay in memory alongside the body.
    if (prepared === body) this.#document = undefined;
    return prepared;
  }

  /** Frees the request. Tool calls are still withheld, but the model is not asked again. */
  dropBody(): void {
    this.#wantsJson ??= this.dialect.wantsJson(this.#request);
    this.#followUpsLeft = 0;
    this.#body = undefined;
    this.#decisions?.dropRequest();
    this.#document = undefined;
  }

  /** Applies `edit` and returns the request body. Tools that are currently denied are removed. */
  #toBody(body: Buffer, edit?: () => void): Buffer | Denial {
    try {
      edit?.();
      return this.#filterOffers() ?? this.#document?.toBytes() ?? body;
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return malformed('The history has too many parts to be checked for tool calls: shorten it.');
    }
  }

  mayPass(names: readonly string[]): boolean {
    const { readingFingerprint: rules } = this.#context.governor.active;
    if (this.#passing?.rules !== rules) this.#passing = { rules, byNames: new Map() };
    return this.#passing.byNames.getOrInsertComputed(names.join('\n'), () => this.#decider.mayPass(names));
  }

  decide(calls: readonly ToolCall[], decided: (withholdings: (Withholding | undefined)[]) => void): void {
    const callsBefore = this.#calls;
    this.#calls += calls.length;
    const due = this.#host.isFetched ? calls.filter(({ part }) => !this.#memory.wasAllowed(part)) : calls;
    this.#decider.decide(due, (denials) => {
      const fault = denials.find((recorded) => recorded?.denial.class === 'UNAVAILABLE');
      const denialOf = new Map(due.map((call, at) => [call, denials[at]]));
      for (const [{ part }, recorded] of denialOf)
        if (this.#isPolled && recorded === undefined) this.#memory.storeAllowed(part);
      // After a fault the agent gets none of the calls, but a provider that stores the conversation expects their results.
      const withholdings = calls.map((call, at) => {
        const recorded = denialOf.get(call) ?? fault;
        return recorded && this.#withhold(call, callsBefore + at, recorded);
      });
      if (fault === undefined) decided(withholdings);
      // The governor may be in the middle of waking other calls.
      else queueMicrotask(() => this.#failForRetry(fault.denial));
    });
  }

  /** A temporary fault of Flyball says nothing about the call, so neither the model nor its user should read of it. */
  #failForRetry(fault: Denial): void {
    if (this.response.isDone) return;
    this.close();
    this.#host.fail({ ...fault, wasSent: true });
  }

  onResponseEnd(...[latest, isWhole]: Parameters<ResponseGuard['onResponseEnd']>): boolean {
    this.#countProviderCalls(latest.providerCalls);
    this.#decisions?.endResponse();
    const denied = this.#denied.splice(0);
    const isNoneLeft = denied.length > 0 && denied.length === this.#calls;
    this.#calls = 0;
    if (denied.length === 0 && this.#firstId === undefined && !this.#settlesConversation) return false;
    try {
      const modelResponse = latest.assemble();
      const sendsFollowUp =
        isWhole &&
        isNoneLeft &&
        modelResponse.canContinue &&
        this.#followUpsLeft > 0 &&
        !denied.some(({ lacksErrorResult }) => lacksErrorResult) &&
        !this.dialect.isResumption?.(this.#request) &&
        !this.#context.admissions.isDraining &&
        this.#host.mayCopy(this.#body?.length ?? 0);
      this.#remember(modelResponse, denied, sendsFollowUp);
      if (sendsFollowUp) this.#followUp(modelResponse, denied);
      return sendsFollowUp;
    } catch (error) {
      // The JSON nests too deeply to be serialized. The agent gets the notices instead.
      if (error instanceof RangeError) return false;
      throw error;
    }
  }

  #countProviderCalls(reported: ProviderCalls): void {
    const alwaysRun = this.#providerTools?.filter(({ isAlwaysRun }) => isAlwaysRun) ?? [];
    const ran = this.#host.isFetched ? [] : [...reported.list(), ...alwaysRun.map(({ names }) => names)];
    if (ran.length > 0) this.#decider.charge(ran);
    for (const type of reported.unknownTypes) this.#reportUnknown(type);
  }

  fail(cause: string): void {
    this.#decisions?.abandon();
    const detail = `The response cannot be checked for tool calls: ${cause}.`;
    this.#host.fail(this.#lateDenial ?? denial('UPSTREAM_FAILED', 'UPSTREAM_BROKEN', detail));
  }

  /** Called when the response has ended or the client has disconnected. */
  close(): void {
    this.#decisions?.abandon();
    this.response.close();
  }

  get #decider(): ToolDecisions {
    this.#decisions ??= new ToolDecisions(this.#context, this.#host.toCaller(), {
      parametersOf: (names, args) => {
        // If the response is fetched later, the fetch request contains no tool definitions.
        this.#schemaOf ??= this.#context.toolCatalog.learn(this.#host.agent, NO_TOOLS);
        const found = this.#schemaOf(names);
        if (found?.isComplete !== false) return found?.parameters.length ? found.parameters : undefined;
        return args === undefined
          ? 'unread'
          : readUsedParameters(offersIn(this.dialect, this.#request), names, args);
      },
      defaultsOf: (called) =>
        this.#defaults[this.#offers.findIndex(({ names }) => names.join() === called.join())],
      toDocument: () => this.#request,
      toOfferedTools: () => this.#offers.flatMap(({ names }) => names),
    });
    return this.#decisions;
  }

  /**
   * The request document. It is created lazily, because most requests are never inspected. If the body was not read,
   * the document has no fields.
   */
  get #request(): RequestDocument {
    this.#document ??= new RequestDocument(this.#body ?? Buffer.from('{}'));
    return this.#document;
  }

  #restore(body: Buffer, keptId: string | undefined): void {
    const memory = this.#memory;
    const mayHavePlain = mayHavePlainNotice(body, memory.messages);
    if (mayHavePlain) markPlainNotices(this.#request, this.#toPlainScope(), (id) => memory.hasNotice(id));
    if (mayHavePlain || hasText(body, NOTICE_MARKER) || memory.hasUnmarked)
      this.dialect.restore(this.#request, memory);
    const continuation = keptId === undefined ? undefined : this.#memory.continuationOf(keptId);
    if (continuation === undefined) return;
    this.dialect.resume?.(this.#request, continuation);
    this.#settlesConversation = keptId === this.#facts?.conversation && continuation.results.length > 0;
  }

  #toPlainScope(): PlainNoticeScope {
    const { agent, user } = this.#host.toCaller().call;
    return { caller: JSON.stringify([agent, user]), messages: this.#memory.messages };
  }

  /** The id of the next plain notice. It is derived from the request, and is undefined if that was not kept. */
  #toPlainId(message: string): string | undefined {
    this.#memory.storeMessage(message);
    this.#nextPlainId ??=
      this.#body && createPlainNoticeIds(new RequestDocument(this.#body), this.#toPlainScope());
    return this.#nextPlainId?.();
  }

  #reportUnknown(type: string): void {
    this.#context.toolCatalog.reportUnknown(type, this.#host.toCaller().call.upstream);
  }

  #filterOffers(): Denial | undefined {
    const { governor, offerCache } = this.#context;
    if (!governor.active.readsToolCallsInResponses) return undefined;
    const { namedActions } = governor.active;
    const caller = this.#host.toCaller();
    // Do not store this in `#decisions`, because the final model has not been chosen yet.
    const decisions = new ToolDecisions(this.#context, caller);
    const scope = JSON.stringify([
      this.dialect.name,
      this.#host.agent,
      ownerOf(caller.call).user,
      namedActions,
    ]);
    const cached = offerCache.find(scope, this.#request);
    if (cached?.offers.every((offer) => decisions.denialOf(offer) === undefined)) {
      this.#learn(cached);
      return undefined;
    }
    this.#request.trackReads();
    const { offers, removed, hasForced, denial } = this.#removeDenied(decisions);
    const read = {
      offers,
      defaults: offers.map(({ schema }) => readDefaults(schema)),
      toolSet:
        namedActions.length > 0 ? readToolSet(this.#host.agent, offers, hasForced, namedActions) : undefined,
    };
    // Cache only if no tool was removed, because a dialect may stop reading tools after a denied one.
    if (this.#removed.size === 0) offerCache.add(scope, this.#request, read);
    this.#learn(read, removed);
    if (denial === undefined) this.#tellModel(removed);
    return denial;
  }

  /** Without a note, a model answers from memory, and the agent may present that as the result of the tool. */
  #tellModel(removed: readonly Offer[]): void {
    const names = new Set(
      // Without its search, the model gets the deferred tools at once, and so misses nothing.
      removed.flatMap(({ names: [name = ''], isRunByProvider }) =>
        isRunByProvider && !isToolSearch(name) ? [name] : [],
      ),
    );
    if (names.size > 0)
      this.dialect.addInstruction(this.#request, toRemovalNote([...names].slice(0, MAX_NAMED)));
  }

  #learn({ offers, toolSet, defaults }: RequestOffers, removed: readonly Offer[] = []): void {
    this.#offers = offers;
    this.#defaults = defaults;
    if (this.#body !== undefined)
      this.#context.onToolsOffered?.({ offers, toolSet, removed, body: this.#body });
    this.#providerTools = offers.filter((offer) => offer.isRunByProvider && !removed.includes(offer));
    for (const { unknownType } of offers) if (unknownType) this.#reportUnknown(unknownType);
    if (toolSet !== undefined) this.#schemaOf = this.#context.toolCatalog.learn(this.#host.agent, toolSet);
  }

  /**
   * Parses the request's tools, and removes the denied ones. If the request forces a denied tool, the whole request is
   * denied.
   */
  #removeDenied(decisions: ToolDecisions): {
    offers: Offer[];
    removed: Offer[];
    hasForced: boolean;
    denial: Denial | undefined;
  } {
    const offers: Offer[] = [];
    const removed: Offer[] = [];
    let hasForced = false;
    let ofFirst: Denial | undefined;
    let ofForced: Denial | undefined;
    const isNoChoiceLeft = this.dialect.filterOffers(this.#request, (offer, isForced) => {
      offers.push(offer);
      hasForced ||= isForced;
      const offerDenial = decisions.denialOf(offer);
      if (offerDenial === undefined) return true;
      removed.push(offer);
      this.#removed.add(toPlainName(offer.names[0] ?? ''));
      if (offer.isRunByProvider)
        this.#context.toolCatalog.reportRemoved(this.#host.agent, offer.names, offerDenial);
      ofFirst ??= offerDenial;
      if (isForced) ofForced ??= offerDenial;
      return false;
    });
    const recorded = ofForced ?? (isNoChoiceLeft ? ofFirst : undefined);
    const advice = 'The request forces the use of this tool: let the model choose instead.';
    return {
      offers,
      removed,
      hasForced,
      denial: recorded && { ...recorded, detail: `${recorded.detail} ${advice}`.trim() },
    };
  }

  #withhold(
    { part, names: [tool = ''], lacksErrorResult = false, passedLength }: ToolCall,
    callsBefore: number,
    recorded: RecordedDenial,
  ): Withholding {
    if (passedLength !== undefined) {
      this.#lateDenial = recorded.denial;
      return { notice: undefined };
    }
    // Rewrite `[N]` as `.N`, because a notice cannot contain brackets.
    const detail = recorded.denial.detail.replace(/\[(\d+)\]/, '.$1');
    const { message } = recorded.denial;
    const notice =
      (this.#wantsJson ?? this.dialect.wantsJson(this.#request))
        ? undefined
        : createNotice(
            tool,
            { ...recorded.denial, detail },
            recorded.decisionId,
            message && this.#toPlainId(message),
          );
    this.#denied.push({
      part,
      callsBefore,
      notice,
      lacksErrorResult,
      result: this.dialect.toResult(part, toErrorText(tool, recorded.denial)),
    });
    return { notice };
  }

  #remember(modelResponse: ModelResponse, denied: readonly DeniedToolCall[], sendsFollowUp: boolean): void {
    // After an empty response, the provider is still waiting for the tool results of the previous response.
    if (this.#firstId !== undefined && modelResponse.id === '' && denied.length === 0) return;
    this.#firstId ??= modelResponse.id;
    this.#memory.storeWithheld(denied, modelResponse, sendsFollowUp);
    if (this.dialect.resume === undefined) return;
    // The agent may be fetching an older response after it has received the later ones. Keep the newer continuation in
    // that case.
    const kept = this.#host.isFetched ? this.#memory.continuationOf(modelResponse.id) : undefined;
    if (kept !== undefined && kept.answerId !== modelResponse.id) return;
    const continuation = { answerId: modelResponse.id, results: denied.map(({ result }) => result) };
    this.#memory.storeContinuation(this.#facts?.conversation ?? this.#firstId, continuation);
  }

  #followUp(modelResponse: ModelResponse, denied: readonly DeniedToolCall[]): void {
    this.#followUpsLeft -= 1;
    this.dialect.toFollowUp(
      this.#request,
      modelResponse,
      denied.map(({ result }) => result),
    );
    // Let the finished call settle first, because it may hold the only slot.
    queueMicrotask(() => this.#host.sendFollowUp(() => this.#toBody(this.#body ?? NO_BYTES)));
  }
}

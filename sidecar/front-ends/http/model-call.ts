// The HTTP side of one model call: reads its body, applies tool rules to the request, and submits the tool calls in its
// response for a decision.

import type { Call } from '../../../core/call/call.ts';
import type { Fact, MissingFacts } from '../../../core/decide/missing-facts.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { mayMissCache } from '../../../core/runaways/cache-misses.ts';
import type { SubmittedCalls } from '../../call/admission.ts';
import type { RunFinder } from '../../protocol/json/known-runs.ts';
import { hasText } from '../../protocol/json/text-search.ts';
import type { CallFacts, Endpoint, RequestFacts } from '../../protocol/protocol.ts';
import type { PlacedNote } from '../../protocol/turns/note-writer.ts';
import { ModelTurn, type TurnHost } from '../../steps/model-tools/model-turn.ts';
import type { BodyCopies } from './body-claim.ts';
import { NO_FACTS, patienceMs } from './caller.ts';
import { EditableCall } from './editable-call.ts';
import { forOtherBody } from './header-pass.ts';
import { tooMuchBuffered } from './http-denials.ts';
import { type ParsedBody, parseChanged, readParsedBody } from './parsed-body.ts';
import type { ProxiedRequest } from './proxied-request.ts';
import type { ProxyContext } from './proxy-context.ts';
import { NOT_READ, type ReadRequest } from './read-request.ts';
import type { RedirectedCall } from './redirects.ts';
import { missingIfForeign, missingIfTooLarge } from './unread-bodies.ts';

type Parsed = Extract<ParsedBody, { kind: 'parsed' }>;

/** Request state that is needed only until the decision. It may reference copies of the body. */
export type ReadExtras = Pick<SubmittedCalls, 'readAgain' | 'batch'> &
  BodyCopies & {
    readonly model?: EditableCall;
    /** The request facts to use when adding the usage option. See `ParsedBody`. */
    readonly asking?: RequestFacts | undefined;
  };

/** The exchange that a model call belongs to. After it has ended, it ignores all method calls. */
export type ModelCallHost = Pick<TurnHost, 'room' | 'mayCopy' | 'fail'> & {
  decide(read: ReadRequest, extras?: ReadExtras): void;
  deny(denial: Denial): void;
};

export class ModelCall {
  readonly #context: ProxyContext;
  readonly #request: ProxiedRequest;
  readonly #endpoint: Endpoint;
  readonly #host: ModelCallHost;
  #facts = NO_FACTS;
  /** Whether the request fetches a response stored at the provider. */
  #isFetched = false;
  /** False if the request is known to offer no tool, so that a new tool rule need not end it. */
  #mayHaveTools = true;
  /** The `ModelTurn` that applied tool rules to the request. Cleared when the request is sent. */
  #prepared: ModelTurn | undefined;
  /** The `ModelTurn` that filters the tool calls in the response, if any. */
  #turn: ModelTurn | undefined;
  #ageMs = 0;

  constructor(context: ProxyContext, request: ProxiedRequest, endpoint: Endpoint, host: ModelCallHost) {
    this.#context = context;
    this.#request = request;
    this.#endpoint = endpoint;
    this.#host = host;
  }

  /** Whether a tool call in the response is held. */
  get isHeld(): boolean {
    return this.#turn?.isHeld === true;
  }

  /**
   * A function that releases the request body, if the body is being kept for a follow-up request. Otherwise undefined.
   */
  get dropBody(): (() => void) | undefined {
    const turn = this.#turn;
    return turn && (() => turn.dropBody());
  }

  /** The tools that the provider may run for this call, as calls without arguments. */
  get providerCalls(): readonly Call[] {
    return this.#turn?.providerCalls ?? [];
  }

  /** What a running call keeps from a tool rule that was added after the call was sent. */
  get unchecked(): MissingFacts | undefined {
    if (this.#endpoint.tools === undefined) return undefined;
    const facts: Fact[] = this.#facts.isUnbounded && !this.#turn?.hasCheckedOffers ? ['providerTools'] : [];
    if (this.#mayHaveTools && this.#turn === undefined && this.#request.messages.response.hasBegun)
      facts.push('toolCalls');
    return { facts, why: 'The call was already running when the rule was added: send the call again.' };
  }

  /** Reads and parses the body. */
  read(): void {
    const { maxBodyBytes: maxBytes, governor, measuresCacheLoss = false } = this.#context;
    const needsTurn = governor.active.policies.anomaly !== undefined || governor.active.writesNotes;
    const readsTurn = ({ body, calls }: RequestFacts): boolean =>
      needsTurn || (measuresCacheLoss && mayMissCache(body.length, calls[0]?.features));
    const reading = { endpoint: this.#endpoint, maxBytes, readsTurn, toFinder: () => this.#toFinder() };
    readParsedBody(this.#request.messages, reading, (parsed) => {
      if (parsed.kind === 'denied' && parsed.foreign !== undefined)
        this.#decideUnread(parsed.foreign, missingIfForeign(this.#endpoint));
      else if (parsed.kind === 'denied') this.#host.deny(parsed.denial);
      else if (parsed.kind === 'too-large')
        this.#decideUnread(parsed.body, missingIfTooLarge(this.#endpoint, maxBytes, parsed.body?.length));
      else if (parsed.facts.background) void this.#prepareJob(parsed);
      else this.#prepare(parsed);
    });
  }

  async #prepareJob(parsed: Parsed): Promise<void> {
    const { settlements } = this.#context;
    if (!(await settlements.hasRoom())) this.#request.whyUnmetered = settlements.whyNoRoom;
    this.#prepare(parsed);
  }

  /** Handles the GET request that a client sends after its model call was redirected. */
  follow(call: RedirectedCall): void {
    this.#facts = call.facts.calls[0] ?? NO_FACTS;
    this.#host.decide(call);
  }

  /** Handles a request that polls a background job. */
  poll(id: string): void {
    const job = { upstream: this.#request.upstream, id };
    this.#isFetched = true;
    // Always read the response, because the store may be temporarily unavailable.
    void this.#context.jobs
      .isOpen(job)
      .then((isAboutOpenJob) =>
        this.#host.decide({ facts: NOT_READ, endpoint: this.#endpoint, job, isAboutOpenJob }),
      );
  }

  /**
   * Filters the response through a `ModelTurn` if the active rules require it. Call it when the request is sent, and
   * again when the response starts.
   */
  guardResponse(): void {
    const turn = this.#turn ?? this.#prepared ?? this.#toTurn();
    this.#prepared = undefined;
    if (turn === undefined || (turn !== this.#turn && !turn.isGuarded)) return;
    this.#turn = turn;
    this.#request.editResponse(turn.response);
  }

  /** Performs periodic work for the response filter. Call it every second. */
  tick(): void {
    this.#ageMs += 1_000;
    const { upstream, headers } = this.#request;
    this.#turn?.response.tick(this.#ageMs >= patienceMs(upstream.service, headers.single));
  }

  /** Called when the response has ended or the client has disconnected. */
  close(): void {
    this.#turn?.close();
  }

  /** Applies the active rules to the request, and writes these notes into it. */
  #prepare(parsed: Parsed, notes: readonly PlacedNote[] = []): void {
    const { facts, decoded, asking, turn } = parsed;
    const { mayCopy } = this.#host;
    if (!mayCopy(decoded.length)) {
      this.#host.deny(tooMuchBuffered());
      return;
    }
    this.#request.restore();
    this.#facts = facts.calls[0] ?? NO_FACTS;
    this.#mayHaveTools = mayHaveTools(this.#facts, decoded);
    this.#prepared = this.#toTurn();
    const body = notes.length === 0 ? decoded : (turn?.notes.write(notes) ?? decoded);
    const prepared = this.#prepared?.prepare(body, this.#facts, facts.background) ?? body;
    const decide = (sent: RequestFacts, plain: Buffer): void => {
      const read = { facts: sent, endpoint: this.#endpoint };
      const model = new EditableCall(
        this.#context,
        this.#request,
        { ...read, body: plain, turn, notes },
        mayCopy,
      );
      this.#host.decide(read, {
        model,
        asking: sent === facts ? asking : undefined,
        decodedBytes: decoded === facts.body ? 0 : decoded.length,
        copiedBytes: sent === facts ? 0 : Math.max(plain.length, decoded.length),
        readAgain: () => this.#prepare(parsed, model.notes),
      });
    };
    if (prepared === decoded) decide(facts, decoded);
    else this.#parseRewritten(prepared, decide);
  }

  /** Decides a follow-up request. The sidecar sends one when it has withheld all tool calls in a response. */
  #decideFollowUp(toBody: () => Buffer | Denial): void {
    this.#request.restore();
    this.#parseRewritten(toBody(), (facts, body) => {
      const read = { facts, endpoint: this.#endpoint };
      const model = new EditableCall(
        this.#context,
        this.#request,
        { ...read, body, turn: undefined, notes: [] },
        this.#host.mayCopy,
      );
      this.#host.decide(read, {
        model,
        copiedBytes: body.length,
        readAgain: () => this.#decideFollowUp(toBody),
      });
    });
  }

  #parseRewritten(body: Buffer | Denial, done: (facts: RequestFacts, body: Buffer) => void): void {
    if (!Buffer.isBuffer(body)) {
      this.#host.deny(body);
      return;
    }
    this.#request.headers = forOtherBody(this.#request.headers);
    const reading = { endpoint: this.#endpoint, toFinder: () => this.#toFinder() };
    parseChanged(this.#request.messages, body, reading, (parsed) => {
      if (parsed.kind === 'parsed') done(parsed.facts, body);
      else this.#host.deny(parsed.denial);
    });
  }

  #toFinder(): RunFinder {
    const { knownRuns, governor } = this.#context;
    const { caller, upstream } = this.#request;
    const api = [upstream.name, this.#endpoint.tools?.name];
    return knownRuns.within(
      JSON.stringify([caller.namesAt(upstream.service), api, governor.active.policies.revision]),
    );
  }

  /** Decides a call whose body was not read. */
  #decideUnread(body: Buffer | undefined, missing: MissingFacts): void {
    this.#host.decide({ facts: { ...NOT_READ, body }, isUnreadable: true, missing });
  }

  /**
   * Creates the `ModelTurn`, or returns undefined if no rule applies to a model's tools and no tool call was ever
   * withheld.
   */
  #toTurn(): ModelTurn | undefined {
    const { governor, withheld } = this.#context;
    const { tools } = this.#endpoint;
    if (tools === undefined || (!governor.active.readsToolCallsInResponses && withheld.isEmpty))
      return undefined;
    return new ModelTurn(this.#context, tools, {
      agent: this.#request.caller.agent,
      user: this.#request.messages.request.authenticated?.user,
      response: this.#request.messages.response,
      isFetched: this.#isFetched,
      toCaller: () => this.#request.toModelCaller(this.#facts),
      sendFollowUp: (toBody) => this.#decideFollowUp(toBody),
      room: this.#host.room,
      mayCopy: this.#host.mayCopy,
      fail: this.#host.fail,
    });
  }
}

/** Besides its list of tools, a request can define tools in its messages, or refer to some that the provider stores. */
function mayHaveTools({ features }: CallFacts, body: Buffer): boolean {
  return features?.tools !== 0 || features.references !== undefined || hasText(body, '"tool');
}

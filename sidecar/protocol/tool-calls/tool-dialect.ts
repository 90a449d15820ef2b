// The interface through which tool rules read and edit one model API. Each API has a folder `tools/` with the same file
// names:
// - dialect.ts: the `ToolDialect` object
// - reader.ts: finds the tool calls in a response
// - rewriter.ts: replaces withheld calls with notices
// - history.ts: turns notices back into calls and error results
// - offers.ts: filters the tools in a request
//
// A "part" is whatever the API calls a block, an item or a part of a response. A non-streaming response counts as a
// stream of one event.

import type { JsonObject } from '../json/json.ts';
import type { ToolNotice } from './notice.ts';
import type { ProviderCalls } from './provider-calls.ts';
import type { RequestDocument } from './request-document.ts';

/** Maximum number of tool calls in one response. Each costs a decision, and a file if it is withheld. */
export const MAX_CALLS = 1_024;

/** Thrown when a response cannot be parsed, so tool calls could pass unchecked. The message is shown to the client. */
export class UnreadableResponse extends Error {}

/**
 * Matches these words, and also any escaped letter. An escape would hide a word from the sidecar, but not from the
 * client.
 */
export function toMarker(words: RegExp): RegExp {
  return new RegExp(String.raw`${words.source}|\\u00[4-7]`);
}

/** A model's request for a tool that the agent runs. */
export type ToolCall = {
  readonly part: JsonObject;
  /** The names by which policies can match the tool. See `namesOfTool`. */
  readonly names: readonly string[];
  /** The call's arguments; undefined if they cannot be parsed. */
  readonly args: JsonObject | undefined;
  /** The index of its part in the stream. In a chat completion, the index of its choice. */
  readonly index: number;
  /** The events or parts in which the call arrived, if its rewriter needs them. */
  readonly pieces?: readonly JsonObject[];
  /** Groups dependent calls in one response. If a call is denied, later calls with the same value are withheld too. */
  readonly sequence?: string;
  /**
   * Whether the call type has no known error result. If it is withheld, its notice stays text, and the model is not
   * asked again.
   */
  readonly lacksErrorResult?: boolean;
};

/**
 * Wraps a fragment that belongs to no open call as a nameless call. It is not decided: while a rule is enforced, it is
 * removed without a notice.
 */
export function toStray(piece: JsonObject, index: number): ToolCall {
  return { part: piece, names: [], args: undefined, index, pieces: [piece] };
}

/** The notice that replaces each withheld call; undefined if the call is removed without one. */
export type Notices = ReadonlyMap<ToolCall, ToolNotice | undefined>;

/** One fully assembled provider response. */
export type ModelResponse = {
  readonly id: string;
  readonly parts: readonly JsonObject[];
  /** The container in which the model's code waits for the results. */
  readonly container?: string;
  /** The length of each thinking field, for APIs whose clients concatenate the thinking of several responses. */
  readonly thinkingLengths?: Readonly<Record<string, number>>;
  /** Whether the model stopped normally with a single choice, so it can be asked to continue. */
  readonly canContinue: boolean;
};

/**
 * Reads one response. To find calls, it needs only the events that match the marker, and all events while `isInCall`.
 */
export interface ToolCallReader {
  /**
   * Returns the calls that this event completes.
   *
   * @throws {UnreadableResponse} If the response exceeds a parsing limit, such as the number of unfinished calls.
   */
  read(event: JsonObject): ToolCall[];
  /** The calls that the response has left unfinished. */
  end(): ToolCall[];
  readonly isInCall: boolean;
  /** The assembled response. It is complete only if the reader has read every event. */
  readonly response: ModelResponse;
}

/** Rewrites a response from its first withheld call on. An unchanged event is returned as the same object. */
export interface ModelResponseRewriter {
  /** `calls` are all calls in these events. Events that end the response are buffered until `end`. */
  rewrite(events: readonly JsonObject[], calls: readonly ToolCall[], notices: Notices): JsonObject[];
  /** Starts the provider's next response, which the agent sees as a continuation of the same response. */
  next(): void;
  /** Returns the events that end the response. `hasCalls` is true if the agent received a call. */
  end(hasCalls: boolean): JsonObject[];
}

/** A withheld call, with what later requests need to restore it. */
export type WithheldCall = {
  readonly part: JsonObject;
  /** The error result for the model. */
  readonly result: JsonObject;
  /** The number of calls before it in its response. */
  readonly callsBefore: number;
  /** The number of parts after it in its response. Set only if the model was asked again after this call. */
  readonly partsAfter?: number | undefined;
  /** The length of each thinking field in the call's response. See `ModelResponse.thinkingLengths`. */
  readonly thinkingLengths?: Readonly<Record<string, number>> | undefined;
};

/** How a conversation that the provider stores differs from the agent's view of it. */
export type Continuation = {
  /** The id of the last response. The agent knows only the id of the first. */
  readonly answerId: string;
  /** The tool results that the provider is still waiting for. */
  readonly results: readonly JsonObject[];
};

/** Looks up withheld calls for one request. Each call is returned only once. */
export interface WithheldCalls {
  findByNotice(id: string): WithheldCall | undefined;
  /** The calls that were removed without a notice, after the thinking with this signature. */
  findAfterThinking(signature: string): WithheldCall[];
  /** Whether any call of this agent was removed without a notice. */
  readonly hasUnmarked: boolean;
}

/** A tool that a request offers to the model. */
export type Offer = {
  readonly names: readonly string[];
  readonly isRunByProvider: boolean;
  /** Whether the tool runs for every response, but responses do not report it. */
  readonly isAlwaysRun?: boolean;
  /** Whether the tool cannot be removed from the request. */
  readonly isFixed?: boolean;
  /** The JSON Schema of its arguments, by which `restrictedActions` recognizes shell and file tools. */
  readonly schema?: unknown;
  /** Its description, which may say that it runs shell commands. */
  readonly description?: unknown;
  /** The tool's type, if the API's `Classifier` does not recognize it. Used for reporting. */
  readonly unknownType?: string | undefined;
};

/** Returns whether to keep an offered tool. If a forced tool is rejected, the request is denied. */
export type OfferFilter = (offer: Offer, isForced: boolean) => boolean;

/** How withheld calls are stored, and written into requests. */
export interface ToolHistory {
  toResult(call: JsonObject, error: string): JsonObject;
  /** The call as it may be stored: without arguments, unless a signature in its response may cover them. */
  toStored(call: JsonObject, response: ModelResponse): JsonObject;
  /** The signature of a thinking part; '' for any other part. */
  signatureOf(part: JsonObject): string;
  /**
   * Turns notices back into calls and their results. If a call is no longer stored, keeps the request valid as far as
   * the API permits.
   */
  restore(request: RequestDocument, withheld: WithheldCalls): void;
  /** For APIs that can store the conversation: edits the request to continue from the provider's state. */
  resume?(request: RequestDocument, continuation: Continuation): void;
  /** Whether the request resumes a response that was cut off. The model is then not asked again. */
  isResumption?(request: RequestDocument): boolean;
  /** Turns the request into the follow-up to this response and these results. */
  toFollowUp(request: RequestDocument, response: ModelResponse, results: readonly JsonObject[]): void;
}

export interface ToolDialect extends ToolHistory {
  /** The dialect name, used in the keys of stored records. */
  readonly name: string;
  /** Matches every event that has a piece of a tool call, or reports a provider's call. See `toMarker`. */
  readonly marker: RegExp;
  /** Set if streams repeat their finished calls in a list, and the reader never treats those repeats as new calls. */
  readonly listsCallsAgain?: true;
  /** The text that keeps a client waiting in an event stream. */
  readonly keepAlive: string;
  /** Whether the API's events have an `event: TYPE` line. */
  readonly namesEvents: boolean;
  /** Whether the API streams JSON lines instead of server-sent events. */
  readonly hasJsonLines?: boolean;
  createReader(providerCalls?: ProviderCalls): ToolCallReader;
  /** `answerId` is the id that the agent knows. `callsBefore` is the number of calls that it has already received. */
  createRewriter(
    responseId: string,
    callsBefore: number,
    thinkingLengths?: ModelResponse['thinkingLengths'],
  ): ModelResponseRewriter;
  /** Whether the request asks for JSON output, which a notice would break. */
  wantsJson(request: RequestDocument): boolean;
  /**
   * Passes every tool to `keeps`, and removes those that it rejects. Returns true if the request requires a tool call
   * but no tool is left. The tools are cached, so they must depend only on what is read from `request`.
   */
  filterOffers(request: RequestDocument, keeps: OfferFilter): boolean;
}

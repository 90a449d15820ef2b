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

/**
 * Maximum number of tool calls in one response. Each call needs a decision, and each withheld call is also saved to a
 * file.
 */
export const MAX_CALLS = 1_024;

/** Thrown when a response cannot be parsed, so tool calls could pass unchecked. The message is shown to the client. */
export class UnreadableResponse extends Error {}

/**
 * Builds a pattern that matches these words, and also any escaped letter. Otherwise an escape could hide a word from
 * the sidecar while the client still decodes it.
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
  /** How much of the arguments' text the agent already has, if the call's start was passed on before its decision. */
  readonly passedLength?: number | undefined;
};

/**
 * Wraps a stray fragment, which belongs to no open call, as a nameless call. Rules are not evaluated for it. If any
 * rule is enforced, it is removed without a notice.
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
  /** The code execution container in which the model's code is waiting for tool results. */
  readonly container?: string;
  /** The length of each thinking field, for APIs whose clients concatenate the thinking of several responses. */
  readonly thinkingLengths?: Readonly<Record<string, number>>;
  /** Whether the model stopped normally with a single choice, so it can be asked to continue. */
  readonly canContinue: boolean;
};

/**
 * Reads the tool calls in one response. To find them, it needs the events that match the marker, plus every event while
 * `isInCall` is true.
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
  /**
   * If `mayPass` accepts the names of every unfinished call, marks their fragments so far as sent to the agent, forgets
   * those, and returns true.
   */
  pass(mayPass: (names: readonly string[]) => boolean): boolean;
  /** The assembled response. It is complete only if the reader has read every event. */
  readonly response: ModelResponse;
}

/** Rewrites a response, starting at its first withheld call. An unchanged event is returned as the same object. */
export interface ModelResponseRewriter {
  /** `calls` are all calls in these events. Events that end the response are buffered until `end`. */
  rewrite(events: readonly JsonObject[], calls: readonly ToolCall[], notices: Notices): JsonObject[];
  /** Starts the provider's next response, which the agent sees as a continuation of the same response. */
  next(): void;
  /** Returns the events that end the response. `hasCalls` is true if the agent received a call. */
  end(hasCalls: boolean): JsonObject[];
}

/** A withheld call, with the data needed to restore it in later requests. */
export type WithheldCall = {
  readonly part: JsonObject;
  /** The error result for the model. */
  readonly result: JsonObject;
  /** The number of calls that precede this one in its response. */
  readonly callsBefore: number;
  /**
   * The number of parts that follow this call in its response. Set only if the model was asked again after this call.
   */
  readonly partsAfter?: number | undefined;
  /** The length of each thinking field in the call's response. See `ModelResponse.thinkingLengths`. */
  readonly thinkingLengths?: Readonly<Record<string, number>> | undefined;
};

/** The differences between a provider-stored conversation and the agent's view of it. */
export type Continuation = {
  /** The id of the last response. The agent knows only the id of the first. */
  readonly answerId: string;
  /** The tool results that the provider is still waiting for. */
  readonly results: readonly JsonObject[];
};

/** Looks up withheld calls for one request. Each call is returned only once. */
export interface WithheldCalls {
  findByNotice(id: string): WithheldCall | undefined;
  /** Returns the calls that followed the thinking block with this signature and were removed without a notice. */
  findAfterThinking(signature: string): WithheldCall[];
  /** Whether any call of this agent was removed without a notice. */
  readonly hasUnmarked: boolean;
  /** The texts that plain notices may have. */
  readonly messages: readonly string[];
}

/** A tool that a request offers to the model. */
export type Offer = {
  readonly names: readonly string[];
  readonly isRunByProvider: boolean;
  /** Whether the tool runs for every response, but responses do not report it. */
  readonly isAlwaysRun?: boolean;
  /** The name of an MCP server that the provider calls, if the request does not limit it to a list of tools. */
  readonly unlistedServer?: string | undefined;
  /** Whether the tool cannot be removed from the request. */
  readonly isFixed?: boolean;
  /** The JSON Schema of its arguments, by which actions recognize shell and file tools. */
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
  /**
   * Returns the form of the call to store. The arguments are removed, unless a signature in the response may cover
   * them.
   */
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
  /** Turns the request into a follow-up request, by appending the response and the tool results. */
  toFollowUp(request: RequestDocument, response: ModelResponse, results: readonly JsonObject[]): void;
}

export interface ToolDialect extends ToolHistory {
  /** The dialect name, used in the keys of stored records. */
  readonly name: string;
  /** Matches every event that has a piece of a tool call, or reports a provider's call. See `toMarker`. */
  readonly marker: RegExp;
  /** Set if streams repeat their finished calls in a list. The reader must never treat those repeats as new calls. */
  readonly listsCallsAgain?: true;
  /** The keep-alive text for an event stream. */
  readonly keepAlive: string;
  /**
   * Set if clients do not count `keepAlive` as activity. Splits a buffered event into one without content, which is sent
   * instead, and the rest. `rest` is undefined if the event need not change.
   */
  toEmptyEvent?(buffered: JsonObject): { readonly empty: JsonObject; readonly rest: JsonObject | undefined };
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
  /** Adds text to the end of the system prompt. */
  addInstruction(request: RequestDocument, text: string): void;
  /**
   * Passes every tool to `keeps`, and removes the rejected tools. Returns true if the request requires a tool call but
   * no tool is left. The list of tools is cached, so it must depend only on values read from `request`.
   */
  filterOffers(request: RequestDocument, keeps: OfferFilter): boolean;
}

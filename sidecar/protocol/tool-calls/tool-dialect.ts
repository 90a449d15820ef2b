// How one model API speaks of tools. Each has a folder `tools/` with the same file names: reader.ts (answer -> tool calls), rewriter.ts
// (notices in their place), history.ts (notices -> calls and error results), offers.ts (the tools of a request), dialect.ts.
//
// A part is a block, an item or a part of an answer, as the API writes it. A plain answer counts as a stream of one event.

import type { Json } from '../json/json.ts';
import type { Notice } from './notice.ts';
import type { ProviderCalls } from './provider-calls.ts';
import type { RequestDocument } from './request-document.ts';

/** Tool calls could pass unseen. Its message is for the caller. */
export class UnreadableAnswer extends Error {}

/** Finds these words, and any letter that is escaped: that would hide them from us, and not from the client. */
export function toMarker(words: RegExp): RegExp {
  return new RegExp(String.raw`${words.source}|\\u00[4-7]`);
}

/** A model's request for a tool that the agent runs. */
export type ToolCall = {
  readonly part: Json;
  /** See `namesOfTool`. */
  readonly names: readonly string[];
  /** Undefined where they cannot be read. */
  readonly args: Json | undefined;
  /** Of its part in the stream; in a chat completion, of its choice. */
  readonly index: number;
  /** Of a program: the calls that it makes. All are allowed with it, or none. */
  readonly inner?: readonly Pick<ToolCall, 'names' | 'args'>[];
};

/** What the agent gets in place of each withheld call; undefined: nothing. */
export type Notices = ReadonlyMap<ToolCall, Notice | undefined>;

/** One answer of the provider, put together. */
export type ModelAnswer = {
  readonly id: string;
  readonly parts: readonly Json[];
  /** Where code of the model waits for the results. */
  readonly container?: string;
  /** The model has stopped in order, with one answer: it can be asked to go on. */
  readonly canGoOn: boolean;
};

/** Reads one answer. To find calls it needs only events with the marker, and all while `isInCall`. */
export interface ToolCallReader {
  /** The calls that are whole with this event. */
  read(event: Json): ToolCall[];
  /** The calls that the answer has left unfinished. */
  end(): ToolCall[];
  readonly isInCall: boolean;
  /** Whole where it has read every event. */
  readonly answer: ModelAnswer;
}

/** Writes the rest of a response from its first withheld call on. An event that stays as it is comes back as the same object. */
export interface AnswerRewriter {
  /** `calls`: all that stand in these events. Those that end the answer are kept back. */
  rewrite(events: readonly Json[], calls: readonly ToolCall[], notices: Notices): Json[];
  /** Another answer follows as part of the same one. */
  goOn(): void;
  /** The events that end it. `hasCalls`: the agent got a call. */
  end(hasCalls: boolean): Json[];
}

/** A call that the agent never got, as later requests need it. */
export type WithheldCall = {
  readonly part: Json;
  /** The error result for the model. */
  readonly result: Json;
  /** Calls before it in its answer. */
  readonly callsBefore: number;
  /** Set where the provider was asked again after it: the parts between it and the end of its answer. */
  readonly partsAfter?: number | undefined;
};

/** What a provider that keeps the conversation knows otherwise than the agent. */
export type Continuation = {
  /** Of the last answer; the agent knows that of the first. */
  readonly answerId: string;
  /** Those that the provider still waits for. */
  readonly results: readonly Json[];
};

/** What is remembered, for one request. Each call is given out once. */
export interface WithheldCalls {
  ofNotice(id: string): WithheldCall | undefined;
  /** Those that were left out without a notice behind the thinking with this signature. */
  behind(signature: string): WithheldCall[];
  /** Some call of this agent was left out without a notice. */
  readonly hasUnmarked: boolean;
}

/** A tool that a request offers to the model. */
export type Offer = {
  readonly names: readonly string[];
  readonly isRunByProvider: boolean;
  /** It runs for every answer, and no answer says so. */
  readonly isAlwaysRun?: boolean;
};

/** Says which offers stay. A forced one that may not stay denies the request. */
export type OfferFilter = (offer: Offer, isForced: boolean) => boolean;

export interface ToolDialect {
  /** Stands in the keys of stored records. */
  readonly name: string;
  /** Found in every event that begins a tool call or reports one of the provider's. See `toMarker`. */
  readonly marker: RegExp;
  /** Found in requests that offer a tool of the provider although their cost is bounded. */
  readonly offerMarker?: string;
  /** What keeps a client waiting in an event stream. */
  readonly keepAlive: string;
  /** Its events have a line `event: TYPE`. */
  readonly namesEvents: boolean;
  createReader(providerCalls?: ProviderCalls): ToolCallReader;
  /** `answerId`: the one that the agent knows. `callsBefore`: calls that it has already. */
  createRewriter(answerId: string, callsBefore: number): AnswerRewriter;
  toResult(call: Json, error: string): Json;
  /** The call as it may be stored: without arguments, unless a signature in its answer may cover them. */
  toStored(call: Json, answer: ModelAnswer): Json;
  /** Of a part that is thinking; else ''. */
  signatureOf(part: Json): string;
  /** The text of the answer is to be JSON, which a notice would break. */
  wantsJson(request: RequestDocument): boolean;
  /** Turns notices back into calls and their results. Where a call is forgotten it keeps the request valid as far as the API allows. */
  restore(request: RequestDocument, withheld: WithheldCalls): void;
  /** Where the provider can keep the conversation: makes the request go on from what that has. */
  resume?(request: RequestDocument, continuation: Continuation): void;
  /** Makes it the request that follows this answer and these results. */
  askAgain(request: RequestDocument, answer: ModelAnswer, results: readonly Json[]): void;
  /** True where the request demands a call of some tool, and all that it may choose from were taken out. */
  filterOffers(request: RequestDocument, keeps: OfferFilter): boolean;
}

// The port that every wire protocol implements. Each protocol is a folder with the same file names: route.ts (which path is
// what), answer.ts (denial -> native answer), and a folder for each endpoint that is metered, again with the same names:
// endpoint.ts, request.ts (body -> facts), usage.ts (answer -> usage). What else a provider is known by is a row of providers.ts.

import type { Call, CallKind } from '../../core/call/call.ts';
import type { Usage } from '../../core/call/usage.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { InputFeatures } from '../../core/estimate/features.ts';
import type { Steps } from '../../runtime/slices.ts';
import type { DenialForm } from '../../wire/clients.ts';
import type { Splice } from './json/body-splice.ts';
import type { JsonScan } from './json/json-scan.ts';
import type { ToolDialect } from './tool-calls/tool-dialect.ts';
import type { TurnDialect } from './turns/turn-dialect.ts';

/**
 * What a request path means.
 * - metered: calls that stand in the body, which their endpoint reads. Where the path names the model, the endpoint is made for it.
 * - free: counted as a request, costs no tokens and no dollars (model lists, count_tokens, reads).
 * - report: free, and its answer may say what the background call `id` has used, in the words of that call's endpoint.
 * - unparsed: any other route. `paid` says that it may cost tokens or dollars that we cannot read, so under a
 *   token or USD limit it is denied with its reason. `tools`: see `CallFacts`.
 * - invalid: a path that could be read in several ways. `problem` is one sentence for the caller.
 */
export type Route =
  | { readonly kind: 'metered'; readonly endpoint: Endpoint }
  | { readonly kind: 'free' }
  | { readonly kind: 'report'; readonly endpoint: Endpoint; readonly id: string }
  | { readonly kind: 'unparsed'; readonly paid: boolean; readonly tools?: readonly string[] }
  | { readonly kind: 'invalid'; readonly problem: string };

/** What a request says of one call that it makes. No text of the prompt is kept. */
export type CallFacts = {
  readonly kind: CallKind;
  /** At most 256 characters, printable; '' when absent. */
  readonly model: string;
  /** Every name under which its tool could be known, the usual one first; none for calls of no tool. */
  readonly tools: readonly string[];
  readonly pathTool?: Call['pathTool'];
  /** Asked at its end: the answer has shown that it was no call of this tool, so it costs nothing. */
  readonly isRefunded?: (() => boolean) | undefined;
  /** Of a tool; undefined where they are not read. */
  readonly args: Call['args'];
  /** The protocol's own field for the end user; undefined when absent. */
  readonly user: string | undefined;
  /** The protocol's own field for the session; undefined when absent. */
  readonly session: string | undefined;
  /** The conversation that the provider keeps and adds the call to, by its id. */
  readonly conversation?: string | undefined;
  /** The earlier answer that the provider has kept and the call goes on with, by its id. */
  readonly previousAnswer?: string | undefined;
  /** Explicit cap on output tokens, times the number of choices; undefined when the caller set none. */
  readonly maxOutputTokens: number | undefined;
  /** The service tier that it asks for, by the name that has a price; absent where the caller chose none. */
  readonly tier?: string | undefined;
  /** The provider does more within the call than its cap bounds: it runs tools, or compacts the conversation. */
  readonly isUnbounded?: boolean;
  /** What its input is made of; undefined where it was not looked into. */
  readonly features: InputFeatures | undefined;
};

/** What a request says. */
export type RequestFacts = {
  /** All of them are allowed, or none. At most one is of a model: the answer reports the usage of one. */
  readonly calls: readonly CallFacts[];
  readonly stream: boolean;
  /** The provider is asked to go on after its answer, and to say later, to whoever asks, what it used. */
  readonly background: boolean;
  /** The very bytes received. */
  readonly body: Buffer;
  /** Start and end of each item of its history in the decoded body, or of the one text that stands for them. An endpoint with `turns` notes them. */
  readonly itemBounds?: readonly number[];
  /** What makes the body ask for usage in its stream; absent where the provider reports it anyway. */
  readonly usageSplice?: Splice | undefined;
  /** It names something at the provider that no other model can use. */
  readonly isTiedToModel?: boolean;
  /** Its cap on output tokens, to be lowered; absent where the body cannot be changed, or nothing is written. */
  readonly output?: OutputField | undefined;
};

/** What of a request decides how its answer looks. */
export type Asked = Pick<RequestFacts, 'stream'> & {
  /** We asked for usage, so that the extra usage event must be kept from the caller. */
  readonly usageSpliced: boolean;
};

export type ParsedRequest =
  | { readonly kind: 'parsed'; readonly facts: RequestFacts }
  /** One sentence that names the field and the fix, without any text of the caller's. */
  | { readonly kind: 'invalid'; readonly problem: string };

/** What an answer says of the call that it belongs to. */
export type JobState = {
  readonly id: string;
  /** Nothing more is generated: `usage` is final. */
  readonly isOver: boolean;
};

/**
 * What an answer says of its own end.
 * - open: nothing yet. - whole: this was its last word, and whoever leaves now has had all of it.
 * - failed: an error, although its status was a success, or an end in the middle. Nothing more was generated than what came.
 */
export type AnswerEnd = 'open' | 'whole' | 'failed';

/**
 * Reads usage beside the answer as it passes. Bounded: at most 64 KiB of one event are kept, and what is longer is followed
 * without keeping it. Never throws on any input.
 */
export interface UsageReader {
  /**
   * Looks at the next bytes and returns those that go to the caller: the same buffer, except where the usage event
   * that we asked for is taken out. May return an empty buffer.
   */
  push(chunk: Buffer): Buffer;
  /** The end of the body: what is still held back for the caller (empty when nothing is). */
  end(): Buffer;
  /** The usage seen so far; undefined when the provider has not reported any. */
  usage(): Usage | undefined;
  /** Bytes of generated text seen so far, for the estimate when no usage comes. */
  readonly outputBytes: number;
  /** True while it reads more slowly than the answer comes: then `push` should wait for `whenRead`. Left out: never. */
  readonly isBehind?: boolean;
  /** Calls `done` once, as soon as everything that came is read. Left out: that is so at once. */
  whenRead?(done: () => void): void;
  /** Left out: open. */
  readonly ending?: AnswerEnd;
  /** Nothing that is an answer has come: no body, or the page of some gateway. Left out: false. */
  readonly isBlank?: boolean;
  /** What is known of the call at the provider; undefined where the answer names none. */
  readonly job?: JobState | undefined;
}

/** The head of an answer, as far as usage needs it. Header names in lower case. */
export type AnswerHead = {
  readonly status: number;
  readonly contentType: string;
  readonly contentEncoding: string;
};

/** A complete answer made by us. */
export type Answer = {
  readonly status: number;
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly body: string;
};

/** What an answer needs to know beside the refusal. */
export type AnswerContext = {
  readonly decisionId: string;
  /** For the rate headers of a dialect: the wall clock, display only. */
  readonly wallClockMs: number;
  /** X-Stainless-Retry-Count + 1, or 1. */
  readonly attempt: number;
  /** What its client needs to show the text; left out for the usual form. */
  readonly form?: DenialForm | undefined;
};

/** One kind of model call: how its requests and its answers are read. */
export interface Endpoint {
  /** Never throws. */
  parseRequest(body: Buffer): ParsedRequest;
  /** The same in steps, from a new scan of the body. Absent where bodies are not JSON. */
  parseInSteps?(scan: JsonScan): Steps<ParsedRequest>;
  createUsageReader(asked: Asked, head: AnswerHead): UsageReader;
  /** Absent where its answers have no tool calls. */
  readonly tools?: ToolDialect;
  /** Absent where its requests have no history. */
  readonly turns?: TurnDialect;
}

/** One API as it is spoken on the wire. */
export interface Protocol {
  /**
   * `path` is the path at the provider behind its version, without query, for example `/chat/completions`. Undefined where the row of
   * the provider says enough.
   */
  route(method: string, path: string): Route | undefined;
  toAnswer(denial: Denial, context: AnswerContext): Answer;
  /** The body of an answer of `toAnswer` as the last event of a stream from this path. Left out: an event `error` with the body. */
  toErrorEvent?(body: string, path: string): string;
}

/** The cap of a request, as it can be changed. */
export type OutputField = {
  /** Answers that may each get as long as the cap says. */
  readonly answers: number;
  /** The least cap that the provider takes with the rest of the request. */
  readonly least: number;
  /** What makes the body say this cap. */
  toSplices(tokens: number): readonly Splice[];
};

/** How a service is spoken to. Names of headers are in lower case. */
export type Service = {
  readonly protocol: Protocol;
  /** What its paths begin with, such as `/v1`. Calls may leave it out. */
  readonly version: string;
  /** Paths behind the version whose POST costs no tokens and no dollars. Reads and deletions never do. */
  readonly freePosts: readonly RegExp[];
  /** Headers that name a session, the one that wins first. IN_BODY: the field of the body, if it has one. */
  readonly sessionNames: readonly string[];
  /** Headers that hold the key of the caller. */
  readonly keyHeaders: readonly string[];
  /** A parameter of the query that may stand for the first of them. */
  readonly keyParameter?: string;
  /** Headers in which clients say after how many seconds they give up. */
  readonly timeoutHeaders: readonly string[];
  /** The header in which clients say how often they have sent the call before. */
  readonly repeatsHeader: string;
  /** Hosts that keep calls in one region, which costs a surcharge. Where answers say it themselves, none. */
  readonly regionalHosts?: RegExp;
  /** Its `gen_ai.provider.name` in OpenTelemetry, where that is not its name. */
  readonly genAiName?: string;
};

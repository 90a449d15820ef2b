// The interfaces that every wire protocol implements. Start with `Protocol` and `Endpoint`. To add a provider, see the
// steps in providers.ts.
//
// Each protocol is a folder with the same file names:
// - protocol.ts: the `Protocol` object
// - route.ts: maps a path to a `Route`
// - denial-response.ts: renders a denial in the API's own error format
// - a folder for each metered endpoint, with endpoint.ts, request.ts (body -> facts) and usage.ts (response -> usage)
//
// An `HttpResponse` is a response that the sidecar writes itself.

import type { Call, CallKind } from '../../core/call/call.ts';
import type { OtherModel } from '../../core/call/other-models.ts';
import type { CostVector } from '../../core/call/unit.ts';
import type { Usage } from '../../core/call/usage.ts';
import type { MissingFacts } from '../../core/decide/missing-facts.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { InputFeatures } from '../../core/estimate/features.ts';
import type { Quote } from '../../core/prices/quote.ts';
import type { DenialForm } from '../../lib/agent-env/clients.ts';
import type { Steps } from '../../lib/runtime/slices.ts';
import type { Splice } from './json/body-splice.ts';
import type { JsonScan } from './json/json-scan.ts';
import type { ToolDialect } from './tool-calls/tool-dialect.ts';
import type { TurnDialect } from './turns/turn-dialect.ts';

/**
 * The classification of a request path.
 * - metered: the body contains calls, which `endpoint` parses. If the path names the model, the endpoint is created for
 *   that model.
 * - lazy: metered too, by an endpoint whose code is loaded on first use. `billing` describes the charge for
 *   docs/reference/routes.md.
 * - free: counts as a request, but costs no tokens or dollars (model lists, count_tokens, reads).
 * - report: free, but the response may report the usage of the background call `id`, in the format of `endpoint`.
 * - unparsed: any other route. With `paid`, it may cost tokens or dollars that cannot be read, so a token or USD limit
 *   denies it. For `tools`, see `CallFacts`. `isSession` marks a WebSocket, which knows itself what else it cannot read.
 * - invalid: an ambiguous path. `problem` is one sentence for the caller.
 */
export type Route =
  | { readonly kind: 'metered'; readonly endpoint: Endpoint }
  | { readonly kind: 'lazy'; readonly billing: string; load(headers: RouteHeaders): Promise<Endpoint> }
  | { readonly kind: 'free'; readonly missing?: MissingFacts }
  | { readonly kind: 'report'; readonly endpoint: Endpoint; readonly id: string }
  | {
      readonly kind: 'unparsed';
      readonly paid: boolean;
      readonly tools?: readonly string[];
      readonly isSession?: true;
    }
  | { readonly kind: 'invalid'; readonly problem: string };

/** Request header values by lower-case name. They include at least the headers in `Service.modelHeaders`. */
export type RouteHeaders = ReadonlyMap<string, string>;

/** The attributes of one call, parsed from its request. They never include prompt text. */
export type CallFacts = {
  readonly kind: CallKind;
  /** The model name, at most 256 printable characters; '' if absent. */
  readonly model: string;
  /**
   * The models that the call can run besides `model`, such as fallbacks. The limits of all these models are checked,
   * but only the models that ran are charged. `OtherModelReader` collects them.
   */
  readonly otherModels?: readonly OtherModel[] | undefined;
  /** Every name by which a policy may refer to the tool, the usual one first. Empty if this is not a tool call. */
  readonly tools: readonly string[];
  /** The tool's own name, if `tools` does not determine it. */
  readonly tool?: string | undefined;
  readonly isNamedInBody?: Call['isNamedInBody'];
  /**
   * Called when the call ends. Returns true if the response showed that the request did not actually call this tool. In
   * that case nothing is charged.
   */
  readonly isRefunded?: (() => boolean) | undefined;
  /**
   * Called when the call ends, with the status of its response. Returns true if the server reports that it did not run
   * the tool, in which case only the request is charged.
   */
  readonly isUnrun?: ((status: number) => boolean) | undefined;
  /**
   * Set if this call counts the request a second time as plain HTTP, because the server might treat it that way. The
   * value is the explanation shown to the client.
   */
  readonly httpFallbackReason?: string;
  /** The price of a tool call, if its client declares one. */
  readonly costUsd?: number | undefined;
  /** Set if the client reports what the call used. Called when the call ends, with its run time. */
  readonly reported?: ((ranMs: number) => ReportedCharge) | undefined;
  /** The arguments of a tool call; undefined if they are not read. */
  readonly args: Call['args'];
  /** The protocol's own field for the end user; undefined when absent. */
  readonly user: string | undefined;
  /** The protocol's own field for the session; undefined when absent. */
  readonly session: string | undefined;
  /** The id of the provider-stored conversation that this call is added to. */
  readonly conversation?: string | undefined;
  /** The id of the earlier response that this call continues. The provider stores that response. */
  readonly previousResponseId?: string | undefined;
  /** Explicit cap on output tokens, times the number of choices; undefined when the caller set none. */
  readonly maxOutputTokens: number | undefined;
  /** The requested service tier, by its name in the price list; absent for the standard tier. */
  readonly tier?: string | undefined;
  /** Whether the cost can exceed the output cap, because the provider runs tools, compacts, or tries other models. */
  readonly isUnbounded?: boolean;
  /** Set if the cost is unbounded for another reason: one sentence with the cause, and any fix in the request. */
  readonly whyUnbounded?: string | undefined;
  /** The billable quantity, if the request determines it. It replaces the token estimate. */
  readonly quote?: Quote | undefined;
  /** The model that the request chose for `Usage.imageTool`. */
  readonly imageModel?: string | undefined;
  /** What the request keeps from the rules, such as the tools of a prompt that the provider stores. */
  readonly missing?: MissingFacts | undefined;
  /** The composition of the input, for the token estimate; undefined if the input was not scanned. */
  readonly features: InputFeatures | undefined;
};

/** The charge for a call, based on its client's own report. */
export type ReportedCharge = {
  readonly actual: CostVector;
  readonly usage: Usage | undefined;
  readonly spendMicros: number | undefined;
};

/** The attributes parsed from a request body. */
export type RequestFacts = {
  /**
   * The calls in the request, which are allowed or denied together. At most one is a model call, because a response
   * reports usage for only one model call.
   */
  readonly calls: readonly CallFacts[];
  readonly stream: boolean;
  /**
   * Whether the call runs in the background. The provider then keeps running after it responds, and reports the usage
   * when it is polled.
   */
  readonly background: boolean;
  /** The bytes exactly as received. */
  readonly body: Buffer;
  /**
   * The start and end offsets of each history item in the decoded body. A single input string counts as one item. Set
   * by endpoints that have `turns`.
   */
  readonly itemBounds?: readonly number[];
  /** The body edit that requests usage in the response stream. Absent if the provider always reports usage. */
  readonly usageSplice?: Splice | undefined;
  /**
   * Whether the request might fail on a different model, for example because it uses content stored at the provider.
   */
  readonly isTiedToModel?: boolean;
  /** Whether the request keeps the call in one region, at a surcharge. Absent if the upstream decides that. */
  readonly isRegional?: boolean;
  /** The output cap, which the sidecar can lower; absent if the body cannot be edited or the call has no output. */
  readonly output?: OutputField | undefined;
  /** Whether the provider may bill a fee that the response does not report, such as for a container or a guardrail. */
  readonly hasUnpricedFee?: boolean;
  /** Whether the request asks a compatible server to run its own plugins or tools, which may have a fee. */
  readonly hasExtensions?: boolean;
  /** The number of choices requested, summed over all prompts. Default: 1. */
  readonly answers?: number | undefined;
};

/** The options of a request that determine the format of its response. */
export type ResponseOptions = Pick<RequestFacts, 'stream' | 'answers'> & {
  /** Whether the sidecar asked for usage, so the reader must remove the extra usage event from the response. */
  readonly usageSpliced: boolean;
};

export type ParsedRequest =
  | { readonly kind: 'parsed'; readonly facts: RequestFacts }
  /** One sentence that names the field and the fix. It never quotes the request. */
  | { readonly kind: 'invalid'; readonly problem: string };

/** The state of a call at the provider, as a response reports it. */
export type JobState = {
  readonly id: string;
  /** Whether generation has finished, so that `usage` is final. */
  readonly isOver: boolean;
};

/**
 * How a response has ended, according to its content.
 * - open: it has not ended yet.
 * - whole: its final event has arrived. A client that disconnects now has the complete response.
 * - failed: it contains an error despite a success status, or it was truncated. Nothing was generated beyond what
 *   arrived.
 */
export type ResponseEnding = 'open' | 'whole' | 'failed';

/**
 * Reads the usage from a response while the response streams to the client. Buffers at most 64 KiB of one event, and
 * scans longer events without buffering them. Never throws, on any input.
 *
 * @example
 * for await (const chunk of body) response.write(reader.push(chunk));
 * response.end(reader.end());
 * whenRead(reader, () => settle(reader.usage()));
 */
export interface UsageReader {
  /**
   * Reads the next bytes and returns the bytes for the client. That is the same buffer, unless the reader removes the
   * usage event that the sidecar asked for. May return an empty buffer.
   */
  push(chunk: Buffer): Buffer;
  /** Ends the body. Returns the bytes that are still buffered for the client, possibly none. */
  end(): Buffer;
  /** The usage seen so far; undefined when the provider has not reported any. */
  usage(): Usage | undefined;
  /** Bytes of generated text seen so far, for the estimate when no usage comes. */
  readonly outputBytes: number;
  /** A lower bound of the tokens in the output seen so far. Undefined if the reader cannot count them. */
  readonly leastTokens?: number | undefined;
  /**
   * The value of `outputBytes` at the last point where the model may have finished, such as a finish reason, a tool
   * call or the end of a block, or undefined if there has been no such point.
   */
  readonly possibleEndBytes?: number | undefined;
  /**
   * True while the reader lags behind the response. The next `push` should then wait for `whenRead`. Default: false.
   */
  readonly isBehind?: boolean;
  /** Calls `done` once, when all pushed bytes are read. Absent if the reader is synchronous. */
  whenRead?(done: () => void): void;
  /** How the response ended. Default: `open`. */
  readonly ending?: ResponseEnding;
  /** True if the body is not a model response: it is empty, or a gateway's web page. Default: false. */
  readonly isBlank?: boolean;
  /** The state of the call at the provider; undefined if the response reports none. */
  readonly job?: JobState | undefined;
}

/** The parts of a response head that a usage reader needs. */
export type ResponseHeadInfo = {
  readonly status: number;
  readonly contentType: string;
  readonly contentEncoding: string;
  /** Alternating names and values, for an API that reports usage in headers. */
  readonly fields?: readonly string[];
};

/** A complete HTTP response that the sidecar writes itself, such as a denial. */
export type HttpResponse = {
  readonly status: number;
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly body: string;
};

/** The context needed to render a denial. */
export type DenialContext = {
  readonly decisionId: string;
  /** The wall clock, used only to display times in rate limit headers. */
  readonly wallClockMs: number;
  /** The attempt number: X-Stainless-Retry-Count + 1, or 1 without that header. */
  readonly attempt: number;
  /**
   * The upstream path of the request. It selects the error format if a server has several APIs. Absent if it is not
   * known.
   */
  readonly path?: string;
  /**
   * The format changes that this client needs in order to display the denial message; absent for the standard format.
   */
  readonly form?: DenialForm | undefined;
};

/**
 * One kind of model call: how its requests and responses are parsed.
 *
 * @example
 * const parsed = endpoint.parseRequest(body);
 * if (parsed.kind === 'invalid') return malformed(parsed.problem);
 * const reader = endpoint.createUsageReader({ stream: parsed.facts.stream, usageSpliced: false }, head);
 */
export interface Endpoint {
  /** Parses a request body. Never throws. */
  parseRequest(body: Buffer): ParsedRequest;
  /**
   * Like `parseRequest`, but in steps, so that a large body does not block the event loop. `scan` must not have been
   * read yet. Absent if bodies are not JSON.
   */
  parseInSteps?(scan: JsonScan): Steps<ParsedRequest>;
  /** Used instead of the two methods above if the body can be either JSON or a form, depending on the content type. */
  parseContent?(body: Buffer, contentType: string): Steps<ParsedRequest>;
  createUsageReader(requested: ResponseOptions, head: ResponseHeadInfo): UsageReader;
  /** Reads and rewrites tool calls. Absent if the endpoint's responses have none, or if it `hidesToolCalls`. */
  readonly tools?: ToolDialect;
  /** Set if responses can have tool calls that Flyball cannot read. The parser then sets `CallFacts.missing`. */
  readonly hidesToolCalls?: true;
  /** Reads the conversation history. Absent if the endpoint's requests have none. */
  readonly turns?: TurnDialect;
}

/**
 * The wire format of one API.
 *
 * @example
 * const acme: Protocol = {
 *   route: (method, path) => (method === 'POST' && path === '/chat' ? { kind: 'metered', endpoint } : undefined),
 *   toDenialResponse,
 * };
 */
export interface Protocol {
  /**
   * Classifies a request. `path` has no version prefix and no query, for example `/chat/completions`. Returns undefined
   * to let `routeOf` decide from the method and the service's `freePosts`.
   */
  route(method: string, path: string): Route | undefined;
  toDenialResponse(denial: Denial, context: DenialContext): HttpResponse;
  /**
   * Renders a denial body as the final event of a response stream. `path` is the request path. The default is an
   * `error` event that contains the body.
   */
  toErrorEvent?(body: string, path: string): string;
}

/** The output cap in a request body, and how to change it. */
export type OutputField = {
  /** The number of choices that are requested. The cap applies to each. */
  readonly answers: number;
  /** The lowest cap that the provider accepts for this request. */
  readonly least: number;
  /** The request's own cap for each choice; undefined if it has none. */
  readonly tokens?: number | undefined;
  /** Whether a cap field has a value that some servers read as no limit, such as -1. Default: false. */
  readonly hasOpenField?: boolean;
  /** Returns the edits that lower every cap field to at most `tokens`. */
  toSplices(tokens: number): readonly Splice[];
  /**
   * Returns an additional edit for servers that honor only `max_tokens`. Undefined or absent if `toSplices` already
   * covers those servers.
   */
  toSecondCap?(tokens: number): Splice | undefined;
};

/** The party that bills calls to an upstream. It is needed if the model name alone does not determine the price. */
export type Seller = {
  /** The name of its price list. In a price file, `NAME/MODEL` is the price of a model at this seller. */
  readonly name: string;
  /**
   * How calls are billed.
   * - list: by the seller's price list.
   * - reported: responses report their cost. The price list is used for the estimate.
   * - deployment: requests name a deployment, and only responses name the model.
   * - time: the model runs on the user's machines. Calls cost ComputeSeconds, and no dollars unless a price file sets a
   *   price.
   */
  readonly billing: 'list' | 'reported' | 'deployment' | 'time';
  /** With `time` billing, the models that the server forwards to a paid service. */
  readonly paidModels?: RegExp;
  /** Set for an unknown server. It has no price list, so a model's price is found by name or guessed from its maker's. */
  readonly isGateway?: true;
};

/** The batch APIs that are metered. */
export type BatchApiName = 'anthropic' | 'openai';

/** The protocol of an upstream, and the conventions of its clients. Header names are in lower case. */
export type Service = {
  /** The name of its provider; absent for a service that is not a model provider. */
  readonly name?: string;
  readonly protocol: Protocol;
  /** The prefix of its paths, such as `/v1`. Requests may omit it. */
  readonly version: string;
  /** Paths, without the version, at which a POST costs no tokens or dollars. Reads and deletions are always free. */
  readonly freePosts: readonly RegExp[];
  /** Whether its streams report usage without `stream_options`. The option is then never added: some reject it. */
  readonly alwaysReportsUsage?: boolean;
  /** Whether every call is made on a subscription. See `Call.isSubscription`. */
  readonly isSubscription?: boolean;
  /** Set if its batches are metered. `batchRouteOf` then takes precedence over the protocol's routes. */
  readonly batchApi?: BatchApiName;
  /**
   * Paths that use a different format if the version prefix is omitted. A POST to such a path counts as paid, and is
   * not parsed.
   */
  readonly nativePosts?: RegExp;
  /** Headers that name a session, in order of precedence. `IN_BODY` stands for the session field of the body. */
  readonly sessionNames: readonly string[];
  /** Headers that carry the client's API key. */
  readonly keyHeaders: readonly string[];
  /** A query parameter that may carry the key instead of the first of `keyHeaders`. */
  readonly keyParameter?: string;
  /** Whether clients may sign their calls with AWS Signature Version 4, which the sidecar must then recompute. */
  readonly isSigned?: boolean;
  /** Headers in which clients send their timeout, in seconds. */
  readonly timeoutHeaders: readonly string[];
  /** The header in which clients send their retry count. */
  readonly retryCountHeader: string;
  /** Headers in which clients ask for a service tier. */
  readonly tierHeaders?: readonly string[];
  /** A header with which clients ask for a feature that has an unpriced fee. See `RequestFacts.hasUnpricedFee`. */
  readonly feeHeader?: string;
  /** Headers that name the model or request streaming. Used by APIs that do not put these options in the body. */
  readonly modelHeaders?: readonly string[];
  /** Hosts that keep calls in one region, at a surcharge. Absent if the responses report the region themselves. */
  readonly regionalHosts?: RegExp;
  /**
   * Set if the provider has regional hosts. Requests to `globalOrigin` are then routed to the host for the region named
   * in their path.
   */
  readonly regions?: { readonly globalOrigin: string; originOf(target: string): string };
  /** Creates the seller of an upstream at this URL. Absent if the name of a model determines its price. */
  sellerAt?(url: URL): Seller;
  /** The provider's `gen_ai.provider.name` in OpenTelemetry, if that differs from its name. */
  readonly genAiName?: string;
};

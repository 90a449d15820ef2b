// Forwards an allowed request to its upstream and streams the response back. A forwarding always ends exactly once, and
// then settles its calls. It may continue after its client disconnects: see abandoned-calls.ts.

import type { Denial } from '../../../core/denial/denial.ts';
import type { AfterDisconnect } from '../../../core/providers/disconnects.ts';
import type { CallOutcome } from '../../call/call-observer.ts';
import type { HttpResponse, ResponseHeadInfo, UsageReader } from '../../protocol/protocol.ts';
import { sendResponse } from '../../protocol/response/send-response.ts';
import { readServedHeaders, type ServedByHeaders } from '../../protocol/served-usage.ts';
import { isStreamType } from '../../protocol/stream-type.ts';
import { whenRead } from '../../protocol/when-read.ts';
import { WatchedResponse } from '../../steps/adaptive/watched-response.ts';
import type { OutgoingRequest, ResponseHandler, Transfer } from '../../transport/http1/dispatcher.ts';
import { type Fields, fieldValue, withoutFields } from '../../transport/http1/fields.ts';
import { pathPrefixOf, type ResponseHead } from '../../transport/http1/head.ts';
import { READ_AHEAD_BYTES } from '../../transport/http1/incoming-body.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import { dispatchWithFallback, UNKNOWN_FIELD } from '../../upstream/fallback.ts';
import type { UpstreamTarget } from '../../upstream/target.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { upstreamFailed } from '../../upstream/upstream-error.ts';
import { MAX_TAIL_MS, MAX_TAIL_OUTPUT_BYTES } from './abandoned-calls.ts';
import { isRedirect, leastOutputOf, type UpstreamFailure } from './call-charge.ts';
import { showLimits } from './client-limits.ts';
import type { CallRelay, ForwardedCall } from './forwarded-call.ts';
import { ownFields, readResponseHeaders } from './header-pass.ts';
import { appendLimitHeaders } from './limit-headers.ts';
import type { ProxyContext } from './proxy-context.ts';
import type { AllowedRequest, BatchHooks } from './read-request.ts';
import {
  REDIRECTS_PATH,
  type RedirectAnswer,
  type RedirectedRequest,
  type SentModelCall,
} from './redirects.ts';
import type { ToolTransfer } from './tool-transfer.ts';
import { withClientUploadUrls } from './upload-urls.ts';

/**
 * Maximum number of informational (1xx) responses that are forwarded. Without a bound, an upstream could fill the
 * sidecar's memory.
 */
const MAX_INFORMATIONAL = 16;

/** A fast stream is checked for an overrun after this much output, and not only every second. */
const OVERRUN_CHECK_BYTES = 1_024;

/** A speculative body edit. If the upstream rejects it, the request is resent without it. */
type TrialEdit = {
  toRequest(plain: OutgoingRequest, requestsUsage: boolean): OutgoingRequest;
  /** Called if the upstream accepts the request only without the edit. */
  onRejected(): void;
};

/**
 * State that is needed only until the response starts. No other state of the forwarding references the request body.
 */
export type SendState = {
  readonly request: OutgoingRequest;
  /**
   * Creates a copy of the request that asks the upstream to report usage in its stream. Undefined if that is not
   * needed.
   */
  readonly toAskingRequest: (() => OutgoingRequest) | undefined;
  readonly trial: TrialEdit | undefined;
  /** The model call being sent, if any. */
  readonly modelCall: SentModelCall | undefined;
};

/** State that is needed for the lifetime of a forwarding. */
export type ForwardedRequest = Pick<AllowedRequest, 'begin' | 'toDenialResponse' | 'onOverrun'> & {
  readonly kind: RedirectedRequest['kind'];
  readonly messages: Messages;
  readonly upstream: Upstream;
  readonly target: UpstreamTarget;
  readonly relay?: CallRelay | undefined;
  readonly toolTransfer: ToolTransfer | undefined;
  /** Receives each chunk of the response body. See `ToolMessage.onData`. */
  readonly onData?: ((data: Buffer) => void) | undefined;
  readonly decisionId: string;
  readonly calls: readonly ForwardedCall[];
  /** The output cap that the sidecar wrote into the body; undefined if the client's cap is unchanged. */
  readonly outputCap: number | undefined;
  /** Whether the provider keeps running even if the connection closes. */
  readonly isBackground: boolean;
  /** Whether the client displays the usage of limits itself (client-limits.ts). */
  readonly showsLimits: boolean;
  readonly keepBatch: BatchHooks['keep'];
  /** `usageSpliced` is true if the reader must remove the usage event from the response. */
  createReader(head: ResponseHeadInfo, usageSpliced: boolean): UsageReader | undefined;
};

type Drain = {
  readonly release: () => void;
  /** Set if only the tail of the response is read: the output size beyond which the call is aborted. */
  readonly tailEndBytes: number | undefined;
  isComplete: boolean;
};

const isMetered = (call: ForwardedCall): boolean => call.isMetered;

export class Forwarding implements ResponseHandler {
  readonly #context: ProxyContext;
  readonly #forwarded: ForwardedRequest;
  /** Cleared when the response starts. */
  #sending: SendState | undefined;
  /**
   * The lists of body parts that were passed to dispatchers. They are emptied to free the body, because a dispatcher
   * retains its request until the response ends.
   */
  readonly #sentParts: Buffer[][] = [];
  #response: Messages['response'];
  #state: 'sent' | 'answering' | 'done' = 'sent';
  #transfer: Transfer | undefined;
  #attempts = 0;
  #wasSent = false;
  #reader: UsageReader | undefined;
  #status = 0;
  #served: ServedByHeaders | undefined;
  #informational = 0;
  #isSettled = false;
  /** Why the response was not forwarded. */
  #rejection: UpstreamFailure | undefined;
  #isOpenStream = false;
  #leavesSidecar = false;
  /** Called when the calls are settled. */
  #onSettled: (() => void) | undefined;
  /**
   * Whether the sidecar added the usage option to the request. If so, it removes the usage event from the response,
   * which invalidates the upstream's content-length.
   */
  #requestsUsage: boolean;
  readonly #watched: WatchedResponse | undefined;
  readonly #isStreamed: boolean;
  /** Set once the client has disconnected and the rest of the response is read only for its usage. */
  #drain: Drain | undefined;
  /** The size of the output after the last chunk, and the size at which the next check for an overrun is due. */
  #outputBytes = 0;
  #checkAtBytes = OVERRUN_CHECK_BYTES;
  /** The lower bound of the output at the last check, and for the check that is due, if any. */
  #checkedTokens = 0;
  #dueTokens: number | undefined;

  constructor(context: ProxyContext, forwarded: ForwardedRequest, sending: SendState) {
    this.#context = context;
    this.#forwarded = forwarded;
    this.#sending = sending;
    this.#response = forwarded.messages.response;
    this.#requestsUsage = sending.toAskingRequest !== undefined;
    this.#isStreamed = sending.modelCall?.read.facts.stream === true;
    this.#watched = WatchedResponse.of(forwarded.calls, context.clock, this.#isStreamed);
  }

  /** True if no response has started, or if the response is an event stream that may end after any event. */
  get mayEndEarly(): boolean {
    return this.#state === 'sent' || (this.#state === 'answering' && this.#isOpenStream);
  }

  /**
   * Whether the request body has been fully written (see `Transfer.isFlushed`). Always false after a retry, because a
   * write from the first attempt may still be pending.
   */
  get isFlushed(): boolean {
    return this.#attempts === 1 && this.#transfer?.isFlushed === true;
  }

  /** Sends the request. */
  start(): void {
    const { calls, relay } = this.#forwarded;
    if (this.#sending === undefined) return;
    const first = this.#sending.toAskingRequest?.() ?? this.#sending.request;
    this.#transfer = relay?.dispatch(first, this) ?? this.#send(first);
    for (const { allowed } of calls) allowed.record();
  }

  #send(request: OutgoingRequest): Transfer {
    const { dispatcher } = this.#forwarded.upstream;
    const trial = this.#sending?.trial;
    this.#attempts += 1;
    if (trial === undefined)
      return (this.#forwarded.toolTransfer ?? dispatcher).dispatch(this.#withReleasableBody(request), this);
    const { onRejected } = trial;
    return dispatchWithFallback(
      dispatcher,
      this.#withReleasableBody(trial.toRequest(request, this.#requestsUsage)),
      this,
      {
        statuses: UNKNOWN_FIELD,
        request: this.#withReleasableBody(request),
        onAccepted: (form) => {
          if (form === 'second') onRejected();
        },
      },
    );
  }

  /** Returns the request with a body whose buffers can be released early. A small body is left as is. */
  #withReleasableBody(request: OutgoingRequest): OutgoingRequest {
    const { body } = request;
    const isLarge =
      Buffer.isBuffer(body) && body.length > READ_AHEAD_BYTES && !this.#forwarded.upstream.isStdio;
    const parts = isLarge ? [body] : body;
    if (!Array.isArray(parts)) return request;
    this.#sentParts.push(parts);
    return { ...request, body: parts };
  }

  /**
   * Resends the request without the usage option. The upstream rejected the first attempt, perhaps because the sidecar
   * added that option.
   */
  #resendUnchanged({ request }: SendState): void {
    this.#requestsUsage = false;
    this.#transfer?.abort();
    this.#transfer = this.#send(request);
  }

  /** Keeps the reservations of running calls up to date. Call this every second, even if no bytes arrive. */
  reportProgress(): void {
    if (this.#state === 'done') return;
    const reader = this.#reader;
    for (const call of this.#forwarded.calls)
      call.reportProgress(reader?.outputBytes ?? 0, leastOutputOf(reader));
  }

  /** Checks the running time for an overrun of a budget, and makes a check of the output due. Call this every second. */
  tick(): void {
    this.#checkAtBytes = 0;
    this.#checkOverrun();
  }

  /** Judges the earlier output, and only if more has followed. Ending a model that has finished would save nothing. */
  #noteOutput(reader: UsageReader): void {
    const { outputBytes } = reader;
    if (outputBytes <= this.#outputBytes) return;
    this.#outputBytes = outputBytes;
    const dueTokens = this.#dueTokens;
    const isDue = outputBytes >= this.#checkAtBytes;
    this.#dueTokens = isDue ? leastOutputOf(reader) : undefined;
    if (isDue) this.#checkAtBytes = outputBytes + OVERRUN_CHECK_BYTES;
    if (dueTokens === undefined) return;
    this.#checkedTokens = dueTokens;
    this.#checkOverrun();
  }

  #checkOverrun(): void {
    const { calls, onOverrun } = this.#forwarded;
    if (onOverrun === undefined) return;
    for (const call of calls) {
      if (!this.#isRunning) return;
      call.checkOverrun(this.#checkedTokens, this.#reader, (denial) => {
        if (this.#isRunning) onOverrun(denial);
      });
    }
  }

  get #isRunning(): boolean {
    return this.#state !== 'done' && this.#reader?.ending !== 'whole';
  }

  /**
   * Call this before `end` when the client has disconnected. Returns true if the response is read further, because the
   * provider continues generating or the usage is about to arrive. The call keeps its reservation and concurrency slots
   * meanwhile.
   */
  startDrain(): boolean {
    // A trial edit may resend the request, which is pointless once the client has disconnected.
    if (this.#state === 'done' || !this.#wasSent || this.#sending?.trial !== undefined) return false;
    // Do not drain a background call, because a later poll reports its usage. A batch must be drained, because it can
    // be settled only if its id is read.
    if (this.#forwarded.isBackground && this.#forwarded.keepBatch === undefined) return false;
    const afterDisconnect = this.#afterDisconnect();
    if (afterDisconnect === undefined) return false;
    const isTail = afterDisconnect !== 'continues' || this.#transfer?.isOnSocket === true;
    const tailEndBytes = isTail ? this.#tailEndBytes() : undefined;
    if (isTail && tailEndBytes === undefined) return false;
    const release = this.#context.abandoned.startDrain(
      () => this.abortDrain(),
      isTail ? MAX_TAIL_MS : undefined,
    );
    this.#drain = release && { release, tailEndBytes, isComplete: false };
    return release !== undefined;
  }

  /** The output size up to which the usage is worth waiting for, or undefined if the model is clearly still writing. */
  #tailEndBytes(): number | undefined {
    const reader = this.#reader;
    if (reader?.possibleEndBytes === undefined) return undefined;
    const endBytes = reader.possibleEndBytes + MAX_TAIL_OUTPUT_BYTES;
    return reader.outputBytes <= endBytes ? endBytes : undefined;
  }

  /**
   * Stops reading a response whose client has disconnected, and records `cause` as the reason. Returns false if the
   * client is still connected.
   */
  abortDrain(cause?: Denial): boolean {
    if (this.#drain === undefined) return false;
    if (cause !== undefined) this.#rejection ??= { reason: cause.reason, status: this.#status };
    if (this.#state !== 'done') this.#abort('client-abort');
    return true;
  }

  /**
   * The provider's behavior after a disconnect. Undefined unless this is a model call whose final event has not
   * arrived.
   */
  #afterDisconnect(): AfterDisconnect | undefined {
    const { calls, isBackground, upstream } = this.#forwarded;
    if (this.#reader?.ending === 'whole' || !calls.some(isMetered)) return undefined;
    return isBackground ? 'continues' : this.#context.abandoned.afterDisconnect(upstream, this.#isStreamed);
  }

  /**
   * Ends the forwarding, because the client disconnected or the sidecar is ending the call. Calls `onSettled` once the
   * calls are settled. That happens after all received bytes have been read, or after the drain ends.
   */
  end(outcome: 'client-abort' | 'shutdown', onSettled: () => void): void {
    if (this.#isSettled) {
      onSettled();
      return;
    }
    this.#onSettled = onSettled;
    if (this.#state === 'done') return;
    const { messages, toolTransfer } = this.#forwarded;
    if (outcome === 'client-abort' && messages.body.isComplete) toolTransfer?.detach();
    if (this.#drain === undefined) this.#abort(outcome);
    else this.#resume();
  }

  #abort(outcome: CallOutcome): void {
    // Abort first, because settling passes the concurrency slot to a held call, which is sent immediately.
    this.#transfer?.abort();
    this.#reader?.end();
    this.#settle(outcome);
  }

  get calls(): readonly ForwardedCall[] {
    return this.#forwarded.calls;
  }

  /**
   * Records that the response is not forwarded, or is forwarded only in part. Returns the denial to send to the client.
   * `hasBegun` is true if the client has already received a status.
   */
  reject(denial: Denial, hasBegun: boolean): HttpResponse {
    const { decisionId, toDenialResponse } = this.#forwarded;
    const denialResponse = toDenialResponse({ denial, decisionId });
    this.#rejection = { reason: denial.reason, status: hasBegun ? this.#status : denialResponse.status };
    return denialResponse;
  }

  onSent(): void {
    this.#wasSent = true;
  }

  onHead(head: ResponseHead): void {
    const sending = this.#sending;
    if (head.status < 200 || sending === undefined) this.#inform(head);
    else if (this.#requestsUsage && UNKNOWN_FIELD.has(head.status) && this.#drain === undefined)
      this.#resendUnchanged(sending);
    else this.#begin(head, sending);
  }

  #begin({ status, reason, fields }: ResponseHead, { request, toAskingRequest, modelCall }: SendState): void {
    const { forwarded, contentType, contentEncoding, contentLength } = readResponseHeaders(fields);
    const { messages, upstream, createReader } = this.#forwarded;
    this.#sending = undefined;
    for (const parts of this.#sentParts) parts.length = 0;
    this.#state = 'answering';
    this.#status = status;
    this.#watched?.head(request, status, fields);
    if (toAskingRequest !== undefined && !this.#requestsUsage && status < 400)
      this.#context.rejectedEdits.usageOption.add(upstream.paths);
    this.#reader = createReader({ status, contentType, contentEncoding, fields }, this.#requestsUsage);
    this.#served = this.#reader && readServedHeaders(fields);
    if (this.#drain !== undefined) return;
    const redirect = this.#answerRedirect(status, forwarded, modelCall);
    if (redirect?.kind === 'denied') {
      this.#transfer?.abort();
      this.#reader?.end();
      this.#fail(redirect.denial);
      return;
    }
    this.#leavesSidecar = redirect?.kind === 'leaving';
    const out = this.#withClientUrls(forwarded, redirect?.location);
    if (contentLength !== undefined && !this.#requestsUsage) out.push('content-length', contentLength);
    this.#appendFlyballHeaders(out, status, fields);
    // The upstream responded before the request ended, so the rest of the request cannot be delivered.
    if (!messages.body.isComplete) this.#response.keepsAlive = false;
    this.#response = this.#forwarded.begin(status, out, reason);
    // Flush the headers of a stream immediately. For other responses, send them with the first body bytes.
    if (!isStreamType(contentType)) return;
    this.#isOpenStream = contentLength === undefined && contentType.startsWith('text/event-stream');
    this.#response.flushHead();
  }

  /** Appends Flyball's own headers to those of the provider. */
  #appendOwn(headers: string[], status: number): void {
    const { decisionId, calls, outputCap, showsLimits } = this.#forwarded;
    if (calls.length > 0) headers.push('flyball-decision', decisionId);
    if (outputCap !== undefined) headers.push('flyball-output-cap', String(outputCap));
    if (status === 429 || status === 529) headers.push('flyball-origin', 'upstream');
    const { governor, clock } = this.#context;
    const [first] = calls;
    const change = first?.allowed.decided.modelChange;
    if (change?.isShadow === false) headers.push('flyball-model', change.to);
    // Fast path for a single call, the common case, because `flatMap` would dominate the cost of this function.
    const limitStatuses =
      first !== undefined && calls.length === 1
        ? governor.views.limitStatuses(first.allowed.chain)
        : calls.flatMap(({ allowed }) => governor.views.limitStatuses(allowed.chain));
    appendLimitHeaders(headers, limitStatuses);
    if (showsLimits) showLimits(headers, limitStatuses, clock.wallMs());
  }

  /** Appends this sidecar's headers, and those of a joined sidecar, which take precedence. */
  #appendFlyballHeaders(headers: string[], status: number, received: Fields): void {
    if (this.#forwarded.upstream.sidecarOrigin === undefined) {
      this.#appendOwn(headers, status);
      return;
    }
    const joined = ownFields(received);
    // A call that the joined sidecar has denied is charged nowhere. After a 5xx, it may have reached the provider.
    if (status < 500 && fieldValue(joined, 'flyball-reason') !== undefined) this.#wasSent = false;
    else this.#appendOwn(headers, status);
    const names = joined.filter((_, at) => at % 2 === 0);
    headers.splice(0, headers.length, ...withoutFields(headers, names), ...joined);
  }

  /** Returns undefined unless the response is a redirect with a location. */
  #answerRedirect(
    status: number,
    fields: Fields,
    modelCall: SentModelCall | undefined,
  ): RedirectAnswer | undefined {
    const location = isRedirect(status) ? fieldValue(fields, 'location') : undefined;
    if (location === undefined) return undefined;
    const { kind, messages, upstream, target } = this.#forwarded;
    const redirected = { kind, method: messages.request.method, status, location };
    return this.#context.redirects.answer(redirected, upstream, target, modelCall);
  }

  /** Rewrites the URLs that the client calls next, so that those calls reach the sidecar too. */
  #withClientUrls(headers: string[], location: string | undefined): string[] {
    const { messages, upstream, target } = this.#forwarded;
    if (location === undefined) return withClientUploadUrls(headers, messages.request, upstream, target);
    const prefix = location.startsWith(REDIRECTS_PATH) ? pathPrefixOf(messages.request) : '';
    return [...withoutFields(headers, ['location']), 'location', prefix + location];
  }

  /** Forwards an informational (1xx) response, except 100, 101 and any beyond `MAX_INFORMATIONAL`. */
  #inform({ status, fields }: ResponseHead): void {
    if (status > 101 && this.#drain === undefined && ++this.#informational <= MAX_INFORMATIONAL)
      this.#response.inform(status, readResponseHeaders(fields).forwarded);
  }

  onData(data: Buffer): void {
    const reader = this.#reader;
    this.#forwarded.onData?.(data);
    this.#watched?.push(data);
    if (this.#drain === undefined) this.#write(data);
    else reader?.push(data);
    this.#watched?.data(reader);
    if (reader !== undefined) this.#noteOutput(reader);
    if (this.#state === 'done') return;
    if (this.#isClientBehind) {
      this.#transfer?.pause();
      this.#response.on('drain', () => this.#resume());
    }
    if (reader?.isBehind) {
      this.#transfer?.pause();
      whenRead(reader, () => this.#resume());
    }
    const tailEndBytes = this.#drain?.tailEndBytes;
    if (tailEndBytes === undefined || reader === undefined) return;
    if (reader.ending === 'whole' || reader.outputBytes > tailEndBytes) this.abortDrain();
  }

  #write(data: Buffer): void {
    // If the usage reader does not change the bytes, write them first, so that the client does not wait for the reader.
    this.#response.write((this.#requestsUsage ? this.#reader?.push(data) : undefined) ?? data);
    if (!this.#requestsUsage) this.#reader?.push(data);
  }

  get #isClientBehind(): boolean {
    return this.#drain === undefined && this.#response.isBehind;
  }

  /** Resumes the transfer when neither the client nor the reader applies backpressure. */
  #resume(): void {
    if (!this.#isClientBehind && !this.#reader?.isBehind) this.#transfer?.resume();
  }

  onEnd(data: Buffer, trailers: Fields): void {
    if (this.#drain !== undefined) {
      this.#drain.isComplete = true;
      this.#readLast(data);
      this.#settle('client-abort');
      return;
    }
    const forwarded = trailers.length === 0 ? trailers : readResponseHeaders(trailers).forwarded;
    this.#response.end(this.#requestsUsage ? this.#readLast(data) : data, forwarded);
    // The response has already ended, so the remaining work adds no latency.
    if (!this.#requestsUsage) this.#readLast(data);
    this.#forwarded.onData?.(data);
    this.#watched?.push(data);
    this.#settle('complete');
  }

  /** Reads the end of the response. Returns the last bytes for the client. */
  #readLast(data: Buffer): Buffer {
    const reader = this.#reader;
    const out = reader === undefined || data.length === 0 ? data : reader.push(data);
    const buffered = reader?.end();
    return buffered === undefined || buffered.length === 0 ? out : Buffer.concat([out, buffered]);
  }

  onError(error: unknown): void {
    if (this.#state === 'done' || this.abortDrain()) return;
    if (this.#state === 'answering') {
      // It is too late to send an error response, so abort the client's connection as the upstream did.
      this.#reader?.end();
      this.#settle('upstream-broken', { reason: upstreamFailed(error, true).reason, status: this.#status });
      this.#response.destroy();
      return;
    }
    const { relay, upstream } = this.#forwarded;
    this.#fail(relay?.denial ?? upstreamFailed(error, this.#wasSent, upstream));
  }

  /** Responds with an error in place of the upstream's response. */
  #fail(denial: Denial): void {
    const { decisionId, toDenialResponse } = this.#forwarded;
    const denialResponse = toDenialResponse({ denial, decisionId });
    const { reason, host, detail } = denial;
    const failedAt = host === undefined ? undefined : { host, detail };
    this.#settle('upstream-failed', { reason, status: denialResponse.status, failedAt });
    sendResponse(this.#response, denialResponse);
  }

  /** Settles the calls as soon as all received bytes are read. */
  #settle(outcome: CallOutcome, failure?: UpstreamFailure): void {
    this.#state = 'done';
    this.#drain?.release();
    whenRead(this.#reader, () => {
      // Treat the call as complete if the client disconnects after the final event, or just before it. The same applies
      // to the wrapper of a stdio server, which disconnects to signal that the call has ended.
      const isOver =
        this.#reader?.ending === 'whole' || this.#drain?.isComplete || this.#forwarded.upstream.isStdio;
      const hasLeftEarly = this.#drain !== undefined && this.#drain.tailEndBytes === undefined;
      const isWhole = outcome === 'client-abort' && isOver && !hasLeftEarly;
      if (outcome === 'complete') this.#watched?.end(this.#reader);
      this.#settleCalls(isWhole ? 'complete' : outcome, failure ?? this.#rejection);
      this.#isSettled = true;
      this.#onSettled?.();
    });
  }

  /** A background call that is still running is handed to `BackgroundJobs`, which settles it later. */
  #settleCalls(outcome: CallOutcome, failure: UpstreamFailure | undefined): void {
    const { calls, isBackground, upstream } = this.#forwarded;
    const afterDisconnect = this.#afterDisconnect();
    if (afterDisconnect === 'unknown' && outcome !== 'complete' && this.#wasSent)
      this.#context.abandoned.reportUnknown(upstream);
    const end = {
      outcome,
      afterDisconnect,
      wasDrained: this.#drain?.isComplete === true,
      wasSent: this.#wasSent,
      status: this.#status,
      leavesSidecar: this.#leavesSidecar,
      reader: this.#reader,
      served: this.#served,
      isBackground,
      failure,
    };
    if (this.#forwarded.keepBatch?.(calls, end)) return;
    for (const call of calls) {
      if (this.#forwarded.relay?.keep(call, end)) continue;
      if (!isBackground || !this.#context.jobs.keep(upstream, call, end)) call.settle(end);
    }
  }
}

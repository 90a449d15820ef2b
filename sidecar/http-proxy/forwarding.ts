// An allowed request on its way to its upstream, and the answer on its way back. Whatever happens, it ends once, and its calls are
// settled then.

import type { Denial } from '../../core/denial/denial.ts';
import { WatchedAnswer } from '../adaptive/watched-answer.ts';
import type { CallOutcome } from '../call/call-observer.ts';
import type { RecordedDenial } from '../call/deny.ts';
import type { OutgoingRequest, ResponseHandler, Transfer } from '../http1/dispatcher.ts';
import type { Fields } from '../http1/fields.ts';
import type { ResponseHead } from '../http1/head.ts';
import type { Messages } from '../http1/request-handler.ts';
import type { Answer, AnswerHead, UsageReader } from '../protocol/protocol.ts';
import { whenRead } from '../protocol/when-read.ts';
import { sendAnswer } from '../response/answer-sender.ts';
import type { UpstreamTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { upstreamFailed } from '../upstream/upstream-error.ts';
import { type Failure, isRedirect } from './call-use.ts';
import { showLimits } from './client-limits.ts';
import type { ForwardedCall } from './forwarded-call.ts';
import { readAnswerHeaders } from './header-pass.ts';
import { appendLimitHeaders } from './limit-headers.ts';
import type { ProxyContext } from './proxy-context.ts';
import type { SentModelCall } from './redirects.ts';

/** Informational answers forwarded; an upstream that sends more would fill our memory before its head. */
const MAX_INFORMATIONAL = 16;

/** How servers answer a field that they do not know. */
const UNKNOWN_FIELD: ReadonlySet<number> = new Set([400, 422]);

/** What is forwarded. */
export type ForwardedRequest = {
  readonly messages: Messages;
  readonly upstream: Upstream;
  readonly target: UpstreamTarget;
  readonly request: OutgoingRequest;
  /** Makes the same, asking for usage in its stream; undefined where that is not needed. Its copy of the body is not kept. */
  readonly toAskingRequest: (() => OutgoingRequest) | undefined;
  readonly decisionId: string;
  readonly calls: readonly ForwardedCall[];
  /** Undefined for other requests. */
  readonly modelCall: SentModelCall | undefined;
  /** The cap on output tokens that we wrote into the body; undefined where it is the caller's. */
  readonly outputCap: number | undefined;
  /** The provider goes on by itself, whatever becomes of the connection. */
  readonly isBackground: boolean;
  /** Its client shows how the limits stand. */
  readonly showsLimits: boolean;
  /** `usageSpliced`: the usage event is to be taken out of the answer. */
  createReader(head: AnswerHead, usageSpliced: boolean): UsageReader | undefined;
  toAnswer(recorded: RecordedDenial): Answer;
};

export class Forwarding implements ResponseHandler {
  readonly #context: ProxyContext;
  readonly #forwarded: ForwardedRequest;
  readonly #response: Messages['response'];
  #state: 'sent' | 'answering' | 'done' = 'sent';
  #transfer: Transfer | undefined;
  #wasSent = false;
  #reader: UsageReader | undefined;
  #status = 0;
  #informational = 0;
  #isSettled = false;
  /** Why its answer was not passed on. */
  #rejection: Failure | undefined;
  #isOpenStream = false;
  /** Waits for it to be settled. */
  #ended: (() => void) | undefined;
  /** What we asked for stands in the answer: that is not as long as the upstream says. */
  #isAsking: boolean;
  readonly #watched: WatchedAnswer | undefined;

  constructor(context: ProxyContext, forwarded: ForwardedRequest) {
    this.#context = context;
    this.#forwarded = forwarded;
    this.#response = forwarded.messages.response;
    this.#isAsking = forwarded.toAskingRequest !== undefined;
    this.#watched = WatchedAnswer.of(
      forwarded.calls,
      context.clock,
      forwarded.modelCall?.read.facts.stream === true,
    );
  }

  /** No answer has begun, or one of events that may end after any of them. */
  get mayEndEarly(): boolean {
    return this.#state === 'sent' || (this.#state === 'answering' && this.#isOpenStream);
  }

  /** Sends the request. */
  start(): void {
    const { upstream, request, toAskingRequest, calls } = this.#forwarded;
    this.#transfer = upstream.dispatcher.dispatch(toAskingRequest?.() ?? request, this);
    for (const { allowed } of calls) allowed.record();
  }

  /** The upstream refused the request, maybe because it asked for usage, which its caller never did: it is sent again as it came. */
  #sendUnasked(): void {
    const { upstream, request } = this.#forwarded;
    this.#isAsking = false;
    this.#transfer?.abort();
    this.#transfer = upstream.dispatcher.dispatch(request, this);
  }

  /** It goes on, whether bytes come or not: what its calls hold keeps up with them. To be called every second. */
  topUp(): void {
    if (this.#state === 'done') return;
    for (const call of this.#forwarded.calls) call.topUp(this.#reader?.outputBytes ?? 0);
  }

  /**
   * Ends it for its caller, who has gone or is sent away, unless it has ended. Calls `ended` once it is settled: what came is
   * read to its end before.
   */
  end(outcome: 'client-abort' | 'shutdown', ended: () => void): void {
    if (this.#isSettled) {
      ended();
      return;
    }
    this.#ended = ended;
    if (this.#state === 'done') return;
    // First: a held call gets its slot when it is settled, and is sent at once.
    this.#transfer?.abort();
    this.#reader?.end();
    this.#settle(outcome);
  }

  get calls(): readonly ForwardedCall[] {
    return this.#forwarded.calls;
  }

  /** Its answer is not passed on, or not to its end, which is recorded. Returns what its caller is told. `hasBegun`: that has a status. */
  reject(denial: Denial, hasBegun: boolean): Answer {
    const { decisionId, toAnswer } = this.#forwarded;
    const answer = toAnswer({ denial, decisionId });
    this.#rejection = { reason: denial.reason, status: hasBegun ? this.#status : answer.status };
    return answer;
  }

  onSent(): void {
    this.#wasSent = true;
  }

  onHead(head: ResponseHead): void {
    if (head.status < 200) this.#inform(head);
    else if (this.#isAsking && UNKNOWN_FIELD.has(head.status)) this.#sendUnasked();
    else this.#begin(head);
  }

  #begin({ status, reason, fields }: ResponseHead): void {
    const { forwarded: out, contentType, contentEncoding, contentLength } = readAnswerHeaders(fields);
    const { messages, upstream, toAskingRequest, createReader } = this.#forwarded;
    this.#state = 'answering';
    this.#status = status;
    this.#watched?.head(this.#forwarded.request, status, fields);
    if (toAskingRequest !== undefined && !this.#isAsking && status < 400)
      this.#context.usageRefusers.add(upstream);
    this.#reader = createReader({ status, contentType, contentEncoding }, this.#isAsking);
    if (isRedirect(status)) this.#leadBack(out);
    if (contentLength !== undefined && !this.#isAsking) out.push('content-length', contentLength);
    this.#appendOwn(out, status);
    // An answer before the end of the request: what else its caller sends has nowhere to go.
    if (!messages.body.isComplete) this.#response.keepsAlive = false;
    this.#response.begin(status, out, reason);
    // The head of a stream goes out at once; that of a plain answer travels with its first bytes.
    if (!contentType.startsWith('text/event-stream')) return;
    this.#isOpenStream = contentLength === undefined;
    this.#response.flushHead();
  }

  /** What we say of the call, beside what the provider says. */
  #appendOwn(headers: string[], status: number): void {
    const { decisionId, calls, outputCap, showsLimits } = this.#forwarded;
    if (calls.length > 0) headers.push('flyball-decision', decisionId);
    if (outputCap !== undefined) headers.push('flyball-output-cap', String(outputCap));
    if (status === 429 || status === 529) headers.push('flyball-origin', 'upstream');
    const { governor, clock } = this.#context;
    const [first] = calls;
    const change = first?.allowed.modelChange;
    if (change?.isShadow === false) headers.push('flyball-model', change.to);
    // Nearly every request makes one call, and `flatMap` takes longer than all the rest here.
    const standings =
      first !== undefined && calls.length === 1
        ? governor.standings(first.allowed.chain)
        : calls.flatMap(({ allowed }) => governor.standings(allowed.chain));
    appendLimitHeaders(headers, standings);
    if (showsLimits) showLimits(headers, standings, clock.wallMs());
  }

  #leadBack(headers: string[]): void {
    const at = headers.findIndex((name, index) => index % 2 === 0 && name === 'location') + 1;
    const { upstream, target, modelCall } = this.#forwarded;
    if (at > 0) headers[at] = this.#context.redirects.lead(headers[at] ?? '', upstream, target, modelCall);
  }

  /** Forwards an informational answer. Switching protocols is not forwarded, nor is a flood. */
  #inform({ status, fields }: ResponseHead): void {
    if (status > 101 && ++this.#informational <= MAX_INFORMATIONAL)
      this.#response.inform(status, readAnswerHeaders(fields).forwarded);
  }

  onData(data: Buffer): void {
    const reader = this.#reader;
    // What the reader does not change, the caller need not wait for.
    this.#response.write((this.#isAsking ? reader?.push(data) : undefined) ?? data);
    if (!this.#isAsking) reader?.push(data);
    this.#watched?.data(reader);
    if (this.#response.isBehind) {
      this.#transfer?.pause();
      this.#response.on('drain', () => this.#resume());
    }
    if (reader?.isBehind) {
      this.#transfer?.pause();
      whenRead(reader, () => this.#resume());
    }
  }

  /** Goes on when neither the caller nor the reader is behind. */
  #resume(): void {
    if (!this.#response.isBehind && !this.#reader?.isBehind) this.#transfer?.resume();
  }

  onEnd(data: Buffer, trailers: Fields): void {
    const forwarded = trailers.length === 0 ? trailers : readAnswerHeaders(trailers).forwarded;
    this.#response.end(this.#isAsking ? this.#readLast(data) : data, forwarded);
    // The caller waits for none of this.
    if (!this.#isAsking) this.#readLast(data);
    this.#settle('complete');
  }

  /** Returns the last bytes for the caller. */
  #readLast(data: Buffer): Buffer {
    const reader = this.#reader;
    const out = reader === undefined || data.length === 0 ? data : reader.push(data);
    const held = reader?.end();
    return held === undefined || held.length === 0 ? out : Buffer.concat([out, held]);
  }

  onError(error: unknown): void {
    if (this.#state === 'done') return;
    if (this.#state === 'answering') {
      // Too late for an answer of ours: the caller sees what we saw, a transfer that broke.
      this.#reader?.end();
      this.#settle('upstream-broken', { reason: upstreamFailed(error, true).reason, status: this.#status });
      this.#response.destroy();
      return;
    }
    this.#fail(error);
  }

  /** No answer came. */
  #fail(error: unknown): void {
    const { decisionId, toAnswer } = this.#forwarded;
    const denial: Denial = upstreamFailed(error, this.#wasSent);
    const answer = toAnswer({ denial, decisionId });
    this.#settle('upstream-failed', { reason: denial.reason, status: answer.status });
    sendAnswer(this.#response, answer);
  }

  /** Settles it as soon as what came is read. */
  #settle(outcome: CallOutcome, failure?: Failure): void {
    this.#state = 'done';
    whenRead(this.#reader, () => {
      // Who leaves behind the last word has had a whole answer. Who runs the server itself leaves to say so.
      const isOver = this.#reader?.ending === 'whole' || this.#forwarded.upstream.isStdio;
      const isWhole = outcome === 'client-abort' && isOver;
      if (outcome === 'complete') this.#watched?.end(this.#reader);
      this.#settleCalls(isWhole ? 'complete' : outcome, failure ?? this.#rejection);
      this.#isSettled = true;
      this.#ended?.();
    });
  }

  /** A call that goes on in the background is settled by whoever learns of its end. */
  #settleCalls(outcome: CallOutcome, failure: Failure | undefined): void {
    const { calls, isBackground, upstream } = this.#forwarded;
    const end = {
      outcome,
      wasSent: this.#wasSent,
      status: this.#status,
      reader: this.#reader,
      isBackground,
      failure,
    };
    for (const call of calls) {
      const owner = { upstream: upstream.name, agent: call.allowed.call.agent };
      if (!isBackground || !this.#context.jobs.keep(owner, call, end)) call.settle(end);
    }
  }
}

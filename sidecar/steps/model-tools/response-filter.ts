// Filters a provider's responses into the single response that the agent receives. A tool call and all output after it
// are buffered until the call is decided, unless no rule can match the tool.

import type { JsonObject } from '../../protocol/json/json.ts';
import { COPIES } from '../../protocol/response/response-memory.ts';
import { type EventFraming, parseEvent } from '../../protocol/tool-calls/framing.ts';
import type { ToolNotice } from '../../protocol/tool-calls/notice.ts';
import type { ProviderCalls } from '../../protocol/tool-calls/provider-calls.ts';
import {
  type ModelResponse,
  type ModelResponseRewriter,
  type Notices,
  type ToolCall,
  type ToolDialect,
  UnreadableResponse,
} from '../../protocol/tool-calls/tool-dialect.ts';
import { EVENT_BYTES, type FrameBatch, IncomingResponse, parseMarked } from './incoming-response.ts';

/** The outcome for a withheld call. `notice` is undefined if the call must be removed without replacement text. */
export type Withholding = { readonly notice: ToolNotice | undefined };

export interface ToolJudge {
  /** True if no tool rule is enforced, as in Shadow mode. */
  readonly isWatching: boolean;
  /** Whether every call of the tool with these names is allowed, so that the agent may see it before it is complete. */
  mayPass(names: readonly string[]): boolean;
  /**
   * Decides the calls. Calls `decided` once, synchronously or later, with a `Withholding` for each call that is not
   * allowed.
   */
  decide(calls: readonly ToolCall[], decided: (withholdings: (Withholding | undefined)[]) => void): void;
}

/**
 * Removes withheld tool calls from a response. It operates on latin1 strings. Until a call is withheld, the output
 * equals the input.
 */
export class ResponseFilter {
  readonly #dialect: ToolDialect;
  readonly #judge: ToolJudge;
  readonly #maxBytes: number;
  readonly #onDecided: () => void;
  readonly #passages: FrameBatch[] = [];
  #incoming: IncomingResponse;
  /** The framing of the latest response that has begun. */
  #framing: EventFraming | undefined;
  #rewritten: RewrittenResponse | undefined;
  /** The decisions for the calls in the first frame batch. */
  #verdicts: (Withholding | undefined)[] = [];
  #isHeld = false;
  #waitingBytes = 0;
  #waitingEvents = 0;
  /** The keep-alive of a rewritten response, if its dialect needs an event for that. */
  #emptyFrame: string | undefined;
  #hasOutput = false;
  #allowedCalls = 0;

  /** `onDecided` is called when a held call is decided, so that `takeOutput` has more output. */
  constructor(dialect: ToolDialect, judge: ToolJudge, maxBytes: number, onDecided: () => void) {
    this.#dialect = dialect;
    this.#judge = judge;
    this.#maxBytes = maxBytes;
    this.#onDecided = onDecided;
    this.#incoming = new IncomingResponse(dialect, maxBytes);
  }

  /** Whether a call is waiting for its decision. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** Whether more than `maxBytes` are buffered. */
  get isFull(): boolean {
    return this.#waitingBytes > this.#maxBytes;
  }

  /** The memory used by the response, including the copies needed to forward it. */
  get bufferedBytes(): number {
    const waiting =
      COPIES * (this.#waitingBytes + this.#incoming.openBytes) + EVENT_BYTES * this.#waitingEvents;
    return waiting + this.#incoming.bufferedBytes;
  }

  get hasWithheld(): boolean {
    return this.#rewritten !== undefined || this.#verdicts.some((verdict) => verdict !== undefined);
  }

  /** Whether no call has been withheld and nothing is buffered. */
  get isTransparent(): boolean {
    return this.#passages.length === 0 && !this.#incoming.isKeeping && this.#rewritten === undefined;
  }

  /** The tools that the provider ran in the latest response. */
  get providerCalls(): ProviderCalls {
    return this.#incoming.providerCalls;
  }

  /** Assembles the part of the latest response received so far. */
  assemble(): ModelResponse {
    return this.#incoming.assemble();
  }

  /**
   * Adds a chunk of the response.
   * @throws UnreadableResponse if the response cannot be parsed.
   */
  push(piece: string, isLast: boolean): void {
    const passages = this.#incoming.push(piece);
    this.#framing = this.#incoming.framing ?? this.#framing;
    for (const passage of isLast ? [...passages, ...this.#incoming.end()] : passages) {
      this.#passages.push(passage);
      this.#waitingBytes += passage.text.length;
      this.#waitingEvents += passage.events.length;
    }
  }

  /**
   * Removes and returns all output that can be sent to the agent now.
   * @throws UnreadableResponse if the response cannot be parsed.
   */
  takeOutput(): string {
    let output = '';
    for (let next = this.#passages[0]; next !== undefined && this.#decide(next); next = this.#passages[0]) {
      this.#passages.shift();
      this.#waitingBytes -= next.text.length;
      this.#waitingEvents -= next.events.length;
      output += next.calls.length === 0 && this.#rewritten === undefined ? next.text : this.#toOutput(next);
      this.#hasOutput = true;
    }
    // A rewriter renumbers what follows a withheld call, and needs each call whole for that.
    if (this.#passages.length > 0 || this.#rewritten !== undefined) return output;
    const passed = this.#incoming.passOpen((names) => this.#judge.mayPass(names));
    this.#hasOutput ||= passed !== '';
    return output + passed;
  }

  /** Returns the text that keeps the stream alive now. */
  takeKeepAlive(): string {
    const framing = this.#framing;
    const [first] = this.#passages;
    const batch = first ?? this.#incoming.open;
    const [frame = '', event] = batch?.events[0] ?? [];
    // In Shadow mode the frames must stay as they came, and a rewritten response has had its role.
    const maySplit = framing?.isEventStream && !this.#judge.isWatching && this.#rewritten === undefined;
    const split = maySplit && event !== undefined && this.#dialect.toEmptyEvent?.(event);
    if (!split || batch === undefined) return this.#emptyFrame ?? framing?.keepAlive ?? '\n';
    if (split.rest !== undefined) {
      const rest = framing.write(split.rest, undefined, false);
      batch.text = batch.text.replace(frame, () => rest);
      batch.events[0] = [rest, split.rest];
      if (batch === first) this.#waitingBytes += rest.length - frame.length;
    }
    return framing.write(split.empty, undefined, false);
  }

  /** Starts the next response, after the calls of the previous one were withheld. */
  next(): void {
    this.#incoming = new IncomingResponse(this.#dialect, this.#maxBytes);
    this.#rewritten?.next();
  }

  /** The text that ends the body. Call this when all output has been consumed and no other response follows. */
  end(): string {
    return this.#rewritten?.end(this.#allowedCalls > 0) ?? '';
  }

  /** Frees the latest response. Do not call `assemble` afterwards. */
  close(): void {
    this.#incoming.close();
  }

  /** Submits the calls in a frame batch for a decision. Returns true once they are all decided. */
  #decide({ calls }: FrameBatch): boolean {
    if (this.#isHeld || this.#verdicts.length === calls.length) return !this.#isHeld;
    let isLater = false;
    this.#isHeld = true;
    const named = calls.filter(({ names }) => names.length > 0);
    this.#judge.decide(named, (withholdings) => {
      const ofStray = this.#judge.isWatching ? undefined : { notice: undefined };
      this.#verdicts = calls.map((call) =>
        named.includes(call) ? withholdings[named.indexOf(call)] : ofStray,
      );
      this.#isHeld = false;
      if (isLater) this.#onDecided();
    });
    isLater = true;
    return !this.#isHeld;
  }

  /** Builds the keep-alive for the rest of a rewritten response, from the batch that is rewritten first. */
  #toEmptyFrame({ events }: FrameBatch, framing: EventFraming): string | undefined {
    const event = events.at(-1)?.[1];
    const split = event && framing.isEventStream && this.#dialect.toEmptyEvent?.(event);
    const empty = split?.rest === undefined ? split?.empty : this.#dialect.toEmptyEvent?.(split.rest).empty;
    return empty && framing.write(empty, undefined, false);
  }

  #toOutput(passage: FrameBatch): string {
    const notices = new Map<ToolCall, ToolNotice | undefined>();
    for (const [at, call] of passage.calls.entries()) {
      const withholding = this.#verdicts[at];
      if (withholding === undefined) continue;
      if (call.passedLength === undefined) notices.set(call, withholding.notice);
      else if (call.names.length > 0)
        throw new UnreadableResponse('a tool call was denied after its start had been sent');
    }
    this.#verdicts = [];
    const { framing } = this.#incoming;
    if (notices.size > 0 && this.#rewritten === undefined && framing !== undefined) {
      this.#emptyFrame = this.#toEmptyFrame(passage, framing);
      const { id, thinkingLengths } = this.assemble();
      const rewriter = this.#dialect.createRewriter(id, this.#allowedCalls, thinkingLengths);
      this.#rewritten = new RewrittenResponse(rewriter, framing, this.#dialect.marker, !this.#hasOutput);
    }
    this.#allowedCalls += passage.calls.length - notices.size;
    return this.#rewritten?.rewrite(passage, notices) ?? passage.text;
  }
}

/** Rewrites a response. Operates on latin1 strings, and preserves the bytes of unchanged events. */
class RewrittenResponse {
  readonly #rewriter: ModelResponseRewriter;
  readonly #framing: EventFraming;
  readonly #marker: RegExp;
  readonly #frames = new WeakMap<JsonObject, string>();
  #isFirst: boolean;
  #lastFrame = '';
  /** True if another response has started but has no content yet. */
  #awaitsResponse = false;

  /** `isFirst` is true if no event has been sent yet. */
  constructor(rewriter: ModelResponseRewriter, framing: EventFraming, marker: RegExp, isFirst: boolean) {
    this.#rewriter = rewriter;
    this.#framing = framing;
    this.#marker = marker;
    this.#isFirst = isFirst;
  }

  rewrite({ text, calls, events: parsed }: FrameBatch, notices: Notices): string {
    const framing = this.#framing;
    let read = 0;
    const events: JsonObject[] = [];
    let others = '';
    let lastFrame: string | undefined;
    for (const frame of framing.split(text)) {
      const event = parsed[read]?.[0] === frame ? parsed[read++]?.[1] : this.#parse(frame);
      if (event !== undefined) {
        this.#frames.set(event, frame);
        events.push(event);
      } else if (framing.isLast(frame)) lastFrame = frame;
      else others += frame;
    }
    if (this.#awaitsResponse) {
      if (events.every((event) => Object.keys(event).length === 0)) return '';
      this.#awaitsResponse = false;
      this.#lastFrame = '';
      this.#rewriter.next();
    }
    this.#lastFrame = lastFrame ?? this.#lastFrame;
    return this.#write(this.#rewriter.rewrite(events, calls, notices)) + others;
  }

  /**
   * Starts the next response (see `ModelResponseRewriter.next`). If that response has no events, the body ends with the
   * closing events of the previous response.
   */
  next(): void {
    this.#awaitsResponse = true;
  }

  /** Returns the text that ends the response. See `ModelResponseRewriter.end`. */
  end(hasCalls: boolean): string {
    return this.#write(this.#rewriter.end(hasCalls)) + this.#lastFrame;
  }

  /**
   * Parses a frame. A frame that matches the marker is parsed strictly, because it repeats finished calls and may
   * include a withheld one.
   */
  #parse(frame: string): JsonObject | undefined {
    const data = this.#framing.dataOf(frame);
    return this.#marker.test(data) ? parseMarked(data) : parseEvent(data);
  }

  #write(events: readonly JsonObject[]): string {
    let text = '';
    for (const event of events) {
      text += this.#framing.write(event, this.#frames.get(event), this.#isFirst);
      this.#isFirst = false;
    }
    return text;
  }
}

// Splits a provider's response into batches of frames as it arrives. A batch contains either text without tool calls,
// or the grouped events of tool calls.

import type { JsonObject } from '../../protocol/json/json.ts';
import { type EventFraming, framingOf, parseEvent, toData } from '../../protocol/tool-calls/framing.ts';
import { ProviderCalls } from '../../protocol/tool-calls/provider-calls.ts';
import {
  MAX_CALLS,
  type ModelResponse,
  type ToolCall,
  type ToolCallReader,
  type ToolDialect,
  UnreadableResponse,
} from '../../protocol/tool-calls/tool-dialect.ts';
import { TextSpool } from './text-spool.ts';

/**
 * A response up to this size is stored unparsed, and is parsed only if a call is withheld. A larger response is
 * assembled as it arrives, which takes far less memory.
 */
const MAX_UNREAD_BYTES = 256 * 1_024;

/**
 * The memory that a parsed event takes besides its text. A call arrives a few characters at a time, so its events take
 * several times the size of their frames.
 */
export const EVENT_BYTES = 512;

/** Consecutive frames, and the complete calls in them. */
export type FrameBatch = {
  text: string;
  readonly calls: ToolCall[];
  /** The events that the reader has seen, in order, with their frames. */
  readonly events: [frame: string, event: JsonObject][];
};

/**
 * Parses a response incrementally, from latin1 strings.
 * @throws UnreadableResponse from `push` and `end` if the response cannot be parsed.
 */
export class IncomingResponse {
  readonly providerCalls = new ProviderCalls();
  readonly #dialect: ToolDialect;
  readonly #maxBytes: number;
  /** The JSON of each finished call, kept if the dialect repeats finished calls in a list. */
  readonly #finished: string[] = [];
  #framing: EventFraming | undefined;
  #finder: ToolCallReader | undefined;
  #assembler: ToolCallReader | undefined;
  /** The start of an incomplete frame. */
  #tail = '';
  /** The frame batch whose calls are not yet complete. */
  #open: FrameBatch | undefined;
  /** The text that the assembler has not read. */
  readonly #unread = new TextSpool();
  #assembledBytes = 0;
  #finishedBytes = 0;
  #bytes = 0;
  #calls = 0;
  /** The size of the frames that were passed on for the calls that are still open. */
  #passedBytes = 0;

  /**
   * `maxBytes` limits three sizes: a single event, all events of one call, and a response that can be continued in a
   * follow-up request.
   */
  constructor(dialect: ToolDialect, maxBytes: number) {
    this.#dialect = dialect;
    this.#maxBytes = maxBytes;
  }

  /** The event framing, detected from the first non-blank part of the body. */
  get framing(): EventFraming | undefined {
    return this.#framing;
  }

  /** Whether any received text is still buffered and has not been returned in a frame batch. */
  get isKeeping(): boolean {
    return this.openBytes > 0;
  }

  /** The size of the text that has not yet been returned in a frame batch. */
  get openBytes(): number {
    return this.#tail.length + (this.#open?.text.length ?? 0);
  }

  /** The frame batch whose calls are not yet complete. */
  get open(): FrameBatch | undefined {
    return this.#open;
  }

  /** The size of the data retained for `assemble`, of the finished calls, and of the open calls' parsed events. */
  get bufferedBytes(): number {
    // The arguments of a passed call stay in the reader, which joins them into one more copy.
    const eventBytes = EVENT_BYTES * (this.#open?.events.length ?? 0) + 2 * this.#passedBytes;
    return this.#unread.length + this.#assembledBytes + this.#finishedBytes + eventBytes;
  }

  /** Returns the frame batches that this chunk completes. Concatenating all batches gives the body. */
  push(piece: string): FrameBatch[] {
    this.#framing ??= framingOf(piece, this.#dialect);
    const end = this.#framing?.cut(piece) ?? 0;
    const whole = end === 0 ? '' : this.#tail + piece.slice(0, end);
    this.#tail = end === 0 ? this.#tail + piece : piece.slice(end);
    const passages = this.#consume(whole);
    if (this.openBytes + this.#passedBytes > this.#maxBytes)
      throw new UnreadableResponse(`it is larger than --max-body (${this.#maxBytes} bytes)`);
    return passages;
  }

  /** Removes and returns the frames of the open calls, if `mayPass` accepts each of them. Otherwise returns ''. */
  passOpen(mayPass: (names: readonly string[]) => boolean): string {
    const open = this.#open;
    if (!open?.text || open.calls.length > 0 || !this.#finder?.pass(mayPass)) return '';
    this.#open = toFrameBatch('');
    this.#passedBytes += open.text.length;
    return open.text;
  }

  /** Returns the remaining frame batches. */
  end(): FrameBatch[] {
    const passages = this.#consume(this.#tail);
    this.#open?.calls.push(...this.#count(this.#finder?.end() ?? []));
    if (this.#open !== undefined) passages.push(this.#open);
    this.#tail = '';
    this.#open = undefined;
    return passages;
  }

  /** Assembles everything that has arrived. */
  assemble(): ModelResponse {
    this.#assembler ??= this.#dialect.createReader();
    const framing = this.#framing;
    const unread = this.#unread.drain();
    for (const frame of framing?.split(unread) ?? [])
      this.#assembler.read(parseEvent(framing?.dataOf(frame) ?? '') ?? {});
    // The assembler rewrites nothing, so it needs no fragments.
    this.#assembler.pass(() => true);
    const { response } = this.#assembler;
    return this.#bytes > this.#maxBytes ? { ...response, canContinue: false } : response;
  }

  /** Frees the data retained for `assemble`. */
  close(): void {
    this.#unread.clear();
  }

  #keepUnread(text: string): void {
    // The threshold grows with the response, so that measuring it takes linear time overall.
    if (this.#unread.length > Math.max(MAX_UNREAD_BYTES, this.#assembledBytes / 4))
      this.#assembledBytes = JSON.stringify(this.assemble()).length;
    this.#bytes += text.length;
    if (this.#bytes <= this.#maxBytes) this.#unread.append(text);
  }

  #consume(text: string): FrameBatch[] {
    if (text === '') return [];
    this.#keepUnread(text);
    const framing = this.#framing;
    if (framing === undefined || !this.#mayHaveCall(text)) return [toFrameBatch(text)];
    const passages: FrameBatch[] = [];
    for (const frame of framing.split(text)) {
      const last = passages.at(-1);
      if (this.#mayHaveNewCall(frame)) this.#read(frame, framing, passages);
      else if (last?.calls.length === 0) last.text += frame;
      else passages.push(toFrameBatch(frame));
    }
    return passages;
  }

  #count(calls: ToolCall[]): ToolCall[] {
    this.#calls += calls.length;
    if (this.#calls > MAX_CALLS) throw new UnreadableResponse(`it has more than ${MAX_CALLS} tool calls`);
    return calls;
  }

  #mayHaveCall(text: string): boolean {
    return this.#open !== undefined || this.#dialect.marker.test(this.#framing?.reveal?.(text) ?? text);
  }

  /**
   * Whether the frame may contain a new call. Some events list the finished calls again. Byte-for-byte repeats are
   * skipped, each once and in order. The last event of a response is large, because it also repeats the instructions
   * and tools. It is parsed only if something else in it matches the marker.
   */
  #mayHaveNewCall(frame: string): boolean {
    let from = 0;
    for (const call of this.#finished) {
      const at = frame.indexOf(call, from);
      if (frame[at - 1] !== '[' && frame[at - 1] !== ',') break;
      if (this.#mayHaveCall(frame.slice(from, at))) return true;
      from = at + call.length;
    }
    return this.#mayHaveCall(frame.slice(from));
  }

  #keepFinished({ names, args, part }: ToolCall): void {
    // Stray calls are not listed, and unreadable arguments may be nested too deeply to serialize.
    if (names.length === 0 || args === undefined) return;
    const json = toData(part);
    this.#finished.push(json);
    this.#finishedBytes += json.length;
  }

  #read(frame: string, framing: EventFraming, passages: FrameBatch[]): void {
    const passage = this.#open ?? toFrameBatch('');
    const event = parseMarked(framing.dataOf(frame));
    this.#finder ??= this.#dialect.createReader(this.providerCalls);
    const calls = this.#count(this.#finder.read(event ?? {}));
    if (this.#dialect.listsCallsAgain) for (const call of calls) this.#keepFinished(call);
    passage.text += frame;
    passage.calls.push(...calls);
    if (event !== undefined) passage.events.push([frame, event]);
    this.#open = this.#finder.isInCall ? passage : undefined;
    if (this.#open !== undefined) return;
    passages.push(passage);
    this.#passedBytes = 0;
  }
}

/**
 * Parses an event that has a marker.
 * @throws UnreadableResponse if parsing fails but a more lenient client might find a call in the event.
 */
export function parseMarked(data: string): JsonObject | undefined {
  const event = parseEvent(data);
  if (event === undefined && data.trimStart().startsWith('{'))
    throw new UnreadableResponse('it is not valid JSON');
  return event;
}

function toFrameBatch(text: string): FrameBatch {
  return { text, calls: [], events: [] };
}

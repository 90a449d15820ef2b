// One answer of a provider while it comes: what of it has no tool call, and the events of each call, kept together.

import { type Framing, framingOf, parseEvent } from '../protocol/tool-calls/framing.ts';
import type { Json } from '../protocol/json/json.ts';
import { ProviderCalls } from '../protocol/tool-calls/provider-calls.ts';
import {
  type ModelAnswer,
  type ToolCall,
  type ToolCallReader,
  type ToolDialect,
  UnreadableAnswer,
} from '../protocol/tool-calls/tool-dialect.ts';

/** Up to here an answer is kept as it came, and never parsed unless a call is withheld. Put together it takes far less room. */
const MAX_UNREAD_BYTES = 256 * 1_024;

/** Of one answer: each is a decision, and a file where it is withheld. */
export const MAX_CALLS = 1_024;

/** Frames in a row, and the calls that stand whole in them. */
export type Passage = {
  text: string;
  readonly calls: ToolCall[];
  /** The events in which the calls were found, by their frames. */
  readonly events: [frame: string, event: Json][];
};

/** Text is latin1. `push` and `end` throw UnreadableAnswer. */
export class IncomingAnswer {
  readonly providerCalls = new ProviderCalls();
  readonly #dialect: ToolDialect;
  readonly #maxBytes: number;
  #framing: Framing | undefined;
  #finder: ToolCallReader | undefined;
  #assembler: ToolCallReader | undefined;
  /** The beginning of a frame. */
  #tail = '';
  /** Of calls that are not whole. */
  #open: Passage | undefined;
  /** What the assembler has not read. */
  #unread = '';
  #bytes = 0;
  #calls = 0;

  /** `maxBytes`: of one event, of the events of one call, and of an answer that can be gone on from. */
  constructor(dialect: ToolDialect, maxBytes: number) {
    this.#dialect = dialect;
    this.#maxBytes = maxBytes;
  }

  /** Known from the first passage that is not blank. */
  get framing(): Framing | undefined {
    return this.#framing;
  }

  /** Something has come that is in no passage yet. */
  get isKeeping(): boolean {
    return this.#tail !== '' || this.#open !== undefined;
  }

  /** In place of `push` for nearly every piece of a stream: whole frames without a call. Takes nothing of any other, and is false. */
  pass(piece: string): boolean {
    if (this.isKeeping || !this.#framing?.endsFrame(piece) || this.#mayHaveCall(piece)) return false;
    this.#keepUnread(piece);
    return true;
  }

  /** The passages that are whole with this piece. Their texts, one after the other, are the body. */
  push(piece: string): Passage[] {
    this.#framing ??= framingOf(piece, this.#dialect);
    const end = this.#framing?.cut(piece) ?? 0;
    const whole = end === 0 ? '' : this.#tail + piece.slice(0, end);
    this.#tail = end === 0 ? this.#tail + piece : piece.slice(end);
    const passages = this.#take(whole);
    if (this.#tail.length + (this.#open?.text.length ?? 0) > this.#maxBytes)
      throw new UnreadableAnswer(`it is larger than --max-body (${this.#maxBytes} bytes)`);
    return passages;
  }

  /** The rest. */
  end(): Passage[] {
    const passages = this.#take(this.#tail);
    this.#open?.calls.push(...this.#count(this.#finder?.end() ?? []));
    if (this.#open !== undefined) passages.push(this.#open);
    this.#tail = '';
    this.#open = undefined;
    return passages;
  }

  /** All that has come. */
  assemble(): ModelAnswer {
    this.#assembler ??= this.#dialect.createReader();
    const framing = this.#framing;
    for (const frame of framing?.split(this.#unread) ?? [])
      this.#assembler.read(parseEvent(framing?.dataOf(frame) ?? '') ?? {});
    this.#unread = '';
    const { answer } = this.#assembler;
    return this.#bytes > this.#maxBytes ? { ...answer, canGoOn: false } : answer;
  }

  #keepUnread(text: string): void {
    if (this.#unread.length > MAX_UNREAD_BYTES) this.assemble();
    this.#bytes += text.length;
    if (this.#bytes <= this.#maxBytes) this.#unread += text;
  }

  #take(text: string): Passage[] {
    if (text === '') return [];
    this.#keepUnread(text);
    const framing = this.#framing;
    if (framing === undefined || !this.#mayHaveCall(text)) return [toPassage(text)];
    const passages: Passage[] = [];
    for (const frame of framing.split(text)) {
      const last = passages.at(-1);
      if (this.#mayHaveCall(frame)) this.#read(frame, framing, passages);
      else if (last?.calls.length === 0) last.text += frame;
      else passages.push(toPassage(frame));
    }
    return passages;
  }

  #count(calls: ToolCall[]): ToolCall[] {
    this.#calls += calls.length;
    if (this.#calls > MAX_CALLS) throw new UnreadableAnswer(`it has more than ${MAX_CALLS} of them`);
    return calls;
  }

  #mayHaveCall(text: string): boolean {
    return this.#open !== undefined || this.#dialect.marker.test(text);
  }

  #read(frame: string, framing: Framing, passages: Passage[]): void {
    const passage = this.#open ?? toPassage('');
    const data = framing.dataOf(frame);
    const event = parseEvent(data);
    if (event === undefined && data.trimStart().startsWith('{'))
      throw new UnreadableAnswer('it is not valid JSON');
    this.#finder ??= this.#dialect.createReader(this.providerCalls);
    const calls = this.#count(this.#finder.read(event ?? {}));
    passage.text += frame;
    passage.calls.push(...calls);
    if (event !== undefined && calls.length > 0) passage.events.push([frame, event]);
    this.#open = this.#finder.isInCall ? passage : undefined;
    if (this.#open === undefined) passages.push(passage);
  }
}

function toPassage(text: string): Passage {
  return { text, calls: [], events: [] };
}

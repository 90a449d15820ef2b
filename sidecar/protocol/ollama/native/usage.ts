// Reads a response from Ollama's native API as it arrives: one JSON object, or one on each line. The counts are members
// of the last object.

import type { Usage } from '../../../../core/call/usage.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import { isEscaped, MALFORMED, stringEnd } from '../../json/json-tokens.ts';
import type { ResponseEnding, UsageReader } from '../../protocol.ts';
import { ChunkSpan } from '../../read-response/chunk-span.ts';
import { leastTokensIn } from '../../read-response/least-tokens.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const ZERO = 0x30;
const COLON = 0x3a;
const LOWER_T = 0x74;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
/** The bit that distinguishes `{` from `[`, and `}` from `]`. */
const BRACE_BIT = 0x20;
const SPACE = 0x20;
const EMPTY = Buffer.alloc(0);
const MAX_KEY_BYTES = 32;

const KEYS = new JsonKeyTable([
  'prompt_eval_count',
  'eval_count',
  'done',
  'error',
  'message',
  'response',
  'thinking',
  'embedding',
  'embeddings',
  'role',
  'tool_calls',
]);
type Key = (typeof KEYS.names)[number];

/**
 * Reads usage from JSON lines. It buffers at most one key, however long an object is. It does not validate: for a
 * malformed object it reports the counts seen so far.
 */
export class LinesReader implements UsageReader {
  outputBytes = 0;
  leastTokens = 0;
  possibleEndBytes: number | undefined = undefined;
  ending: ResponseEnding = 'open';
  isBlank = true;
  private reported: Usage | undefined = undefined;
  private depth = 0;
  /** The member of the outermost object that is being read. */
  private member: Key | undefined = undefined;
  /** The last key in `message`. */
  private inner: Key | undefined = undefined;
  private expectsKey = false;
  private isInString = false;
  private isInEscape = false;
  private readonly key = new ChunkSpan(MAX_KEY_BYTES);
  /** The counts of the current object; NaN if one is not a whole number. */
  private input = 0;
  private output = 0;
  /** The lower bound of the tokens in the current object. It rests on one string, because others may be copies. */
  private objectTokens = 0;
  private hasCounts = false;
  private isLast = false;

  usage(): Usage | undefined {
    return this.reported;
  }

  push(chunk: Buffer): Buffer {
    for (let pos = 0; pos < chunk.length;) {
      if (this.isInString) pos = this.passString(chunk, pos);
      else this.consume(chunk[pos] ?? 0, ++pos);
    }
    if (this.isInString && this.expectsKey) this.key.carry(chunk, chunk.length);
    return chunk;
  }

  end(): Buffer {
    return EMPTY;
  }

  /** Consumes a byte outside of strings. `next` is the offset after it. */
  private consume(byte: number, next: number): void {
    if (byte === QUOTE) {
      this.isInString = true;
      if (this.expectsKey) this.key.begin(next);
      else if (this.member === 'error') this.ending = 'failed';
      // A count given as a string must not be read as 0.
      else this.consumeLiteral(byte);
    } else if (byte === COMMA) this.expectsKey = this.isInKnownObject;
    else if ((byte | BRACE_BIT) === OPEN_OBJECT) {
      this.depth += 1;
      this.expectsKey = this.isInKnownObject;
    } else if ((byte | BRACE_BIT) === CLOSE_OBJECT) this.close();
    else if (this.depth === 1 && byte !== COLON && byte > SPACE) this.consumeLiteral(byte);
  }

  private get isInKnownObject(): boolean {
    return this.depth === 1 || (this.depth === 2 && this.member === 'message');
  }

  private consumeLiteral(byte: number): void {
    const { member } = this;
    const digit = byte >= ZERO && byte <= ZERO + 9 ? byte - ZERO : Number.NaN;
    if (member === 'prompt_eval_count') this.input = this.input * 10 + digit;
    else if (member === 'eval_count') this.output = this.output * 10 + digit;
    else if (member === 'done') this.isLast ||= byte === LOWER_T;
  }

  /** Advances past the closing quote, or to the end of the chunk. */
  private passString(chunk: Buffer, start: number): number {
    const from = this.isInEscape ? start + 1 : start;
    const quote = stringEnd(chunk, from, chunk.length);
    const end = quote === MALFORMED ? chunk.length : quote;
    if (this.isInText) {
      this.outputBytes += end - start;
      this.objectTokens = Math.max(this.objectTokens, leastTokensIn(chunk, from, end));
    }
    this.isInEscape = quote === MALFORMED && isEscaped(chunk, from, chunk.length);
    if (quote === MALFORMED) return end;
    this.isInString = false;
    if (this.expectsKey) this.closeKey(chunk, quote);
    return quote + 1;
  }

  private get isInText(): boolean {
    const { member } = this;
    if (this.expectsKey) return false;
    return member === 'message' ? this.inner !== 'role' : member === 'response' || member === 'thinking';
  }

  private closeKey(chunk: Buffer, end: number): void {
    const { key } = this;
    const name = key.finish(chunk, end) ? KEYS.names[KEYS.find(key.bytes, key.start, key.end)] : undefined;
    this.expectsKey = false;
    this.inner = name;
    if (this.depth !== 1) return;
    this.member = name;
    this.isBlank = false;
    this.hasCounts ||= name === 'prompt_eval_count' || name === 'eval_count';
    this.isLast ||= name === 'embedding' || name === 'embeddings';
  }

  private close(): void {
    this.expectsKey = false;
    this.depth = Math.max(0, this.depth - 1);
    if (this.inner === 'tool_calls') this.possibleEndBytes = this.outputBytes;
    if (this.depth > 0) return;
    const { input, output } = this;
    // Ollama omits counts of 0. A response that only loads a model has no counts, because it used no tokens.
    const isReport = this.hasCounts || (this.isLast && this.outputBytes === 0 && this.member !== 'embedding');
    if (isReport && Number.isSafeInteger(input) && Number.isSafeInteger(output))
      this.reported = { inputTokens: input, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: output };
    if (this.isLast && this.ending === 'open') this.ending = 'whole';
    this.leastTokens += this.objectTokens;
    this.objectTokens = 0;
    this.member = undefined;
    this.input = 0;
    this.output = 0;
    this.hasCounts = false;
    this.isLast = false;
  }
}

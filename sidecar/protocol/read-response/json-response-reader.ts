// Reads a non-streaming JSON response as it arrives: its usage, the size of its text, and how it ended.

import type { Usage } from '../../../core/call/usage.ts';
import { NO_KEY } from '../json/json-keys.ts';
import { JsonScan } from '../json/json-scan.ts';
import { decodeString, isEscaped, MALFORMED, stringEnd } from '../json/json-tokens.ts';
import type { JobState, ResponseEnding, UsageReader } from '../protocol.ts';
import { servedUsage } from '../served-usage.ts';
import type { UsageCollector } from '../usage-collector.ts';
import { ChunkSpan } from './chunk-span.ts';
import {
  createWords,
  hasFailed,
  isReport,
  isResult,
  MAX_USAGE_BYTES,
  maxBytesOf,
  type Part,
  type ResponseShape,
  readResponseFields,
  type SearchCount,
  type Word,
} from './response-shape.ts';
import { StructureSearch } from './structure-search.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const OPEN_OBJECT = 0x7b;
/** The bit that distinguishes `{` from `[`. */
const BRACE_BIT = 0x20;
const EMPTY = Buffer.alloc(0);

const WORDS: ReadonlySet<string> = new Set<Word>(['id', 'status', 'type', 'model', 'tier', 'finish']);

/** The assumed maximum size of a token: five characters that are written as escapes. */
const MAX_BYTES_PER_TOKEN = 30;

/** The statuses of a job that has ended. */
const OVER = new Set(['completed', 'incomplete', 'failed', 'cancelled']);

/** The state of a job from a response's id and status; undefined without an id. */
export function toJobState(id: string | undefined, status: string | undefined): JobState | undefined {
  return id === undefined ? undefined : { id, isOver: status !== undefined && OVER.has(status) };
}

/** One nesting level that is being read. It is either an object whose members are read, or a list of such objects. */
type Level = { readonly shape: ResponseShape; readonly isObject: boolean };

/**
 * Tracks the brackets and strings of one JSON object or list of objects, however it is split into chunks. It buffers at
 * most one key, one usage object and a few words. `outputBytes` counts all string values inside text parts, including
 * the names of types and roles. The document is not validated: a malformed one reports whatever was seen.
 */
export class JsonResponseReader implements UsageReader {
  outputBytes = 0;
  words = createWords();
  hasError = false;
  webSearches = 0;
  fileSearches = 0;
  private hasResult = false;
  private readonly shape: ResponseShape;
  private readonly report: UsageCollector;
  private hasBegun = false;
  private isList = false;
  private isOver = false;
  private depth = 0;
  /** The open containers whose members are read, outermost first. Other containers are only counted in `depth`. */
  private readonly levels: Level[] = [];
  /** The role of the current value, according to the innermost level. */
  private part: Part | undefined = undefined;
  /** The name of the member that has this role. */
  private key = '';
  private isText = false;
  /** Whether a key is expected next, in a tracked object. */
  private expectsKey = false;
  private isInString = false;
  /** Whether the last chunk ended in the middle of an escape sequence. */
  private isInEscape = false;
  private stringBytes = 0;
  /** The key, usage object or word that is being buffered. */
  private readonly span = new ChunkSpan(MAX_USAGE_BYTES);
  private isKeeping = false;

  constructor(shape: ResponseShape, report: UsageCollector) {
    this.shape = shape;
    this.report = report;
  }

  usage(): Usage | undefined {
    const { id, model, tier } = this.words;
    const { webSearches, fileSearches } = this;
    return servedUsage(this.report.usage, { id, model, tier, webSearches, fileSearches });
  }

  /**
   * The job is not reported as finished until the document ends, because usage may still follow. Undefined if the
   * document has no status.
   */
  get job(): JobState | undefined {
    const { id, status } = this.words;
    if (this.isOver && status === undefined) return undefined;
    return toJobState(id, this.isOver ? status : undefined);
  }

  /** Only a list is a stream. Its strings are not buffered, so the bound rests on their size. */
  get leastTokens(): number | undefined {
    return this.isList ? Math.floor(this.outputBytes / MAX_BYTES_PER_TOKEN) : undefined;
  }

  get isBlank(): boolean {
    return !this.isOver && this.depth === 0;
  }

  get ending(): ResponseEnding {
    // A JSON list is a stream, so the items before the error were still generated.
    if (this.isList && this.hasError) return 'failed';
    if (!this.isOver) return 'open';
    // Some servers report errors in their own format. Such a document has no result.
    const isOther = !this.hasResult && this.words.status === undefined;
    return this.usage() === undefined && (isOther || hasFailed(this)) ? 'failed' : 'whole';
  }

  push(chunk: Buffer): Buffer {
    if (!this.hasBegun) {
      this.hasBegun = true;
      this.isOver = this.readWhole(chunk);
    }
    const search = new StructureSearch(chunk);
    let pos = 0;
    while (pos < chunk.length && !this.isOver) {
      pos = this.isInString ? this.passString(chunk, pos) : this.passStructure(chunk, search, pos);
    }
    if (this.isKeeping) this.span.carry(chunk, chunk.length);
    return chunk;
  }

  end(): Buffer {
    return EMPTY;
  }

  /**
   * The fast path for a response that arrives in one chunk, as most do. A single scan costs half as much as incremental
   * reading. Returns false if the chunk is not a complete document.
   */
  private readWhole(chunk: Buffer): boolean {
    const { shape, report } = this;
    const { usual = shape } = shape;
    let found = readResponseFields(new JsonScan(chunk), usual, report);
    if (found === undefined) return false;
    if (usual !== shape && report.usage === undefined)
      found = readResponseFields(new JsonScan(chunk), shape, report) ?? found;
    this.words = found.words;
    this.hasError = found.hasError;
    this.hasResult = found.hasResult;
    this.outputBytes = found.textBytes;
    this.webSearches = found.webSearches;
    this.fileSearches = found.fileSearches;
    return true;
  }

  /** Advances past the next opening quote, or to the end of the chunk. */
  private passStructure(chunk: Buffer, search: StructureSearch, start: number): number {
    let pos = search.next(start, this.isAmongMembers);
    while (pos < chunk.length) {
      const byte = chunk[pos] ?? 0;
      pos += 1;
      if (byte === QUOTE) {
        this.openString(pos);
        return pos;
      }
      if (byte === COLON) this.passColon(pos);
      else if (byte === COMMA) this.passComma();
      else if ((byte | BRACE_BIT) === OPEN_OBJECT) this.open(byte);
      else this.close(chunk, pos);
      if (this.isOver) return pos;
      pos = search.next(pos, this.isAmongMembers);
    }
    return pos;
  }

  /** Advances past the closing quote, or to the end of the chunk. */
  private passString(chunk: Buffer, start: number): number {
    const from = this.isInEscape ? start + 1 : start;
    const quote = stringEnd(chunk, from, chunk.length);
    const end = quote === MALFORMED ? chunk.length : quote;
    this.stringBytes += end - start;
    if (this.isText && !this.expectsKey) this.outputBytes += end - start;
    this.isInEscape = quote === MALFORMED && isEscaped(chunk, from, chunk.length);
    if (quote === MALFORMED) return chunk.length;
    this.isInString = false;
    if (this.expectsKey) this.closeKey(chunk, quote);
    else if (this.isKeeping && isWord(this.part)) this.closeWord(this.part, chunk, quote);
    else if (this.part === 'detail') this.closeReport(chunk, quote + 1);
    return quote + 1;
  }

  private openString(at: number): void {
    this.isInString = true;
    this.stringBytes = 0;
    if (this.expectsKey) this.keep(at);
    else if (this.depth === this.levels.length) {
      if (isWord(this.part)) this.keep(at);
      else this.noteValue();
    }
  }

  /** Notes that a string or container starts as the value of the current part. */
  private noteValue(): void {
    this.hasError ||= this.part === 'error';
    this.hasResult ||= isResult(this.part);
  }

  private closeWord(word: Word | SearchCount, chunk: Buffer, end: number): void {
    const { span } = this;
    this.isKeeping = false;
    const isKept = span.finish(chunk, end) && span.end - span.start <= maxBytesOf(word);
    const text = isKept ? decodeString(span.bytes, span.start, span.end) : undefined;
    if (typeof word === 'function') word(text, this);
    else this.words[word] = text;
  }

  private closeKey(chunk: Buffer, end: number): void {
    const { span } = this;
    const { keys, parts } = this.innermost.shape;
    this.expectsKey = false;
    this.isKeeping = false;
    const index = span.finish(chunk, end) ? keys.find(span.bytes, span.start, span.end) : NO_KEY;
    this.key = index < 0 ? '' : (keys.names[index] ?? '');
    this.enter(index < 0 ? undefined : parts[index]);
  }

  private passColon(valueAt: number): void {
    if (this.depth === this.levels.length) {
      if (isReport(this.part) || this.part === 'detail') this.keep(valueAt);
    } else if (this.isText) {
      // The string before a colon was a key.
      this.outputBytes -= this.stringBytes;
    }
  }

  private passComma(): void {
    this.isKeeping = false;
    this.enter(undefined);
    this.expectsKey = true;
  }

  private open(byte: number): void {
    const { depth, levels, part } = this;
    this.depth += 1;
    if (depth !== levels.length) return;
    this.noteValue();
    const isObject = byte === OPEN_OBJECT;
    if (depth === 0) this.isList = !isObject && this.shape.mayBeList === true;
    const shape = depth === 0 ? this.shape : part;
    const isNamed = depth === 0 ? this.isList : this.innermost.isObject;
    if (typeof shape !== 'object' || (!isObject && !isNamed)) return;
    levels.push({ shape, isObject });
    this.expectsKey = isObject;
    // The items of a list have the list's shape.
    this.enter(isObject ? undefined : shape);
  }

  private close(chunk: Buffer, end: number): void {
    const { levels } = this;
    this.depth -= 1;
    if (this.depth < levels.length) this.leave();
    else this.closeReport(chunk, end);
    if (this.depth <= 0) this.isOver = true;
  }

  /** Closes the innermost level. */
  private leave(): void {
    const { shape } = this.levels.pop() ?? { shape: this.shape };
    this.isKeeping = false;
    this.expectsKey = false;
    // In a list, the next item has the same shape.
    this.enter(this.levels.at(-1)?.isObject === false ? shape : undefined);
  }

  /** If the value that ends at `end` is a buffered usage report or detail, reads it. */
  private closeReport(chunk: Buffer, end: number): void {
    const { span, part, report } = this;
    if (!this.isKeeping || this.depth !== this.levels.length) return;
    this.isKeeping = false;
    if (!span.finish(chunk, end)) {
      if (part === 'detail') report.skipDetail?.(this.key)();
      return;
    }
    const scan = new JsonScan(span.bytes, span.start, span.end);
    if (isReport(part)) report.read(scan, part)?.();
    else if (part === 'detail') report.readDetail?.(scan, this.key)?.();
  }

  private enter(part: Part | undefined): void {
    this.part = part;
    if (part === undefined) this.isText = this.levels.at(-1)?.shape.isText === true;
    else this.isText = part === 'text' || (typeof part === 'object' && part.isText);
  }

  /** Whether the position is directly inside an object whose members are read. Commas matter nowhere else. */
  private get isAmongMembers(): boolean {
    return this.depth === this.levels.length && this.innermost.isObject;
  }

  private get innermost(): Level {
    return this.levels.at(-1) ?? { shape: this.shape, isObject: false };
  }

  private keep(at: number): void {
    this.isKeeping = true;
    this.span.begin(at);
  }
}

function isWord(part: Part | undefined): part is Word | SearchCount {
  return typeof part === 'function' || (typeof part === 'string' && WORDS.has(part));
}

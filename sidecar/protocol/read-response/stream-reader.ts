// Reads an event stream as it arrives: its usage, the size of its text, and how it ends.

import type { Usage } from '../../../core/call/usage.ts';
import { latin1Of } from '../../transport/http1/latin1.ts';
import { JsonScan } from '../json/json-scan.ts';
import { spaceEnd, startsWith } from '../json/json-tokens.ts';
import type { KeySearch } from '../json/key-search.ts';
import type { JobState, ResponseEnding, UsageReader } from '../protocol.ts';
import { type Served, servedUsage } from '../served-usage.ts';
import type { UsageCollector } from '../usage-collector.ts';
import { Echoes } from './echoes.ts';
import { JsonResponseReader, toJobState } from './json-response-reader.ts';
import { leastTokensIn } from './least-tokens.ts';
import { OutputMeter } from './output-meter.ts';
import {
  hasFailed,
  type ResponseFields,
  type ResponseShape,
  readResponseFields,
  type Searches,
} from './response-shape.ts';
import { MAX_EVENT_BYTES, SseEvents } from './sse-events.ts';
import type { LastHead, TextEvents } from './text-events.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
/** OpenAI and compatible servers end a stream with this. */
const DONE = Buffer.from('[DONE]');
const EMPTY = Buffer.alloc(0);

/**
 * The format of an API's streams. An event's text is either in a `delta` or at the location given by the event's shape.
 */
export type StreamShape = {
  readonly event: ResponseShape;
  /** Like `event`, but including the delta's text. It is used for an event that is too long to buffer and search. */
  readonly longEvent: ResponseShape;
  /** Searches for a key that every usage-reporting event contains. The key's value is an object. */
  readonly report: KeySearch;
  /** Whether events with a usage report repeat earlier text. */
  readonly repeatsText: boolean;
  /**
   * Matches text-only events, which are counted without being parsed. It must count the same text that `OutputMeter`
   * would.
   */
  readonly texts?: TextEvents;
  /** Matches the types of the events after which the model may have finished. See `UsageReader.possibleEndBytes`. */
  readonly endTypes?: RegExp;
  /** Like `endTypes`, for events without a type: the keys that have a value in such events. */
  readonly endKeys?: readonly KeySearch[];
};

/** Removes events from a stream. */
export interface EventFilter {
  /** Called for each complete event, except the text-only events that match the shape's `texts`. */
  onEvent(events: SseEvents, hasReport: boolean): void;
  /** Called after all events of the chunk. Returns the bytes for the client. */
  filterChunk(events: SseEvents, chunk: Buffer): Buffer;
  /** Called at the end of the stream. Returns the bytes that are still buffered. */
  end(events: SseEvents): Buffer;
}

/** Google writes an error between events as plain JSON, without `data:`. */
function isBareError(chunk: Buffer): boolean {
  return chunk[0] === OPEN_OBJECT && /^\{\s*"error"/.test(chunk.toString('latin1', 0, 64));
}

/** Whether any occurrence of the key has an object as its value. Other occurrences may be null. */
function hasObject(key: KeySearch, bytes: Buffer, start: number, end: number): boolean {
  for (let at = key.find(bytes, start, end); at >= 0; at = key.find(bytes, at + 1, end))
    if (bytes[key.valueOfFound(bytes, at, end)] === OPEN_OBJECT) return true;
  return false;
}

/** Whether one of the keys has an object, a non-empty string or a non-empty list as its first value. */
function hasAnyValue(keys: readonly KeySearch[], bytes: Buffer, start: number, end: number): boolean {
  for (const key of keys) {
    const at = key.find(bytes, start, end);
    if (at < 0) continue;
    const value = key.valueOfFound(bytes, at, end);
    const first = bytes[value];
    if (first === OPEN_OBJECT) return true;
    if (first === QUOTE && bytes[value + 1] !== QUOTE) return true;
    if (first === OPEN_ARRAY && bytes[value + 1] !== CLOSE_ARRAY) return true;
  }
  return false;
}

/** The event type that reports only the initial usage, and the type that ends the stream. */
const FIRST_TYPE = 'message_start';
const LAST_TYPE = 'message_stop';
/** Some servers end a response with this type, and give no status. */
const DONE_TYPE = 'response.done';

/**
 * Reads the events of one stream. Without a filter, all bytes are forwarded unchanged. Events that have text and no
 * usage report are not parsed. Instead, they are matched against the shape's `texts`, or else searched. The first event
 * is always parsed, because some servers name the model only in events with text.
 */
export class StreamReader implements UsageReader {
  ending: ResponseEnding = 'open';
  job: JobState | undefined = undefined;
  possibleEndBytes: number | undefined = undefined;
  private readonly shape: StreamShape;
  private readonly report: UsageCollector;
  private readonly filter: EventFilter | undefined;
  private readonly events = new SseEvents((piece) => this.readPiece(piece));
  private readonly output = new OutputMeter();
  private readonly echoes = new Echoes();
  private readonly lastHead: LastHead = {};
  /** The size of the text that `output` has not counted, and the lower bound of its tokens. */
  private textBytes = 0;
  private textTokens = 0;
  private served: Served = {};
  /** The reader of the current event, if that is too long to buffer. */
  private long: JsonResponseReader | undefined = undefined;
  private hasEvents = false;
  private hadText = false;
  /** Whether the last report was only the initial usage. */
  private hasBegun = false;

  constructor(shape: StreamShape, report: UsageCollector, filter?: EventFilter) {
    this.shape = shape;
    this.report = report;
    this.filter = filter;
  }

  get isBlank(): boolean {
    return !this.hasEvents;
  }

  get outputBytes(): number {
    return this.output.outputBytes + this.textBytes;
  }

  get leastTokens(): number {
    return this.output.leastTokens + this.textTokens;
  }

  usage(): Usage | undefined {
    return servedUsage(this.report.usage, this.served);
  }

  push(chunk: Buffer): Buffer {
    const { events, filter } = this;
    if (events.from < 0 && isBareError(chunk)) this.close('failed');
    events.push(chunk);
    // Check the length here, because the pattern does not limit event size.
    const piece = this.shape.texts && chunk.length <= MAX_EVENT_BYTES ? latin1Of(chunk) : '';
    for (this.countTexts(piece); events.next(); this.countTexts(piece)) this.readEvent();
    return filter === undefined ? chunk : filter.filterChunk(events, chunk);
  }

  end(): Buffer {
    if (this.events.flush()) this.readEvent();
    this.echoes.clear();
    if (this.hasBegun) this.close('failed');
    return this.filter?.end(this.events) ?? EMPTY;
  }

  /** Counts and skips the text events that come next in the chunk. `piece` is the chunk decoded as latin1. */
  private countTexts(piece: string): void {
    const { texts } = this.shape;
    const start = this.events.boundary;
    if (texts === undefined || start < 0 || !this.hadText) return;
    this.textBytes += texts.count(piece, start, this.lastHead);
    this.textTokens += texts.leastTokens;
    this.events.skipTo(texts.end);
  }

  private readPiece(piece: Buffer): void {
    this.long ??= new JsonResponseReader(this.shape.longEvent, this.report);
    this.long.push(piece);
  }

  private readEvent(): void {
    this.hasEvents = true;
    const { events, filter, long } = this;
    if (long !== undefined) {
      this.long = undefined;
      this.textBytes += long.outputBytes;
      this.textTokens += Math.min(1, long.outputBytes);
      this.filterChunk(long);
    }
    const hasReport = long === undefined && this.readData(events.bytes, events.start, events.end);
    const { endKeys } = this.shape;
    // An event that is too long to search is a whole text or call, and not a fragment of one.
    if (endKeys && (long !== undefined || hasAnyValue(endKeys, events.bytes, events.start, events.end)))
      this.possibleEndBytes = this.outputBytes;
    filter?.onEvent(events, hasReport);
  }

  /** Returns true if the event may have a usage report. */
  private readData(bytes: Buffer, start: number, end: number): boolean {
    const json = spaceEnd(bytes, start, end);
    if (json === end || bytes[json] === OPEN_OBJECT) return this.readObject(bytes, json, end);
    if (startsWith(bytes, json, DONE)) this.close('whole');
    return false;
  }

  private readObject(bytes: Buffer, start: number, end: number): boolean {
    const { report, repeatsText, event } = this.shape;
    // The event may repeat the whole response. That includes the client's tools and metadata, which may contain the
    // same key.
    const hasReport = repeatsText
      ? report.find(bytes, start, end) >= 0
      : hasObject(report, bytes, start, end);
    const hasText = !(hasReport && repeatsText) && this.output.addEvent(bytes, start, end);
    if (hasText && !hasReport && this.hadText) return false;
    this.hadText ||= hasText;
    const found = readResponseFields(new JsonScan(bytes, start, end), event, this.report, this.echoes);
    if (found !== undefined) {
      this.textBytes += found.textBytes;
      this.textTokens += leastTokensIn(bytes, found.longestStart, found.longestEnd);
      this.filterChunk(found);
    }
    if (hasReport) this.hasBegun = found?.words.type === FIRST_TYPE;
    return hasReport;
  }

  private filterChunk(found: Pick<ResponseFields, 'words' | 'hasError' | keyof Searches>): void {
    const {
      id,
      type = '',
      model,
      tier,
      finish,
      status = type === DONE_TYPE ? 'completed' : undefined,
    } = found.words;
    const { served } = this;
    this.served = {
      id: id ?? served.id,
      // Azure leaves the model empty in its own extra chunks.
      model: model || served.model,
      tier: tier ?? served.tier,
      webSearches: Math.max(found.webSearches, served.webSearches ?? 0),
      fileSearches: Math.max(found.fileSearches, served.fileSearches ?? 0),
    };
    if (status !== undefined) this.job = toJobState(id, status) ?? this.job;
    if (this.shape.endTypes?.test(type)) this.possibleEndBytes = this.outputBytes;
    if (hasFailed(found)) this.close('failed');
    else if (this.job?.isOver || type === LAST_TYPE || finish !== undefined) this.close('whole');
  }

  /** Sets the ending. Nothing after an error changes it. */
  private close(ending: ResponseEnding): void {
    if (this.ending !== 'failed') this.ending = ending;
  }
}

// Reads an event stream while it passes: usage, how much text it brings, and how it ends.

import type { Usage } from '../../../core/call/usage.ts';
import { AnswerReader, toJobState } from './answer-reader.ts';
import { type AnswerShape, type Found, hasFailed, readAnswer, type Searches } from './answer-shape.ts';
import { JsonScan } from '../json/json-scan.ts';
import { spaceEnd, startsWith } from '../json/json-tokens.ts';
import type { KeySearch } from '../json/key-search.ts';
import { OutputMeter } from './output-meter.ts';
import type { AnswerEnd, JobState, UsageReader } from '../protocol.ts';
import { type Served, servedUsage } from '../served-usage.ts';
import { SseEvents } from './sse-events.ts';
import type { UsageReport } from '../usage-report.ts';

const LOWER_H = 0x68;
const LOWER_L = 0x6c;
const OPEN_OBJECT = 0x7b;
/** With this OpenAI, and all who speak like it, end a stream. */
const DONE = Buffer.from('[DONE]');
const EMPTY = Buffer.alloc(0);

/** How an API writes its streams. Each event has its text in a `delta`, or where the shape says. */
export type StreamShape = {
  readonly event: AnswerShape;
  /** The same with the text of its delta, for an event that is too long to be searched. */
  readonly longEvent: AnswerShape;
  /** The key of an object that stands in every event with a report. */
  readonly report: KeySearch;
  /** Events with a report repeat text that came before. */
  readonly repeatsText: boolean;
};

/** Takes events out of a stream. */
export interface EventFilter {
  /** `events` stand at a whole event. */
  see(events: SseEvents, hasReport: boolean): void;
  /** All events of the chunk were seen: what goes to the caller now. */
  take(events: SseEvents, chunk: Buffer): Buffer;
  /** The end of the stream: what is still owed to the caller. */
  end(events: SseEvents): Buffer;
}

/** Google writes an error between the events as it is, without `data:`. */
function isBareError(chunk: Buffer): boolean {
  return chunk[0] === OPEN_OBJECT && /^\{\s*"error"/.test(chunk.toString('latin1', 0, 64));
}

/** True where the key has an object as its value, also in front of a null of the same name. */
function hasObject(key: KeySearch, bytes: Buffer, start: number, end: number): boolean {
  for (let at = key.findLast(bytes, start, end); at >= 0; at = key.findLast(bytes, start, at)) {
    if (bytes[key.valueOfFound(bytes, at, end)] === OPEN_OBJECT) return true;
    if (isBehindOpenChoice(bytes, at)) return false;
  }
  return false;
}

/**
 * Nearly every chunk of a chat has its `"usage":null` behind `"finish_reason":null}],`, and such a choice has no last report. Two
 * letters tell that, the h and the last l: searching on would take 150 ns for each chunk.
 */
function isBehindOpenChoice(bytes: Buffer, at: number): boolean {
  return bytes[at - 'l}],'.length] === LOWER_L && bytes[at - 'h_reason":null}],'.length] === LOWER_H;
}

/** A type of event whose report is only of the beginning, and one behind which nothing comes. */
const FIRST_TYPE = 'message_start';
const LAST_TYPE = 'message_stop';

/**
 * A reader of the events of one stream; without a filter every byte passes as it came. An event that brings text and no
 * report is only searched, not parsed, unless it is the first: some servers name the model only beside text.
 */
export class StreamReader implements UsageReader {
  ending: AnswerEnd = 'open';
  job: JobState | undefined = undefined;
  private readonly shape: StreamShape;
  private readonly report: UsageReport;
  private readonly filter: EventFilter | undefined;
  private readonly events = new SseEvents((piece) => this.readPiece(piece));
  private readonly output = new OutputMeter();
  /** In events without a `delta`. */
  private textBytes = 0;
  private served: Served = {};
  /** Of the event that the position is in, when it is too long to be kept. */
  private long: AnswerReader | undefined = undefined;
  private hasEvents = false;
  private hadText = false;
  /** What was reported last is only of the beginning. */
  private hasBegun = false;

  constructor(shape: StreamShape, report: UsageReport, filter?: EventFilter) {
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

  usage(): Usage | undefined {
    return servedUsage(this.report.usage, this.served);
  }

  push(chunk: Buffer): Buffer {
    const { events, filter } = this;
    if (events.from < 0 && isBareError(chunk)) this.close('failed');
    events.push(chunk);
    while (events.next()) this.readEvent();
    return filter === undefined ? chunk : filter.take(events, chunk);
  }

  end(): Buffer {
    if (this.events.flush()) this.readEvent();
    if (this.hasBegun) this.close('failed');
    return this.filter?.end(this.events) ?? EMPTY;
  }

  private readPiece(piece: Buffer): void {
    this.long ??= new AnswerReader(this.shape.longEvent, this.report);
    this.long.push(piece);
  }

  private readEvent(): void {
    this.hasEvents = true;
    const { events, filter, long } = this;
    if (long !== undefined) {
      this.long = undefined;
      this.textBytes += long.outputBytes;
      this.take(long);
    }
    const hasReport = long === undefined && this.readData(events.bytes, events.start, events.end);
    filter?.see(events, hasReport);
  }

  /** True where there may be a report. */
  private readData(bytes: Buffer, start: number, end: number): boolean {
    const json = spaceEnd(bytes, start, end);
    if (json === end || bytes[json] === OPEN_OBJECT) return this.readObject(bytes, json, end);
    if (startsWith(bytes, json, DONE)) this.close('whole');
    return false;
  }

  private readObject(bytes: Buffer, start: number, end: number): boolean {
    const { report, repeatsText, event } = this.shape;
    // What is repeated holds the caller's tools and metadata, where the key may stand again.
    const hasReport = repeatsText
      ? report.findLast(bytes, start, end) >= 0
      : hasObject(report, bytes, start, end);
    const hasText = !(hasReport && repeatsText) && this.output.addEvent(bytes, start, end);
    if (hasText && !hasReport && this.hadText) return false;
    this.hadText ||= hasText;
    const found = readAnswer(new JsonScan(bytes, start, end), event, this.report);
    if (found !== undefined) {
      this.textBytes += found.textBytes;
      this.take(found);
    }
    if (hasReport) this.hasBegun = found?.words.type === FIRST_TYPE;
    return hasReport;
  }

  private take(found: Pick<Found, 'words' | 'hasError' | keyof Searches>): void {
    const { id, status, type, model, tier, finish } = found.words;
    const { served } = this;
    this.served = {
      id: id ?? served.id,
      // Azure leaves it empty in chunks of its own.
      model: model || served.model,
      tier: tier ?? served.tier,
      webSearches: Math.max(found.webSearches, served.webSearches ?? 0),
      fileSearches: Math.max(found.fileSearches, served.fileSearches ?? 0),
    };
    if (status !== undefined) this.job = toJobState(id, status) ?? this.job;
    if (hasFailed(found)) this.close('failed');
    else if (this.job?.isOver || type === LAST_TYPE || finish !== undefined) this.close('whole');
  }

  /** What comes behind an error changes nothing. */
  private close(ending: AnswerEnd): void {
    if (this.ending !== 'failed') this.ending = ending;
  }
}

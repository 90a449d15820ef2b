// Describes where the fields that the sidecar needs are located in a response or event, and reads those fields.

import { JsonKeyTable } from '../json/json-keys.ts';
import type { JsonScan, JsonVisitor } from '../json/json-scan.ts';
import type { ReportPart, UsageCollector } from '../usage-collector.ts';
import type { Echoes } from './echoes.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;

/** Maximum size of a usage object or detail. A longer one is not read. */
export const MAX_USAGE_BYTES = 65_536;
/** Maximum length of a retained `Word`. */
export const MAX_WORD_BYTES = 256;
/**
 * Maximum length of a response id. It is large because gateways encode routing information in the id. The id is needed
 * to settle a background response.
 */
const MAX_ID_BYTES = 2_048;

/** The maximum retained length for a value of this part. */
export function maxBytesOf(part: Part): number {
  return part === 'id' ? MAX_ID_BYTES : MAX_WORD_BYTES;
}

/**
 * The role of a member.
 * - usage, tools, timings: an object that the `UsageCollector` reads.
 * - detail: an object, a list or a string that is passed to `UsageCollector.readDetail`.
 * - error: an error, unless it is null.
 * - text: text that the model generated.
 * - result: the requested result, which is not text.
 * - echo: a value that is ignored, but is often long and repeated in several events.
 * - a `Word` or `SearchCount`: a string.
 * - a shape: an object of that shape, or a list of them.
 */
export type Part =
  ReportPart | 'detail' | 'error' | 'text' | 'result' | 'echo' | Word | SearchCount | ResponseShape;
/** The searches that a document reports. */
export type Searches = { webSearches: number; fileSearches: number };
/** Receives a string that may indicate a search, and updates the document's counts. */
export type SearchCount = (word: string | undefined, searches: Searches) => void;
/**
 * The short strings that are kept. `model` and `tier` determine the price. `finish` is the finish reason, which comes
 * with the last output.
 */
export type Word = 'id' | 'status' | 'type' | 'model' | 'tier' | 'finish';

/** The members of an object that are read. All others are skipped. */
export type ResponseShape = {
  readonly keys: JsonKeyTable;
  /** The role of each key, in the same order. */
  readonly parts: readonly Part[];
  /** Whether unlisted members count as generated text. */
  readonly isText: boolean;
  /** A simpler shape that finds the usage in nearly all responses. It is tried first, because it is cheaper. */
  readonly usual?: ResponseShape;
  /** Whether the response may be a JSON list of such objects, which is a stream without server-sent events. */
  readonly mayBeList?: boolean;
};

/** Creates the shape of an object. `others` specifies whether unlisted members are skipped or counted as text. */
export function shapeOf(
  members: Readonly<Record<string, Part>>,
  others: 'others' | 'text' = 'others',
): ResponseShape {
  return {
    keys: new JsonKeyTable(Object.keys(members)),
    parts: Object.values(members),
    isText: others === 'text',
  };
}

/** The short string fields found in a document. */
export type Words = { readonly [Each in Word]: string | undefined };

/** Creates an empty `Words` to be filled in place. Copying it for each field would cost microseconds per response. */
export function createWords(): { -readonly [Each in Word]: Words[Each] } {
  return {
    id: undefined,
    status: undefined,
    type: undefined,
    model: undefined,
    tier: undefined,
    finish: undefined,
  };
}

/** The fields found in a complete document. */
export type ResponseFields = Readonly<Searches> & {
  readonly words: Words;
  readonly hasError: boolean;
  /** Whether the document has a text or result member, whatever its content. */
  readonly hasResult: boolean;
  /** The size of all the model's text, with escapes as written. */
  readonly textBytes: number;
  /** The offsets of the longest string of that text. They are equal if there is none. */
  readonly longestStart: number;
  readonly longestEnd: number;
};

/** Reads a whole document. If it is not a complete JSON object, reports nothing and returns undefined. */
export function readResponseFields(
  scan: JsonScan,
  shape: ResponseShape,
  report: UsageCollector,
  echoes?: Echoes,
): ResponseFields | undefined {
  const reading = new Reading(scan, report, echoes);
  return reading.readWhole(shape) ? reading : undefined;
}

class Reading implements ResponseFields, JsonVisitor {
  readonly words = createWords();
  hasError = false;
  hasResult = false;
  textBytes = 0;
  longestStart = 0;
  longestEnd = 0;
  webSearches = 0;
  fileSearches = 0;
  private readonly scan: JsonScan;
  private readonly report: UsageCollector;
  private readonly echoes: Echoes | undefined;
  /** The last commit function for each part. They run once the document is complete. */
  private readonly accepts: { [Each in ReportPart]?: () => void } = {};
  /** The commit functions for details. Most documents have none. */
  private details: (() => void)[] | undefined = undefined;

  constructor(scan: JsonScan, report: UsageCollector, echoes: Echoes | undefined) {
    this.scan = scan;
    this.report = report;
    this.echoes = echoes;
  }

  readWhole(shape: ResponseShape): boolean {
    this.readObject(shape);
    if (!this.scan.atEnd()) return false;
    this.accepts.usage?.();
    this.accepts.tools?.();
    this.accepts.timings?.();
    if (this.details !== undefined) for (const accept of this.details) accept();
    return true;
  }

  string(start: number, end: number): void {
    this.textBytes += end - start;
    if (end - start <= this.longestEnd - this.longestStart) return;
    this.longestStart = start;
    this.longestEnd = end;
  }

  key(): void {}
  open(): void {}
  close(): void {}

  private readObject({ keys, parts, isText }: ResponseShape): void {
    const { scan } = this;
    scan.enterObject();
    while (scan.nextKey()) {
      const index = scan.keyIn(keys);
      const part = index < 0 ? undefined : parts[index];
      if (part === 'detail') this.readDetail(keys.names[index] ?? '');
      else if (part !== undefined) this.readPart(part);
      else if (isText) scan.walk(this);
      else scan.skip();
    }
  }

  private skipEcho(): void {
    const { scan } = this;
    if (this.echoes !== undefined && isContainerOrString(scan.peek())) this.echoes.skip(scan);
    else scan.skip();
  }

  private readPart(part: Exclude<Part, 'detail'>): void {
    const { scan } = this;
    if (isReport(part)) {
      this.readReport(part);
      return;
    }
    this.hasResult ||= isResult(part) && isContainerOrString(scan.peek());
    if (part === 'text') scan.walk(this);
    else if (typeof part === 'object') this.readShape(part);
    else if (typeof part === 'function') part(scan.readString(MAX_WORD_BYTES), this);
    else if (part === 'result') scan.skip();
    else if (part === 'echo') this.skipEcho();
    else if (part === 'error') {
      this.hasError ||= isContainerOrString(scan.peek());
      scan.skip();
    } else this.words[part] = scan.readString(maxBytesOf(part));
  }

  private readReport(part: ReportPart): void {
    const { scan } = this;
    const from = scan.pos;
    const accept = this.report.read(scan, part);
    if (accept !== undefined && scan.pos - from <= MAX_USAGE_BYTES) this.accepts[part] = accept;
  }

  private readDetail(key: string): void {
    const { scan, report } = this;
    if (report.readDetail === undefined || !isContainerOrString(scan.peek())) {
      scan.skip();
      return;
    }
    const from = scan.pos;
    const read = report.readDetail(scan, key);
    const accept = scan.pos - from > MAX_USAGE_BYTES ? report.skipDetail?.(key) : read;
    if (accept === undefined) return;
    this.details ??= [];
    this.details.push(accept);
  }

  private readShape(shape: ResponseShape): void {
    const { scan } = this;
    if (scan.peek() !== OPEN_ARRAY) {
      this.readItem(shape);
      return;
    }
    scan.enterArray();
    while (scan.nextItem()) this.readItem(shape);
  }

  private readItem(shape: ResponseShape): void {
    if (this.scan.peek() === OPEN_OBJECT) this.readObject(shape);
    else this.scan.walk(shape.isText ? this : undefined);
  }
}

/** Whether a response or event reports that the call failed. */
export function hasFailed({ words, hasError }: Pick<ResponseFields, 'words' | 'hasError'>): boolean {
  return hasError || words.status === 'failed' || words.type === 'error';
}

/** Whether the `UsageCollector` reads this part. */
export function isReport(part: Part | undefined): part is ReportPart {
  return part === 'usage' || part === 'tools' || part === 'timings';
}

/** Whether this part contains text or a result. */
export function isResult(part: Part | undefined): boolean {
  return part === 'text' || part === 'result' || (typeof part === 'object' && part.isText);
}

/** Whether a value with this first byte is an object, a list or a string. */
export function isContainerOrString(first: number): boolean {
  return first === OPEN_OBJECT || first === OPEN_ARRAY || first === QUOTE;
}

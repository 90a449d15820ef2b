// Where in an answer, or in an event of one, the few things stand that matter here.

import { KeyTable } from '../json/json-keys.ts';
import type { JsonScan, JsonVisitor } from '../json/json-scan.ts';
import type { ReportPart, UsageReport } from '../usage-report.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;

/** A longer usage object is not read. */
export const MAX_USAGE_BYTES = 65_536;
/** Longer words are not kept. */
export const MAX_WORD_BYTES = 256;

/**
 * What a member is.
 * - usage, tools: an object for the report. - error: an error, unless it is null. - text: what the model wrote.
 * - result: what was asked for, and no text. - a word, a count: a string. - a shape: an object of that shape, or a list.
 */
export type Part = ReportPart | 'error' | 'text' | 'result' | Word | SearchCount | AnswerShape;
/** The searches that a document tells of. */
export type Searches = { webSearches: number; fileSearches: number };
/** A string that tells of searches: adds them to those of the document. */
export type SearchCount = (word: string | undefined, searches: Searches) => void;
/** Who served the call (`model`) and how (`tier`) decides its price. `finish`: why it ended, which is said with its last words. */
export type Word = 'id' | 'status' | 'type' | 'model' | 'tier' | 'finish';

/** The members of an object that matter; all others are passed over. */
export type AnswerShape = {
  readonly keys: KeyTable;
  /** In the order of the keys. */
  readonly parts: readonly Part[];
  /** What the members hold that are not named is text of the model. */
  readonly isText: boolean;
  /** Where nearly all answers have their usage: read first, since it costs less. */
  readonly usual?: AnswerShape;
  /** A whole answer may be a list of such objects: a stream that is no event stream. */
  readonly mayBeList?: boolean;
};

/** An object with these members. Among others, or among text of the model. */
export function shapeOf(
  members: Readonly<Record<string, Part>>,
  others: 'others' | 'text' = 'others',
): AnswerShape {
  return {
    keys: new KeyTable(Object.keys(members)),
    parts: Object.values(members),
    isText: others === 'text',
  };
}

/** The words that a document has. */
export type Words = { readonly [Each in Word]: string | undefined };

/** None yet; each is set as it is read, since every answer has some and a copy for each takes microseconds. */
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

/** What a whole document says. */
export type Found = Readonly<Searches> & {
  readonly words: Words;
  readonly hasError: boolean;
  /** There was a member for text or for a result, whatever is in it. */
  readonly hasResult: boolean;
  /** Of all strings that are text of the model, escapes as written. */
  readonly textBytes: number;
};

/** Reads a document at once. Undefined, and nothing is reported, when it is not a whole JSON object. */
export function readAnswer(scan: JsonScan, shape: AnswerShape, report: UsageReport): Found | undefined {
  const reading = new Reading(scan, report);
  return reading.readWhole(shape) ? reading : undefined;
}

class Reading implements Found, JsonVisitor {
  readonly words = createWords();
  hasError = false;
  hasResult = false;
  textBytes = 0;
  webSearches = 0;
  fileSearches = 0;
  private readonly scan: JsonScan;
  private readonly report: UsageReport;
  /** The last of each part, which counts once the document is whole. */
  private readonly accepts: { [Each in ReportPart]?: () => void } = {};

  constructor(scan: JsonScan, report: UsageReport) {
    this.scan = scan;
    this.report = report;
  }

  readWhole(shape: AnswerShape): boolean {
    this.readObject(shape);
    if (!this.scan.atEnd()) return false;
    this.accepts.usage?.();
    this.accepts.tools?.();
    return true;
  }

  string(start: number, end: number): void {
    this.textBytes += end - start;
  }

  key(): void {}
  open(): void {}
  close(): void {}

  private readObject({ keys, parts, isText }: AnswerShape): void {
    const { scan } = this;
    scan.enterObject();
    while (scan.nextKey()) {
      const index = scan.keyIn(keys);
      const part = index < 0 ? undefined : parts[index];
      if (part !== undefined) this.readPart(part);
      else if (isText) scan.walk(this);
      else scan.skip();
    }
  }

  private readPart(part: Part): void {
    const { scan } = this;
    if (isReport(part)) {
      this.readReport(part);
      return;
    }
    this.hasResult ||= isResult(part) && isSomething(scan.peek());
    if (part === 'text') scan.walk(this);
    else if (typeof part === 'object') this.readShape(part);
    else if (typeof part === 'function') part(scan.readString(MAX_WORD_BYTES), this);
    else if (part === 'result') scan.skip();
    else if (part === 'error') {
      this.hasError ||= isSomething(scan.peek());
      scan.skip();
    } else this.words[part] = scan.readString(MAX_WORD_BYTES);
  }

  private readReport(part: ReportPart): void {
    const { scan } = this;
    const from = scan.pos;
    const accept = this.report.read(scan, part);
    if (accept !== undefined && scan.pos - from <= MAX_USAGE_BYTES) this.accepts[part] = accept;
  }

  private readShape(shape: AnswerShape): void {
    const { scan } = this;
    if (scan.peek() !== OPEN_ARRAY) {
      this.readItem(shape);
      return;
    }
    scan.enterArray();
    while (scan.nextItem()) this.readItem(shape);
  }

  private readItem(shape: AnswerShape): void {
    if (this.scan.peek() === OPEN_OBJECT) this.readObject(shape);
    else this.scan.walk(shape.isText ? this : undefined);
  }
}

/** True where an answer, or an event of one, says that the call failed. */
export function hasFailed({ words, hasError }: Pick<Found, 'words' | 'hasError'>): boolean {
  return hasError || words.status === 'failed' || words.type === 'error';
}

/** True for what the report reads. */
export function isReport(part: Part | undefined): part is ReportPart {
  return part === 'usage' || part === 'tools';
}

/** True for what holds text or a result. */
export function isResult(part: Part | undefined): boolean {
  return part === 'text' || part === 'result' || (typeof part === 'object' && part.isText);
}

/** By the first byte of a value: false for null, numbers and truth values. */
export function isSomething(first: number): boolean {
  return first === OPEN_OBJECT || first === OPEN_ARRAY || first === QUOTE;
}

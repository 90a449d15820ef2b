// Recognizes stream events that contain only text. Nearly all events do, so they are counted without being parsed.
//
// A pattern covers every byte of such an event: each key is listed, and no value but the text has an escape or members.
// An event with anything else, such as a tool call, usage or an error, therefore cannot match, and is read in full. V8
// also compiles patterns to machine code on their second use, whereas other code stays unoptimized in a sidecar with
// few calls.

import { leastTokensOf } from './least-tokens.ts';

const UNESCAPED = String.raw`[^"\\\0-\x1f]*`;

/** The pattern for the text of an event: a non-empty JSON string. */
export const TEXT = String.raw`"(?!")(${UNESCAPED}(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})${UNESCAPED})*)"`;

/**
 * Builds the pattern for a metadata field. Its key must match `keys`, and its value must be a word, a number, null or
 * `[]`.
 */
export function label(keys: string): string {
  return String.raw`"(?:${keys})":(?:"${UNESCAPED}"|null|0|[1-9]\d*|\[\])`;
}

/** Builds the pattern for an object that contains `member` once, surrounded by any number of metadata fields. */
export function objectWith(member: string, labels: string): string {
  return String.raw`\{(?:${labels},)*${member}(?:,${labels})*\}`;
}

/**
 * The part of the stream's last text event that precedes the text. Comparing this prefix with the next event is cheaper
 * than a regex match.
 */
export type LastHead = { text?: string | undefined };

/** The text events of one API. */
export class TextEvents {
  /** The offset after the last event that `count` counted. */
  end = 0;
  /** The lower bound of the tokens in the events that `count` counted. */
  leastTokens = 0;
  private readonly headPattern: RegExp | undefined;
  private readonly pattern: RegExp;

  /**
   * `data` is the pattern for an event's JSON. It must contain `TEXT` exactly once, outside any group. Set
   * `repeatsHead` if the events of a stream usually have an identical prefix before their text.
   */
  constructor(data: string, { repeatsHead = false } = {}) {
    const event = String.raw`(?:event: [\w.]+\n)?data: ${data} *\n\n`;
    const headLength = repeatsHead ? event.indexOf(TEXT) : 0;
    this.headPattern = repeatsHead ? new RegExp(`${event.slice(0, headLength)}(?=")`, 'y') : undefined;
    this.pattern = new RegExp(event.slice(headLength), 'y');
  }

  /**
   * Returns the total text size of the complete text events that follow `start`. Escapes are counted as written.
   * `piece` is latin1.
   */
  count(piece: string, start: number, last: LastHead = {}): number {
    const pattern = this.pattern;
    let textBytes = 0;
    this.end = start;
    this.leastTokens = 0;
    while (this.end < piece.length) {
      const from = this.headEnd(piece, last);
      if (from < 0) break;
      pattern.lastIndex = from;
      const text = pattern.exec(piece)?.[1];
      if (text === undefined) break;
      textBytes += text.length;
      this.leastTokens += leastTokensOf(text);
      this.end = pattern.lastIndex;
    }
    return textBytes;
  }

  /**
   * Returns the offset at which to start matching `pattern` in the next event, which begins at `end`. Returns -1 if
   * that event is not a text event.
   */
  private headEnd(piece: string, last: LastHead): number {
    const headPattern = this.headPattern;
    const end = this.end;
    const head = last.text;
    if (headPattern === undefined) return end;
    if (head !== undefined && piece.slice(end, end + head.length) === head) return end + head.length;
    headPattern.lastIndex = end;
    last.text = headPattern.exec(piece)?.[0];
    return last.text === undefined ? -1 : headPattern.lastIndex;
  }
}

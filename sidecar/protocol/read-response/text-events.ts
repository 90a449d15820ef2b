// Recognizes stream events that contain only text. Nearly all events do, so they are counted without being parsed.
//
// A pattern covers every byte of such an event: each key is listed, and no value but the text has an escape or members.
// An event with anything else, such as a tool call, usage or an error, therefore cannot match, and is read in full. V8
// also compiles patterns to machine code on their second use, whereas other code stays unoptimized in a sidecar with
// few calls.

const UNESCAPED = String.raw`[^"\\\0-\x1f]*`;

/** The pattern for the text of an event: a non-empty JSON string. */
export const TEXT = String.raw`"(?!")(${UNESCAPED}(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})${UNESCAPED})*)"`;

/** The pattern for a metadata field whose key matches `keys`, with a trivial value: a word, a number, null or `[]`. */
export function label(keys: string): string {
  return String.raw`"(?:${keys})":(?:"${UNESCAPED}"|null|0|[1-9]\d*|\[\])`;
}

/** The pattern of an object with this member once, and any number of metadata fields around it. */
export function objectWith(member: string, labels: string): string {
  return String.raw`\{(?:${labels},)*${member}(?:,${labels})*\}`;
}

/**
 * The prefix of a stream's last text event, up to its text. Comparing it with the next event is cheaper than a regex
 * match.
 */
export type LastHead = { text?: string | undefined };

/** The text events of one API. */
export class TextEvents {
  /** After `count`, the offset after the last event that it counted. */
  end = 0;
  private readonly headPattern: RegExp | undefined;
  private readonly pattern: RegExp;

  /**
   * `data` is the pattern of an event's JSON, with `TEXT` in it once and outside any group. With `repeatsHead`, the
   * events of a stream are usually the same up to their text.
   */
  constructor(data: string, { repeatsHead = false } = {}) {
    const event = String.raw`(?:event: [\w.]+\n)?data: ${data} *\n\n`;
    const headLength = repeatsHead ? event.indexOf(TEXT) : 0;
    this.headPattern = repeatsHead ? new RegExp(`${event.slice(0, headLength)}(?=")`, 'y') : undefined;
    this.pattern = new RegExp(event.slice(headLength), 'y');
  }

  /** The size of the text, with escapes as written, in the complete text events that follow `start`. `piece` is latin1. */
  count(piece: string, start: number, last: LastHead = {}): number {
    const pattern = this.pattern;
    let textBytes = 0;
    this.end = start;
    while (this.end < piece.length) {
      const from = this.headEnd(piece, last);
      if (from < 0) break;
      pattern.lastIndex = from;
      const text = pattern.exec(piece)?.[1];
      if (text === undefined) break;
      textBytes += text.length;
      this.end = pattern.lastIndex;
    }
    return textBytes;
  }

  /** The offset from which `pattern` must match in the event at `end`; -1 if it is not a text event. */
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

// Splits an MCP response body into messages, so that they can be edited. A message is the whole body, or the data of
// one event.

/** Edits a message or batch, which may be any bytes. Returns the same buffer to leave it unchanged. */
export type MessageEdit = (message: Buffer) => Buffer;

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const DATA_LINE = /^((?:\xef\xbb\xbf)?data: ?)(.*)(\r\n|\r|\n|$)/gm;

/**
 * Buffers one message until it is complete; a message over `maxBytes` passes unparsed. Unedited bytes are passed on
 * unchanged, however they were split into chunks. Unlike `SseEvents` it keeps all fields of an event, because clients
 * resume by its id.
 */
export class MessageStream {
  readonly #isEvents: boolean;
  readonly #edit: MessageEdit;
  readonly #maxBytes: number;
  #held: Buffer[] = [];
  /** The size of the current message so far, buffered or not. */
  #bytes = 0;
  #previous = LINE_FEED;

  constructor(form: 'json' | 'events', edit: MessageEdit, maxBytes: number) {
    this.#isEvents = form === 'events';
    this.#edit = edit;
    this.#maxBytes = maxBytes;
  }

  /** Returns what can be sent on; it may be empty. */
  push(chunk: Buffer): Buffer {
    const out: Buffer[] = [];
    let from = 0;
    for (let at = 0; this.#isEvents && at < chunk.length; at++) {
      if (!this.#endsEvent(chunk[at] ?? 0, this.#bytes === 0 && at === from)) continue;
      this.#hold(chunk.subarray(from, at + 1));
      out.push(this.flush());
      from = at + 1;
    }
    this.#hold(chunk.subarray(from));
    return Buffer.concat(this.#bytes > this.#maxBytes ? [...out, ...this.#held.splice(0)] : out);
  }

  /** Returns the buffered bytes as a complete message. Call this at the end of the body. */
  flush(): Buffer {
    const whole = Buffer.concat(this.#held);
    const isUnread = this.#bytes > this.#maxBytes;
    this.#held = [];
    this.#bytes = 0;
    if (isUnread) return whole;
    return this.#isEvents ? editEvent(whole, this.#edit) : this.#edit(whole);
  }

  #hold(piece: Buffer): void {
    if (piece.length > 0) this.#held.push(piece);
    this.#bytes += piece.length;
  }

  #endsEvent(byte: number, isFirst: boolean): boolean {
    const previous = this.#previous;
    this.#previous = byte;
    // An event ends at the CR of its empty line. Clients wait for the following LF, so that is not buffered.
    if (byte === LINE_FEED) return previous === LINE_FEED || isFirst;
    return byte === CARRIAGE_RETURN && (previous === LINE_FEED || previous === CARRIAGE_RETURN);
  }
}

function editEvent(event: Buffer, edit: MessageEdit): Buffer {
  const text = event.toString('latin1');
  const lines = Array.from(text.matchAll(DATA_LINE), ([, , value]) => value);
  if (lines.length === 0) return event;
  const data = Buffer.from(lines.join('\n'), 'latin1');
  const edited = edit(data);
  if (edited === data) return event;
  // A line break in JSON is white space, so the first line of data can take all of it.
  const values = [edited.toString('latin1').replaceAll('\n', ' ')];
  return Buffer.from(
    text.replace(DATA_LINE, (_, field: string, __, end: string) => field + (values.pop() ?? '') + end),
    'latin1',
  );
}

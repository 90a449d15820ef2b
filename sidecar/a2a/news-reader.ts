// Reads the news about tasks from the response of an agent while it passes.

import { fieldValue } from '../http1/fields.ts';
import type { ResponseHead } from '../http1/head.ts';
import { KeySearch } from '../protocol/json/key-search.ts';
import { SseEvents } from '../protocol/read-answer/sse-events.ts';
import { MAX_RESULT_BYTES } from '../tasks/buffered-response.ts';
import { type A2aNews, readNews } from './answer.ts';

/** Most events of a long stream are pieces of an artifact. They have none of these keys, and are not parsed. */
const TELLING = ['state', 'error', 'messageId', 'message_id'].map((key) => new KeySearch(key));

/** A message above MAX_RESULT_BYTES says nothing. */
export class NewsReader {
  readonly #seen: (news: A2aNews) => void;
  /** Undefined if the whole body is one message. */
  readonly #events: SseEvents | undefined;
  /** The body so far, or the data of a long event. */
  #pieces: Buffer[] = [];
  #bytes = 0;

  constructor({ fields }: ResponseHead, seen: (news: A2aNews) => void) {
    const isEvents = /^text\/event-stream/i.test(fieldValue(fields, 'content-type') ?? '');
    this.#seen = seen;
    // A piece of an event may be overwritten after the call.
    this.#events = isEvents ? new SseEvents((piece) => this.#keep(Buffer.from(piece))) : undefined;
  }

  push(data: Buffer): void {
    const events = this.#events;
    if (events === undefined) this.#keep(data);
    else for (events.push(data); events.next(); ) this.#readEvent(events);
  }

  end(data: Buffer): void {
    this.push(data);
    if (this.#events === undefined) this.#readKept();
    else if (this.#events.flush()) this.#readEvent(this.#events);
  }

  #keep(piece: Buffer): void {
    this.#bytes += piece.length;
    if (this.#bytes > MAX_RESULT_BYTES) this.#pieces = [];
    else this.#pieces.push(piece);
  }

  #readEvent({ isLong, bytes, start, end }: SseEvents): void {
    if (isLong) this.#readKept();
    else this.#read(bytes, start, end);
  }

  #readKept(): void {
    const message = Buffer.concat(this.#pieces.splice(0));
    this.#bytes = 0;
    this.#read(message, 0, message.length);
  }

  #read(bytes: Buffer, start: number, end: number): void {
    if (!TELLING.some((key) => key.find(bytes, start, end) >= 0)) return;
    const news = readNews(bytes.subarray(start, end));
    if (news !== undefined) this.#seen(news);
  }
}

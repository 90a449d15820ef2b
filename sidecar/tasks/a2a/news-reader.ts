// Reads the news about tasks from the response of an agent while it passes.

import { fieldValue } from '../../http1/fields.ts';
import type { ResponseHead } from '../../http1/head.ts';
import { type A2aNews, readNews } from '../../protocol/a2a/answer.ts';
import { MessageStream } from '../../protocol/mcp/message-stream.ts';
import { MAX_RESULT_BYTES } from '../buffered-response.ts';

/** Most events of a long stream are pieces of an artifact. They are not parsed. */
const TELLING = ['"state"', '"error"', '"messageId"', '"message_id"'].map((key) => Buffer.from(key));

/** A message above MAX_RESULT_BYTES says nothing. */
export class NewsReader {
  readonly #messages: MessageStream;

  constructor({ fields }: ResponseHead, seen: (news: A2aNews) => void) {
    const isEvents = /^text\/event-stream/i.test(fieldValue(fields, 'content-type') ?? '');
    const read = (message: Buffer): Buffer => {
      const news = TELLING.some((key) => message.includes(key)) ? readNews(message) : undefined;
      if (news !== undefined) seen(news);
      return message;
    };
    this.#messages = new MessageStream(isEvents ? 'events' : 'json', read, MAX_RESULT_BYTES);
  }

  push(data: Buffer): void {
    this.#messages.push(data);
  }

  end(data: Buffer): void {
    this.#messages.push(data);
    this.#messages.flush();
  }
}

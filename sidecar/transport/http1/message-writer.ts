// Writes one HTTP message. System calls are the most expensive part of a call, so the head, framing and data are sent
// in a single write.

import type { Socket } from 'node:net';
import { type Fields, toFieldLines } from './fields.ts';
import { latin1Of } from './latin1.ts';
import { writeInBatch, writeParts } from './write-batch.ts';

/** Up to this size, copying into one string is cheaper than writing several parts. */
const MAX_COPIED_BYTES = 8 * 1_024;

export class MessageWriter {
  readonly #socket: Socket;
  readonly #isChunked: boolean;
  #unsentHead: string;

  /** `head` must end with the empty line, and is sent with the first write. */
  constructor(socket: Socket, head: string, isChunked: boolean) {
    this.#socket = socket;
    this.#unsentHead = head;
    this.#isChunked = isChunked;
  }

  /** Writes a piece of the body; an empty one sends only the head. */
  write(data: Buffer): void {
    if (data.length > 0 || this.#unsentHead !== '') this.#send(data, '', undefined);
  }

  /**
   * Writes the last piece. Only a chunked body has trailers. `written` is called later, when all bytes are flushed to
   * the OS or the write failed.
   */
  end(data: Buffer, trailers: Fields, written?: () => void): void {
    this.#send(data, this.#isChunked ? `0\r\n${toFieldLines(trailers)}\r\n` : '', written);
  }

  #send(data: Buffer, ending: string, written: (() => void) | undefined): void {
    const socket = this.#socket;
    const isChunk = this.#isChunked && data.length > 0;
    const before = isChunk ? `${this.#unsentHead}${data.length.toString(16)}\r\n` : this.#unsentHead;
    const after = isChunk ? `\r\n${ending}` : ending;
    this.#unsentHead = '';
    if (data.length <= MAX_COPIED_BYTES) {
      writeInBatch(socket, before + latin1Of(data) + after, written);
      return;
    }
    writeParts(socket, [Buffer.from(before, 'latin1'), data, Buffer.from(after, 'latin1')], written);
  }
}

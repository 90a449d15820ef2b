// Decodes a large answer off the event loop, piece by piece.

import { finished, type Transform } from 'node:stream';
import { maxAnswerBytes } from '../content-encoding.ts';

/** With more encoded bytes queued than this, the decoder applies backpressure. */
const MAX_WAITING_BYTES = 1_048_576;

/** Decodes one answer. Invalid data, or growth beyond `maxAnswerBytes`, ends decoding early. */
export class AnswerDecoder {
  /** Decoding ended early. */
  isBroken = false;
  private readonly stream: Transform;
  private encodedBytes = 0;
  private decodedBytes = 0;
  private waitingBytes = 0;
  private isOver = false;
  private isEnding = false;
  private waiting: (() => void)[] = [];

  /** `read` receives the decoded bytes in order. */
  constructor(stream: Transform, read: (decoded: Buffer) => void) {
    this.stream = stream;
    stream.on('data', (decoded: Buffer) => {
      this.decodedBytes += decoded.length;
      if (this.decodedBytes > maxAnswerBytes(this.encodedBytes)) stream.destroy();
      else read(decoded);
    });
    finished(stream, (error) => {
      this.isBroken = error !== undefined && error !== null;
      this.isOver = true;
      this.wake();
    });
  }

  /** True if the queued bytes should be decoded before more are written. */
  get isBehind(): boolean {
    return this.waitingBytes > MAX_WAITING_BYTES && !this.isOver;
  }

  /** Copies the bytes, so the caller keeps its buffer. */
  write(bytes: Buffer): void {
    if (this.stream.destroyed) return;
    this.encodedBytes += bytes.length;
    this.waitingBytes += bytes.length;
    this.stream.write(Buffer.from(bytes), () => {
      this.waitingBytes -= bytes.length;
      if (this.waitingBytes === 0 && !this.isEnding) this.wake();
    });
  }

  end(): void {
    this.isEnding = true;
    this.stream.end();
  }

  /** Calls `done` once, when all written bytes are decoded. After `end`, waits until all output has been read. */
  whenRead(done: () => void): void {
    if (this.isOver || (this.waitingBytes === 0 && !this.isEnding)) done();
    else this.waiting.push(done);
  }

  private wake(): void {
    const { waiting } = this;
    this.waiting = [];
    for (const done of waiting) done();
  }
}

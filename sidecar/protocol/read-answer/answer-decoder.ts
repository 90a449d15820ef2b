// Decodes a large answer off the event loop, piece by piece.

import { finished, type Transform } from 'node:stream';
import { maxAnswerBytes } from '../content-encoding.ts';

/** So many encoded bytes may wait before the answer should come more slowly. */
const MAX_WAITING_BYTES = 1_048_576;

/** One answer. What cannot be decoded, or grows beyond `maxAnswerBytes`, ends it early. */
export class AnswerDecoder {
  /** It ended early. */
  isBroken = false;
  private readonly stream: Transform;
  private encodedBytes = 0;
  private decodedBytes = 0;
  private waitingBytes = 0;
  private isOver = false;
  private isEnding = false;
  private waiting: (() => void)[] = [];

  /** `read` is given the decoded bytes in their order. */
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

  /** True when what waits should be decoded before more comes. */
  get isBehind(): boolean {
    return this.waitingBytes > MAX_WAITING_BYTES && !this.isOver;
  }

  /** The bytes stay the caller's. */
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

  /** Calls `done` once, when all that was written is decoded; behind `end`, when all of it was read. */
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

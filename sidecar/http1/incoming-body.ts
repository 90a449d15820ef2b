// The body of a request: what has come of it waits here until it is taken, and its caller is read only while there is room.

import { atOnce, type Steps } from '../../runtime/slices.ts';
import { countBuffer } from '../../runtime/spent-buffers.ts';
import { NO_BYTES } from './body-piece.ts';
import type { RequestHead } from './head.ts';

/** So much is read of a caller before anybody asks for it. */
export const READ_AHEAD_BYTES = 64 * 1_024;

/** Pieces that are joined at once: a body in pieces of one byte takes no more memory than its bytes. */
const MAX_PIECES = 1_024;
/** So many bytes in them need no joining, which would keep others waiting. */
const MAX_JOINED_BYTES = 1_024 * 1_024;

/** The connection of a body. */
export interface BodySource {
  /** Sends 100 Continue (RFC 9110, 10.1.1). */
  askForBody(): void;
  /** `isFull` may have changed. */
  adjustFlow(): void;
}

export class IncomingBody {
  readonly framing: RequestHead['framing'];
  readonly #source: BodySource;
  #pieces: Buffer[] = [];
  /** The first so many pieces were joined before. */
  #joined = 0;
  #waitingBytes = 0;
  #roomBytes = READ_AHEAD_BYTES;
  #isComplete = false;
  #isWithheld: boolean;
  #watcher: (() => void) | undefined;

  constructor({ framing, expectation }: Pick<RequestHead, 'framing' | 'expectation'>, source: BodySource) {
    this.framing = framing;
    this.#source = source;
    this.#isWithheld = expectation !== undefined;
  }

  /** Bytes that have come and were not taken. */
  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /** Its last byte has come. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Its caller waits to be asked for it. */
  get isWithheld(): boolean {
    return this.#isWithheld;
  }

  /** No more is to be read until something is taken. */
  get isFull(): boolean {
    return !this.#isComplete && this.#waitingBytes > this.#roomBytes;
  }

  /**
   * Asks for the body, and reads until more than `roomBytes` wait. Calls `watcher`, in place of any other, now and whenever more has
   * come. Of a caller that leaves, only the response is notified.
   */
  watch(watcher: () => void, roomBytes = READ_AHEAD_BYTES): void {
    if (this.#isWithheld) this.#source.askForBody();
    this.#isWithheld = false;
    this.#watcher = watcher;
    this.#roomBytes = roomBytes;
    this.#source.adjustFlow();
    watcher();
  }

  /** What waits stays for the next watcher. */
  unwatch(): void {
    this.#watcher = undefined;
  }

  /** The first piece that waits, which stays; empty where there is none. */
  peek(): Buffer {
    return this.#pieces[0] ?? NO_BYTES;
  }

  /** All that waits, as one piece; it may be empty. */
  take(): Buffer {
    return atOnce(this.takeInSteps());
  }

  /** The same, taken with the first step and joined in the others. */
  *takeInSteps(): Steps<Buffer> {
    const length = this.#waitingBytes;
    const pieces = this.#pieces;
    this.#pieces = [];
    this.#joined = 0;
    this.#waitingBytes = 0;
    this.#source.adjustFlow();
    if (pieces.length <= 1) return pieces[0] ?? NO_BYTES;
    const whole = Buffer.allocUnsafe(length);
    let at = 0;
    for (const piece of pieces) {
      at += piece.copy(whole, at);
      yield;
    }
    return whole;
  }

  /** For its connection: these bytes have come. */
  push(data: Buffer, isLast: boolean): void {
    countBuffer(data, this.#waitingBytes);
    // A few bytes between much framing would keep all that was read with them.
    const isSparse = !isLast && 2 * data.length < data.buffer.byteLength;
    if (data.length > 0) this.#pieces.push(isSparse ? Buffer.from(data) : data);
    if (this.#pieces.length - this.#joined >= MAX_PIECES) this.#joinSmallPieces();
    this.#waitingBytes += data.length;
    this.#isComplete = isLast;
    this.#watcher?.();
  }

  #joinSmallPieces(): void {
    const latest = this.#pieces.splice(this.#joined);
    const bytes = latest.reduce((sum, { length }) => sum + length, 0);
    this.#joined = this.#pieces.push(...(bytes < MAX_JOINED_BYTES ? [Buffer.concat(latest)] : latest));
  }
}

// Buffers a request body until it is consumed, and applies backpressure to the client when the buffer is full.

import { runToCompletion, type Steps } from '../../../lib/runtime/slices.ts';
import { countBuffer } from '../../../lib/runtime/spent-buffers.ts';
import { NO_BYTES } from './body-piece.ts';
import type { RequestHead } from './head.ts';

/** How many bytes may be read ahead from a client before a consumer asks for the body. */
export const READ_AHEAD_BYTES = 64 * 1_024;

/**
 * Buffered pieces are joined once there are this many. Otherwise a body sent in one-byte pieces would use more memory
 * than its size.
 */
const MAX_PIECES = 1_024;
/** Pieces are not joined once they total this many bytes, because that would block other calls. */
const MAX_JOINED_BYTES = 1_024 * 1_024;

/** The connection that delivers a body. */
export interface BodySource {
  /** Sends 100 Continue (RFC 9110, 10.1.1). */
  sendContinue(): void;
  /** Called when `isFull` may have changed. */
  adjustFlow(): void;
}

/** Decides when a body may be read into memory. */
export interface BodyGate {
  /**
   * Calls `granted` once this many bytes may be read, synchronously if possible. If the reservation fails, it ends the
   * request instead.
   */
  reserve(bytes: number, granted: () => void): void;
  /** Returns the buffer for a reserved body of this length. It is uninitialized. */
  allocate(length: number): Buffer;
  /** Called when the request no longer retains the body. */
  release(): void;
  /** Keeps the reservation until this work has ended, even if the request ends first. `work` must not reject. */
  during<T>(work: Promise<T>): Promise<T>;
}

const IN_MEMORY: BodySource = { sendContinue: () => undefined, adjustFlow: () => undefined };

export class IncomingBody {
  readonly framing: RequestHead['framing'];
  /**
   * Controls memory for watchers whose limit exceeds `READ_AHEAD_BYTES`. The gate is consulted before such a watcher
   * receives more than `READ_AHEAD_BYTES`, or receives the end of the body.
   */
  gate: BodyGate | undefined;
  /** Whether code outside the exchange keeps a reference to the body until the response ends. */
  isRetained = false;
  #mayTake: ((piece: Buffer) => boolean) | undefined;
  readonly #source: BodySource;
  #pieces: Buffer[] = [];
  /** The number of leading pieces that were already joined. */
  #joined = 0;
  /**
   * A preallocated buffer for the entire body. If set, the body accumulates in it, and only the first piece is listed.
   */
  #preallocated: Buffer | undefined;
  #hasTaken = false;
  #waitingBytes = 0;
  #roomBytes = READ_AHEAD_BYTES;
  #isComplete = false;
  #isWithheld: boolean;
  #watcher: (() => void) | undefined;
  #gateState: 'unasked' | 'asked' | 'passed' = 'passed';

  /** Wraps a body that is already in memory and remains there. */
  static of(bytes: Buffer): IncomingBody {
    const body = new IncomingBody({ framing: bytes.length, expectation: undefined }, IN_MEMORY);
    body.isRetained = true;
    body.push(bytes, true);
    return body;
  }

  constructor({ framing, expectation }: Pick<RequestHead, 'framing' | 'expectation'>, source: BodySource) {
    this.framing = framing;
    this.#source = source;
    this.#isWithheld = expectation !== undefined;
  }

  /** The number of bytes received but not yet consumed. */
  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /** Whether the last byte has arrived. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Whether the client is waiting for 100 Continue. */
  get isWithheld(): boolean {
    return this.#isWithheld;
  }

  /** Whether reading must pause until some bytes are consumed. */
  get isFull(): boolean {
    const roomBytes = this.#gateState === 'passed' ? this.#roomBytes : READ_AHEAD_BYTES;
    return !this.#isComplete && this.#waitingBytes > roomBytes;
  }

  /** The destination buffer for the next bytes, if known. Bytes that are read into it are not copied. */
  get room(): Buffer | undefined {
    return this.#isComplete ? undefined : this.#preallocated?.subarray(this.#waitingBytes);
  }

  /**
   * Requests the body, and reads until more than `roomBytes` are buffered. Calls `watcher` now and whenever more
   * arrives; it replaces any previous watcher. If the client disconnects, only the response is notified.
   */
  watch(watcher: () => void, roomBytes = READ_AHEAD_BYTES): void {
    if (this.#isWithheld) this.#source.sendContinue();
    this.#isWithheld = false;
    this.#watcher = watcher;
    this.#roomBytes = roomBytes;
    this.#gateState = 'unasked';
    if (this.gate !== undefined && roomBytes > READ_AHEAD_BYTES) this.#notify();
    else this.#pass();
  }

  /**
   * Whether this watcher would be notified of more bytes. That is the case if it is still registered and is not blocked
   * by the gate.
   */
  isFeeding(watcher: () => void): boolean {
    return watcher === this.#watcher && this.#gateState !== 'asked';
  }

  /** Removes the watcher. Buffered bytes stay for the next one. */
  unwatch(): void {
    this.#watcher = undefined;
  }

  /** Passes each piece to `mayTake` before it is taken. If that returns false, the consumer gets none of the waiting bytes. */
  screen(mayTake: (piece: Buffer) => boolean): void {
    this.#mayTake = mayTake;
  }

  /** Returns the first buffered piece without taking it; empty if there is none. */
  peek(): Buffer {
    return this.#pieces[0] ?? NO_BYTES;
  }

  /** Returns all buffered bytes without taking them. */
  peekAll(): readonly Buffer[] {
    return this.#preallocated === undefined
      ? [...this.#pieces]
      : [this.#preallocated.subarray(0, this.#waitingBytes)];
  }

  /** Takes all buffered bytes as one piece, which may be empty. */
  take(): Buffer {
    return runToCompletion(this.takeInSteps());
  }

  /** Like `take`, but in steps. The first step removes the pieces, and the later steps join them. */
  *takeInSteps(): Steps<Buffer> {
    const length = this.#waitingBytes;
    const pieces = this.#preallocated === undefined ? this.#pieces : [this.#preallocated.subarray(0, length)];
    this.#preallocated = undefined;
    this.#hasTaken = true;
    this.#pieces = [];
    this.#joined = 0;
    this.#waitingBytes = 0;
    this.#source.adjustFlow();
    if (this.#mayTake !== undefined && !pieces.every(this.#mayTake)) return NO_BYTES;
    if (pieces.length <= 1) return pieces[0] ?? NO_BYTES;
    const whole = Buffer.allocUnsafe(length);
    let at = 0;
    for (const piece of pieces) {
      at += piece.copy(whole, at);
      yield;
    }
    return whole;
  }

  /** Called by the connection with the bytes that have arrived. */
  push(data: Buffer, isLast: boolean): void {
    const whole = this.#preallocated;
    if (whole === undefined || data.buffer !== whole.buffer) {
      countBuffer(data, this.#waitingBytes);
      if (whole !== undefined) data.copy(whole, this.#waitingBytes);
    }
    if (whole === undefined || this.#waitingBytes === 0) this.#list(data, isLast);
    this.#waitingBytes += data.length;
    this.#isComplete = isLast;
    this.#notify();
  }

  #notify(): void {
    const watcher = this.#watcher;
    if (watcher === undefined || this.#gateState === 'asked') return;
    if (this.#gateState === 'unasked' && (this.#isComplete || this.isFull)) {
      this.#reserveAtGate(watcher);
      return;
    }
    watcher();
    // Reserve early, so that the rest is read in place. A client that declares a large body but sends little reserves
    // nothing.
    const isUnderWay = this.framing !== 'chunked' && this.#waitingBytes > READ_AHEAD_BYTES / 2;
    if (isUnderWay && this.#gateState === 'unasked' && watcher === this.#watcher)
      this.#reserveAtGate(watcher);
  }

  #reserveAtGate(watcher: () => void): void {
    const mostBytes = Math.min(this.#roomBytes, this.framing === 'chunked' ? Infinity : this.framing);
    this.#gateState = 'asked';
    this.gate?.reserve(this.#isComplete ? this.#waitingBytes : mostBytes, () => {
      if (watcher === this.#watcher) this.#pass();
    });
  }

  #pass(): void {
    this.#gateState = 'passed';
    if (!this.#isComplete && !this.#hasTaken) this.#preallocated ??= this.#preallocate();
    this.#source.adjustFlow();
    this.#notify();
  }

  /**
   * Allocates a single buffer for the whole body. This applies to large bodies that have a known length and may be
   * fully buffered. The buffer's pages use no memory until they are written.
   */
  #preallocate(): Buffer | undefined {
    const { framing } = this;
    if (framing === 'chunked' || framing <= READ_AHEAD_BYTES || framing > this.#roomBytes) return undefined;
    const whole = this.gate?.allocate(framing) ?? Buffer.allocUnsafeSlow(framing);
    let at = 0;
    for (const piece of this.#pieces) at += piece.copy(whole, at);
    this.#pieces = at === 0 ? [] : [whole.subarray(0, at)];
    return whole;
  }

  #list(data: Buffer, isLast: boolean): void {
    // Copy small payloads, which would otherwise retain the entire read buffer.
    const isSparse = !isLast && 2 * data.length < data.buffer.byteLength;
    if (data.length > 0) this.#pieces.push(isSparse ? Buffer.from(data) : data);
    if (this.#pieces.length - this.#joined >= MAX_PIECES) this.#joinSmallPieces();
  }

  #joinSmallPieces(): void {
    const latest = this.#pieces.splice(this.#joined);
    const bytes = latest.reduce((sum, { length }) => sum + length, 0);
    this.#joined = this.#pieces.push(...(bytes < MAX_JOINED_BYTES ? [Buffer.concat(latest)] : latest));
  }
}

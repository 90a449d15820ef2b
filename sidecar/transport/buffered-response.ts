// A response that is written to memory, so that the call can continue without a client connection.

import type { CapacityShare } from '../../core/common/caller-share.ts';
import { NO_BYTES } from './http1/body-piece.ts';
import { type Fields, NO_FIELDS } from './http1/fields.ts';
import type { ResponseWriter } from './http1/request-handler.ts';

export const MAX_RESULT_BYTES = 8 * 2 ** 20;

/**
 * This many bytes can always be buffered, regardless of the memory budget. Otherwise a denial could be mistaken for an
 * oversized result.
 */
const MIN_ROOM_BYTES = 32 * 1_024;

/** The callbacks through which a buffered response reports to its owner. */
export type ResponseListener = {
  /**
   * Called if the response is too large to buffer. Returns a writer that receives the entire response instead, or
   * undefined to drop it.
   */
  overflowed(): ResponseWriter | undefined;
  /** Called once, when the response has ended. */
  ended(how: 'whole' | 'too-large' | 'broken'): void;
};

export class BufferedResponse implements ResponseWriter {
  keepsAlive = true;
  status = 0;
  fields = NO_FIELDS;
  readonly #budget: CapacityShare;
  readonly #listener: ResponseListener;
  readonly #listeners = new Map<'close' | 'drain', () => void>();
  #reason: string | undefined;
  #trailers = NO_FIELDS;
  #buffer = NO_BYTES;
  #length = 0;
  #relay: ResponseWriter | undefined;
  #state: 'keeping' | 'too-large' | 'ended' = 'keeping';
  #isComplete = false;

  /** `budget` is the memory budget for open tasks, in bytes. */
  constructor(budget: CapacityShare, listener: ResponseListener) {
    this.#budget = budget;
    this.#listener = listener;
  }

  get hasBegun(): boolean {
    return this.status !== 0;
  }

  get isBehind(): boolean {
    return this.#relay?.isBehind === true;
  }

  /** True while writes are added to `body`. */
  get isKeeping(): boolean {
    return this.#state === 'keeping';
  }

  /** Whether the response completed without being aborted. */
  get isWhole(): boolean {
    return this.#isComplete;
  }

  get body(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  on(event: 'close' | 'drain', listener: () => void): void {
    this.#listeners.set(event, listener);
  }

  inform(): void {}

  flushHead(): void {}

  begin(status: number, fields: Fields, reason?: string): void {
    this.status = status;
    this.fields = fields;
    this.#reason = reason;
  }

  write(data: Buffer): void {
    if (this.#state === 'keeping' && !this.#makeRoom(this.#length + data.length)) this.#overflow();
    if (this.#state === 'keeping') this.#length += data.copy(this.#buffer, this.#length);
    else this.#relay?.write(data);
  }

  end(data: Buffer, trailers = NO_FIELDS): void {
    this.write(data);
    this.#trailers = trailers;
    this.#relay?.end(NO_BYTES, trailers);
    this.#end(this.#state === 'keeping' ? 'whole' : 'too-large');
  }

  destroy(): void {
    this.#relay?.destroy();
    this.#end('broken');
  }

  /** Immediately notifies the writer that the response is no longer being read. */
  close(): void {
    const listener = this.#listeners.get('close');
    this.#listeners.clear();
    listener?.();
  }

  /** Forwards the complete response as it was written. */
  sendTo(response: ResponseWriter): void {
    response.begin(this.status, this.fields, this.#reason);
    response.end(this.body, this.#trailers);
  }

  /** Returns the buffered bytes to the memory budget. Call it once, after the response has ended. */
  release(): void {
    this.#budget.acquire(-this.#buffer.length);
  }

  #makeRoom(length: number): boolean {
    const before = this.#buffer.length;
    if (length <= before) return true;
    const room = Math.max(before + this.#budget.free, MIN_ROOM_BYTES);
    const size = Math.min(Math.max(length, 2 * before), MAX_RESULT_BYTES, room);
    if (size < length) return false;
    this.#budget.acquire(size - before);
    this.#buffer = Buffer.concat([this.body], size);
    return true;
  }

  #overflow(): void {
    this.#state = 'too-large';
    this.#relay = this.#listener.overflowed();
    this.#relay?.on('drain', () => this.#listeners.get('drain')?.());
    this.#relay?.on('close', () => this.#end('too-large'));
    this.#relay?.begin(this.status, this.fields, this.#reason);
    this.#relay?.write(this.body);
  }

  #end(how: 'whole' | 'too-large' | 'broken'): void {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    this.#isComplete = how !== 'broken';
    this.#relay = undefined;
    // Deferred, so that a response never closes synchronously inside one of its own methods.
    queueMicrotask(() => {
      this.close();
      this.#listener.ended(how);
    });
  }
}

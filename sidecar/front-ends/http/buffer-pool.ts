// Reuses the buffers of large request bodies. A body that is kept while its response streams reaches V8's old
// generation, so a new buffer for each request would cause a full collection every few dozen requests.

import { countBuffer, freeBuffer } from '../../../lib/runtime/spent-buffers.ts';

/**
 * Buffer capacities are rounded up to a multiple of this, so that one buffer can be reused for several turns of a
 * growing conversation.
 */
const CAPACITY_STEP_BYTES = 128 * 1_024;
const MAX_IDLE_BYTES = 16 * 2 ** 20;
/** How long an idle buffer is kept. Most tool calls between two turns finish within this time. */
export const MAX_IDLE_SECONDS = 30;

type IdleBuffer = { readonly memory: ArrayBuffer; idleSeconds: number };

/** A pool of reusable body buffers. Invariant: nothing outside the pool has a view of an idle buffer. */
export class BufferPool {
  /** The idle buffers, oldest first. */
  readonly #idle: IdleBuffer[] = [];

  get idleBytes(): number {
    return this.#idle.reduce((bytes, { memory }) => bytes + memory.byteLength, 0);
  }

  /** Returns a buffer of this length. It may contain an earlier body, so expose only the bytes that you have written. */
  acquire(length: number): Buffer<ArrayBuffer> {
    const at = this.#idle.findLastIndex(
      ({ memory: { byteLength } }) => byteLength >= length && byteLength <= 2 * length,
    );
    // A new buffer replaces the oldest one, so that outgrown buffers do not accumulate.
    const [removed] = this.#idle.splice(Math.max(0, at), 1);
    if (removed !== undefined && at >= 0) return Buffer.from(removed.memory, 0, length);
    const created = Buffer.allocUnsafeSlow(Math.ceil(length / CAPACITY_STEP_BYTES) * CAPACITY_STEP_BYTES);
    if (removed === undefined) countBuffer(created, length);
    else freeBuffer(removed.memory);
    return created.subarray(0, length);
  }

  /**
   * Returns a buffer to the pool, and detaches all views of it so that they cannot expose a later body. Detaching does
   * not affect native code, so no read or write of the buffer may be pending. Buffers that are never returned are
   * garbage collected.
   */
  release({ buffer }: Buffer<ArrayBuffer>): void {
    if (buffer.byteLength > MAX_IDLE_BYTES) freeBuffer(buffer);
    else this.#idle.push({ memory: buffer.transferToFixedLength(), idleSeconds: 0 });
    this.shrinkTo(MAX_IDLE_BYTES);
  }

  /** Frees idle buffers, oldest first, until they take at most `maxBytes`. */
  shrinkTo(maxBytes: number): void {
    this.#freeWhile(() => this.idleBytes > maxBytes);
  }

  /** Frees the buffers that have been idle for too long. Call this every second. */
  tick(): void {
    for (const idle of this.#idle) idle.idleSeconds += 1;
    this.#freeWhile(({ idleSeconds }) => idleSeconds >= MAX_IDLE_SECONDS);
  }

  #freeWhile(shouldFree: (oldest: IdleBuffer) => boolean): void {
    for (let [oldest] = this.#idle; oldest !== undefined && shouldFree(oldest); [oldest] = this.#idle) {
      this.#idle.shift();
      freeBuffer(oldest.memory);
    }
  }
}

// Bounds the memory of all webhook requests together. Any client that reaches the port can send many large ones at
// once.

import type { Readable } from 'node:stream';
import { Problem } from '../../../runtime/problem.ts';

/**
 * The most bytes of all bodies that are being received or handled. One request may use them all: an update carries the
 * new and the old object, up to 3 MiB each. Parsed, they take up to 25 times as much.
 */
const MAX_OPEN_BYTES = 8 * 2 ** 20;

export class RequestMemory {
  /** The bytes of each open request, oldest first. */
  readonly #open = new Map<Readable, number>();
  #sum = 0;

  /**
   * Reads the body, and counts it until it is answered. If memory is short, the oldest unfinished upload is aborted:
   * the API server sends its bodies at once. Rejects with a Problem (TOO_LARGE, EXHAUSTED, INVALID), or as `answer`
   * does.
   */
  async use<Answer>(request: Readable, answer: (body: string) => Promise<Answer>): Promise<Answer> {
    try {
      return await answer(await this.#read(request));
    } finally {
      this.#leave(request);
    }
  }

  async #read(request: Readable): Promise<string> {
    const chunks: Buffer[] = [];
    try {
      // Keep the connection open for the error response.
      for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
        this.#take(request, chunk.length);
        chunks.push(chunk);
      }
    } catch (error) {
      throw error instanceof Problem ? error : new Problem('INVALID', 'the body did not come whole', error);
    }
    return Buffer.concat(chunks).toString();
  }

  #take(request: Readable, bytes: number): void {
    const size = (this.#open.get(request) ?? 0) + bytes;
    if (size > MAX_OPEN_BYTES) throw new Problem('TOO_LARGE', 'the body is too large');
    this.#open.set(request, size);
    this.#sum += bytes;
    for (const other of this.#open.keys()) {
      if (this.#sum <= MAX_OPEN_BYTES) return;
      if (other.readableEnded) continue;
      if (other === request) break;
      this.#leave(other);
      other.destroy();
    }
    if (this.#sum > MAX_OPEN_BYTES) throw new Problem('EXHAUSTED', 'too much is being answered; try again');
  }

  #leave(request: Readable): void {
    this.#sum -= this.#open.get(request) ?? 0;
    this.#open.delete(request);
  }
}

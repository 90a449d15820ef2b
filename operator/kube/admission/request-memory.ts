// The memory that requests to our webhooks may take together. Whoever reaches the port may send any, and many at once.

import type { Readable } from 'node:stream';
import { Problem } from '../../../runtime/problem.ts';

/**
 * Bytes of all bodies that arrive or are being answered; a single one may have them all, because the API server sends an object and
 * for an update the old one too, of 3 MiB at most each. Parsed, they take up to 25 times as much.
 */
const MAX_OPEN_BYTES = 8 * 2 ** 20;

export class RequestMemory {
  /** Bytes of each, the oldest first. */
  readonly #open = new Map<Readable, number>();
  #sum = 0;

  /**
   * Reads the body and counts it until it is answered. Where there is no room, the request that has been arriving for the longest time
   * is cut off: those of the API server arrive at once. Rejects with a Problem (TOO_LARGE, EXHAUSTED, INVALID), or as `answer` does.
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
      // The connection is still needed, to say what is wrong.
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

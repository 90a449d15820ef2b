// The responses that the mock stores, so that clients can fetch or continue them later.

import type { Generation } from './generation.ts';

export type StoredResponse = {
  readonly generation: Generation;
  /** How many more polls return "not ready". */
  pendingPolls: number;
  isCancelled: boolean;
};

/** The maximum number of responses that are stored. The oldest is evicted first. */
const MAX_RESPONSES = 1_000;

export class ResponseStore {
  readonly #responses = new Map<string, StoredResponse>();

  add(id: string, generation: Generation, pendingPolls: number): void {
    const oldest = this.#responses.size >= MAX_RESPONSES ? this.#responses.keys().next().value : undefined;
    if (oldest !== undefined) this.#responses.delete(oldest);
    this.#responses.set(id, { generation, pendingPolls, isCancelled: false });
  }

  find(id: string): StoredResponse | undefined {
    return this.#responses.get(id);
  }

  /** The tokens of a conversation up to and including this response. The next response counts them as input. */
  contextTokens(id: string): number {
    const { generation } = this.#responses.get(id) ?? {};
    if (generation === undefined) return 0;
    const { input, cacheRead, cacheWrite } = generation.charge.tokens;
    return input + cacheRead + cacheWrite + generation.tokensPerChoice;
  }
}

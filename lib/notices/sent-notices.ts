// Records which notices any process has sent: the interface, and an in-memory implementation for a single process.

import { BoundedMap } from '../../core/common/bounded-map.ts';

/** `claimed`: the caller must send the notice. `busy`: another process is sending it. */
export type NoticeClaim = 'claimed' | 'busy' | 'sent';

/** Claim TTL, so that a dead process's claim expires. It is longer than one delivery attempt. */
export const CLAIM_MS = 30_000;

/** The number of most recent notices that are remembered. */
export const MAX_SENT = 10_000;

/**
 * Deduplicates notices across processes. Keys are hexadecimal strings.
 *
 * @throws From any method, if the store is unavailable.
 * @example
 * if ((await sent.claim(key)) === 'claimed') await sent.settle(key, await deliver());
 */
export interface SentNotices {
  claim(key: string): Promise<NoticeClaim>;
  /** Releases a claim, and records whether the notice was sent. */
  settle(key: string, isSent: boolean): Promise<void>;
}

export class SentInMemory implements SentNotices {
  readonly #keys = new BoundedMap<true>(MAX_SENT);

  claim(key: string): Promise<NoticeClaim> {
    return Promise.resolve(this.#keys.has(key) ? 'sent' : 'claimed');
  }

  settle(key: string, isSent: boolean): Promise<void> {
    if (isSent) this.#keys.set(key, true);
    return Promise.resolve();
  }
}

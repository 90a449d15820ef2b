// Which notices have been sent, by whichever process: the port, and the one that a process has for itself.

/** claimed: the caller is to send it. busy: another process is sending it. */
export type Claim = 'claimed' | 'busy' | 'sent';

/** Longer than an attempt. After it, the claim of a process that died is free. */
export const CLAIM_MS = 30_000;

/** The newest ones are remembered. */
export const MAX_SENT = 10_000;

/** Keys are hexadecimal digits. Methods reject where what keeps them is unavailable. */
export interface SentNotices {
  claim(key: string): Promise<Claim>;
  /** Ends a claim. */
  settle(key: string, isSent: boolean): Promise<void>;
}

export class SentInMemory implements SentNotices {
  readonly #keys = new Set<string>();

  claim(key: string): Promise<Claim> {
    return Promise.resolve(this.#keys.has(key) ? 'sent' : 'claimed');
  }

  settle(key: string, isSent: boolean): Promise<void> {
    if (isSent) this.#keys.add(key);
    const [oldest = ''] = this.#keys;
    if (this.#keys.size > MAX_SENT) this.#keys.delete(oldest);
    return Promise.resolve();
  }
}

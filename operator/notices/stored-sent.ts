// Records the notices that replicas have sent, in etcd below /flyball/v1/notices/. Each notice has a key that holds
// `sent`. While a replica is sending it, the key holds the wall-clock time at which that claim expires.

import { CLAIM_MS, type NoticeClaim, type SentNotices } from '../../lib/notices/sent-notices.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { isAsRead, KEY_PREFIX, type Store } from '../store/store.ts';

export const NOTICES_PREFIX = `${KEY_PREFIX}v1/notices/`;

const SENT = 'sent';

export class StoredSent implements SentNotices {
  readonly #store: Store;
  readonly #clock: Pick<Clock, 'wallMs'>;

  constructor(store: Store, clock: Pick<Clock, 'wallMs'>) {
    this.#store = store;
    this.#clock = clock;
  }

  async claim(name: string): Promise<NoticeClaim> {
    const key = NOTICES_PREFIX + name;
    const [entry] = (await this.#store.read(key)).entries;
    if (entry?.value === SENT) return 'sent';
    const wallMs = this.#clock.wallMs();
    const leftMs = Number(entry?.value) - wallMs;
    // Ignore a claim that expires too far in the future. It results from clock skew, and would block every later
    // notice.
    if (leftMs > 0 && leftMs < 2 * CLAIM_MS) return 'busy';
    const value = String(wallMs + CLAIM_MS);
    const { kind } = await this.#store.write([isAsRead(key, entry)], [{ kind: 'put', key, value }]);
    return kind === 'written' ? 'claimed' : 'busy';
  }

  async settle(name: string, isSent: boolean): Promise<void> {
    const key = NOTICES_PREFIX + name;
    await this.#store.write([], [isSent ? { kind: 'put', key, value: SENT } : { kind: 'delete', key }]);
  }
}

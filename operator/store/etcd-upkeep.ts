// Looks after etcd: asks it how it does, and lets it forget the history of keys, without which it grows until it is full.

import type { Clock } from '../../runtime/clock.ts';
import { Problem } from '../../runtime/problem.ts';
import type { CallTerms, EtcdClient } from './etcd-client.ts';
import { rangeOf } from './etcd-range.ts';
import { KEY_PREFIX, type StoreHealth } from './store.ts';

/** etcd is asked this often, which it answers from memory. */
const LOOK_MS = 3_000;

const ONE_KEY = { ...rangeOf(KEY_PREFIX), limit: 1, keys_only: true };

/** What upkeep needs. */
export type UpkeepOptions = {
  readonly client: EtcdClient;
  readonly terms: CallTerms;
  readonly clock: Clock;
  /**
   * History is kept for this long at least, and for twice as long at most. An etcd that compacts by itself, and keeps less,
   * is left to it.
   */
  readonly historyMs: number;
};

/** Looks from its making until it is stopped. */
export class EtcdUpkeep {
  readonly #options: UpkeepOptions;
  #health: StoreHealth;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;
  /** Nobody needs what is older than this, from `atMs` + `historyMs` on. */
  #mark: { readonly revision: string; readonly atMs: number } | undefined;

  constructor(options: UpkeepOptions) {
    this.#options = options;
    this.#health = { kind: 'silent', sinceMs: options.clock.nowMs() };
    void this.#look();
  }

  /** As etcd said last; silent until it has said something. */
  get health(): StoreHealth {
    return this.#health;
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  async #look(): Promise<void> {
    const { client, terms } = this.#options;
    try {
      // A read that a majority must agree to; a member alone would answer others.
      const { header } = await client.call(terms, (etcd, call) => etcd.kv.range(ONE_KEY, call));
      this.#health = { kind: (await this.#isFull()) ? 'full' : 'well' };
      await this.#compact(header.revision);
    } catch {
      this.#health = this.#silent();
    }
    if (!this.#isStopped) this.#timer = setTimeout(() => void this.#look(), LOOK_MS);
  }

  /** Whether etcd has raised the alarm, which stands until an operator disarms it. */
  async #isFull(): Promise<boolean> {
    const { client, terms } = this.#options;
    try {
      const { errors } = await client.call(terms, (etcd, call) => etcd.maintenance.status(call));
      return errors.some((error) => error.includes('NOSPACE'));
    } catch (error) {
      // Only etcd's root user is told; others hear of it when a write is refused.
      if (error instanceof Problem && error.code === 'FORBIDDEN') return false;
      throw error;
    }
  }

  #silent(): StoreHealth {
    return this.#health.kind === 'silent'
      ? this.#health
      : { kind: 'silent', sinceMs: this.#options.clock.nowMs() };
  }

  async #compact(revision: string): Promise<void> {
    const { client, terms, clock, historyMs } = this.#options;
    const nowMs = clock.nowMs();
    if (this.#mark !== undefined && nowMs - this.#mark.atMs < historyMs) return;
    const due = this.#mark?.revision;
    this.#mark = { revision, atMs: nowMs };
    if (due === undefined) return;
    await client.call(terms, (etcd, call) => etcd.kv.compact({ revision: due }, call)).catch(unlessNeedless);
  }
}

/** Another replica was first, or etcd itself; or it is left to etcd's root user, who alone may compact since 3.6.9. */
function unlessNeedless(error: unknown): void {
  if (!(error instanceof Problem && ['NOT_FOUND', 'FORBIDDEN'].includes(error.code))) throw error;
}

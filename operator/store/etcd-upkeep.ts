// Checks the health of etcd, and compacts its history. Without compaction etcd grows until it is full.

import type { Clock } from '../../runtime/clock.ts';
import { Problem } from '../../runtime/problem.ts';
import type { CallTerms, EtcdClient } from './etcd-client.ts';
import { rangeOf } from './etcd-range.ts';
import { KEY_PREFIX, type StoreHealth } from './store.ts';

/** The interval of health checks. etcd serves them from memory. */
const CHECK_MS = 3_000;

const ONE_KEY = { ...rangeOf(KEY_PREFIX), limit: 1, keys_only: true };

/** What upkeep needs. */
export type UpkeepOptions = {
  readonly client: EtcdClient;
  readonly terms: CallTerms;
  readonly clock: Clock;
  /**
   * History is kept for at least this long, and at most twice as long. An etcd that compacts by itself may keep less.
   */
  readonly historyMs: number;
};

/** Checks and compacts from construction until `stop`. */
export class EtcdUpkeep {
  readonly #options: UpkeepOptions;
  #health: StoreHealth;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;
  /** The revision to compact to, once `historyMs` have passed since `atMs`. */
  #mark: { readonly revision: string; readonly atMs: number } | undefined;

  constructor(options: UpkeepOptions) {
    this.#options = options;
    this.#health = { kind: 'silent', sinceMs: options.clock.nowMs() };
    void this.#check();
  }

  /** The result of the last check; `silent` before the first response. */
  get health(): StoreHealth {
    return this.#health;
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  async #check(): Promise<void> {
    const { client, terms } = this.#options;
    try {
      // A linearizable read needs a quorum. A member without one would still answer other requests.
      const { header } = await client.call(terms, (etcd, call) => etcd.kv.range(ONE_KEY, call));
      this.#health = { kind: (await this.#isFull()) ? 'full' : 'well' };
      await this.#compact(header.revision);
    } catch {
      this.#health = this.#silent();
    }
    if (!this.#isStopped) this.#timer = setTimeout(() => void this.#check(), CHECK_MS);
  }

  /** True if etcd has raised the NOSPACE alarm, which stays until an administrator disarms it. */
  async #isFull(): Promise<boolean> {
    const { client, terms } = this.#options;
    try {
      const { errors } = await client.call(terms, (etcd, call) => etcd.maintenance.status(call));
      return errors.some((error) => error.includes('NOSPACE'));
    } catch (error) {
      // Only etcd's root user may read the status. Other users notice the alarm when a write is rejected.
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

/**
 * Ignores that the revision is compacted already, and that compaction is forbidden: since 3.6.9 only root may compact.
 */
function unlessNeedless(error: unknown): void {
  if (!(error instanceof Problem && ['NOT_FOUND', 'FORBIDDEN'].includes(error.code))) throw error;
}

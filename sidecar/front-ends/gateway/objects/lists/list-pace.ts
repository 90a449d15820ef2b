// Limits the requests that a replica sends on its own to complete lists. They count against the quota of the account,
// which all callers share: Anthropic allows about 500 requests for files in a minute.

import type { Clock } from '../../../../../lib/runtime/clock.ts';
import { sleep } from '../../../../../lib/runtime/wait.ts';

const BURST = 100;
const INTERVAL_MS = 500;

export class ListPace {
  readonly #clock: Clock;
  /** When each upstream's bucket is full again, by its name. */
  readonly #fullMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when one request may be sent, or once `connection` has closed. Waiting reserves nothing. */
  async wait(upstream: string, connection: { readonly isOpen: boolean }): Promise<void> {
    while (connection.isOpen) {
      const nowMs = this.#clock.nowMs();
      const fullMs = Math.max(this.#fullMs.get(upstream) ?? nowMs, nowMs) + INTERVAL_MS;
      const waitMs = fullMs - nowMs - BURST * INTERVAL_MS;
      if (waitMs <= 0) return void this.#fullMs.set(upstream, fullMs);
      await sleep(this.#clock, waitMs);
    }
  }
}

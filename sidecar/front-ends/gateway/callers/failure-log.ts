// Logs a gateway's failed sign-ins: the first at once, and later ones in one line a minute. A line has only reasons and
// addresses, and nothing that a caller has sent.

import type { Clock } from '../../../../lib/runtime/clock.ts';
import type { Rejection } from './caller-access.ts';

const INTERVAL_MS = 60_000;

/** Further addresses in one interval count only toward the reasons. */
const MAX_ADDRESSES = 1_024;

export class FailureLog {
  readonly #clock: Clock;
  readonly #say: (sentence: string) => void;
  readonly #byReason = new Map<string, number>();
  readonly #byAddress = new Map<string, number>();
  #isCollecting = false;

  constructor(clock: Clock, say: (sentence: string) => void) {
    this.#clock = clock;
    this.#say = say;
  }

  record(reason: Rejection['reason'], address: string): void {
    if (!this.#isCollecting) {
      this.#write(`failed sign-in from ${address} (${reason})`);
      return;
    }
    increment(this.#byReason, reason);
    if (this.#byAddress.size < MAX_ADDRESSES || this.#byAddress.has(address))
      increment(this.#byAddress, address);
  }

  #write(sentence: string): void {
    this.#say(sentence);
    this.#isCollecting = true;
    this.#clock.after(INTERVAL_MS, () => this.#summarize()).unref();
  }

  #summarize(): void {
    this.#isCollecting = false;
    if (this.#byReason.size === 0) return;
    const reasons = Array.from(this.#byReason, ([reason, count]) => `${count} ${reason}`).join(', ');
    const [address, most] = [...this.#byAddress].reduce((a, b) => (b[1] > a[1] ? b : a));
    this.#byReason.clear();
    this.#byAddress.clear();
    this.#write(`more failed sign-ins in the last minute: ${reasons}; the most from ${address} (${most})`);
  }
}

function increment(counts: Map<string, number>, key: string): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}

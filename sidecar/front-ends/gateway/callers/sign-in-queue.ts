// Bounds the rate of failed sign-ins. Only a check can tell a valid token from an invalid one, so the queue delays
// checks and denies none. Each check takes a turn, and a check that succeeds gives its turn back.

import type { Clock, Timer } from '../../../../lib/runtime/clock.ts';

/** A failure costs about 3 ms of CPU time, most of it for the TLS handshake of its connection. */
const BOUNDS = { perSecond: 50, burst: 200, waiting: 1_024 };

type Waiter = {
  readonly address: string;
  readonly connection: { readonly isOpen: boolean };
  proceed(): void;
};

export class SignInQueue {
  readonly #clock: Clock;
  readonly #bounds: typeof BOUNDS;
  /** The lanes take turns. The first is for addresses that had nobody waiting, so that they can overtake a flood. */
  readonly #lanes = [new Set<Waiter>(), new Set<Waiter>()] as const;
  readonly #waitingAt = new Map<string, number>();
  #isFirstNext = true;
  #turns: number;
  #refilledMs: number;
  #timer: Timer | undefined;

  constructor(clock: Clock, bounds = BOUNDS) {
    this.#clock = clock;
    this.#bounds = bounds;
    this.#turns = bounds.burst;
    this.#refilledMs = clock.nowMs();
  }

  /** Takes a turn if one is free and nobody waits. Returns whether it did. */
  tryAcquire(): boolean {
    return this.#waitingAt.size === 0 && this.#acquire();
  }

  /** Gives back the turn of a sign-in that did not fail. */
  release(): void {
    this.#turns += 1;
    if (this.#waitingAt.size > 0) this.#serve();
  }

  /**
   * Resolves when the request may be checked. A closed connection takes no turn. If the queue is full, the oldest
   * request of the longer lane proceeds without a turn, because its token may be valid.
   */
  wait(address: string, connection: Waiter['connection']): Promise<void> {
    return new Promise((proceed) => {
      const [first, second] = this.#lanes;
      const before = this.#waitingAt.get(address) ?? 0;
      this.#waitingAt.set(address, before + 1);
      (before === 0 ? first : second).add({ address, connection, proceed });
      const [oldest] = first.size > second.size ? first : second;
      if (oldest !== undefined && first.size + second.size > this.#bounds.waiting) this.#remove(oldest);
      this.#serve();
    });
  }

  #serve(): void {
    for (let next = this.#peek(); next !== undefined; next = this.#peek()) {
      if (next.connection.isOpen) {
        if (!this.#acquire()) break;
        this.#isFirstNext = !this.#lanes[0].has(next);
      }
      this.#remove(next);
    }
    if (this.#waitingAt.size === 0) return;
    this.#timer ??= this.#clock.after(1_000 / this.#bounds.perSecond, () => {
      this.#timer = undefined;
      this.#serve();
    });
  }

  #peek(): Waiter | undefined {
    const [[first], [second]] = this.#lanes;
    return this.#isFirstNext ? (first ?? second) : (second ?? first);
  }

  #remove(waiter: Waiter): void {
    for (const lane of this.#lanes) lane.delete(waiter);
    const left = (this.#waitingAt.get(waiter.address) ?? 0) - 1;
    if (left > 0) this.#waitingAt.set(waiter.address, left);
    else this.#waitingAt.delete(waiter.address);
    waiter.proceed();
  }

  #acquire(): boolean {
    const { perSecond, burst } = this.#bounds;
    const nowMs = this.#clock.nowMs();
    this.#turns = Math.min(burst, this.#turns + ((nowMs - this.#refilledMs) * perSecond) / 1_000);
    this.#refilledMs = nowMs;
    if (this.#turns < 1) return false;
    this.#turns -= 1;
    return true;
  }
}

// The clock and the timers of a simulation. Time passes only in `runUntil` and `runWhile`.

import { Agenda } from '../../core/simulate/agenda.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';

/** `action` is undefined once the timer is cancelled. */
type Timeout = { action: (() => void) | undefined };

type Interval = { readonly intervalMs: number; readonly action: () => void; dueMs: number };

export class VirtualTime implements Clock {
  readonly #startMs: number;
  readonly #needsEveryTick: () => boolean;
  readonly #timeouts = new Agenda<Timeout>();
  readonly #responses = new Agenda<() => void>();
  #intervals: Interval[] = [];
  #nowMs = 0;

  /**
   * Starts the wall clock at `startMs`. To save time, an interval timer fires only its first and last tick between two
   * other events, because a month has millions of ticks. If `needsEveryTick` returns true, no ticks are skipped.
   */
  constructor(startMs: number, needsEveryTick: () => boolean) {
    this.#startMs = startMs;
    this.#needsEveryTick = needsEveryTick;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#startMs + this.#nowMs;
  }

  timeZone(): string {
    return 'UTC';
  }

  after(delayMs: number, action: () => void): Timer {
    const timeout: Timeout = { action };
    this.#timeouts.add(this.#nowMs + Math.ceil(delayMs), timeout);
    return toTimer(() => {
      timeout.action = undefined;
    });
  }

  every(intervalMs: number, action: () => void): Timer {
    const interval = { intervalMs, action, dueMs: this.#nowMs + intervalMs };
    this.#intervals.push(interval);
    return toTimer(() => {
      this.#intervals = this.#intervals.filter((each) => each !== interval);
    });
  }

  /** Like `after`, for a response that arrives on a socket. As in Node, timers that are due at that time run first. */
  respondAfter(delayMs: number, action: () => void): void {
    this.#responses.add(this.#nowMs + delayMs, action);
  }

  /** Runs all timers that are due by `wallMs`. Time never moves backwards. */
  runUntil(wallMs: number): void {
    const untilMs = wallMs - this.#startMs;
    while (this.#runNext(untilMs));
    this.#nowMs = Math.max(this.#nowMs, untilMs);
  }

  /** Runs timers while the condition holds, but not beyond `wallMs`. */
  runWhile(condition: () => boolean, wallMs: number): void {
    while (condition() && this.#runNext(wallMs - this.#startMs));
  }

  /** Runs the earliest timer or response. Returns false if none is due by `untilMs`. */
  #runNext(untilMs: number): boolean {
    const eventMs = Math.min(untilMs, this.#timeouts.nextMs, this.#responses.nextMs);
    let first: Interval | undefined;
    for (const interval of this.#intervals)
      if (interval.dueMs <= eventMs && interval.dueMs < (first?.dueMs ?? Number.POSITIVE_INFINITY))
        first = interval;
    if (first !== undefined) {
      this.#tick(first, eventMs);
      return true;
    }
    const isTimeout = this.#timeouts.nextMs === eventMs;
    if (!isTimeout && this.#responses.nextMs !== eventMs) return false;
    this.#nowMs = eventMs;
    const action = isTimeout ? this.#timeouts.take()?.action : this.#responses.take();
    action?.();
    return true;
  }

  #tick(interval: Interval, nextEventMs: number): void {
    const { intervalMs, dueMs, action } = interval;
    this.#nowMs = dueMs;
    action();
    const ticks = this.#needsEveryTick() ? 1 : Math.floor((nextEventMs - dueMs) / intervalMs);
    interval.dueMs += Math.max(1, ticks) * intervalMs;
  }
}

function toTimer(cancel: () => void): Timer {
  const timer = { cancel, unref: () => timer };
  return timer;
}

// A clock whose time passes only when it is told to.

import { Agenda } from '../../core/simulate/agenda.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';

/** A Wednesday in the middle of a month. In every time zone, midnight is at least 40 minutes away. */
const START_MS = Date.UTC(2026, 11, 16, 10, 20);

type Entry = { readonly action: () => void; readonly intervalMs?: number };

/** For a test of one synchronous part. A test with sockets, files or promises needs `useVirtualTime`. */
export class VirtualClock implements Clock {
  readonly #agenda = new Agenda<Entry>();
  readonly #pending = new Set<Entry>();
  #nowMs = 0;
  #originMs: number;

  constructor(wallMs = START_MS) {
    this.#originMs = wallMs;
  }

  // These are properties, so that a test can spread the clock and replace one of them.
  readonly nowMs = (): number => this.#nowMs;
  readonly wallMs = (): number => this.#originMs + this.#nowMs;
  readonly timeZone = (): string => 'UTC';
  readonly after = (delayMs: number, action: () => void): Timer => this.#add(delayMs, { action });
  readonly every = (intervalMs: number, action: () => void): Timer =>
    this.#add(intervalMs, { action, intervalMs });

  /** When the next timer is due; Infinity if there is none. */
  get nextMs(): number {
    while (this.#agenda.first !== undefined && !this.#pending.has(this.#agenda.first)) this.#agenda.take();
    return this.#agenda.nextMs;
  }

  /** The number of timers that have yet to fire, to detect a leak. */
  get timerCount(): number {
    return this.#pending.size;
  }

  /** Lets time pass, and runs each timer at its time. */
  advance(ms: number): void {
    const endMs = this.#nowMs + ms;
    while (this.nextMs <= endMs) this.runNext();
    this.#nowMs = endMs;
  }

  /** Moves to the next timer, if there is one, and runs it. */
  runNext(): void {
    const dueMs = this.nextMs;
    const entry = this.#agenda.take();
    if (entry === undefined) return;
    this.#pending.delete(entry);
    this.#nowMs = Math.max(this.#nowMs, dueMs);
    if (entry.intervalMs !== undefined) this.#add(entry.intervalMs, entry);
    entry.action();
  }

  /** Lets time pass without running timers, as in a frozen process. They then run late, each once. */
  skip(ms: number): void {
    this.#nowMs += ms;
  }

  /** Advances only the wall clock, as a suspend of the machine does. */
  suspend(ms: number): void {
    this.#originMs += ms;
  }

  setWall(wallMs: number): void {
    this.#originMs = wallMs - this.#nowMs;
  }

  #add(delayMs: number, entry: Entry): Timer {
    // As in Node, a delay that is out of range counts as 1 ms.
    this.#agenda.add(this.#nowMs + (delayMs >= 1 && delayMs < 2 ** 31 ? Math.ceil(delayMs) : 1), entry);
    this.#pending.add(entry);
    const timer: Timer = {
      cancel: () => {
        this.#pending.delete(entry);
      },
      unref: () => timer,
    };
    return timer;
  }
}

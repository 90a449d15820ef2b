import type { Clock } from '../../lib/runtime/clock.ts';

/** A source of work, such as a stream with unread messages. */
export interface Worker {
  /** True if the work should not wait for that of thousands of other workers. */
  readonly isUrgent?: boolean;
  /** Does one unit of work, and returns whether more is left. Must not throw. */
  work(): boolean;
}

const SLICE_MS = 10;

/**
 * A round-robin work queue. Each worker is queued at most once, so a busy worker does not delay the others. Urgent
 * workers have their own round, which gets every other turn.
 */
export class RoundRobinQueue {
  readonly #clock: Clock;
  readonly #onTurn: (waitMs: number) => void;
  /** Both rounds map each worker to the time at which it was queued. */
  readonly #urgent = new Map<Worker, number>();
  readonly #others = new Map<Worker, number>();
  #isScheduled = false;

  /** `onTurn` is called before each turn, with the time that the worker waited for it. */
  constructor(clock: Clock, onTurn: (waitMs: number) => void) {
    this.#clock = clock;
    this.#onTurn = onTurn;
  }

  /** Schedules a worker that has pending work. */
  add(worker: Worker): void {
    if (this.#urgent.has(worker) || this.#others.has(worker)) return;
    (worker.isUrgent ? this.#urgent : this.#others).set(worker, this.#clock.nowMs());
    this.#schedule();
  }

  /** Removes a worker from the queue. */
  remove(worker: Worker): void {
    this.#urgent.delete(worker);
    this.#others.delete(worker);
  }

  get #isEmpty(): boolean {
    return this.#urgent.size + this.#others.size === 0;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isEmpty) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#drain(performance.now() + SLICE_MS);
      this.#isScheduled = false;
      this.#schedule();
    });
  }

  #drain(endMs: number): void {
    do {
      for (const [next] of [this.#urgent, this.#others]) {
        if (next === undefined) continue;
        const [worker, queuedAtMs] = next;
        this.#onTurn(this.#clock.nowMs() - queuedAtMs);
        this.remove(worker);
        if (worker.work()) this.add(worker);
      }
    } while (!this.#isEmpty && performance.now() < endMs);
  }
}

// A round-robin queue of workers, run in short time slices. After a restart, thousands of sidecars report within a
// second. Between slices the event loop must still send the keepalives, or the replica loses its shards.

/** A source of work, such as a stream with unread messages. */
export interface Worker {
  /** Does one unit of work, and returns whether more is left. Must not throw. */
  work(): boolean;
}

const SLICE_MS = 10;

/** A round-robin work queue. Each worker is queued at most once, so a busy worker does not delay the others. */
export class RoundRobinQueue {
  readonly #waiting = new Set<Worker>();
  #isScheduled = false;

  /** Schedules a worker that has pending work. */
  add(worker: Worker): void {
    this.#waiting.add(worker);
    this.#schedule();
  }

  /** Removes a worker from the queue. */
  remove(worker: Worker): void {
    this.#waiting.delete(worker);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.#drain(performance.now() + SLICE_MS);
      this.#schedule();
    });
  }

  #drain(endMs: number): void {
    for (const worker of this.#waiting) {
      // Iteration over a Set also visits elements that are added meanwhile.
      this.#waiting.delete(worker);
      if (worker.work()) this.#waiting.add(worker);
      if (performance.now() >= endMs) return;
    }
  }
}

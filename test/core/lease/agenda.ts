// An event queue in virtual time.

/** Time is in whole milliseconds. Simultaneous events run in the order in which they were scheduled. */
export class Agenda {
  nowMs = 0;
  readonly #planned = new Map<number, (() => void)[]>();

  at(atMs: number, run: () => void): void {
    const dueMs = Math.max(this.nowMs, Math.ceil(atMs));
    const runs = this.#planned.get(dueMs);
    if (runs === undefined) this.#planned.set(dueMs, [run]);
    else runs.push(run);
  }

  run(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs++) {
      const runs = this.#planned.get(this.nowMs);
      if (runs === undefined) continue;
      for (const run of runs) run();
      this.#planned.delete(this.nowMs);
    }
  }

  /** Creates a timer that calls `run` at the earliest time set since it last fired. */
  createTimer(run: () => void): (atMs: number) => void {
    let nextMs = Number.POSITIVE_INFINITY;
    return (atMs) => {
      if (atMs >= nextMs) return;
      nextMs = atMs;
      this.at(atMs, () => {
        if (nextMs !== atMs) return;
        nextMs = Number.POSITIVE_INFINITY;
        run();
      });
    };
  }
}

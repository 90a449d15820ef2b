// Virtual time: what is to happen, in order.

/** Time is whole milliseconds. What is due at the same time happens in the order in which it was planned. */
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

  /** A timer: `run` happens at the earliest time that it was set to since it ran last. */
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

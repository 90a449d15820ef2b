// The reference model of a queue of held calls.

import type { HeldCall } from '../../../core/queue/hold-queue.ts';

type Join = {
  readonly held: HeldCall;
  readonly amount: number;
  readonly virtualTime: number;
  left: boolean;
};

/**
 * A direct implementation of start-time fair queueing from the paper, for one user's sessions in one queue. It
 * recomputes tags from the full history, and finds the next call by a linear scan.
 */
export class ReferenceFairQueue {
  readonly #joins: Join[] = [];
  #virtualTime = 0;

  join(held: HeldCall, amount: number): void {
    this.#joins.push({ held, amount, virtualTime: this.#virtualTime, left: false });
  }

  order(): HeldCall[] {
    return this.#waiting().map(({ join }) => join.held);
  }

  /** Removes a call that was served. */
  leave(held: HeldCall): void {
    const waiting = this.#waiting();
    const at = waiting.findIndex(({ join }) => join.held === held);
    const one = waiting[at];
    if (one === undefined) throw new Error('unknown call');
    one.join.left = true;
    if (at === 0) this.#virtualTime = Math.max(this.#virtualTime, one.start);
    this.#endIfEmpty();
  }

  /** Removes an unserved call as if it had never been queued. */
  abandon(held: HeldCall): void {
    const at = this.#joins.findIndex((join) => join.held === held);
    if (at < 0) throw new Error('unknown call');
    this.#joins.splice(at, 1);
    this.#endIfEmpty();
  }

  /** Resets the queue if it is empty. */
  #endIfEmpty(): void {
    if (this.#waiting().length > 0) return;
    this.#joins.length = 0;
    this.#virtualTime = 0;
  }

  /** The waiting calls in order. The sort is stable, so the older call wins a tie on start tags. */
  #waiting(): { readonly join: Join; readonly start: number }[] {
    const finish = new Map<string, number>();
    const tagged = this.#joins.map((join) => {
      const start = Math.max(join.virtualTime, finish.get(join.held.subject.session) ?? 0);
      finish.set(join.held.subject.session, start + join.amount);
      return { join, start };
    });
    return tagged.filter(({ join }) => !join.left).sort((a, b) => a.start - b.start);
  }
}

// Holds the one usage report that is in flight. Until it is stored, later usage stays in its source, which is bounded.

import type { HourSum } from '../../core/history/hour-sum.ts';
import { atOnce, type Steps } from '../../runtime/slices.ts';
import { toUsageMessageInSteps, type UsageMessage } from '../../wire/usage-message.ts';

export class UsageOutbox {
  readonly #take: () => readonly HourSum[];
  #seq = 0;
  #open: UsageMessage | undefined;
  /** The remaining steps of the report that is being built. */
  #making: Steps | undefined;

  /** `take` returns each sum once. */
  constructor(take: () => readonly HourSum[]) {
    this.#take = take;
  }

  /** The report to send. It stays the same until it is stored. Undefined if there is no new usage. */
  next(wallMs: number): UsageMessage | undefined {
    return atOnce(this.nextInSteps(wallMs));
  }

  /** Like `next`, in steps. Concurrent callers continue building the same report. */
  *nextInSteps(wallMs: number): Steps<UsageMessage | undefined> {
    if (this.#open === undefined) this.#making ??= this.#make(wallMs);
    while (this.#making?.next().done === false) yield;
    return this.#open;
  }

  /** Records that a replica has stored this report. */
  stored(seq: bigint): void {
    if (this.#open?.seq === seq) this.#open = undefined;
  }

  /** All reports that may not be stored yet. Send them in this order on one stream, and nothing afterwards. */
  last(wallMs: number): UsageMessage[] {
    const open = this.next(wallMs);
    this.#open = undefined;
    return [open, this.next(wallMs)].filter((message) => message !== undefined);
  }

  *#make(wallMs: number): Steps {
    const sums = this.#take();
    if (sums.length > 0) this.#open = yield* toUsageMessageInSteps(++this.#seq, sums, wallMs);
    this.#making = undefined;
  }
}

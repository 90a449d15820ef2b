// The one report of usage that a sidecar has under way. Later sums stay where they are summed, and bounded, until it is stored.

import type { HourSum } from '../../core/history/hour-sum.ts';
import { atOnce, type Steps } from '../../runtime/slices.ts';
import { toUsageMessageInSteps, type UsageMessage } from '../../wire/usage-message.ts';

export class UsageOutbox {
  readonly #take: () => readonly HourSum[];
  #seq = 0;
  #open: UsageMessage | undefined;
  /** The rest of the work for a report whose sums are taken. */
  #making: Steps | undefined;

  /** `take` gives each sum once. */
  constructor(take: () => readonly HourSum[]) {
    this.#take = take;
  }

  /** What is to be sent: the same until it is stored. Undefined where nothing was used since. */
  next(wallMs: number): UsageMessage | undefined {
    return atOnce(this.nextInSteps(wallMs));
  }

  /** The same in steps. Whoever asks meanwhile goes on with the same report. */
  *nextInSteps(wallMs: number): Steps<UsageMessage | undefined> {
    if (this.#open === undefined) this.#making ??= this.#make(wallMs);
    while (this.#making?.next().done === false) yield;
    return this.#open;
  }

  /** A replica has stored this report. */
  stored(seq: bigint): void {
    if (this.#open?.seq === seq) this.#open = undefined;
  }

  /** All that may not be stored, to be sent in this order by one stream. Nothing may be sent afterwards. */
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

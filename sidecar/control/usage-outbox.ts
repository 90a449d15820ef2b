// The one report of usage that a sidecar has under way. Later sums stay where they are summed, and bounded, until it is stored.

import type { HourSum } from '../../core/history/hour-sum.ts';
import { toUsageMessage, type UsageMessage } from '../../wire/usage-message.ts';

export class UsageOutbox {
  readonly #take: () => readonly HourSum[];
  #seq = 0;
  #open: UsageMessage | undefined;

  /** `take` gives each sum once. */
  constructor(take: () => readonly HourSum[]) {
    this.#take = take;
  }

  /** What is to be sent: the same until it is stored. Undefined where nothing was used since. */
  next(wallMs: number): UsageMessage | undefined {
    this.#open ??= this.#make(wallMs);
    return this.#open;
  }

  /** A replica has stored this report. */
  stored(seq: bigint): void {
    if (this.#open?.seq === seq) this.#open = undefined;
  }

  /** All that may not be stored, to be sent in this order by one stream. Nothing may be sent afterwards. */
  last(wallMs: number): UsageMessage[] {
    return [this.#open, this.#make(wallMs)].filter((message) => message !== undefined);
  }

  #make(wallMs: number): UsageMessage | undefined {
    const sums = this.#take();
    if (sums.length === 0) return undefined;
    this.#seq += 1;
    return toUsageMessage(this.#seq, sums, wallMs);
  }
}

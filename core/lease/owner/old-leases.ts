// What sidecars of earlier versions still have of one bucket: owners of those versions leased parts of hot limits for a time.

import { LENT_MEMORY_MS } from '../protocol/clocks.ts';
import type { BucketPart } from '../protocol/old-lease-messages.ts';

/** Time is whole monotonic milliseconds. */
export class OldLeases {
  readonly #leases = new Map<string, BucketPart & { readonly untilMs: number }>();

  get isEmpty(): boolean {
    return this.#leases.size === 0;
  }

  /** All of them together. */
  get sum(): BucketPart {
    const sum = { milliPerS: 0, burst: 0 };
    for (const { milliPerS, burst } of this.#leases.values()) {
      sum.milliPerS += milliPerS;
      sum.burst += burst;
    }
    return sum;
  }

  /** The sidecar uses this part until it says otherwise, or that is over for certain. */
  keep(id: string, part: BucketPart, nowMs: number): void {
    this.#leases.set(id, { ...part, untilMs: nowMs + LENT_MEMORY_MS });
  }

  /** Forgets those that are over, and returns whether there were any. */
  sweep(nowMs: number): boolean {
    const { size } = this.#leases;
    for (const [id, { untilMs }] of this.#leases) if (untilMs <= nowMs) this.#leases.delete(id);
    return this.#leases.size < size;
  }
}

// Tracks the timed leases on one bucket during an upgrade, while sidecars of older versions still hold them. Invariant:
// a lease counts until another one replaces it, or until it has certainly expired.

import type { BucketPart } from '../protocol/old-lease-messages.ts';
import { LEASE_MEMORY_MS } from '../protocol/safety.ts';

export class OldLeases {
  readonly #leases = new Map<string, BucketPart & { readonly untilMs: number }>();

  get isEmpty(): boolean {
    return this.#leases.size === 0;
  }

  get sum(): BucketPart {
    const sum = { milliPerS: 0, burst: 0 };
    for (const { milliPerS, burst } of this.#leases.values()) {
      sum.milliPerS += milliPerS;
      sum.burst += burst;
    }
    return sum;
  }

  add(id: string, part: BucketPart, nowMs: number): void {
    this.#leases.set(id, { ...part, untilMs: nowMs + LEASE_MEMORY_MS });
  }

  /** Removes expired leases. Returns whether there were any. */
  sweep(nowMs: number): boolean {
    const { size } = this.#leases;
    for (const [id, { untilMs }] of this.#leases) if (untilMs <= nowMs) this.#leases.delete(id);
    return this.#leases.size < size;
  }
}

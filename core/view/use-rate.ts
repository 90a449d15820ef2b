// Measures how fast each bucket is used, for views.

import type { Slot } from '../bucket/bucket-shape.ts';

/** The time constant of the exponential decay. */
const MEMORY_MS = 10_000;

type Flow = { readonly perS: number; readonly atMs: number };

/** Exponentially weighted units per second, by bucket. */
export class UseRateMeter {
  readonly #flows = new Map<Slot, Flow>();

  /** Records units that were used just now. */
  add(slot: Slot, units: number, nowMs: number): void {
    this.#flows.set(slot, { perS: this.perS(slot, nowMs) + (1_000 * units) / MEMORY_MS, atMs: nowMs });
  }

  /** The current rate; 0 for a bucket without recorded use. */
  perS(slot: Slot, nowMs: number): number {
    const flow = this.#flows.get(slot);
    return flow === undefined ? 0 : flow.perS * Math.exp((flow.atMs - nowMs) / MEMORY_MS);
  }

  /** The bucket was evicted. */
  forget(slot: Slot): void {
    this.#flows.delete(slot);
  }
}

// How fast each bucket is used, for people to look at.

import type { Slot } from '../bucket/bucket-shape.ts';

/** Use is forgotten in this time. */
const MEMORY_MS = 10_000;

type Flow = { readonly perS: number; readonly atMs: number };

/** Units per second, by bucket. */
export class UseRate {
  readonly #flows = new Map<Slot, Flow>();

  /** So much was used just now. */
  add(slot: Slot, units: number, nowMs: number): void {
    this.#flows.set(slot, { perS: this.perS(slot, nowMs) + (1_000 * units) / MEMORY_MS, atMs: nowMs });
  }

  /** 0 for a bucket of which nothing was said. */
  perS(slot: Slot, nowMs: number): number {
    const flow = this.#flows.get(slot);
    return flow === undefined ? 0 : flow.perS * Math.exp((flow.atMs - nowMs) / MEMORY_MS);
  }

  /** The bucket is gone. */
  forget(slot: Slot): void {
    this.#flows.delete(slot);
  }
}

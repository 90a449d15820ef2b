// Reorders a decision log by arrival time. The log records a call when it is decided and its usage when it ends, but a
// simulation needs both when the call arrives.

import type { Call } from '../call/call.ts';
import { Agenda } from './agenda.ts';
import type { SimulatedUsage } from './simulated-call.ts';

/**
 * A call from the log. `use` is its usage, or undefined if the log does not contain it. Timestamps are wall-clock
 * times.
 */
export type Arrival = {
  readonly atMs: number;
  readonly call: Call;
  readonly use: SimulatedUsage | undefined;
};

/** The longest time that a call can wait for its decision. This is the maximum wait for an approval. */
export const MAX_HELD_MS = 10 * 60_000;

/** Maximum call duration. A later end time indicates a corrupt log line. */
const MAX_CALL_MS = 24 * 60 * 60_000;

/** How long to wait for the end of a call, and how many calls to buffer meanwhile, at about 1 KiB each. */
export const MAX_OPEN_MS = 60 * 60_000;
export const MAX_BUFFERED_CALLS = 100_000;

type BufferedCall = {
  readonly id: string;
  readonly atMs: number;
  readonly decidedMs: number;
  readonly call: Call;
  use: SimulatedUsage | undefined;
};

/**
 * Accepts lines in log order, and emits calls in arrival order. The order is exact only within the buffer's time and
 * size bounds.
 */
export class ArrivalOrder {
  readonly #onArrival: (arrival: Arrival) => void;
  readonly #byId = new Map<string, BufferedCall>();
  readonly #arrivals = new Agenda<BufferedCall>();

  constructor(onArrival: (arrival: Arrival) => void) {
    this.#onArrival = onArrival;
  }

  /** Records a call that was allowed after `waitedMs`. False for a duplicate, since files may overlap. */
  allowed(id: string, call: Call, decidedMs: number, waitedMs: number): boolean {
    if (this.#byId.has(id)) return false;
    const kept = { id, atMs: decidedMs - Math.min(waitedMs, MAX_HELD_MS), decidedMs, call, use: undefined };
    this.#byId.set(id, kept);
    this.#arrivals.add(kept.atMs, kept);
    this.#release(decidedMs);
    return true;
  }

  /** Records the end of a call. Ignores a call that is not buffered. */
  ended(id: string, endMs: number, use: Omit<SimulatedUsage, 'durationMs'>): void {
    const kept = this.#byId.get(id);
    if (kept === undefined) return;
    const { usage, costMicros, isSent } = use;
    kept.use = {
      usage,
      costMicros,
      isSent,
      durationMs: Math.min(Math.max(0, endMs - kept.decidedMs), MAX_CALL_MS),
    };
  }

  /** Emits all remaining calls at the end of the log. */
  finish(): void {
    this.#release(Number.POSITIVE_INFINITY);
  }

  #release(nowMs: number): void {
    for (let first = this.#arrivals.first; first !== undefined; first = this.#arrivals.first) {
      const keptMs = first.use === undefined ? MAX_OPEN_MS : MAX_HELD_MS;
      if (nowMs - first.atMs <= keptMs && this.#byId.size <= MAX_BUFFERED_CALLS) return;
      this.#arrivals.take();
      this.#byId.delete(first.id);
      this.#onArrival(first);
    }
  }
}

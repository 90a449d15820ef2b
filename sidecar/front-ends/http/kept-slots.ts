// Bounds how long a tool call keeps its concurrency slots after its client has left. See tool-transfer.ts.

import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import { within } from '../../../lib/runtime/wait.ts';

/**
 * How long the slots are kept if the server does not respond. A server that has stopped the call may never respond, so
 * a longer time would block its other callers for nothing.
 */
export const KEEP_SLOTS_MS = 30_000;

/** Maximum number of requests whose upstream connections stay open. Later ones keep their slots for the full time. */
const MAX_AWAITED = 1_024;

export type SlotKeeper = { readonly hasSharedSlots: boolean; release(): void };

/** The requests that keep their slots. The concurrency limits themselves bound their number. */
export class KeptSlots {
  readonly #clock: Clock;
  readonly #timers = new Map<SlotKeeper, Timer>();
  /** Set during `drain`: the keepers that it still waits for. */
  #draining: { readonly shared: Set<SlotKeeper>; readonly resolve: () => void } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether one more request may keep its connection, to wait for the response. */
  get mayAwait(): boolean {
    return this.#timers.size < MAX_AWAITED;
  }

  /** Releases the keeper after KEEP_SLOTS_MS, unless it is deleted first. */
  add(keeper: SlotKeeper): void {
    this.#timers.set(keeper, this.#clock.after(KEEP_SLOTS_MS, () => keeper.release()).unref());
  }

  delete(keeper: SlotKeeper): void {
    this.#timers.get(keeper)?.cancel();
    this.#timers.delete(keeper);
    this.#draining?.shared.delete(keeper);
    if (this.#draining?.shared.size === 0) this.#draining.resolve();
  }

  /**
   * Resolves when the shared slots that are kept now have been released, or after `maxMs`. Other slots do not delay a
   * shutdown, because no call could take them.
   */
  async drain(maxMs: number): Promise<void> {
    const shared = new Set([...this.#timers.keys()].filter(({ hasSharedSlots }) => hasSharedSlots));
    if (shared.size === 0 || maxMs <= 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#draining = { shared, resolve };
    await within(this.#clock, maxMs, promise);
  }

  /** Releases every keeper. Call it at shutdown, when no call is open. */
  close(): void {
    for (const keeper of this.#timers.keys()) keeper.release();
  }
}

// Sums each key's usage per time window. Only the current window is kept; a finished one is emitted.

import { type CostVector, createCostVector, UNIT_INDEX } from '../call/unit.ts';

/** One key's usage in one window: sums by unit, and the peak for Concurrency. */
export type WindowUse = { readonly group: string; readonly key: string; readonly used: CostVector };

/** Sums over the windows of one length, aligned to the epoch. */
export class WindowSums {
  readonly #windowMs: number;
  readonly #maxKeys: number;
  readonly #take: (use: WindowUse) => void;
  readonly #keys = new Map<string, WindowUse>();
  #window = Number.NEGATIVE_INFINITY;

  /** `take` gets the use of every key that was active in a window. Beyond `maxKeys` in one window, keys are left out. */
  constructor(windowMs: number, maxKeys: number, take: (use: WindowUse) => void) {
    this.#windowMs = windowMs;
    this.#maxKeys = maxKeys;
    this.#take = take;
  }

  /**
   * Adds a call's usage to its key. A call of an earlier window counts in the current one. False if the key is left
   * out.
   */
  add({ group, key }: Omit<WindowUse, 'used'>, atMs: number, cost: CostVector): boolean {
    const window = Math.floor(atMs / this.#windowMs);
    if (window > this.#window) {
      this.finish();
      this.#window = window;
    }
    let use = this.#keys.get(key);
    if (use === undefined) {
      if (this.#keys.size >= this.#maxKeys) return false;
      use = { group, key, used: createCostVector() };
      this.#keys.set(key, use);
    }
    addTo(use.used, cost);
    return true;
  }

  /** Emits the current window. */
  finish(): void {
    for (const use of this.#keys.values()) this.#take(use);
    this.#keys.clear();
  }
}

function addTo(used: CostVector, cost: CostVector): void {
  for (let unit = 0; unit < used.length; unit++) {
    const before = used[unit] ?? 0;
    const amount = cost[unit] ?? 0;
    used[unit] = unit === UNIT_INDEX.Concurrency ? Math.max(before, amount) : before + amount;
  }
}

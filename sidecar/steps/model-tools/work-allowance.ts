// Bounds the work of checking one response, however many tool calls it has. Work is charged as if nothing were cached,
// so that no decision depends on what other callers have left in a cache.

import { isMap } from '../../../core/common/plain-value.ts';

/** The cost of each kind of work, in units of a few nanoseconds. */
export const COSTS = {
  /** Passing over one word or character of a text. */
  comparison: 1,
  /** Looking up one phrase in the filter of one message, or one address in one piece of text. */
  lookup: 8,
  /** Finding the addresses in one character of the user's text. */
  addressCharacter: 64,
  /** Parsing one character of a shell command. */
  commandCharacter: 256,
} as const;

/** Covers the searches of any ordinary response, together with two commands of the greatest length. */
const UNITS = 3 * 2 ** 25;

/** The work that is left for one response. */
export class WorkAllowance {
  #left = UNITS;

  /** Returns false, and charges nothing, if too little is left. The caller must then assume the worst. */
  spend(units: number): boolean {
    if (units > this.#left) return false;
    this.#left -= units;
    return true;
  }

  /** Call before the next response. */
  renew(): void {
    this.#left = UNITS;
  }
}

/** Returns the total length of the strings in a value, at any depth. */
export function lengthOf(root: unknown): number {
  let length = 0;
  const queue = [root];
  for (const value of queue) {
    if (typeof value === 'string') length += value.length + 1;
    else if (Array.isArray(value) || isMap(value))
      for (const child of Object.values(value)) queue.push(child);
  }
  return length;
}

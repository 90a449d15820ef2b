// A collection of the calls in progress.
//
// It is not a Set. When V8 rehashes a Set, the old table keeps its entries and points to the new table. Once an old
// table is in the old generation, it keeps all later tables and their calls alive until a full collection. That cost a
// tenth of a call's CPU time, and 50 MiB.

import type { Call } from '../../core/call/call.ts';
import type { Denial } from '../../core/denial/denial.ts';

/** Returns the denial with which to interrupt a call in flight, or undefined if the call may continue. */
export type DenialOf = (call: Call) => Denial | undefined;

/** A member of OpenCalls. Only OpenCalls may write `place`, the member's index. */
export interface OpenCall {
  place: number;
}

/** The number of open calls and held calls of one agent. */
export type OpenCount = { readonly open: number; readonly held: number };

/** An unordered collection with constant-time `add` and `remove`. */
export class OpenCalls<Call extends OpenCall> {
  readonly #calls: Call[] = [];

  get size(): number {
    return this.#calls.length;
  }

  add(call: Call): void {
    call.place = this.#calls.length;
    this.#calls.push(call);
  }

  has(call: Call): boolean {
    return this.#calls[call.place] === call;
  }

  /** Removes a call, which must currently be in the collection. */
  remove(call: Call): void {
    if (!this.has(call)) throw new Error('cannot remove a call that is not open');
    const last = this.#calls.pop();
    if (last === undefined || last === call) return;
    this.#calls[call.place] = last;
    last.place = call.place;
  }

  /** A copy of the open calls, because calls may end during iteration. */
  all(): Call[] {
    return [...this.#calls];
  }
}

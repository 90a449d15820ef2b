// Joins the two log lines of a call: its decision, and its usage at the end. Calls are emitted in the order in which
// they were allowed, because that is when a limit counts them.

import { hasKey, KEY_KINDS, keyOf, type ObservedCall, type ObservedUsage } from './observed-call.ts';

/** A call whose usage is known, or is no longer expected. */
export type JoinedCall = {
  readonly call: ObservedCall;
  /** The call's usage, or undefined if it is missing from the log. */
  readonly use: ObservedUsage | undefined;
  /**
   * For each of KEY_KINDS, the number of concurrent calls under this call's key when it was allowed, including this
   * call. It is 0 if the call has no such key.
   */
  readonly atOnce: readonly number[];
};

/**
 * The maximum number of calls to buffer, and how long to wait for a call to end. The bounds are needed because a log
 * may be missing lines.
 */
export type JoinBounds = { readonly maxCalls: number; readonly maxMs: number };

type Pending = {
  readonly id: string;
  readonly joined: { use: ObservedUsage | undefined } & JoinedCall;
  /** For each of KEY_KINDS, the call's key in `#inProgress`, if it has one. */
  readonly keys: readonly (string | undefined)[];
  isOver: boolean;
};

/** Joins the lines of one log in the order in which they come. */
export class CallJoin {
  readonly #bounds: JoinBounds;
  readonly #onJoined: (joined: JoinedCall) => void;
  readonly #byId = new Map<string, Pending>();
  readonly #inProgress = new Map<string, number>();
  #queue: Pending[] = [];
  #head = 0;

  /** `onJoined` is called once for each call. */
  constructor(bounds: JoinBounds, onJoined: (joined: JoinedCall) => void) {
    this.#bounds = bounds;
    this.#onJoined = onJoined;
  }

  /** The number of unfinished calls. */
  get open(): number {
    return this.#byId.size;
  }

  /** Records that a call was allowed. */
  started(id: string, call: ObservedCall): void {
    const keys = KEY_KINDS.map((kind) => (hasKey(kind, call) ? `${kind}\n${keyOf(kind, call)}` : undefined));
    const atOnce = keys.map((key) => (key === undefined ? 0 : this.#count(key, 1)));
    const pending = { id, joined: { call, use: undefined, atOnce }, keys, isOver: false };
    this.#byId.set(id, pending);
    this.#queue.push(pending);
    this.#release(call.atMs - this.#bounds.maxMs);
  }

  /** Records the end of a call. Ignores a call that is unknown, or no longer awaited. */
  ended(id: string, use: ObservedUsage): void {
    const pending = this.#byId.get(id);
    if (pending === undefined) return;
    pending.joined.use = use;
    this.#close(pending);
  }

  /** Emits all remaining calls at the end of the log. */
  finish(): void {
    this.#release(Number.POSITIVE_INFINITY);
  }

  /**
   * Emits calls, oldest first. It continues as long as the oldest call has ended, started before `beforeMs`, or the
   * buffer is over its limit.
   */
  #release(beforeMs: number): void {
    for (;;) {
      const oldest = this.#queue[this.#head];
      if (oldest === undefined) break;
      const isTooMany = this.#queue.length - this.#head > this.#bounds.maxCalls;
      if (!oldest.isOver && !isTooMany && oldest.joined.call.atMs >= beforeMs) break;
      if (!oldest.isOver) this.#close(oldest);
      this.#head += 1;
      this.#onJoined(oldest.joined);
    }
    if (this.#head > this.#queue.length / 2) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
  }

  #close(pending: Pending): void {
    pending.isOver = true;
    this.#byId.delete(pending.id);
    for (const key of pending.keys) if (key !== undefined) this.#count(key, -1);
  }

  #count(key: string, change: 1 | -1): number {
    const count = (this.#inProgress.get(key) ?? 0) + change;
    if (count === 0) this.#inProgress.delete(key);
    else this.#inProgress.set(key, count);
    return count;
  }
}

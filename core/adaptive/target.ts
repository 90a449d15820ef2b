// One upstream, model or tool under one limit. Decides whether a failure is that of the target or of a single caller.

import type { Call, KeyPart } from '../call/call.ts';
import { LoneFailures } from './lone-failures.ts';
import { TargetWatch } from './target-watch.ts';
import { callerPartsOf, identify, toScopeKey } from './watch-scope.ts';

/** Maximum number of callers that are throttled separately. The failures of further callers count against the target. */
const MAX_CALLERS = 32;

/** How long a caller is remembered after its last failure. It exceeds the longest pause, so that a repeat is noticed. */
const REMEMBERED_MS = 60_000;

/** A caller that has lately failed. `isRefused` is true from a request to wait until one of its calls is served. */
type FailedCaller = { readonly watch: TargetWatch; failedAtMs: number; isRefused: boolean };

/** A wait that applies to the calls of `watch`. */
export type Pause = { readonly watch: TargetWatch; readonly ms: number };

/** Times are integer monotonic milliseconds. A `caller` is a result of `callerOf`. */
export class WatchedTarget {
  /** Observes and throttles the calls of all callers. */
  readonly watch: TargetWatch;
  readonly apiKeys = new LoneFailures();
  readonly #callerParts: readonly KeyPart[];
  readonly #failures = new LoneFailures();
  readonly #callers = new Map<string, FailedCaller>();
  /** The latest request to wait, unless a call that was sent after it has been served. */
  #refusal: { readonly caller: string; readonly atMs: number; readonly untilMs: number } | undefined;
  #serial = 0;

  constructor(watch: TargetWatch) {
    this.watch = watch;
    this.#callerParts = callerPartsOf(watch.rule.per);
  }

  /** The target's own watch, followed by those of single callers. */
  get watches(): TargetWatch[] {
    return [this.watch, ...Array.from(this.#callers.values(), ({ watch }) => watch)];
  }

  callerOf(call: Call): string {
    return identify(call, this.#callerParts);
  }

  /** The watch of this caller, if it has lately failed. */
  watchOf(caller: string): TargetWatch | undefined {
    return this.#callers.get(caller)?.watch;
  }

  /** Records that a call which was sent at `sentMs` is being served. */
  served(caller: string, sentMs: number, nowMs: number): void {
    this.#failures.served(caller, nowMs);
    if (this.#refusal !== undefined && sentMs > this.#refusal.atMs) this.#refusal = undefined;
    const failed = this.#callers.get(caller);
    if (failed !== undefined) failed.isRefused = false;
  }

  /** Records a failure, and returns the watch that must count it. */
  blame(call: Call, nowMs: number): TargetWatch {
    const isAlone = this.#failures.failsAlone(this.callerOf(call), nowMs);
    return (isAlone ? this.#remember(call, nowMs)?.watch : undefined) ?? this.watch;
  }

  /**
   * Returns the pauses for a 429 response that asks for a wait. The response may concern only this call, so it pauses
   * only its caller. All callers are paused once a second one is refused, with no call served in between, or if
   * there is no room to pause this caller separately.
   */
  refused(call: Call, ms: number, nowMs: number): Pause[] {
    const [caller, earlier] = [this.callerOf(call), this.#refusal];
    const failed = this.#remember(call, nowMs);
    if (failed === undefined) return [{ watch: this.watch, ms }];
    const own = [{ watch: failed.watch, ms }];
    // A caller that keeps repeating a hopeless call says nothing new about the target.
    if (failed.isRefused) return own;
    failed.isRefused = true;
    this.#refusal = { caller, atMs: nowMs, untilMs: nowMs + ms };
    if (earlier === undefined || earlier.caller === caller || earlier.untilMs <= nowMs) return own;
    return [...own, { watch: this.watch, ms: Math.min(ms, earlier.untilMs - nowMs) }];
  }

  /** Forgets the callers that have recovered. */
  sweep(nowMs: number): void {
    for (const [caller, { watch, failedAtMs }] of this.#callers)
      if (nowMs - failedAtMs > REMEMBERED_MS && !watch.isRestricting) this.#callers.delete(caller);
  }

  /** Returns undefined if there is no room for another caller. */
  #remember(call: Call, nowMs: number): FailedCaller | undefined {
    const caller = this.callerOf(call);
    if (!this.#callers.has(caller) && this.#callers.size >= MAX_CALLERS) return undefined;
    const failed = this.#callers.getOrInsertComputed(caller, () => {
      const { rule, upstream, health, scope } = this.watch;
      const own = {
        ...scope,
        id: `${scope.id}/caller-${this.#serial++}`,
        key: { ...scope.key, ...toScopeKey(call, this.#callerParts) },
        appliesToCaller: (other: Call) => this.callerOf(other) === caller,
      };
      const watch = new TargetWatch({ rule, upstream, scope: own }, health.target, nowMs);
      watch.cost(this.watch.unitsPerCall, true);
      return { watch, failedAtMs: nowMs, isRefused: false };
    });
    failed.failedAtMs = nowMs;
    return failed;
  }
}

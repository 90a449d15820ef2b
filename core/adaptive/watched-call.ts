// Tracks an allowed call to a monitored target. The front end uses it to report how the target responded.

import type { Call } from '../call/call.ts';
import type { CostVector } from '../call/unit.ts';
import { isLow, type ProviderLimit } from './provider-headroom.ts';
import type { WatchedTarget } from './target.ts';
import type { SentCall } from './target-health.ts';
import type { TargetWatch } from './target-watch.ts';
import type { CalledTargets } from './upstream-targets.ts';

/** The status and relevant headers of a response. */
export type TargetResponse = {
  readonly status: number;
  /** The `Retry-After` delay, or 0 if absent. */
  readonly retryAfterMs: number;
  readonly limits: readonly ProviderLimit[];
};

/** How a call ended for its target. `left`: the caller disconnected, or the call was never sent. */
export type TargetEnding = 'served' | 'failed' | 'left';

/** A target that observes the call. `caller` is the call's caller, as that target identifies it. */
type Observer = { readonly target: WatchedTarget; readonly caller: string; readonly mayPause: boolean };

/** A call to a watched target. Times are integer monotonic milliseconds. */
export class WatchedCall implements SentCall {
  readonly kind: string;
  readonly sentMs: number;
  readonly #call: Call;
  readonly #observers: Observer[] = [];
  /** The watches that count the call as open: those of its targets, and those of its caller. */
  readonly #watches: TargetWatch[] = [];
  readonly #pause: (watch: TargetWatch, ms: number, nowMs: number) => void;
  /** Set by an error response that may ask for a wait. */
  #error: { readonly status: number; readonly concerned: readonly Observer[] } | undefined;
  #state: 'waiting' | 'served' | 'failed' = 'waiting';
  #isTimed = false;

  /** `targets` has one entry for each adaptive limit of the call. */
  constructor(
    call: Call,
    targets: readonly CalledTargets[],
    pause: (watch: TargetWatch, ms: number, nowMs: number) => void,
    nowMs: number,
  ) {
    this.kind = call.kind === 'LLM' ? call.model : call.tool;
    this.sentMs = nowMs;
    this.#call = call;
    this.#pause = pause;
    for (const { target, others } of targets) {
      this.#addObserver(target, true);
      if (others !== undefined) this.#addObserver(others, false);
    }
    // Model calls are not timed here. The duration of a complete model response depends on its length, so it does not
    // indicate health.
    if (call.kind !== 'LLM') this.time();
  }

  #addObserver(target: WatchedTarget, mayPause: boolean): void {
    const caller = target.callerOf(this.#call);
    this.#observers.push({ target, caller, mayPause });
    this.#countIn(target.watch);
    const own = target.watchOf(caller);
    if (own !== undefined) this.#countIn(own);
  }

  #countIn(watch: TargetWatch): void {
    if (this.#watches.includes(watch)) return;
    this.#watches.push(watch);
    watch.health.sent(this.sentMs);
  }

  /**
   * Measures this call's latency. For a streaming model call, the front end calls it right after the call is allowed.
   */
  time(): void {
    this.#isTimed = true;
    for (const { target } of this.#observers) target.watch.health.time(this);
  }

  /** Records the head of the response. `key` is a hash of the call's API key. */
  recordResponse(response: TargetResponse, key: number, nowMs: number): void {
    const { status, retryAfterMs, limits } = response;
    const concerned = this.#concernedBy(response, key, nowMs);
    const model = this.#call.kind === 'LLM' ? this.kind : '';
    for (const { target } of concerned)
      for (const limit of limits) target.watch.room.record(model, limit, nowMs);
    if (status < 400) return;
    // The latency of an error response does not indicate health.
    this.#isTimed = false;
    if (status !== 429 && status < 500) return;
    this.#fail(concerned, nowMs);
    this.#error = { status, concerned };
    this.recordWait(retryAfterMs, nowMs);
  }

  /** Records the wait that a 429 or 5xx response asks for in its body. Call it after `recordResponse`. 0 is no wait. */
  recordWait(askedMs: number, nowMs: number): void {
    if (this.#error === undefined || askedMs <= 0) return;
    const { status, concerned } = this.#error;
    for (const { target } of concerned.filter(({ mayPause }) => mayPause)) {
      const pauses =
        status === 429 ? target.refused(this.#call, askedMs, nowMs) : [{ watch: target.watch, ms: askedMs }];
      for (const { watch, ms } of pauses) this.#pause(watch, ms, nowMs);
    }
  }

  /**
   * Returns the observers that should record this response. One is skipped if the response reflects only the state of
   * one API key rather than the target's health.
   */
  #concernedBy({ status, limits }: TargetResponse, key: number, nowMs: number): readonly Observer[] {
    if (status === 429 || (status < 500 && limits.some(isLow)))
      return this.#observers.filter(({ target }) => !target.apiKeys.failsAlone(key, nowMs));
    if (status < 400) for (const { target } of this.#observers) target.apiKeys.served(key, nowMs);
    return this.#observers;
  }

  /** Records the first token of a model response, or the first bytes of any other response. */
  served(nowMs: number): void {
    if (this.#state !== 'waiting') return;
    this.#state = 'served';
    for (const { target, caller } of this.#observers) target.served(caller, this.sentMs, nowMs);
    for (const { health } of this.#watches) health.served(this, this.#isTimed, nowMs);
  }

  /** Ends the call; call it once. `actual` is the call's usage, as far as it is known. */
  end(ending: TargetEnding, actual: CostVector | undefined, nowMs: number): void {
    if (ending === 'served') this.served(nowMs);
    else if (ending === 'failed') this.fail(nowMs);
    for (const watch of this.#watches) {
      watch.health.ended(this);
      if (this.#state === 'served') watch.cost(actual?.[watch.rule.unitIndex] ?? 0, false);
    }
  }

  /** Records that the target failed the call, even after it began to respond. Call it before `end`. */
  fail(nowMs: number): void {
    this.#fail(this.#observers, nowMs);
  }

  #fail(observers: readonly Observer[], nowMs: number): void {
    if (this.#state === 'failed') return;
    this.#state = 'failed';
    for (const { target } of observers) {
      const watch = target.blame(this.#call, nowMs);
      // The caller may have got its own watch only after this call was sent.
      this.#countIn(watch);
      watch.health.failed(this);
    }
  }
}

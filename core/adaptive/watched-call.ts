// Tracks an allowed call to a monitored target. The front end uses it to report how the target responded.

import type { Call } from '../call/call.ts';
import type { CostVector } from '../call/unit.ts';
import { isLow, type ProviderLimit } from './provider-headroom.ts';
import type { SentCall } from './target-health.ts';
import type { TargetWatch } from './target-watch.ts';

/** The status and relevant headers of a response. */
export type TargetResponse = {
  readonly status: number;
  /** The `Retry-After` delay, or 0 if absent. */
  readonly retryAfterMs: number;
  readonly limits: readonly ProviderLimit[];
};

/** How a call ended for its target. `left`: the caller disconnected, or the call was never sent. */
export type TargetEnding = 'served' | 'failed' | 'left';

/** A call to a watched target. Times are integer monotonic milliseconds. */
export class WatchedCall implements SentCall {
  readonly kind: string;
  readonly sentMs: number;
  readonly #model: string;
  readonly #watches: readonly TargetWatch[];
  readonly #pause: (watch: TargetWatch, ms: number, nowMs: number) => void;
  #state: 'waiting' | 'served' | 'failed' = 'waiting';
  #isTimed = false;

  constructor(
    call: Call,
    watches: readonly TargetWatch[],
    pause: (watch: TargetWatch, ms: number, nowMs: number) => void,
    nowMs: number,
  ) {
    this.kind = call.kind === 'LLM' ? call.model : call.tool;
    this.#model = call.kind === 'LLM' ? call.model : '';
    this.sentMs = nowMs;
    this.#watches = watches;
    this.#pause = pause;
    for (const { health } of watches) health.sent(nowMs);
    // Model calls are not timed here. The duration of a complete model response depends on its length, so it does not
    // indicate health.
    if (call.kind !== 'LLM') this.time();
  }

  /**
   * Measures this call's latency. For a streaming model call, the front end calls it right after the call is allowed.
   */
  time(): void {
    this.#isTimed = true;
    for (const { health } of this.#watches) health.time(this);
  }

  /** Records the head of the response. `key` is a hash of the call's API key. */
  recordResponse(response: TargetResponse, key: number, nowMs: number): void {
    const { status, retryAfterMs, limits } = response;
    const concerned = this.#concernedBy(response, key, nowMs);
    for (const { room } of concerned) for (const limit of limits) room.record(this.#model, limit, nowMs);
    if (status < 400) return;
    // The latency of an error response does not indicate health.
    this.#isTimed = false;
    if (status !== 429 && status < 500) return;
    this.#fail(concerned);
    if (retryAfterMs > 0) for (const watch of concerned) this.#pause(watch, retryAfterMs, nowMs);
  }

  /**
   * Returns the watches that should record this response. A watch is skipped if the response reflects only the state of
   * one API key rather than the target's health.
   */
  #concernedBy({ status, limits }: TargetResponse, key: number, nowMs: number): readonly TargetWatch[] {
    if (status === 429 || (status < 500 && limits.some(isLow)))
      return this.#watches.filter(({ keys }) => !keys.isShortAlone(key, nowMs));
    if (status < 400) for (const { keys } of this.#watches) keys.hasRoom(key, nowMs);
    return this.#watches;
  }

  /** Records the first token of a model response, or the first bytes of any other response. */
  served(nowMs: number): void {
    if (this.#state !== 'waiting') return;
    this.#state = 'served';
    for (const { health } of this.#watches) health.served(this, this.#isTimed, nowMs);
  }

  /** Ends the call; call it once. `actual` is the call's usage, as far as it is known. */
  end(ending: TargetEnding, actual: CostVector | undefined, nowMs: number): void {
    if (ending === 'served') this.served(nowMs);
    else if (ending === 'failed') this.fail();
    for (const watch of this.#watches) {
      watch.health.ended(this);
      if (this.#state === 'served') watch.cost(actual?.[watch.rule.unitIndex] ?? 0, false);
    }
  }

  /** Records that the target failed the call, even after it began to respond. */
  fail(): void {
    this.#fail(this.#watches);
  }

  #fail(watches: readonly TargetWatch[]): void {
    if (this.#state === 'failed') return;
    this.#state = 'failed';
    for (const { health } of watches) health.failed(this);
  }
}

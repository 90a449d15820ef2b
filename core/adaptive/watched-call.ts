// An allowed call to a target that is watched: its front end tells what the target does with it.

import type { Call } from '../call/call.ts';
import type { CostVector } from '../call/unit.ts';
import { isLow, type ProviderLimit } from './provider-room.ts';
import type { SentCall } from './target-health.ts';
import type { TargetWatch } from './target-watch.ts';

/** The head of an answer. */
export type TargetAnswer = {
  readonly status: number;
  /** Its `Retry-After`; 0 for none. */
  readonly retryAfterMs: number;
  readonly limits: readonly ProviderLimit[];
};

/** How a call ended for its target. `left`: its caller went away, or it was never sent. */
export type TargetEnding = 'served' | 'failed' | 'left';

/** Time is an argument: whole monotonic milliseconds. */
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
    // The whole answer of a model takes as long as it is.
    if (call.kind !== 'LLM') this.time();
  }

  /** Its latency counts. Needed for a call of a model, if that streams; right after it was allowed. */
  time(): void {
    this.#isTimed = true;
    for (const { health } of this.#watches) health.time(this);
  }

  /** `key`: a hash of the API key that it was sent with. */
  answered(answer: TargetAnswer, key: number, nowMs: number): void {
    const { status, retryAfterMs, limits } = answer;
    const concerned = this.#concernedBy(answer, key, nowMs);
    for (const { room } of concerned) for (const limit of limits) room.tell(this.#model, limit, nowMs);
    if (status < 400) return;
    // How fast a mistake of the caller is answered says nothing.
    this.#isTimed = false;
    if (status !== 429 && status < 500) return;
    this.#fail(concerned);
    if (retryAfterMs > 0) for (const watch of concerned) this.#pause(watch, retryAfterMs, nowMs);
  }

  /** The watches for which this answer is about the target, and not about its key alone. */
  #concernedBy({ status, limits }: TargetAnswer, key: number, nowMs: number): readonly TargetWatch[] {
    if (status === 429 || (status < 500 && limits.some(isLow)))
      return this.#watches.filter(({ keys }) => !keys.isShortAlone(key, nowMs));
    if (status < 400) for (const { keys } of this.#watches) keys.hasRoom(key, nowMs);
    return this.#watches;
  }

  /** The first token of a model has come, or the first bytes of another answer. */
  served(nowMs: number): void {
    if (this.#state !== 'waiting') return;
    this.#state = 'served';
    for (const { health } of this.#watches) health.served(this, this.#isTimed, nowMs);
  }

  /** Once. `actual`: what it used, as far as that is known. */
  end(ending: TargetEnding, actual: CostVector | undefined, nowMs: number): void {
    if (ending === 'served') this.served(nowMs);
    else if (ending === 'failed') this.fail();
    for (const watch of this.#watches) {
      watch.health.ended(this);
      if (this.#state === 'served') watch.cost(actual?.[watch.rule.unitIndex] ?? 0, false);
    }
  }

  /** The target has failed it, also after it began to serve it. */
  fail(): void {
    this.#fail(this.#watches);
  }

  #fail(watches: readonly TargetWatch[]): void {
    if (this.#state === 'failed') return;
    this.#state = 'failed';
    for (const { health } of watches) health.failed(this);
  }
}

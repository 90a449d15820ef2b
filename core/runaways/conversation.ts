// The rule "nothing new". Healthy agents repeat calls too, so a loop is detected by getting only known results.

import { mix } from '../common/hash-string.ts';
import type { Fingerprint } from './fingerprint.ts';

/** A tool result or a message that a model call adds to its conversation. */
export type NewItem = Fingerprint & {
  /** A hash of the tool and its exact arguments; 0 for a message. */
  readonly call: number;
  readonly isFailure: boolean;
};

/** What a model call shows of its conversation. */
export type ConversationTurn = {
  /** The number of items in its history. */
  readonly length: number;
  /** The items after the model's last response; empty in a first call. */
  readonly news: readonly NewItem[];
};

/** The number of remembered results. With 64, a session that reads 45 files a second time would count as a loop. */
const MEMORY = 16;

/** The score of a call in which only numbers have changed, as in a progress bar. */
const ONLY_NUMBERS = 0.5;

export class Conversation {
  /** Calls in a row that brought nothing new. */
  calls = 0;
  /** Like `calls`, but a call in which only numbers changed counts half. */
  score = 0;
  /** What these calls have cost. */
  spentMicros = 0;
  /** True once people have been notified of these calls. */
  isNotified = false;
  /** When the history first had its current length. */
  sinceMs = 0;
  /** Three hashes per result: result with call, shape with call, and for a failure the result alone. */
  readonly #seen = new Int32Array(3 * MEMORY);
  #next = 0;
  #length = 0;

  /**
   * Counts a call if its history has grown. The same length means a retry after an error. A shorter history is a new
   * run of the same task, and clears the remembered results.
   */
  take({ length, news }: ConversationTurn, nowMs: number): void {
    if (length < this.#length) this.#seen.fill(0);
    if (length !== this.#length) this.sinceMs = nowMs;
    const hasGrown = length > this.#length;
    this.#length = length;
    let step = news.length === 0 ? 0 : 1;
    for (const each of news) step = Math.min(step, this.#remember(each));
    if (step === 0) this.resetCounts();
    else if (hasGrown) {
      this.calls += 1;
      this.score += step;
    }
  }

  /** Resets the counts to 0. */
  resetCounts(): void {
    this.calls = 0;
    this.score = 0;
    this.spentMicros = 0;
    this.isNotified = false;
  }

  /** Remembers a result, and returns how well it was already known, from 0 to 1. */
  #remember({ call, result, shape, isFailure }: NewItem): number {
    const seen = this.#seen;
    const same = mix(call, result);
    const alike = mix(~call, shape);
    let known = 0;
    for (let at = 0; at < seen.length && known < 1; at += 3) {
      if (seen[at] === same || (isFailure && seen[at + 2] === result)) known = 1;
      else if (seen[at + 1] === alike) known = ONLY_NUMBERS;
    }
    seen[this.#next] = same;
    seen[this.#next + 1] = alike;
    seen[this.#next + 2] = isFailure ? result : 0;
    this.#next = (this.#next + 3) % seen.length;
    return known;
  }
}

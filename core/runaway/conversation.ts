// The rule "nothing new". Good agents repeat calls too; what gives a loop away is that only known results come back.

import { mix } from '../common/hash-string.ts';
import type { Fingerprint } from './fingerprint.ts';

/** A tool result or a message that a model call adds to its conversation. */
export type News = Fingerprint & {
  /** A hash of the tool and its exact arguments; 0 for a message. */
  readonly call: number;
  readonly isFailure: boolean;
};

/** What a model call says of its conversation. */
export type Turn = {
  /** Items of its history. */
  readonly length: number;
  /** What follows the last answer of the model; nothing in a first call. */
  readonly news: readonly News[];
};

/** Results that are remembered. With 64, a session that reads 45 files a second time is a loop. */
const MEMORY = 16;

/** What a call counts in which only numbers have changed, as in a progress bar. */
const ONLY_NUMBERS = 0.5;

export class Conversation {
  /** Calls in a row that brought nothing new. */
  calls = 0;
  /** The same, where one in which only numbers changed counts half. */
  score = 0;
  /** What these calls have cost. */
  spentMicros = 0;
  /** People know of them. */
  isTold = false;
  /** When its history came first as it is now. */
  sinceMs = 0;
  /** Three numbers for each result: with its call, its shape with its call, and alone where it is a failure. */
  readonly #seen = new Int32Array(3 * MEMORY);
  #next = 0;
  #length = 0;

  /**
   * Only a history that has grown counts. One of the same length is a repeat after an error; a shorter one is another run of the same
   * task, which begins without memory.
   */
  take({ length, news }: Turn, nowMs: number): void {
    if (length < this.#length) this.#seen.fill(0);
    if (length !== this.#length) this.sinceMs = nowMs;
    const hasGrown = length > this.#length;
    this.#length = length;
    let step = news.length === 0 ? 0 : 1;
    for (const each of news) step = Math.min(step, this.#remember(each));
    if (step === 0) this.forgive();
    else if (hasGrown) {
      this.calls += 1;
      this.score += step;
    }
  }

  /** Counts from 0. */
  forgive(): void {
    this.calls = 0;
    this.score = 0;
    this.spentMicros = 0;
    this.isTold = false;
  }

  /** Returns how well it was known, from 0 to 1. */
  #remember({ call, result, shape, isFailure }: News): number {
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

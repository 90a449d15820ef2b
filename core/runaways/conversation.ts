// The "nothing new" rule. Healthy agents repeat calls too, so loops are detected by repeated results instead.

import { type Move, Repetition } from './repetition.ts';

/** A tool result or a message that a model call adds to its conversation, as unsigned 32-bit hashes. */
export type NewItem = {
  /** A hash of the start of the call, ignoring numbers. */
  readonly call: number;
  /** A hash that is equal for the same call with the same result. */
  readonly same: number;
  /**
   * A hash that is equal for similar results, such as the same failure for different items. Similar results may
   * indicate either a loop or real progress.
   */
  readonly alike: number;
  /**
   * A hash that is equal for identical failures, regardless of which call produced them. It is 0 if the result is
   * specific to its call.
   */
  readonly failure: number;
  /** A hash of the failed call. Equal for calls that differ only in the requested item. */
  readonly wording: number;
  /** A hash of the line numbers in a failure, which the other hashes ignore. */
  readonly lines: number;
};

/** The conversation state visible in one model call. */
export type ConversationTurn = {
  /** The number of items in its history. */
  readonly length: number;
  /** The items added since the model's last response; empty in the first call. */
  readonly news: readonly NewItem[];
  /** The last turn as a whole, or undefined if the rules on repetition do not apply to it. */
  readonly move?: Move | undefined;
};

/** The number of remembered results. With 64, a session that reads 45 files a second time would count as a loop. */
const MEMORY = 16;

const HASHES = 5;
/** Marks an unused entry. It cannot be 0, which is the hash of the empty string. */
const UNUSED = 2 ** 32 - 1;

/** Familiarity levels of a result. A call has the lowest level among its results. */
const NEW = 0;
const ALIKE = 1;
/** The same failure at a different line, which may indicate progress. */
const MOVED = 2;
const KNOWN = 3;

export class Conversation {
  /** The number of consecutive calls without a new result. */
  calls = 0;
  /** Like `calls`, but a failure that recurs at a different line counts as half. */
  score = 0;
  /** Like `calls`, but also counts calls whose results were merely similar to earlier ones. */
  alikeCalls = 0;
  /** The total cost of the calls counted in `calls`. */
  spentMicros = 0;
  /** True once users have been notified of this streak of calls. */
  #isNotified = false;
  /** When the conversation history first reached its current length. */
  sinceMs = 0;
  repetition = new Repetition();
  /** The hashes of each result, in the order of `NewItem`, without `call`. */
  readonly #seen = new Uint32Array(HASHES * MEMORY).fill(UNUSED);
  /** How often a failure has recurred, regardless of successes in between. */
  #relapses = 0;
  /** The number of consecutive calls in which every result was a failure. */
  #failures = 0;
  #failedCall = 0;
  #next = 0;
  #length = 0;

  /**
   * Records a call, and counts it only if its history has grown. An unchanged length indicates a retry after an error.
   * A shorter history indicates a new run of the same task, and clears the remembered results. Returns the longest
   * streak of calls that may be a loop.
   */
  recordTurn({ length, news, move }: ConversationTurn, nowMs: number): number {
    if (length < this.#length) {
      this.#seen.fill(UNUSED);
      this.repetition = new Repetition();
    }
    if (length !== this.#length) this.sinceMs = nowMs;
    const hasGrown = length > this.#length;
    this.#length = length;
    const failures = hasGrown ? this.#countFailures(news) : 0;
    let known = news.length === 0 ? NEW : KNOWN;
    for (const each of news) known = Math.min(known, this.#remember(each));
    if (hasGrown) {
      this.repetition.record(move);
      this.alikeCalls += 1;
      this.calls += 1;
      this.score += known === MOVED ? 0.5 : 1;
    }
    if (known < MOVED) this.#resetCounts();
    if (known === NEW) this.alikeCalls = 0;
    return Math.max(this.alikeCalls, failures);
  }

  /** Records a hold, or a stop, which resets the counts. Returns true if users must be notified of it. */
  recordAction(act: 'hold' | 'stop'): boolean {
    if (act === 'stop') {
      this.#resetCounts();
      this.repetition.reset();
      return true;
    }
    const isFirst = !this.#isNotified && !this.repetition.isNotified;
    this.#isNotified = true;
    this.repetition.isNotified = true;
    return isFirst;
  }

  /** Resets the streak of calls without a new result. */
  #resetCounts(): void {
    this.calls = 0;
    this.score = 0;
    this.spentMicros = 0;
    this.#isNotified = false;
  }

  /** Tracks repeated failures. The relapse count resets on a new failure, or when the failing call succeeds. */
  #countFailures(news: readonly NewItem[]): number {
    const failed = news.findLast(({ failure }) => failure !== 0);
    this.#failures = failed && news.every(({ failure }) => failure !== 0) ? this.#failures + 1 : 0;
    if (failed === undefined) {
      if (news.some(({ call }) => call === this.#failedCall)) this.#relapses = 0;
      return 0;
    }
    const isBack = this.#seen.includes(failed.call === this.#failedCall ? failed.failure : failed.same);
    this.#relapses = isBack ? this.#relapses + 1 : 0;
    this.#failedCall = failed.call;
    // From MEMORY failed calls in a row, the streak counts as a possible loop even if the errors differ.
    return Math.max(this.#relapses, this.#failures < MEMORY ? 0 : this.#failures);
  }

  /** Records a result, and returns its familiarity level. */
  #remember({ same, alike, failure, wording, lines }: NewItem): number {
    const seen = this.#seen;
    let known = NEW;
    for (let at = 0; at < seen.length && known < KNOWN; at += HASHES) {
      const isReworded = failure !== 0 && seen[at + 2] === failure && seen[at + 3] !== wording;
      if (seen[at] === same || isReworded) known = seen[at + 4] === lines ? KNOWN : MOVED;
      else if (seen[at + 1] === alike) known = Math.max(known, ALIKE);
    }
    seen.set([same, alike, failure, wording, lines], this.#next);
    this.#next = (this.#next + HASHES) % seen.length;
    return known;
  }
}

// The rule "nothing new". Healthy agents repeat calls too, so a loop is detected by getting only known results.

/** A tool result or a message that a model call adds to its conversation, as unsigned 32-bit hashes. */
export type NewItem = {
  /** Of its start, without numbers. */
  readonly call: number;
  /** Equal for the same call with the same result. */
  readonly same: number;
  /** Equal for results that may be a loop or may be work, such as one failure for different items. */
  readonly alike: number;
  /** Equal for the same failure, whatever the call; 0 for a result that says something about its own call alone. */
  readonly failure: number;
  /** Of the call that failed. Equal for calls that differ only in the item that they ask for. */
  readonly wording: number;
  /** Of the line numbers in a failure, which the other hashes leave out. */
  readonly lines: number;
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

const HASHES = 5;
/** Not 0, which is the hash of an empty text. */
const UNUSED = 2 ** 32 - 1;

/** How well a result is known. A call is as well known as the least known of its results. */
const NEW = 0;
const ALIKE = 1;
/** The same failure at another line, which may be a step forward. */
const MOVED = 2;
const KNOWN = 3;

export class Conversation {
  /** Calls in a row that brought nothing new. */
  calls = 0;
  /** Like `calls`, but a failure that has moved counts half. */
  score = 0;
  /** Like `calls`, but with those whose results were only like earlier ones. */
  alikeCalls = 0;
  /** What `calls` have cost. */
  spentMicros = 0;
  /** True once people have been notified of these calls. */
  isNotified = false;
  /** When the history first had its current length. */
  sinceMs = 0;
  /** The hashes of each result, in the order of `NewItem`, without `call`. */
  readonly #seen = new Uint32Array(HASHES * MEMORY).fill(UNUSED);
  /** How often a failure has come back, whatever succeeded in between. */
  #relapses = 0;
  /** Calls in a row that only failed, in whatever way. */
  #failures = 0;
  #failedCall = 0;
  #next = 0;
  #length = 0;

  /**
   * Counts a call if its history has grown. The same length means a retry after an error. A shorter history is a new
   * run of the same task, and clears the remembered results. Returns the longest count of calls that may be a loop.
   */
  take({ length, news }: ConversationTurn, nowMs: number): number {
    if (length < this.#length) this.#seen.fill(UNUSED);
    if (length !== this.#length) this.sinceMs = nowMs;
    const hasGrown = length > this.#length;
    this.#length = length;
    const failures = hasGrown ? this.#countFailures(news) : 0;
    let known = news.length === 0 ? NEW : KNOWN;
    for (const each of news) known = Math.min(known, this.#remember(each));
    if (hasGrown) {
      this.alikeCalls += 1;
      this.calls += 1;
      this.score += known === MOVED ? 0.5 : 1;
    }
    if (known < MOVED) this.resetCounts();
    if (known === NEW) this.alikeCalls = 0;
    return Math.max(this.alikeCalls, failures);
  }

  /** Ends the run of calls that brought nothing new. */
  resetCounts(): void {
    this.calls = 0;
    this.score = 0;
    this.spentMicros = 0;
    this.isNotified = false;
  }

  /** The count of relapses starts again with a new failure, and when the call that failed succeeds. */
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
    return Math.max(this.#relapses, this.#failures < MEMORY ? 0 : this.#failures);
  }

  /** Remembers a result, and returns how well it was already known. */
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

// A sidecar's place among those that take turns at a full bucket: see core/lease/owner/turns.ts.

import type { ShareAnswer } from '../protocol/share-messages.ts';

/** Once it has taken its turn, other calls wait for the answer, at most so long. */
const ANSWER_MS = 2_000;

/** Of one share. Time is whole monotonic milliseconds. */
export class Turn {
  /** Undefined while it may ask when it likes. */
  #atMs: number | undefined;
  /** What a turn brings. */
  #share = 0;
  #hasAskedAhead = false;

  /** Must it ask for nothing yet? */
  isAhead(nowMs: number): boolean {
    return this.#atMs !== undefined && nowMs < this.#atMs;
  }

  /** The owner has answered. */
  follow({ turnMs, share }: Pick<ShareAnswer, 'turnMs' | 'share'>, nowMs: number): void {
    this.#atMs = turnMs > 0 ? nowMs + turnMs : undefined;
    this.#share = share;
  }

  /** It may ask when it likes. */
  end(): void {
    this.#atMs = undefined;
  }

  /** The owner hears of the share now. If its turn has come, this is it. */
  take(nowMs: number): void {
    if (this.#atMs === undefined || nowMs < this.#atMs) return;
    this.#atMs = nowMs + ANSWER_MS;
    this.#hasAskedAhead = false;
  }

  /** May a call of so many units ask ahead of the turn? Once a turn, where no turn would bring enough for it. */
  asksAhead(units: number): boolean {
    if (this.#hasAskedAhead || this.#share === 0 || units <= this.#share) return false;
    this.#hasAskedAhead = true;
    return true;
  }
}

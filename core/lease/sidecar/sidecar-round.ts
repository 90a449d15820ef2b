// A sidecar's next round at a contended bucket. The owner's side is core/lease/owner/rounds.ts. Invariant: while the
// sidecar waits for its round, at most one call of this share is reserved at the owner.

import type { ShareReply } from '../protocol/share-messages.ts';

/** The round of one share. */
export class SidecarRound {
  /** The time of the next round, or undefined if the sidecar may send requests at any time. */
  #atMs: number | undefined;
  /** The units granted per round. */
  #share = 0;
  #hasReservedAhead = false;

  /** Whether the sidecar must still wait for its round. */
  isAhead(nowMs: number): boolean {
    return this.#atMs !== undefined && nowMs < this.#atMs;
  }

  /** Applies the owner's reply. */
  apply({ roundWaitMs, share }: Pick<ShareReply, 'roundWaitMs' | 'share'>, nowMs: number): void {
    this.#atMs = roundWaitMs > 0 ? nowMs + roundWaitMs : undefined;
    this.#share = share;
  }

  /** Lets the sidecar send requests at any time. */
  end(): void {
    this.#atMs = undefined;
  }

  /**
   * Call this when the share is reported. If the round is due, this report uses it, and other calls then wait up to
   * `replyMs` for the owner's reply.
   */
  consume(replyMs: number, nowMs: number): void {
    if (this.#atMs === undefined || nowMs < this.#atMs) return;
    this.#atMs = nowMs + replyMs;
    this.#hasReservedAhead = false;
  }

  /**
   * Whether a call may be reserved at the owner before the round is due. This is allowed once per round, and only if
   * the call needs more units than a round grants.
   */
  reservesAhead(units: number): boolean {
    if (this.#hasReservedAhead || this.#share === 0 || units <= this.#share) return false;
    this.#hasReservedAhead = true;
    return true;
  }
}

// Decides when the state of one share is saved for the next start.
// Invariant: the saved state is lowered before a call spends any units recorded in it.

import { toFullCall } from '../protocol/shared-call.ts';
import type { RecentPeak } from './recent-peak.ts';
import {
  aheadOf,
  bucketOf,
  isTooLittle,
  isTooMuch,
  type SavedShare,
  type ShareState,
} from './saved-share.ts';
import type { ShareContext } from './share-context.ts';
import type { ShareComponents, ShareFallback } from './share-fallback.ts';

type ShareToSave = ShareComponents & {
  readonly fallback: ShareFallback;
  readonly unacknowledged: RecentPeak;
};

export class ShareSaver {
  readonly #share: ShareToSave;
  readonly #context: ShareContext;
  #saved: ShareState | undefined;
  /** Units of the call that is about to be charged. */
  #charging = 0;

  constructor(share: ShareToSave, context: ShareContext) {
    this.#share = share;
    this.#context = context;
  }

  /** Records the state that an earlier process saved. */
  resume(saved: ShareState): void {
    this.#saved = saved;
  }

  /** Whether restarting from the saved state would restore more than this sidecar has. */
  mustSave(nowMs: number): boolean {
    return isTooMuch(this.#saved, this.#stateAt(nowMs));
  }

  /** Whether restarting from the saved state would restore much less than this sidecar has. */
  maySave(nowMs: number): boolean {
    return isTooLittle(this.#saved, this.#aheadAt(nowMs), this.#context.tuning);
  }

  /** Returns the state to save now, and remembers it; undefined if there is nothing to save. */
  save(nowMs: number): SavedShare | undefined {
    const ahead = this.#aheadAt(nowMs);
    this.#saved = ahead.allowance + ahead.level + ahead.spent > 0 ? ahead : undefined;
    return (
      this.#saved && {
        ...ahead,
        bucket: bucketOf(this.#share.bucket.rule, toFullCall(this.#share.name.of.call)),
      }
    );
  }

  /** Saves the state before the call is charged, if a restart could otherwise spend the same units twice. */
  writeAhead(units: number, level: number, nowMs: number): void {
    const { name, bucket, equal, fallback } = this.#share;
    if (fallback.isActive) fallback.spend(units);
    else if (this.#saved === undefined || level - units >= this.#saved.level) return;
    if (!this.#context.persists()) return;
    this.#charging = units;
    if (name.isExtra) equal.spentInFallback(fallback.unacknowledged(level), bucket.limit);
    if (name.isExtra ? equal.mustSave : this.mustSave(nowMs)) this.#context.saveNow(nowMs);
    this.#charging = 0;
  }

  /** The state to save. It omits a burst, up to half of the share. Otherwise each call from a small share would need a write. */
  #aheadAt(nowMs: number): ShareState {
    const { bucket, fallback, unacknowledged } = this.#share;
    const state = this.#stateAt(nowMs);
    const ahead = aheadOf(state, bucket.limit, this.#context.tuning);
    const omitted = Math.min(state.level / 2, unacknowledged.value - fallback.largest);
    return { ...ahead, level: Math.max(0, Math.min(ahead.level, Math.floor(state.level - omitted))) };
  }

  #stateAt(nowMs: number): ShareState {
    const { bucket, byUsage, fallback } = this.#share;
    const level = bucket.levelAt(nowMs) - this.#charging;
    return {
      allowance: byUsage.allowance,
      validityMs: byUsage.validityMs,
      isLightlyUsed: fallback.isLightlyUsed,
      level,
      spent: fallback.unacknowledged(level),
      periodEndMs: bucket.periodEndMs,
      burst: bucket.limit.burst + bucket.frozen,
    };
  }
}

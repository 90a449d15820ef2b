// A sidecar's equal fallback allowance for one shared limit. It applies to every bucket of the limit, including buckets
// that the sidecar has never used. Invariant: after a disconnection, the sidecar acknowledges no reply until the owner
// knows what was spent in the meantime. The owner therefore keeps the allowance set aside until then.

import type { LimitRule } from '../../policy/plan.ts';
import { LONGEST_OUTAGE_MS } from '../protocol/safety.ts';
import type { EqualAllowanceReply, EqualAllowanceReport } from '../protocol/share-messages.ts';
import { type SharedLimit, scaleOf, toWidestLimit } from '../protocol/shared-limit.ts';
import { type AllowanceContext, FallbackAllowance, type SavedAllowance } from './fallback-allowance.ts';
import { spentAhead } from './saved-share.ts';
import type { SidecarTuning } from './tuning.ts';

/** The state of an equal allowance that persists across restarts. */
export type SavedEqualAllowance = SavedAllowance & {
  readonly rule: string;
  /**
   * An upper bound on the units spent from any one bucket while disconnected. It covers the buckets whose share is not
   * persisted.
   */
  readonly spent: number;
};

/** The equal allowance of one limit. For a budget it is always 0 and is not reported. */
export class EqualAllowance {
  readonly fallback: FallbackAllowance;
  rule: LimitRule;
  limit: SharedLimit;
  /** The time of the last call under the limit. */
  calledAtMs = Number.NEGATIVE_INFINITY;
  /**
   * Whether this process has received a reply. Until then it must not go into debt, because a previous process may
   * already have done so.
   */
  hasOwnerReplied = false;
  /**
   * When the allowance was last reduced by more than `largeReduction`. The owner first assigns the whole half of the
   * rate to one sidecar, and the others get none until that one acknowledges a smaller allowance in time.
   */
  reducedAtMs = Number.NEGATIVE_INFINITY;
  readonly #tuning: SidecarTuning;
  /** Whether the sidecar has reconnected but its refill is not yet known to the owner. */
  #isSettling = false;
  #outageSinceMs: number;
  /** The largest amount that earlier processes spent from a single bucket while disconnected. */
  #spentBefore = 0;
  /** The largest amount that this process spent from a single bucket while disconnected, rounded up. */
  #spent = 0;
  #saved: SavedEqualAllowance | undefined;

  constructor(rule: LimitRule, context: AllowanceContext, nowMs: number) {
    this.#tuning = context.tuning;
    this.fallback = new FallbackAllowance(context);
    this.rule = rule;
    this.limit = toWidestLimit(rule);
    this.#outageSinceMs = nowMs - LONGEST_OUTAGE_MS;
  }

  get isSettling(): boolean {
    return this.#isSettling;
  }

  /** Whether the reply must be applied even if it postpones the fallback. */
  needs(reply: EqualAllowanceReply): boolean {
    return (
      this.fallback.allowance === 0 || this.fallback.isLargeIncrease(reply) || this.#isLargeReduction(reply)
    );
  }

  #isLargeReduction({ allowance }: EqualAllowanceReply): boolean {
    return allowance < this.fallback.allowance - this.#tuning.largeReduction;
  }

  reshape(rule: LimitRule): void {
    this.rule = rule;
    this.limit = toWidestLimit(rule);
  }

  /**
   * Records a call. Returns whether the owner must be notified that the sidecar is active, because replies to an idle
   * sidecar have a longer validity.
   */
  called(nowMs: number): boolean {
    const wasIdle = nowMs - this.calledAtMs >= this.#tuning.idleMs;
    this.calledAtMs = nowMs;
    if (wasIdle) this.fallback.hurry();
    return wasIdle;
  }

  /** Records how many units were spent while disconnected. Used for buckets whose share is not persisted. */
  spentInFallback(spent: number, limit: SharedLimit): void {
    // Normalize to the widest bucket. The owner scales it back for each bucket.
    const units = Math.ceil(spent / (scaleOf(limit, this.limit) || 1));
    if (units > this.#spent && this.limit.isSlow) this.#spent = spentAhead(units, this.#tuning);
  }

  report(nowMs: number): EqualAllowanceReport {
    const { session, acked, allowance } = this.fallback;
    this.fallback.reported(nowMs);
    return {
      rule: this.rule.id,
      session,
      // Withhold the acknowledgement while settling, because it would release the units that the owner has set aside.
      acked: this.#isSettling ? 0 : acked,
      allowance,
      isIdle: nowMs - this.calledAtMs >= this.#tuning.idleMs,
      silentMs: nowMs - this.#outageSinceMs,
      spentBefore: this.#spentBefore,
    };
  }

  /** Applies a reply. Returns false if it is stale. */
  applyReply(reply: EqualAllowanceReply, nowMs: number): boolean {
    this.fallback.expire(nowMs);
    const { allowance, acked } = this.fallback;
    const isLargeReduction = this.#isLargeReduction(reply);
    if (!this.fallback.applyReply(reply, nowMs)) return false;
    if (reply.allowance < allowance - this.#tuning.urgentReduction) this.fallback.hurry();
    this.#isSettling ||= acked === 0 && allowance > 0;
    this.#outageSinceMs = nowMs - reply.silentMs;
    this.#spentBefore = 0;
    this.hasOwnerReplied = true;
    if (isLargeReduction) this.reducedAtMs = nowMs;
    return true;
  }

  /** Call once the owner has received all usage from the disconnected period. */
  settled(): void {
    this.#isSettling = false;
    this.#spent = 0;
    this.fallback.hurry();
  }

  /** Restores the state that an earlier process saved. */
  resume(saved: SavedEqualAllowance, nowMs: number): void {
    this.fallback.resume(saved, nowMs);
    this.#spentBefore = saved.spent;
    this.#saved = saved;
  }

  /** Whether restarting from the saved state would restore more than this sidecar has. */
  get mustSave(): boolean {
    const saved = this.#saved;
    const { allowance, validityMs } = this.fallback;
    return (
      saved !== undefined &&
      (allowance < saved.allowance ||
        validityMs > saved.validityMs ||
        this.#spentBefore + this.#spent > saved.spent)
    );
  }

  /** Whether restarting from the saved state would restore less than this sidecar has. */
  get maySave(): boolean {
    const { allowance, validityMs, isLightlyUsed } = this.fallback;
    const saved = this.#saved;
    if (saved === undefined) return allowance > 0;
    return (
      allowance > saved.allowance ||
      validityMs < saved.validityMs ||
      isLightlyUsed !== saved.isLightlyUsed ||
      this.#spentBefore + this.#spent < saved.spent
    );
  }

  /** Returns the state to save now, and remembers it; undefined if there is nothing to save. */
  save(): SavedEqualAllowance | undefined {
    const { allowance, validityMs, isLightlyUsed } = this.fallback;
    this.#saved =
      allowance === 0
        ? undefined
        : {
            rule: this.rule.id,
            allowance,
            validityMs,
            isLightlyUsed,
            spent: this.#spentBefore + this.#spent,
          };
    return this.#saved;
  }
}

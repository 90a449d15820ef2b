// Refills one share from its fallback allowances while the owner is unavailable, and applies `failureMode`. share.ts
// has the equation and an example. Only `owe` and `takeOver` add units that the owner has not set aside.

import type { ShareReply } from '../protocol/share-messages.ts';
import type { EqualAllowance } from './equal-allowance.ts';
import type { FallbackAllowance } from './fallback-allowance.ts';
import type { ShareBucket } from './share-bucket.ts';
import type { ShareName } from './share-context.ts';
import type { ShareTotals } from './share-totals.ts';
import type { SidecarTuning } from './tuning.ts';

/** The components of a share, as documented in `Share`. */
export type ShareComponents = {
  readonly name: ShareName;
  readonly bucket: ShareBucket;
  readonly totals: ShareTotals;
  readonly equal: EqualAllowance;
  readonly byUsage: FallbackAllowance;
};

/**
 * A period during which the owner is unavailable. It records the start time, the bucket's
 * allowance and capacity, and how much calls have reserved since the start.
 */
type Outage = {
  readonly sinceMs: number;
  readonly allowance: number;
  burst: number;
  spent: number;
  /** The bucket's level when the fallback began. */
  readonly level: number;
};

export class ShareFallback {
  /** True if the share has used the one extra call that `failureMode: Share` allows. Reset by the next reply. */
  hasOwed = false;
  /** The cost of the largest call so far. */
  largest = 0;
  readonly #bucket: ShareBucket;
  readonly #totals: ShareTotals;
  readonly #equal: EqualAllowance;
  readonly #byUsage: FallbackAllowance;
  readonly #isExtra: boolean;
  readonly #tuning: SidecarTuning;
  #outage: Outage | undefined;
  /** The units of the owner and other sidecars as of the last reply; undefined before the first. */
  #elsewhere: number | undefined;

  constructor({ name, bucket, totals, equal, byUsage }: ShareComponents, tuning: SidecarTuning) {
    this.#bucket = bucket;
    this.#totals = totals;
    this.#equal = equal;
    this.#byUsage = byUsage;
    this.#isExtra = name.isExtra;
    this.#tuning = tuning;
  }

  /** True while the share is using its fallback allowance. It becomes false when an owner replies. */
  get isActive(): boolean {
    return this.#outage !== undefined;
  }

  /** The sum of the equal and the usage-based allowance. */
  get allowance(): number {
    return this.#byUsage.allowance + this.#equal.fallback.allowance;
  }

  /** Whether less than half of the limit was in use at the last reply. */
  get isLightlyUsed(): boolean {
    return (this.#byUsage.validUntilMs === Number.NEGATIVE_INFINITY ? this.#equal.fallback : this.#byUsage)
      .isLightlyUsed;
  }

  /** The bucket's capacity during the fallback; otherwise 0. */
  get burst(): number {
    return this.#outage?.burst ?? 0;
  }

  /** Whether calls can pass without an owner: under a rate with an allowance, or while a budget's share lasts. */
  canServe(nowMs: number): boolean {
    if (!this.#bucket.limit.isBudget) return this.#equal.fallback.allowance > 0;
    return this.#bucket.usableOf(this.#bucket.levelAt(nowMs)) >= Math.max(1, this.largest);
  }

  /** Records the cost of a call, and raises the capacity if the call is the largest so far. */
  fit(units: number, nowMs: number): void {
    if (units <= this.largest) return;
    this.largest = units;
    this.resize(nowMs);
  }

  /** Counts the units that a call is about to reserve during the fallback. */
  spend(units: number): void {
    if (this.#outage !== undefined) this.#outage.spent += units;
  }

  /** Records a reply about this share, which permits one extra call in the next outage. */
  applyReply({ elsewhere }: ShareReply): void {
    this.#elsewhere = elsewhere;
    this.hasOwed = false;
  }

  /**
   * Starts using the fallback allowance once the owner's replies have expired for both the equal and the usage-based
   * allowance. By then the owner has set the allowance aside.
   */
  startIfExpired(nowMs: number): void {
    this.#byUsage.expire(nowMs);
    const sinceMs = this.#startsAtMs;
    if (this.#outage !== undefined || nowMs < sinceMs || sinceMs === Number.NEGATIVE_INFINITY) return;
    const { isBudget, failureMode } = this.#bucket.limit;
    const allowance = this.allowance;
    if (failureMode === 'Open') this.takeOver(nowMs);
    if (failureMode === 'Open' || (allowance === 0 && !isBudget)) return;
    this.#outage = { sinceMs, allowance, burst: 0, spent: 0, level: this.#bucket.levelAt(sinceMs) };
    this.resize(sinceMs);
  }

  /**
   * Under `failureMode: Open`, enforces the entire limit locally while the owner is unavailable. A bucket without a
   * share does this already.
   */
  takeOver(nowMs: number): void {
    if (this.#outage !== undefined || !this.#bucket.isOpen) return;
    const level = this.#bucket.levelAt(nowMs);
    this.#outage = { sinceMs: nowMs, allowance: this.allowance, burst: 0, spent: 0, level };
    const { burst } = this.#bucket.limit;
    // Every sidecar takes over at once, so none of them assumes the units that only a top-up has added.
    this.#bucket.add(Math.min(burst, this.#elsewhere ?? burst));
    this.resize(nowMs);
  }

  /** Stops refilling the bucket, and adds the refill to the totals. */
  end(nowMs: number): void {
    if (this.#outage === undefined) return;
    const { sinceMs, allowance, burst, level } = this.#outage;
    this.#outage = undefined;
    if (this.#bucket.limit.isBudget) return;
    const refilled = Math.floor(Math.min(burst, allowance * this.#bucket.limit.perMs * (nowMs - sinceMs)));
    this.#totals.refilled += refilled;
    // Under `failureMode: Open` the bucket had the whole limit. Discard the excess, or the limit would be exceeded
    // after the outage too.
    if (this.#bucket.limit.failureMode === 'Open')
      this.#bucket.add(Math.min(0, level + refilled - this.#bucket.levelAt(nowMs)));
    this.#bucket.setRefill(0, this.#bucket.limit.burst, nowMs);
  }

  /** For a slow limit, returns the unacknowledged units that were spent or refilled while disconnected. */
  unacknowledged(level: number): number {
    const { isBudget, isSlow } = this.#bucket.limit;
    if (isBudget) return this.#outage === undefined ? 0 : this.#totals.spentUnknown(level);
    const { spent = 0, burst = 0, level: before = level } = this.#outage ?? {};
    // Refilled units that are saved count as spent, because the next process will spend them.
    const savedRefill = this.#isExtra ? 0 : Math.max(0, level - before);
    return isSlow ? this.#totals.refilledUnknown + Math.min(spent + savedRefill, burst) : 0;
  }

  /**
   * For a lightly used limit, returns the time at which the fallback allowance will have refilled `units`. Returns
   * Infinity unless that time is soon after the fallback starts.
   */
  fillsAtMs(units: number, nowMs: number): number {
    const perMs = this.allowance * this.#bucket.limit.perMs;
    const atMs =
      Math.max(nowMs, this.#startsAtMs) +
      (units - this.#bucket.usableOf(this.#bucket.levelAt(nowMs))) / perMs;
    const isWorthIt =
      this.isLightlyUsed && units <= this.largest && this.#bucket.limit.failureMode !== 'Open';
    return isWorthIt && atMs <= this.#startsAtMs + this.#tuning.fillingWaitMs
      ? atMs
      : Number.POSITIVE_INFINITY;
  }

  /**
   * While the owner is unavailable, lets the share go into debt for a single call, provided that the limit was lightly
   * used.
   */
  owe(units: number, nowMs: number): void {
    const limit = this.#bucket.limit;
    const mayOwe =
      limit.failureMode === 'Share' && this.#equal.hasOwnerReplied && this.isLightlyUsed && !this.hasOwed;
    const level = this.#bucket.levelAt(nowMs);
    if (!mayOwe || level >= units || level < 0 || units > this.largest) return;
    if (!this.#bucket.isOpen) this.#bucket.setRefill(0, limit.burst, nowMs);
    this.hasOwed = true;
    this.#totals.refilled += units - level;
    this.#bucket.add(units - level);
  }

  /**
   * Sizes the bucket for fallback. The capacity is the allowance's fraction of the burst. It is raised to fit the
   * largest call, which could otherwise never be allowed. The owner sets aside only the fraction, so that one call can
   * exceed the limit.
   */
  resize(fromMs: number): void {
    const outage = this.#outage;
    const { burst, isBudget, failureMode } = this.#bucket.limit;
    if (outage === undefined || isBudget) return;
    // Unfreeze the share, because no reply will arrive to do so and the allowance must be usable.
    const level = this.#bucket.levelAt(fromMs);
    this.#bucket.add(this.#bucket.usableOf(level) - level);
    this.#bucket.frozen = 0;
    outage.burst = Math.min(burst, Math.max(Math.floor(outage.allowance * burst), this.largest));
    if (failureMode === 'Open') this.#bucket.setRefill(1, burst, fromMs);
    else this.#bucket.setRefill(outage.allowance, outage.burst, fromMs);
    this.#bucket.expectRefill(this.allowance);
  }

  get #startsAtMs(): number {
    return Math.max(this.#byUsage.validUntilMs, this.#equal.fallback.validUntilMs);
  }
}

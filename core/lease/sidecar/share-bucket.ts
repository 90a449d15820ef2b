// The row of the sidecar's bucket table that holds the units of one share.

import type { BucketIndex } from '../../bucket/bucket-shape.ts';
import { endShare, expectUnits, mirrorLevel, setShare } from '../../bucket/lease-rows.ts';
import type { LimitRule } from '../../policy/plan.ts';
import { type SharedLimit, toSharedLimit } from '../protocol/shared-limit.ts';
import type { ShareContext } from './share-context.ts';

export class ShareBucket {
  /** The rule variant for this bucket, and its derived parameters. */
  rule: LimitRule;
  limit: SharedLimit;
  /** The units that may not be spent because the limit was lowered, or a granted call passed its maximum. */
  frozen = 0;
  /** The end of a budget's period as of the last reply; 0 before the first. */
  periodEndMs = 0;
  /** True once the row holds the share. Before that it only mirrors the owner's bucket. */
  isOpen = false;
  readonly #context: ShareContext;
  readonly #row: BucketIndex;

  constructor(context: ShareContext, rule: LimitRule, row: BucketIndex) {
    this.#context = context;
    this.#row = row;
    this.rule = context.keys.ruleAt(rule, row);
    this.limit = toSharedLimit(this.rule);
  }

  /** Switches to an edited rule, without resizing the row. */
  setRule(rule: LimitRule): void {
    this.rule = this.#context.keys.ruleAt(rule, this.#row);
    this.limit = toSharedLimit(this.rule);
  }

  /** Units that may be spent. Negative if the share is in debt. */
  levelAt(nowMs: number): number {
    if (!this.isOpen) return 0;
    this.#context.buckets.refill(this.#row, nowMs);
    return this.#context.buckets.levelOf(this.#row);
  }

  /** The level without its frozen units. */
  usableOf(level: number): number {
    return this.frozen === 0 || level <= 0 ? level : Math.max(0, level - this.frozen);
  }

  /** Adds units to the level, or removes them if `units` is negative. */
  add(units: number): void {
    this.#context.buckets.chargeMore(this.#row, -units);
  }

  /** Makes the local bucket refill at `fraction` of the rate, up to `burst`. */
  setRefill(fraction: number, burst: number, fromMs: number): void {
    const { buckets, statuses } = this.#context;
    this.isOpen = true;
    setShare(buckets, this.#row, { milliPerS: 1e6 * fraction * this.limit.perMs, burst }, fromMs);
    statuses.setElsewhere(this.#row, 'unknown');
  }

  /**
   * Sets the refill rate used to estimate waits. It is the allowance's part of the rate, or the entire rate if there is
   * no allowance yet.
   */
  expectRefill(allowance: number): void {
    const milliPerS = 1e6 * (allowance || 1) * this.limit.perMs;
    expectUnits(this.#context.buckets, this.#row, { milliPerS, periodEndMs: this.periodEndMs });
  }

  /** Makes the row mirror the owner's bucket again, starting from the last level that is known for the whole limit. */
  close(nowMs: number): void {
    const { buckets, statuses } = this.#context;
    const left = this.levelAt(nowMs) + statuses.elsewhereOf(this.#row);
    endShare(buckets, this.#row, this.rule.shape);
    if (this.isOpen) mirrorLevel(buckets, this.#row, left, nowMs);
    statuses.setElsewhere(this.#row, undefined);
    statuses.setOwnerTopUps(this.#row, 0);
  }
}

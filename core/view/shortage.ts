// Determines from a bucket whether it denies the next call, until when, and what it lacks.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { waitMsFor } from '../bucket/bucket-waits.ts';
import { BudgetPace } from '../bucket/budget-pace.ts';
import { needOf } from '../bucket/needs.ts';
import type { LimitRule } from '../policy/plan.ts';

/** Why a bucket denies the next call. Amounts are in the smallest steps of its unit. */
export type LimitShortage = {
  /** What the bucket lacks for that call, including any debt. */
  readonly missing: number;
  /** What it has for a smaller call; 0 if it denies calls of every size. */
  readonly available: number;
  /** The wall-clock time at which it has enough, in whole seconds. Null if time alone does not help. */
  readonly untilMs: number | null;
  /** Set if a budget has enough left, but its pace has not released it yet. */
  readonly isPaced?: true;
  /** Set if the next call requests approval of a top-up. */
  readonly needsApproval?: true;
};

/** The shortage of a limit of 0. */
export const FORBIDS_ALL: LimitShortage = { missing: 0, available: 0, untilMs: null };

/** A bucket, and its level including what other processes hold and what open calls may refund. */
type Reading = {
  readonly rule: LimitRule;
  readonly row: BucketIndex;
  readonly left: number;
};

/** Returns undefined if the bucket allows the next call, at once or after a hold. Refill the bucket first. */
export function findShortage(
  buckets: BucketTable,
  reading: Reading,
  nowMs: number,
): LimitShortage | undefined {
  const { rule, row, left } = reading;
  if (rule.shadow) return undefined;
  if (rule.quota === 0) return FORBIDS_ALL;
  const need = needOf(buckets, row, nowMs);
  const needed = need ?? 1;
  const amount = Math.min(needed, Math.max(rule.shape.capacity, buckets.capacityOf(row)));
  const available = left - new BudgetPace(buckets).notDue(rule, row, nowMs);
  if (available >= amount) return undefined;
  const waitMs = toWaitMs(buckets, reading, amount, nowMs);
  // A hold usually ends in time, so such a limit counts as short only once it has denied a call.
  if (need === undefined && (buckets.isGauge(row) ? 1 : waitMs) <= rule.maxWaitMs) return undefined;
  return {
    missing: needed - available,
    available: Math.max(0, available),
    untilMs: Number.isFinite(waitMs) ? 1_000 * Math.ceil((buckets.wallMs(nowMs) + waitMs - 1) / 1_000) : null,
    ...(left >= amount && { isPaced: true }),
    ...(rule.needsApproval && { needsApproval: true }),
  };
}

function toWaitMs(buckets: BucketTable, { rule, row, left }: Reading, amount: number, nowMs: number): number {
  const elsewhere = left - buckets.levelOf(row);
  if (!buckets.isBudget(row)) {
    const { limit, windowMs, calendar } = rule.shape;
    // A shared rate refills at its whole rate, although most of it is leased out.
    const isLeased = elsewhere !== 0 && windowMs > 0 && calendar === undefined;
    return isLeased
      ? ((amount - left) * windowMs) / limit
      : waitMsFor(buckets, row, amount - elsewhere, nowMs);
  }
  if (rule.headStartPercent !== undefined)
    return new BudgetPace(buckets).waitMs(rule, row, { amount, returnable: elsewhere }, nowMs);
  const budget = buckets.budgetOf(row);
  const idleMs = (budget.idleEnd?.atMs ?? Number.POSITIVE_INFINITY) - buckets.wallMs(nowMs);
  return Math.min(idleMs, budget.waitMs({ ...buckets.rowOf(row), level: left }, amount, nowMs));
}

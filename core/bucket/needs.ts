// What a call needs from a bucket that has run short. A bucket denies calls before it is empty, so its level alone says
// neither whether it blocks, nor how large a top-up must be. Views and notices read this, but no decision does.

import type { BucketIndex } from './bucket-shape.ts';
import type { BucketTable } from './bucket-table.ts';

/** Records what the next call probably needs from a budget, until its period ends. `left` is the budget's level. */
export function recordBudgetNeed(
  table: BucketTable,
  row: BucketIndex,
  amount: number,
  left = table.levelOf(row),
): void {
  table.needs.set(row, { amount, used: table.capacityOf(row) - left, untilMs: table.periodEndMs(row) });
}

/** Like `recordBudgetNeed`, for a dry run. No call may follow it, so it counts as if a smaller call had. */
export function suspectBudgetNeed(table: BucketTable, row: BucketIndex, amount: number, nowMs: number): void {
  if ((needOf(table, row, nowMs) ?? 0) <= Math.max(0, table.levelOf(row)))
    recordBudgetNeed(table, row, amount, Number.POSITIVE_INFINITY);
}

/** Records what a call needed from a rate or a concurrency limit, until the monotonic time of its retry. */
export function recordRateNeed(table: BucketTable, row: BucketIndex, amount: number, retryMs: number): void {
  table.needs.set(row, { amount, used: Number.POSITIVE_INFINITY, untilMs: table.wallMs(retryMs) });
}

/**
 * What the next call needs, if that is known. Once a budget has been charged for a smaller call, the need counts only if
 * half of its limit is spent, so that one unusually large call does not mark it as short for the rest of its period.
 */
export function needOf(table: BucketTable, row: BucketIndex, nowMs: number): number | undefined {
  const need = table.needs.get(row);
  if (need === undefined || need.untilMs <= table.wallMs(nowMs)) return undefined;
  const level = table.levelOf(row);
  return table.capacityOf(row) - level <= need.used || 2 * level <= table.limitOf(row)
    ? need.amount
    : undefined;
}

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

/** Like `recordBudgetNeed`, for a dry run. No call may follow it, so it is never the latest need, and is not saved. */
export function suspectBudgetNeed(table: BucketTable, row: BucketIndex, amount: number, nowMs: number): void {
  if (!needOf(table, row, nowMs)?.isLatest) recordBudgetNeed(table, row, amount, Number.POSITIVE_INFINITY);
}

/** Records what a call needed from a rate or a concurrency limit, until the monotonic time of its retry. */
export function recordRateNeed(table: BucketTable, row: BucketIndex, amount: number, retryMs: number): void {
  table.needs.set(row, { amount, used: Number.POSITIVE_INFINITY, untilMs: table.wallMs(retryMs) });
}

/** The unexpired need, if any. `isLatest` is false once a budget has been charged for a smaller call. */
export function needOf(
  table: BucketTable,
  row: BucketIndex,
  nowMs: number,
): { readonly amount: number; readonly isLatest: boolean } | undefined {
  const need = table.needs.get(row);
  if (need === undefined || need.untilMs <= table.wallMs(nowMs)) return undefined;
  return { amount: need.amount, isLatest: table.capacityOf(row) - table.levelOf(row) <= need.used };
}

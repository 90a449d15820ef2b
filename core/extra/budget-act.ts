// What a person does to one key of a budget, and what comes of it, as both are stored and sent.

import { isMap } from '../common/plain-value.ts';
import type { BucketName } from '../key/durable-use.ts';
import { parseBucketName } from './budget-name.ts';

/** Of an act. */
export const ACT_ID = /^[\w.:-]{1,64}$/;

/** Amounts are in the smallest steps of the budget's unit. */
export type BudgetChange =
  | { readonly kind: 'add'; readonly units: number }
  /** Adds what it takes for the whole limit to be left. */
  | { readonly kind: 'reset' }
  /** Takes back what is unspent of the act with this id. */
  | { readonly kind: 'undo'; readonly of: string };

/** It holds for the period that runs at `atMs`, and once however often it is repeated with its `id`. */
export type BudgetAct = BudgetChange & {
  readonly id: string;
  readonly bucket: BucketName;
  readonly by: string;
  readonly reason: string;
  /** By the wall clock. */
  readonly atMs: number;
};

/** How a budget stands for one key. `spent` may be more than `limit`; `left` is without what open calls hold. */
export type BudgetFigures = {
  readonly limit: number;
  readonly extra: number;
  readonly spent: number;
  readonly left: number;
};

/**
 * Why nothing has changed.
 *
 * - unknown: no such budget is active. - forbidden: its limit is 0, which no amount lifts.
 * - overflow: the key has found no room for a bucket of its own. - too-large: it could not be counted exactly.
 * - expired: the act is of an earlier period, or older than those that are remembered.
 * - no-such-act: an undo names nothing that was given in this period. - spent: nothing of that is left.
 * - pending: it is not saved yet, and may still happen. Repeat it with the same id.
 */
const FAILURES = [
  'unknown',
  'forbidden',
  'overflow',
  'too-large',
  'expired',
  'no-such-act',
  'spent',
  'pending',
] as const;
export type BudgetFailure = (typeof FAILURES)[number];

/** The act has happened and is saved: now, or before (`repeated`). `units`: given by it, or taken back. */
export type BudgetDone = BudgetFigures & { readonly outcome: 'done' | 'repeated'; readonly units: number };

export type BudgetResult = BudgetDone | { readonly outcome: BudgetFailure };

/** One line of the history. */
export type BudgetRecord = { readonly act: BudgetAct; readonly result: BudgetResult };

/** See `BudgetDone`. */
export function isDone(result: BudgetResult): result is BudgetDone {
  return result.outcome === 'done' || result.outcome === 'repeated';
}

/** Reads an act from its JSON data; undefined for anything else. */
export function parseBudgetAct(data: unknown): BudgetAct | undefined {
  if (!isMap(data)) return undefined;
  const { id, by, reason, atMs } = data;
  const [change, bucket] = [parseChange(data), parseBucketName(data.bucket)];
  if (change === undefined || bucket === undefined || !isId(id) || !isWhole(atMs)) return undefined;
  return typeof by === 'string' && typeof reason === 'string'
    ? { ...change, id, bucket, by, reason, atMs }
    : undefined;
}

/** The same for a result. */
export function parseBudgetResult(data: unknown): BudgetResult | undefined {
  if (!isMap(data)) return undefined;
  const { outcome, units, limit, extra, spent, left } = data;
  const failure = FAILURES.find((known) => known === outcome);
  if (failure !== undefined) return { outcome: failure };
  if (outcome !== 'done' && outcome !== 'repeated') return undefined;
  const isRead = isWhole(units) && isWhole(limit) && isWhole(extra) && isWhole(spent) && isWhole(left);
  return isRead ? { outcome, units, limit, extra, spent, left } : undefined;
}

/** The same for a line of the history. */
export function parseBudgetRecord(data: unknown): BudgetRecord | undefined {
  if (!isMap(data)) return undefined;
  const [act, result] = [parseBudgetAct(data.act), parseBudgetResult(data.result)];
  return act && result && { act, result };
}

function parseChange({ kind, units, of }: Readonly<Record<string, unknown>>): BudgetChange | undefined {
  if (kind === 'add') return isWhole(units) && units > 0 ? { kind, units } : undefined;
  if (kind === 'undo') return isId(of) ? { kind, of } : undefined;
  return kind === 'reset' ? { kind } : undefined;
}

function isId(value: unknown): value is string {
  return typeof value === 'string' && ACT_ID.test(value);
}

/** A whole number from 0 on that is counted exactly. */
export function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
